//go:build real

package conform

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestListOfChecksIsCurrent(t *testing.T) {
	const file = "checks.txt"
	want := checkList(5)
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

func TestStatementsAreDistinctSentences(t *testing.T) {
	sentence := regexp.MustCompile(`^[A-Z]\S*( \S+){4,}\.$`)
	seen := map[string]string{}
	for _, f := range families {
		for _, c := range f.checks {
			name := f.checkName(c)
			if !sentence.MatchString(c.statement) {
				t.Errorf("%s: %q is not a sentence", name, c.statement)
			}
			if other, found := seen[c.statement]; found {
				t.Errorf("%s and %s have the same statement", other, name)
			}
			seen[c.statement] = name
		}
	}
}

func TestEachCheckNamesAHeadingOfTheManual(t *testing.T) {
	for _, f := range families {
		for _, c := range f.checks {
			page, err := os.ReadFile(filepath.Join(root(), c.section.page))
			if err != nil {
				t.Fatal(err)
			}
			if !strings.Contains(string(page), "# "+c.section.heading+"\n") {
				t.Errorf("%s: %s has no heading %q", f.checkName(c), c.section.page, c.section.heading)
			}
		}
	}
}

func TestWireChecksNeedOnlyPortsAndProtocol(t *testing.T) {
	for _, f := range families {
		for _, c := range f.checks {
			name := f.checkName(c)
			if !slices.Contains(levels, c.level) {
				t.Errorf("%s has no level", name)
			}
			if _, listed := debian[name]; c.level == wire && (listed || !f.portsOnly(c) || c.section.page != protocolPage) {
				t.Errorf("%s has the level wire, but Debian's serf fails it, it may use RPC, or Protocol does not specify it", name)
			}
		}
	}
}
