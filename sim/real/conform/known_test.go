//go:build real

package conform

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"
	"unicode/utf8"
)

// difference describes why a binary fails a check.
type difference struct {
	why    string
	timing bool // passes now and then
}

// knownLists holds the lists that the flag -known selects by name. This project's agent has no
// differences.
var knownLists = map[string]map[string]difference{
	"":       nil,
	"ours":   nil,
	"debian": debian,
}

// differences are those of the flag -known, by the name of the check. A listed check that passes is
// an error, so that the list stays correct.
var differences map[string]difference

// loadDifferences returns one of knownLists, or reads a file.
func loadDifferences(name string) (map[string]difference, error) {
	if list, found := knownLists[name]; found {
		return list, nil
	}
	b, err := os.ReadFile(name)
	if err != nil {
		return nil, fmt.Errorf("known differences: %w; name a file, or debian", err)
	}
	return parseDifferences(name, string(b))
}

// parseDifferences parses a file with the name of a check and a reason on each line.
func parseDifferences(file, text string) (map[string]difference, error) {
	if strings.ContainsRune(text, 0) {
		return nil, fmt.Errorf("%s is not UTF-8 text: save it in that encoding", file)
	}
	exists := map[string]bool{}
	for _, f := range families {
		for _, c := range f.checks {
			exists[f.checkName(c)] = true
		}
	}
	list := map[string]difference{}
	var problems []error
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n", "\ufeff", "").Replace(strings.ToValidUTF8(text, string(utf8.RuneError)))
	for i, line := range strings.Split(text, "\n") {
		words := strings.Fields(line)
		switch {
		case len(words) == 0 || strings.HasPrefix(words[0], "#"):
			// Empty lines and comments name no check.
		case !exists[words[0]]:
			problems = append(problems, fmt.Errorf("%s:%d: there is no check %q; sim/real/conform/checks.txt has the names", file, i+1, words[0]))
		default:
			why := cmp.Or(strings.Join(words[1:], " "), "no reason given")
			list[words[0]] = difference{why: why, timing: strings.HasPrefix(why, "sometimes")}
		}
	}
	return list, errors.Join(problems...)
}
