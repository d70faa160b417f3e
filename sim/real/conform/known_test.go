//go:build real

package conform

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"unicode/utf8"
)

// difference describes why a binary fails a check.
type difference struct {
	why    string
	timing bool // passes now and then
}

// corrected lists the checks that refused valid members in an earlier release. A file for that
// release has to list them, so their success does not fail a run.
var corrected = []string{
	// These required one of several valid encodings, or sent invalid packets.
	"TestGossip/3.1/bytes-are-raw-strings",
	"TestGossip/6/long-lzw-streams-grow-their-codes",
	"TestGossip/8.1/version-1-has-29-bytes-overhead",
	"TestGossip/10.3/gossip-stays-in-the-packet-budget",
	"TestSerf/4.1/no-tags-are-an-empty-map",
	// These took the first message of a packet for the ack.
	"TestGossip/1/packets-leave-from-the-bound-port",
	"TestGossip/4.1/ack-goes-to-the-udp-source",
	"TestGossip/4.1/source-port-0-means-the-udp-source",
	// These took other messages of the agent for those that they test.
	"TestGossip/13.1/probes-do-not-overlap",
	"TestGossip/15/push-pull-repeats",
	"TestGossip/20/lan-retransmit-multiplier",
	"TestSerf/6.6/old-join-intent-is-stale",
	// This failed in its preparation, for a fault that another check finds.
	"TestGossip/12.3/old-suspicion-of-self-is-ignored",
	// These read a status through RPC.
	"TestSerf/6.5/old-leave-intent-is-stale",
	"TestSerf/8.2/left-members-are-leaves",
	"TestSerf/8.2/status-times-are-joins",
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
			mayPass := strings.HasPrefix(why, "sometimes") || slices.Contains(corrected, words[0])
			list[words[0]] = difference{why: why, timing: mayPass}
		}
	}
	return list, errors.Join(problems...)
}
