//go:build real

package conform

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"serf/sim/real/process"
)

// check tests one statement of the manual.
type check struct {
	at        string // number of the subject, and of a group within it: "4.3"
	name      string // stable, lower case, unique within the group: "ack-repeats-seq"
	level     level
	section   section // that specifies the statement
	statement string  // a sentence that can be read alone
	run       func(t *trial)
}

// level says who needs to pass a check.
type level string

const (
	wire      level = "wire"      // needed to share a cluster
	dropIn    level = "interface" // needed to replace HashiCorp Serf
	hardening level = "hardening" // bad input
	extension level = "extension" // of this project
)

var levels = []level{wire, dropIn, hardening, extension}

// family has the checks of one interface of the program.
type family struct {
	name     string            // test function without the prefix Test
	subjects map[string]string // by number
	checks   []check
}

func (f family) checkName(c check) string { return "Test" + f.name + "/" + c.at + "/" + c.name }

// subject returns the number and the name of the subject of c.
func (f family) subject(c check) (number, name string) {
	number, _, _ = strings.Cut(c.at, ".")
	return number, f.subjects[number]
}

// portsOnly reports whether c may use only the gossip ports, and neither RPC, commands nor the log.
func (f family) portsOnly(c check) bool {
	return c.level != dropIn && (f.name == "Gossip" || f.name == "Serf")
}

// runFamily runs the selected checks of a family in parallel with those of the others.
func runFamily(t *testing.T, f family) {
	t.Parallel()
	for _, c := range f.checks {
		if !selected.has(c) {
			continue
		}
		t.Run(c.at+"/"+c.name, func(t *testing.T) {
			t.Parallel()
			done := awaitTurn()
			defer done()
			start := time.Now()
			tr := runCheck(t, f, c)
			defer tr.finish()
			v := judge(c, tr)
			v.took = time.Since(start)
			number, subject := f.subject(c)
			v.subject = fmt.Sprintf("%-8s %2s %s", f.name, number, subject)
			switch v.outcome {
			case failed, fixed:
				t.Error("\n" + v.text)
			case known:
				t.Log("\n" + v.text)
			}
			record(v)
		})
	}
}

const (
	// activeMax is the number of checks that compete for the processors. With more, agents on a
	// busy machine miss the stream timeout of the local profile.
	activeMax = 24
	// activeFor is the time after which a check only waits, and no longer counts as active.
	activeFor = 5 * time.Second
	// runningMax also counts the checks that only wait, so that their waits overlap.
	runningMax = 72
)

var active = make(chan struct{}, activeMax)

// awaitTurn waits until a check may start. The check must call done when it ends.
func awaitTurn() (done func()) {
	active <- struct{}{}
	release := sync.OnceFunc(func() { <-active })
	timer := time.AfterFunc(activeFor, release)
	return func() {
		timer.Stop()
		release()
	}
}

// attemptsMax is the number of runs that a check gets if a single result proves nothing. HashiCorp
// Serf has races, and a failure at the level wire can be caused by a stall of the check's peers.
const attemptsMax = 3

// runCheck runs a check and returns its last run, which the caller must finish.
func runCheck(t *testing.T, f family, c check) *trial {
	name, private := f.checkName(c), false
	difference, listed := differences[name]
	for attempt := 1; ; attempt++ {
		tr := newTrial(name, t.TempDir())
		tr.portsOnly, tr.private = f.portsOnly(c), private
		stopWatching := tr.watchStalls()
		tr.attempt(c.run)
		stopWatching()
		if tr.failure == "" && c.level != dropIn { // at that level, many agents exit on purpose
			tr.attempt((*trial).expectSurvival)
		}
		if tr.failure != "" {
			tr.awaitDeaths()
		}
		expected := difference.timing || listed == (tr.failure != "")
		switch {
		case tr.failure != "" && tr.lostSharedAgent():
			// Another check may have crashed it.
			private = true
		case expected || attempt >= attemptsMax:
			return tr
		case tr.stalled.Load() && c.level == wire && tr.deaths() == "": // a stall excuses no crash
			fmt.Printf("repeating %s, because the machine has stalled its peers\n%s\n", name, tr.failure)
		case tr.isTimed && tr.deaths() == "":
			fmt.Printf("repeating %s, because a delay can cause its failure\n%s\n", name, tr.failure)
		case *knownList != "debian":
			return tr
		default:
			fmt.Printf("repeating %s after an unexpected result\n%s\n", name, tr.failure)
		}
		tr.finish()
		awaitCalm()
	}
}

// awaitCalm waits, for a minute at most, until no check competes for the processors. The checks
// themselves are much of the load that has caused a failure, and would cause it again.
func awaitCalm() {
	process.Poll(time.Minute, pollInterval, func() bool { return len(active) == 0 })
}

// checkList returns a line for each check. It has the first of these columns, separated by tabs:
// name, subject, statement, level and section.
func checkList(columns int) string {
	var lines []string
	for _, f := range families {
		for _, c := range f.checks {
			_, subject := f.subject(c)
			all := []string{f.checkName(c), subject, c.statement, string(c.level), c.section.link()}
			lines = append(lines, strings.Join(all[:columns], "\t")+"\n")
		}
	}
	return strings.Join(lines, "")
}

func either[T any](condition bool, yes, no T) T {
	if condition {
		return yes
	}
	return no
}

// words returns arguments for a statement. Long ones are truncated.
func words(args []string) string {
	var list []string
	for _, arg := range args {
		if len(arg) > 60 {
			arg = fmt.Sprintf("%.10s… (%d bytes)", arg, len(arg))
		} else if strings.Contains(arg, " ") {
			arg = "'" + arg + "'"
		}
		list = append(list, arg)
	}
	return strings.Join(list, " ")
}

// jsonOf returns a request for a statement.
func jsonOf(f fields) string {
	b, _ := json.Marshal(f) // cannot fail for strings and maps of them
	return string(b)
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
