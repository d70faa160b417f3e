//go:build real

package conform

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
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
			tr := runCheck(t, f, c)
			defer tr.finish()
			v := judge(c, tr)
			v.took = time.Since(tr.timeline.start)
			number, subject := f.subject(c)
			v.subject = fmt.Sprintf("%-8s %2s %s", f.name, number, subject)
			switch v.outcome {
			case failed, fixed, undecided:
				t.Error("\n" + v.text)
			case known:
				t.Log("\n" + v.text)
			}
			record(v)
		})
	}
}

// attemptsMax is the number of runs that a check gets if a single result proves nothing, because
// HashiCorp Serf has races, or because the step was timed. Failures during a stall are counted
// separately, and have the same limit.
const attemptsMax = 3

// runCheck runs a check and returns its last run, which the caller must finish.
func runCheck(t *testing.T, f family, c check) *trial {
	name, private, stalls := f.checkName(c), false, 0
	difference, listed := differences[name]
	for attempt := 1; ; attempt++ {
		tr := newTrial(name, t.TempDir())
		tr.portsOnly, tr.private = f.portsOnly(c), private
		tr.runInTurn(c)
		switch {
		case tr.failure != "" && tr.lostSharedAgent():
			// Another check may have crashed it.
			private = true
		case difference.timing || listed == (tr.failure != ""):
			return tr
		case c.level == wire && tr.failedInStall():
			stalls, private = stalls+1, true
			if stalls == attemptsMax {
				tr.isUndecided = true
				return tr
			}
			fmt.Printf("repeating %s, because the machine has stalled it\n%s\n", name, tr.failure)
		case attempt-stalls >= attemptsMax:
			return tr
		case c.level == wire && listed && tr.stalled.Load():
			fmt.Printf("repeating %s, because a stall can hide its known difference\n", name)
		case tr.isTimed && tr.deaths() == "":
			fmt.Printf("repeating %s, because a delay can cause its failure\n%s\n", name, tr.failure)
		case *knownList != "debian":
			return tr
		default:
			fmt.Printf("repeating %s after an unexpected result\n%s\n", name, tr.failure)
		}
		tr.finish()
		allTurns.awaitCalm()
	}
}

// runInTurn waits for a turn, and then runs a check once.
func (t *trial) runInTurn(c check) {
	done := allTurns.await()
	defer done()
	t.timeline.start = time.Now()
	stopWatching := t.watchStalls()
	t.attempt(c.run)
	stopWatching()
	if t.failure == "" && c.level != dropIn { // at that level, many agents exit on purpose
		t.attempt((*trial).expectSurvival)
	}
	if t.failure != "" {
		t.awaitDeaths()
	}
}

// failedInStall reports whether the check has failed, and a stall can be the reason. A stall
// excuses no crash, unless it can also make a correct agent exit.
func (t *trial) failedInStall() bool {
	return t.failure != "" && t.stalled.Load() && (t.deaths() == "" || t.mayExitInStall)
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
