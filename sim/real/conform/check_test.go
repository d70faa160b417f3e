//go:build real

package conform

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"serf/sim/real/process"
)

// check tests one statement about the behaviour of HashiCorp Serf.
type check struct {
	at        string // number of the subject, and of a group within it: "4.3"
	name      string // stable, lower case, unique within the group: "ack-repeats-seq"
	statement string
	run       func(t *trial)
}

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

// outcome is the result of a check.
type outcome int

const (
	passed   outcome = iota
	failed           // the binary violates the statement
	known            // it does, and the difference is listed as known
	fixed            // the check passes although a difference is listed
	outcomes         // number of outcomes
)

// results collects outcomes for the summary.
var results struct {
	sync.Mutex
	count map[string]*[outcomes]int // by family and subject
	names [outcomes][]string
}

// runFamily runs the checks of a family in parallel with those of the others.
func runFamily(t *testing.T, f family) {
	t.Parallel()
	for _, c := range f.checks {
		t.Run(c.at+"/"+c.name, func(t *testing.T) {
			t.Parallel()
			tr := runCheck(t, f.checkName(c), c)
			defer tr.finish()
			record(f, c, report(t, f, c, tr))
		})
	}
}

// referenceAttempts is the number of runs that a check of HashiCorp Serf gets. That program has
// races, so a single unexpected result does not show that the check is wrong. All other binaries
// get one run.
const referenceAttempts = 3

// runCheck runs a check and returns its last run, which the caller must finish.
func runCheck(t *testing.T, name string, c check) *trial {
	difference, listed := knownLists[*knownList][name]
	for attempt := 1; ; attempt++ {
		tr := newTrial(name, t.TempDir())
		tr.attempt(c.run)
		expected := difference.timing || listed == (tr.failure != "")
		if expected || *knownList != "debian" || attempt == referenceAttempts {
			return tr
		}
		fmt.Printf("repeating %s after an unexpected result\n%s\n", name, tr.failure)
		tr.finish()
	}
}

// report reports the result of a check to the test runner and returns the outcome.
func report(t *testing.T, f family, c check, tr *trial) outcome {
	t.Helper()
	_, subject := f.subject(c)
	statement := subject + ": " + c.statement
	difference, listed := knownLists[*knownList][tr.name]
	switch {
	case tr.failure == "" && !listed:
		return passed
	case tr.failure == "" && difference.timing:
		return passed
	case tr.failure == "":
		t.Errorf("%s\nlisted as a known difference (%s), but it passes: remove it from the list", statement, difference.why)
		return fixed
	case listed:
		t.Logf("%s\nknown difference: %s\n%s", statement, difference.why, tr.failure)
		return known
	default:
		t.Errorf("%s\n%s%s", statement, tr.failure, tr.evidence())
		return failed
	}
}

func record(f family, c check, o outcome) {
	results.Lock()
	defer results.Unlock()
	if results.count == nil {
		results.count = map[string]*[outcomes]int{}
	}
	if *knownList == "" { // immediately, because a program that hangs makes the whole run slow
		verdict := map[outcome]string{passed: "passed", failed: "failed"}[o]
		fmt.Printf("%s\t%s\t%s\n", verdict, f.checkName(c), c.statement)
	}
	number, subject := f.subject(c)
	key := fmt.Sprintf("%-8s %2s %s", f.name, number, subject)
	if results.count[key] == nil {
		results.count[key] = new([outcomes]int)
	}
	results.count[key][o]++
	results.names[o] = append(results.names[o], f.checkName(c))
}

// summary returns a table of outcomes by subject, and the names of failed checks.
func summary() string {
	results.Lock()
	defer results.Unlock()
	var b strings.Builder
	fmt.Fprintf(&b, "\nconformance of %s\n%-36s %7s %7s %7s %7s\n", process.Ours, "subject", "passed", "failed", "known", "fixed")
	var total [outcomes]int
	for _, key := range sortedKeys(results.count) {
		n := results.count[key]
		fmt.Fprintf(&b, "%-36s %7d %7d %7d %7d\n", key, n[passed], n[failed], n[known], n[fixed])
		for o := range total {
			total[o] += n[o]
		}
	}
	fmt.Fprintf(&b, "%-36s %7d %7d %7d %7d\n", "all", total[passed], total[failed], total[known], total[fixed])
	for _, name := range slices.Sorted(slices.Values(results.names[failed])) {
		fmt.Fprintf(&b, "failed: %s\n", name)
	}
	for _, name := range slices.Sorted(slices.Values(results.names[fixed])) {
		fmt.Fprintf(&b, "passes, remove it from the list: %s\n", name)
	}
	return b.String()
}

// checkList returns a line for each check: name, subject and statement, separated by tabs.
func checkList() string {
	var lines []string
	for _, f := range families {
		for _, c := range f.checks {
			_, subject := f.subject(c)
			lines = append(lines, fmt.Sprintf("%s\t%s\t%s\n", f.checkName(c), subject, c.statement))
		}
	}
	return strings.Join(lines, "")
}

func TestListOfChecksIsCurrent(t *testing.T) {
	const file = "checks.txt"
	want := checkList()
	if *update {
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != want {
		t.Errorf("%s differs from the checks: run make update", file)
	}
}

func TestCheckNamesAreValid(t *testing.T) {
	seen := map[string]bool{}
	for _, f := range families {
		for _, c := range f.checks {
			name := f.checkName(c)
			if seen[name] {
				t.Errorf("two checks are called %s", name)
			}
			if strings.ContainsAny(name, " \t") || c.statement == "" {
				t.Errorf("%s: the name has blanks or the statement is empty", name)
			}
			if _, subject := f.subject(c); subject == "" || strings.ContainsAny(c.statement, "\t\n") {
				t.Errorf("%s: the subject has no name, or the statement has a tab or a newline", name)
			}
			seen[name] = true
		}
	}
	for list, differences := range knownLists {
		for name, difference := range differences {
			if !seen[name] {
				t.Errorf("list %q names a check that does not exist: %s", list, name)
			}
			if difference.why == "" {
				t.Errorf("list %q gives no reason for %s", list, name)
			}
		}
	}
}

func sortedKeys[V any](m map[string]V) []string {
	keys := make([]string, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}
