package playbook

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"serf/sim/testutil"
)

const scripts = "cmd/serf/dist/ansible/files/"

// matchesIn returns the sorted texts that the first group of a pattern matches in some files.
func matchesIn(t *testing.T, pattern string, paths ...string) (texts []string) {
	t.Helper()
	for _, path := range paths {
		matches := regexp.MustCompile(pattern).FindAllStringSubmatch(read(t, path), -1)
		if matches == nil {
			t.Errorf("%s has no match of %s", path, pattern)
		}
		for _, m := range matches {
			texts = append(texts, m[1])
		}
	}
	slices.Sort(texts)
	return slices.Compact(texts)
}

func TestDoctorHasTheCodesOfThePlaybookAndTheManual(t *testing.T) {
	sent := matchesIn(t, `(?:\.[cC]ode\b.* =|\bCode:) "([^"]+)"`,
		"agent/doctor/conclude_peers.go", "cmd/internal/daemon/renders.go", "cmd/internal/daemon/values.go")
	documented := matchesIn(t, "(?m)^\\| `\\w+` \\| `([^`]+)` \\|", "docs/reference/doctor.md")
	testutil.WantEqual(t, "the codes of the manual", documented, sent)
	const compared = `\.code (?:== |in \()"([^"]+)"`
	for _, code := range matchesIn(t, compared, scripts+"verify.py", scripts+"doctor.py") {
		if !slices.Contains(sent, code) {
			t.Errorf("the playbook matches the code %q, which doctor does not send", code)
		}
	}
}

func TestValidateHasTheTextThatThePlaybookMatches(t *testing.T) {
	text := matchesIn(t, `(?m)^HANDLER_CANNOT_RUN = "(.*)"$`, scripts+"trial.py")
	if len(text) != 1 || !strings.Contains(read(t, "cmd/internal/daemon/handler/check.go"), text[0]+`%w"`) {
		t.Errorf("cmd/internal/daemon/handler/check.go no longer has the text %q, which trial.py matches", text)
	}
}
