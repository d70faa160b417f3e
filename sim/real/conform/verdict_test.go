//go:build real

package conform

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"serf/sim/real/process"
)

// outcome is the result of a check.
type outcome int

const (
	passed    outcome = iota
	failed            // the binary violates the statement
	known             // it does, and the difference is listed as known
	fixed             // the check passes although a difference is listed
	undecided         // a busy machine can be the reason for its failures
	outcomes          // number of outcomes
)

func (o outcome) String() string {
	return [...]string{"passed", "failed", "known", "fixed", "undecided"}[o]
}

// verdict is the result of a check with its explanation.
type verdict struct {
	check
	fullName string
	subject  string // with its family and number
	outcome  outcome
	text     string // empty if it has passed
	blamed   string // replaces the statement if the failure is not one of that statement
	took     time.Duration
}

// headline returns the statement of the check, unless that would blame a rule without evidence.
func (v verdict) headline() string {
	return either(v.outcome == undecided, "The machine was too busy for a verdict.", cmp.Or(v.blamed, v.statement))
}

// results collects the verdicts.
var results struct {
	sync.Mutex
	list []verdict
}

// judge returns the verdict for the last run of a check.
func judge(c check, tr *trial) verdict {
	v := verdict{check: c, fullName: tr.name}
	source, reliedOnBy := c.section, ""
	if tr.failure != "" && tr.reliedOn != (rule{}) {
		v.blamed, source = tr.reliedOn.statement, tr.reliedOn.section
		reliedOnBy = "check:    " + c.statement + "\n"
	} else if tr.failure != "" && tr.preparation != "" {
		v.blamed = "(not tested, because the preparation has failed) " + c.statement
	}
	rule := fmt.Sprintf("rule:     %s\nlevel:    %s\nsource:   %s\n%s", v.headline(), c.level, source.link(), reliedOnBy)
	difference, listed := differences[tr.name]
	switch {
	case tr.failure == "" && (!listed || difference.timing):
		// The check has passed. That is also expected if its difference depends on timing.
	case tr.failure == "":
		v.outcome, v.text = fixed, fmt.Sprintf("%slisted as a known difference (%s), but it passes: remove it from the list", rule, difference.why)
	case tr.isUndecided:
		v.outcome = undecided
		v.text = fmt.Sprintf("no verdict: the machine has stalled %d attempts of this check, so a correct agent could have failed them too.\n"+
			"Repeat it with less load. Its last attempt ended like this:\n%s%s%s", attemptsMax, tr.deaths(), tr.failure, tr.evidence())
	case listed:
		v.outcome, v.text = known, fmt.Sprintf("%s%sknown:    %s\n%s", tr.deaths(), rule, difference.why, tr.failure)
	default:
		v.outcome, v.text = failed, tr.deaths()+rule+tr.failure+tr.evidence()
	}
	return v
}

// failedStart is the only verdict of a run without checks.
func failedStart(text string) verdict {
	c := check{level: wire, section: section{conformancePage, "What your program needs"}, statement: "The agent starts and opens its ports."}
	return verdict{check: c, fullName: "trial start", outcome: failed, text: text}
}

func record(v verdict) {
	results.Lock()
	defer results.Unlock()
	// This is printed immediately, because a program that hangs makes the whole run slow.
	if *levelList != "" || (otherProgram && *knownList == "") {
		fmt.Printf("%v\t%s\t%s\n", v.outcome, v.fullName, v.headline())
	}
	results.list = append(results.list, v)
}

// byLevel returns the verdicts of each level that has any, sorted by section and name.
func byLevel(list []verdict) (groups [][]verdict) {
	list = slices.SortedFunc(slices.Values(list), func(a, b verdict) int {
		return cmp.Or(cmp.Compare(a.section.link(), b.section.link()), cmp.Compare(a.fullName, b.fullName))
	})
	for _, l := range levels {
		if group := slices.DeleteFunc(slices.Clone(list), func(v verdict) bool { return v.level != l }); len(group) > 0 {
			groups = append(groups, group)
		}
	}
	return groups
}

func count(list []verdict) (n [outcomes]int) {
	for _, v := range list {
		n[v.outcome]++
	}
	return n
}

