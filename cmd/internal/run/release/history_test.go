package release

import (
	"os"
	"strings"
	"testing"
)

func versionsOf(history []Wanted) (versions []string) {
	for _, w := range history {
		versions = append(versions, w.Version)
	}
	return versions
}

func TestServerRemembersTenWantedVersions(t *testing.T) {
	b := newBench(t, State{})
	for n := range int64(12) {
		b.Learn(b.now, recordOf(n+1))
	}
	for n := range int64(20) {
		again := recordOf(12)
		again.Stamp.Millis += n + 1
		b.Learn(b.now, again)
	}
	b.run(tick)
	history := newBench(t, b.file).status().History
	want(t, "the versions", versionsOf(history), strings.Fields("v12 v11 v10 v9 v8 v7 v6 v5 v4 v3"))
	want(t, "the latest", history[0], Wanted{Version: "v12", Signer: "ci", Millis: 32})
}

func TestHistoryOfAnotherServerIsChecked(t *testing.T) {
	b := newBench(t, installedState(1))
	history := []Wanted{{Version: "later", Millis: 9}, {Version: "a; b", Millis: 3}, {Version: "v2", Millis: 2, Signer: strings.Repeat("x", 1000)}}
	b.Replied(b.now, Question{}, Reply{Status: &Status{History: history}, Record: recordOf(5)})
	got := b.status().History
	want(t, "the versions", versionsOf(got), []string{"v5", "v2", "v1"})
	want(t, "the bytes of a signer", len(got[1].Signer), signerBytesMax)
}

func TestServerLacksItsHistoryUntilTheNextVersion(t *testing.T) {
	state := installedState(1)
	state.LacksHistory = true
	b := newBench(t, state)
	again := recordOf(1)
	again.Stamp.Millis++
	b.Learn(b.now, again)
	want(t, "after the same version", b.status().LacksHistory, true)
	b.Learn(b.now, recordOf(3))
	want(t, "after another", b.status().LacksHistory, false)
}

// Package advice has its own copy of this rule, and tests that with the same file.
func TestRollbackIsRecognisedInEachHistory(t *testing.T) {
	file, err := os.ReadFile("testdata/rollbacks.txt")
	want(t, "the error", err, nil)
	for line := range strings.Lines(string(file)) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		var history []Wanted
		for i, word := range strings.Fields(line) {
			version, isMarked := strings.CutSuffix(word, "*")
			want(t, word+" in "+line, isRollback(version, history, []*Status{{History: history}}), isMarked)
			history = MergeHistories(history, []Wanted{{Version: version, Millis: int64(i + 1)}})
		}
	}
}
