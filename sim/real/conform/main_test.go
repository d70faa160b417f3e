//go:build real

package conform

import (
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"testing"

	"go.uber.org/goleak"

	"serf/sim/real/process"
)

var (
	knownList  = flag.String("known", "", "list of known differences: debian or ours; default: none with -agent, otherwise ours")
	listChecks = flag.Bool("list-checks", false, "print name, subject and statement of every check, tab separated, and exit")
	update     = flag.Bool("update", false, "rewrite checks.txt")
)

// otherProgram reports whether -agent names the binary.
var otherProgram bool

// families are the groups of checks, one test function each.
var families = []family{
	{"Gossip", gossipSubjects, gossipChecks()},
	{"Serf", serfSubjects, serfChecks()},
	{"RPC", rpcSubjects, rpcChecks()},
	{"CLI", cliSubjects, cliChecks()},
	{"Agent", agentSubjects, agentChecks()},
	{"Handler", agentSubjects, handlerChecks()},
}

func TestGossip(t *testing.T)  { runFamily(t, families[0]) }
func TestSerf(t *testing.T)    { runFamily(t, families[1]) }
func TestRPC(t *testing.T)     { runFamily(t, families[2]) }
func TestCLI(t *testing.T)     { runFamily(t, families[3]) }
func TestAgent(t *testing.T)   { runFamily(t, families[4]) }
func TestHandler(t *testing.T) { runFamily(t, families[5]) }

func TestMain(m *testing.M) {
	flag.Func("agent", "serf binary to test; empty builds this project's", func(path string) error {
		process.Ours, otherProgram = path, path != ""
		return nil
	})
	process.Suite{Parallel: 24}.Main(func() int { return run(m) })
}

func run(m *testing.M) int {
	if *listChecks {
		fmt.Print(checkList())
		return 0
	}
	if *knownList == "" && !otherProgram {
		*knownList = "ours"
	}
	if _, ok := knownLists[*knownList]; !ok {
		fmt.Fprintf(os.Stderr, "unknown list of known differences %q; want debian or ours\n", *knownList)
		return 1
	}
	if *knownList != "ours" {
		// Agents inherit this until they handle the signal; see agentProc.reload.
		signal.Ignore(syscall.SIGHUP)
	}
	status := m.Run()
	stopShared()
	fmt.Print(summary())
	if status != 0 {
		return status
	}
	if err := goleak.Find(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}