// summaryBySubject returns a table of outcomes by subject, and the names of failed checks.
func summaryBySubject(list []verdict) string {
	var b strings.Builder
	fmt.Fprintf(&b, "\nconformance of %s\n%-36s %7v %7v %7v %7v\n", process.Ours, "subject", passed, failed, known, fixed)
	row := func(label string, list []verdict) {
		n := count(list)
		fmt.Fprintf(&b, "%-36s %7d %7d %7d %7d\n", label, n[passed], n[failed], n[known], n[fixed])
	}
	subjects, names := map[string][]verdict{}, map[outcome][]string{}
	for _, v := range list {
		subjects[v.subject] = append(subjects[v.subject], v)
		names[v.outcome] = append(names[v.outcome], v.fullName)
	}
	for _, subject := range sortedKeys(subjects) {
		row(subject, subjects[subject])
	}
	row("all", list)
	for _, name := range slices.Sorted(slices.Values(names[failed])) {
		fmt.Fprintf(&b, "failed: %s\n", name)
	}
	for _, name := range slices.Sorted(slices.Values(names[fixed])) {
		fmt.Fprintf(&b, "passes, remove it from the list: %s\n", name)
	}
	return b.String()
}

// summaryByLevel returns the names of failed checks, and a table of outcomes by level. Sections
// that have other verdicts than passed get a row of their own.
func summaryByLevel(list []verdict) string {
	if len(list) == 0 {
		return ""
	}
	var names, table strings.Builder
	row := func(label string, list []verdict) {
		n := count(list)
		fmt.Fprintf(&table, "%-62s %7d %7d %7d %7d\n", label, n[passed], n[failed], n[known], n[fixed])
	}
	for _, group := range byLevel(list) {
		row(string(group[0].level), group)
		sections := map[string][]verdict{}
		for _, v := range group {
			sections[v.section.link()] = append(sections[v.section.link()], v)
			switch v.outcome {
			case failed:
				fmt.Fprintf(&names, "failed: %s\n", v.fullName)
			case fixed:
				fmt.Fprintf(&names, "passes, remove it from the list: %s\n", v.fullName)
			}
		}
		for _, link := range sortedKeys(sections) {
			if n := count(sections[link]); n[failed]+n[known]+n[fixed] > 0 {
				row("  "+link, sections[link])
			}
		}
	}
	row("all", list)
	return fmt.Sprintf("%s\nconformance of %s\n%-62s %7v %7v %7v %7v\n%s", &names, process.Ours, "level", passed, failed, known, fixed, &table)
}

// summaryOfUndecided returns the names of the checks without a verdict, which the tables omit.
func summaryOfUndecided(list []verdict) string {
	var lines []string
	for _, v := range list {
		if v.outcome == undecided {
			lines = append(lines, "undecided: "+v.fullName+"\n")
		}
	}
	if len(lines) == 0 {
		return ""
	}
	slices.Sort(lines)
	return "\nThe machine was too busy for a verdict on these checks. Repeat them with less load.\n" + strings.Join(lines, "")
}

// The elements of a JUnit report.
type (
	junitReport struct {
		XMLName xml.Name     `xml:"testsuites"`
		Suites  []junitSuite `xml:"testsuite"`
	}
	junitSuite struct {
		Name     string      `xml:"name,attr"`
		Tests    int         `xml:"tests,attr"`
		Failures int         `xml:"failures,attr"`
		Errors   int         `xml:"errors,attr"`
		Skipped  int         `xml:"skipped,attr"`
		Cases    []junitCase `xml:"testcase"`
	}
	junitCase struct {
		Name    string     `xml:"name,attr"`
		Class   string     `xml:"classname,attr"`
		Seconds string     `xml:"time,attr"`
		Failure *junitText `xml:"failure"`
		Error   *junitText `xml:"error"`
		Skipped *junitText `xml:"skipped"`
	}
	junitText struct {
		Message string `xml:"message,attr"`
		Text    string `xml:",chardata"`
	}
)

// writeJUnit writes a report with a suite for each level, unless path is empty. Known differences
// count as skipped, and checks without a verdict as errors.
func writeJUnit(path string, list []verdict) error {
	if path == "" {
		return nil
	}
	var report junitReport
	for _, group := range byLevel(list) {
		n := count(group)
		suite := junitSuite{Name: string(group[0].level), Tests: len(group), Failures: n[failed] + n[fixed], Errors: n[undecided], Skipped: n[known]}
		for _, v := range group {
			c := junitCase{Name: v.fullName, Class: suite.Name + "." + v.section.anchor(), Seconds: fmt.Sprintf("%.3f", v.took.Seconds())}
			switch v.outcome {
			case failed, fixed:
				c.Failure = &junitText{v.headline(), v.text}
			case known:
				c.Skipped = &junitText{v.headline(), v.text}
			case undecided:
				c.Error = &junitText{v.headline(), v.text}
			}
			suite.Cases = append(suite.Cases, c)
		}
		report.Suites = append(report.Suites, suite)
	}
	b, err := xml.MarshalIndent(report, "", "  ")
	if err == nil {
		err = os.WriteFile(path, fmt.Appendf(nil, "%s%s\n", xml.Header, b), 0o644)
	}
	if err != nil {
		return fmt.Errorf("write the JUnit report: %w", err)
	}
	return nil
}
