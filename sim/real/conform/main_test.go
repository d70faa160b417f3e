//go:build real

package conform

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"go.uber.org/goleak"

	"serf/sim/testutil"
)

// workers is the default of -parallel. Checks mostly wait.
const workers = 24

var (
	agentPath  = flag.String("agent", "", "serf binary to test; empty builds this project's")
	knownList  = flag.String("known", "", "list of known differences: debian, or empty for none")
	listChecks = flag.Bool("list-checks", false, "print name, section and statement of every check, tab separated, and exit")
	update     = flag.Bool("update", false, "rewrite checks.txt")
)

// families are the groups of checks, one test function each.
var families = []family{
	{"Gossip", "gossip", gossipChecks()},
	{"Serf", "serf", serfChecks()},
	{"RPC", "rpc", rpcChecks()},
	{"CLI", "cli", cliChecks()},
	{"Agent", "agent", agentChecks()},
	{"Handler", "agent", handlerChecks()},
}

func TestGossip(t *testing.T)  { runFamily(t, families[0]) }
func TestSerf(t *testing.T)    { runFamily(t, families[1]) }
func TestRPC(t *testing.T)     { runFamily(t, families[2]) }
func TestCLI(t *testing.T)     { runFamily(t, families[3]) }
func TestAgent(t *testing.T)   { runFamily(t, families[4]) }
func TestHandler(t *testing.T) { runFamily(t, families[5]) }

func TestMain(m *testing.M) {
	flag.Parse()
	testutil.ClearSerfEnvironment()
	code, err := run(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, "conform:", err)
		code = 1
	}
	os.Exit(code)
}

func run(m *testing.M) (int, error) {
	if *listChecks {
		fmt.Print(checkList())
		return 0, nil
	}
	if _, ok := knownLists[*knownList]; !ok {
		return 1, fmt.Errorf("unknown list of known differences %q; want debian", *knownList)
	}
	if *knownList != "" {
		// Agents inherit this until they handle the signal; see agentProc.reload.
		signal.Ignore(syscall.SIGHUP)
	}
	if !flagGiven("test.parallel") {
		if err := flag.Set("test.parallel", strconv.Itoa(workers)); err != nil {
			return 1, err
		}
	}
	dir, err := os.MkdirTemp("", "serf-conform-")
	if err != nil {
		return 1, err
	}
	defer os.RemoveAll(dir)
	if err := prepareBinary(dir); err != nil {
		return 1, err
	}
	code := m.Run()
	stopShared()
	fmt.Print(summary())
	if code == 0 {
		err = goleak.Find()
	}
	return code, err
}

// prepareBinary makes the path of the binary absolute. Without the flag -agent it builds the
// binary.
func prepareBinary(dir string) error {
	if *agentPath != "" {
		path, err := exec.LookPath(*agentPath)
		if err != nil {
			return fmt.Errorf("-agent=%s: %w", *agentPath, err)
		}
		*agentPath, err = filepath.Abs(path)
		return err
	}
	*agentPath = filepath.Join(dir, "serf")
	out, err := exec.Command("go", "build", "-tags", "codec.notfastpath", "-o", *agentPath, "serf/cmd/serf").CombinedOutput()
	if err != nil {
		return errors.Join(fmt.Errorf("build: %w", err), errors.New(string(out)))
	}
	return nil
}

func flagGiven(name string) bool {
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == name })
	return given
}
