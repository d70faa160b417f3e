//go:build real

package conform

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"testing"

	"go.uber.org/goleak"

	"serf/sim/real/process"
)

var (
	levelList   = flag.String("level", "", "levels to check, separated by commas, or all; stops if the trial start fails")
	sectionList = flag.String("section", "", "headings of the manual to check, separated by commas, such as pings,joins; default: all")
	knownList   = flag.String("known", "", "file with accepted differences, or debian; default: none")
	listChecks  = flag.Bool("list-checks", false, "print name, subject and statement of every check, tab separated, and exit")
	update      = flag.Bool("update", false, "rewrite checks.txt")
)

// otherProgram reports whether -agent names the binary.
var otherProgram bool

// emptyAgent reports whether -agent is given without a value.
var emptyAgent bool

// junitFile is the value of -junit.
var junitFile string

// isOurs reports whether the binary is known to be this project's.
func isOurs() bool { return (!otherProgram && *knownList == "") || *knownList == "ours" }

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
	flag.Func("agent", "serf binary to test; without -level, empty builds this project's", func(path string) error {
		process.Ours, otherProgram, emptyAgent = path, path != "", path == ""
		return nil
	})
	flag.Func("junit", "write a JUnit report to this file", func(path string) error {
		junitFile = path
		// The report of an earlier run must not outlast this one, even if the binary is missing.
		return writeJUnit(path, []verdict{failedStart("The run has not ended; see its output.")})
	})
	process.Suite{Parallel: runningMax}.Main(func() int {
		status, err := run(m)
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		return status
	})
}

func run(m *testing.M) (status int, err error) {
	if *listChecks {
		fmt.Print(checkList(3))
		return 0, nil
	}
	if emptyAgent && *levelList != "" {
		return 0, errors.New("AGENT is empty: name your program, or omit it to check this project's agent")
	}
	named := *levelList
	byDefault := named == "" && !isOurs()
	if byDefault || (named == "all" && *knownList == "debian") {
		named = "wire,interface,hardening" // HashiCorp Serf has no extensions
	}
	if selected, err = parseSelection(named, *sectionList); err != nil {
		return 0, err
	}
	if differences, err = loadDifferences(*knownList); err != nil {
		return 0, err
	}
	if err := process.CheckDefaultPorts(7946, 7373); err != nil && !*update {
		return 0, errors.Join(err, writeJUnit(junitFile, []verdict{failedStart(err.Error())}))
	}
	if !isOurs() {
		// Agents inherit this until they handle the signal; see agentProc.reload.
		signal.Ignore(syscall.SIGHUP)
	}
	if otherProgram {
		err = trialStart(selected.needsRPC())
	}
	if err != nil && *levelList != "" {
		v := failedStart(err.Error())
		v.outcome = either(errors.Is(err, errTooBusy), undecided, failed)
		return 0, errors.Join(err, writeJUnit(junitFile, []verdict{v}))
	}
	if err != nil { // go test -run may select checks that need no agent
		fmt.Fprintln(os.Stderr, err)
	}
	// With a thread for each core, a check that decodes a large table would delay the acks of all
	// peers, for seconds on a busy machine.
	runtime.GOMAXPROCS(max(activeMax, runtime.NumCPU()))
	if err := omitTestsOfSuite(); err != nil {
		return 0, err
	}
	status = m.Run()
	stopShared()
	if status == 0 && len(results.list) == 0 && expectsVerdicts() {
		err := fmt.Errorf("FAIL: no check has run: -test.run=%q selects none at these levels and sections; "+
			"sim/real/conform/checks.txt has the name, level and section of each check", testFlag("run"))
		return 0, errors.Join(err, writeJUnit(junitFile, []verdict{failedStart(err.Error())}))
	}
	summary := either(*levelList == "", summaryBySubject, summaryByLevel)
	fmt.Print(summary(results.list), summaryOfUndecided(results.list))
	if err := writeJUnit(junitFile, results.list); err != nil || status != 0 {
		return status, err
	}
	return 0, goleak.Find()
}
