//go:build real

package interop

import (
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

// difference is an intended difference between the commands of both sides. remove takes it out of
// their outcomes.
type difference struct {
	why    string
	remove func(them, us outcome) (outcome, outcome)
}

var notStoredLine = regexp.MustCompile(`(?m)^warning: these members have not stored their keys.*\n`)

// intendedDifferences are all differences. One that does not occur any more fails the test.
var intendedDifferences = map[string]difference{
	"order": {"HashiCorp Serf prints members, tags, acks and failures in random order, this program sorted; the width of " +
		"columns and trailing spaces depend on the order", inStdout(sortedWords)},
	"pipe": {"HashiCorp Serf takes a | in a tag for the end of a column",
		inStdout(strings.NewReplacer("|", " ", ",", " ").Replace)},
	"help": {"the wording of help is free, and errors are followed by the usage line only, so that they stay visible",
		inBoth(cutHelp)},
	"hint": {"after a failure, this program adds a remedy on standard error", func(them, us outcome) (outcome, outcome) {
		if us.code != 0 {
			us.stderr = hintLine.ReplaceAllString(us.stderr, "")
		}
		return them, us
	}},
	"not-stored": {"this program warns of members without a keyring file", func(them, us outcome) (outcome, outcome) {
		us.stderr = notStoredLine.ReplaceAllString(us.stderr, "")
		return them, us
	}},
	"failed-members": {"this program warns of failed members that miss a change of keys", func(them, us outcome) (outcome, outcome) {
		us.stderr = strings.TrimPrefix(us.stderr, "warning: failed members will miss this change and may be locked out: gone\n")
		return them, us
	}},
	"role": {"HashiCorp Serf prints the warning about -role even before JSON, which makes it invalid",
		inStdout(func(s string) string {
			return strings.TrimPrefix(s, "Deprecation warning: 'Role' has been replaced with 'Tags'\n")
		})},
	"version": {"the first line is the version; this program adds \"Serf v\", like releases up to 0.8.2",
		inStdout(func(s string) string {
			_, rest, _ := strings.Cut(s, "\n")
			return rest
		})},
	"default-port": {"HashiCorp Serf requires a port, this program uses 7373", func(them, us outcome) (outcome, outcome) {
		them.stdout, us.stdout = missingPort.ReplaceAllString(them.stdout, ""), missingPort.ReplaceAllString(us.stdout, "")
		us.stderr = hintLine.ReplaceAllString(us.stderr, "")
		return them, us
	}},
	"help-command": {"HashiCorp Serf takes help for an unknown command", func(them, us outcome) (outcome, outcome) {
		them.code = 0
		return them, us
	}},
	"version-help": {"HashiCorp Serf has no help for version", func(them, us outcome) (outcome, outcome) {
		us.stderr = "\n"
		return them, us
	}},
	"expression": {"agents of HashiCorp Serf close the connection if a filter is invalid, this program names the error",
		inStdout(func(s string) string {
			before, _, _ := strings.Cut(s, "members: ")
			return before
		})},
	"error-text": {"agents of this program use the error texts of HashiCorp Serf 0.10, which differ from 0.9 in upper case and " +
		"in the address of a failed join", inStdout(func(s string) string {
		return strings.ToLower(joinAddress.ReplaceAllString(s, "join: "))
	})},
	"statistics": {"agents of this program have more statistics", func(them, us outcome) (outcome, outcome) {
		them.stdout = strings.ReplaceAll(them.stdout, ",\n", "\n")
		us.stdout = commonLines(strings.ReplaceAll(us.stdout, ",\n", "\n"), them.stdout)
		return them, us
	}},
	"lost-output": {"HashiCorp Serf reports success if its output cannot be written", func(them, us outcome) (outcome, outcome) {
		if us.code == 1 && lostOutput.MatchString(us.stderr) {
			us.code, us.stderr = 0, ""
		}
		return them, us
	}},
	"timeout": {"HashiCorp Serf waits forever for an agent that does not respond, this program for -rpc-timeout", nil},
	"measured": {"counters, times and random keys differ between two runs of the same program", inStdout(func(s string) string {
		return number.ReplaceAllString(key.ReplaceAllString(s, "KEY"), "N")
	})},
}

var (
	hintLine    = regexp.MustCompile(`(?m)^hint: .*\n`)
	key         = regexp.MustCompile(`(?m)^[A-Za-z0-9+/]{43}=$`)
	number      = regexp.MustCompile(`\d+(\.\d+)*`)
	joinAddress = regexp.MustCompile(`join \S+: `)
	lostOutput  = regexp.MustCompile(`^Error executing CLI: write .*: no space left on device\n$`)
	missingPort = regexp.MustCompile(`dial tcp: address \S+ missing port in address|dial tcp \S+ connect: connection refused`)
)

func inStdout(f func(string) string) func(them, us outcome) (outcome, outcome) {
	return func(them, us outcome) (outcome, outcome) {
		them.stdout, us.stdout = f(them.stdout), f(us.stdout)
		return them, us
	}
}

func inBoth(f func(string) string) func(them, us outcome) (outcome, outcome) {
	return func(them, us outcome) (outcome, outcome) {
		return outcome{f(them.stdout), f(them.stderr), them.code}, outcome{f(us.stdout), f(us.stderr), us.code}
	}
}

// sortedWords sorts the tags of each word, the words of each line, and the lines. A comma at the
// end of a line depends on the order, too.
func sortedWords(s string) string {
	lines := strings.Split(s, "\n")
	for i, line := range lines {
		words := strings.Fields(strings.TrimSuffix(line, ","))
		for j, w := range words {
			parts := strings.Split(w, ",")
			slices.Sort(parts)
			words[j] = strings.Join(parts, ",")
		}
		slices.Sort(words)
		lines[i] = strings.Join(words, " ")
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// cutHelp removes everything after the usage line.
func cutHelp(s string) string {
	i := strings.Index(s, "Usage: ")
	if i < 0 {
		return s
	}
	usage, _, _ := strings.Cut(s[i:], "\n")
	return s[:i] + strings.TrimRight(usage, " ")
}

// commonLines returns the lines of s that are also in other, in their order.
func commonLines(s, other string) string {
	var common []string
	rest := strings.Split(s, "\n")
	for line := range strings.SplitSeq(other, "\n") {
		if i := slices.Index(rest, line); i >= 0 {
			common, rest = append(common, line), rest[i+1:]
		}
	}
	return strings.Join(common, "\n")
}

// uses records which differences occurred. It is safe for concurrent use.
type uses struct {
	mu   sync.Mutex
	seen map[string]bool
}

func newUses() *uses { return &uses{seen: make(map[string]bool)} }

func (u *uses) mark(name string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.seen[name] = true
}

// equal reports whether the outcomes of a command are equal except for the named differences. If
// so, it records those without which they would not be.
func (u *uses) equal(them, us outcome, names []string) bool {
	equalExceptFor := func(names []string) bool {
		them, us := them, us
		for _, name := range names {
			them, us = intendedDifferences[name].remove(them, us)
		}
		return them == us
	}
	if !equalExceptFor(names) {
		return false
	}
	for i, name := range names {
		if !equalExceptFor(slices.Concat(names[:i], names[i+1:])) {
			u.mark(name)
		}
	}
	return true
}

// checkAll fails for each difference that did not occur.
func (u *uses) checkAll(t *testing.T) {
	t.Helper()
	for name, d := range intendedDifferences {
		if !u.seen[name] {
			t.Errorf("this difference does not occur any more, remove it: %s: %s", name, d.why)
		}
	}
}
