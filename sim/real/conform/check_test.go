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

// check tests one statement of the specification.
type check struct {
	at        string // section, "4.3"
	name      string // stable, lower case, unique within the section: "ack-repeats-seq"
	statement string // of the specification
	run       func(t *trial)
}

// family has the checks of one part of the specification.
type family struct {
	name   string // test function without the prefix Test
	spec   string // document of the specification
	checks []check
}

func (f family) checkName(c check) string { return "Test" + f.name + "/" + c.at + "/" + c.name }

// outcome is the result of a check.
type outcome int

const (
	passed   outcome = iota
	failed           // the binary violates the specification
	known            // it does, and the difference is listed as known
	fixed            // the check passes although a difference is listed
	outcomes         // number of outcomes
)

// results collects outcomes for the summary.
var results struct {
	sync.Mutex
	count map[string]*[outcomes]int // by document and section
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
		if expected || *knownList == "" || attempt == referenceAttempts {
			return tr
		}
		fmt.Printf("repeating %s after an unexpected result\n%s\n", name, tr.failure)
		tr.finish()
	}
}

// report reports the result of a check to the test runner and returns the outcome.
func report(t *testing.T, f family, c check, tr *trial) outcome {
	t.Helper()
	statement := fmt.Sprintf("%s §%s: %s", f.spec, c.at, c.statement)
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
	chapter, _, _ := strings.Cut(c.at, ".")
	key := fmt.Sprintf("%-8s §%2s", f.name, chapter)
	if results.count[key] == nil {
		results.count[key] = new([outcomes]int)
	}
	results.count[key][o]++
	results.names[o] = append(results.names[o], f.checkName(c))
}

// summary returns a table of outcomes by section, and the names of failed checks.
func summary() string {
	results.Lock()
	defer results.Unlock()
	var b strings.Builder
	fmt.Fprintf(&b, "\nconformance of %s\n%-14s %7s %7s %7s %7s\n", process.Ours, "section", "passed", "failed", "known", "fixed")
	var total [outcomes]int
	for _, key := range sortedKeys(results.count) {
		n := results.count[key]
		fmt.Fprintf(&b, "%-14s %7d %7d %7d %7d\n", key, n[passed], n[failed], n[known], n[fixed])
		for o := range total {
			total[o] += n[o]
		}
	}
	fmt.Fprintf(&b, "%-14s %7d %7d %7d %7d\n", "all", total[passed], total[failed], total[known], total[fixed])
	for _, name := range slices.Sorted(slices.Values(results.names[failed])) {
		fmt.Fprintf(&b, "failed: %s\n", name)
	}
	for _, name := range slices.Sorted(slices.Values(results.names[fixed])) {
		fmt.Fprintf(&b, "passes, remove it from the list: %s\n", name)
	}
	return b.String()
}

// checkList returns a line for each check: name, section and statement, separated by tabs.
func checkList() string {
	var lines []string
	for _, f := range families {
		for _, c := range f.checks {
			lines = append(lines, fmt.Sprintf("%s\t%s §%s\t%s\n", f.checkName(c), f.spec, c.at, c.statement))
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
