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
	flag.StringVar(&process.Ours, "agent", "", "serf binary to test; empty builds this project's")
	process.Suite{Parallel: 24}.Main(func() int { return run(m) })
}

func run(m *testing.M) int {
	if *listChecks {
		fmt.Print(checkList())
		return 0
	}
	if _, ok := knownLists[*knownList]; !ok {
		fmt.Fprintf(os.Stderr, "unknown list of known differences %q; want debian\n", *knownList)
		return 1
	}
	if *knownList != "" {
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
