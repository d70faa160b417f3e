package snapshot

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"serf/sim/testutil"
)

// leftWatchOf describes what a file says about its last leave.
func leftWatchOf(file []byte) string {
	r := recovered(string(file), true)
	switch {
	case !r.LeftWatch:
		return "none"
	case r.LeftAt.IsZero():
		return "unknown time"
	}
	return fmt.Sprint("at ", r.LeftAt.UnixMilli())
}

// Each word is one run of an agent, which may compact its file or append a full state at its end.
func TestOnlyARunWithPeersChangesTheLeftWatch(t *testing.T) {
	meet := []Record{aliveRecord("peer", 2), {Kind: RecordWatch, Hash: 9}}
	leave := func(unixMs uint64) Record { return Record{Kind: RecordLeave, LTime: unixMs} }
	runs := map[string][]Record{
		"crash": meet, "leave": {meet[0], meet[1], leave(50)},
		"lone-crash": nil, "lone-leave": {leave(60)},
	}
	for history, want := range map[string]string{
		"crash": "none", "leave": "at 50", "lone-leave": "none",
		"leave crash": "none", "crash leave": "at 50", "crash lone-leave": "none",
		"leave lone-crash": "at 50", "leave lone-leave": "at 50", "leave lone-crash crash": "none",
	} {
		for _, form := range []string{"log", "compacted", "full state"} {
			var file []byte
			for run := range strings.FieldsSeq(history) {
				s, _ := Replay(bytes.NewReader(file), true)
				start := []Record{{Kind: RecordNode, Name: "self"}, {Kind: RecordKnownAt, LTime: 7}, aliveRecord("self", 1)}
				for _, r := range append(start, runs[run]...) {
					file = s.AppendRecord(file, r)
				}
				switch image := s.Image(); form {
				case "compacted":
					file = image.AppendCompacted(nil)
				case "full state":
					file = image.AppendState(file)
				}
			}
			testutil.Want(t, history+", "+form, leftWatchOf(file), want)
		}
	}
}

func TestLinesOfOtherProgramsOverrideTheLeftWatch(t *testing.T) {
	const peer = "alive: peer 10.0.0.2:1\n"
	const left = "# node: \"self\"\n" + peer + "# watch: 9\n# left-watch: 50\nleave\n"
	for file, want := range map[string]string{
		left: "at 50", left + peer: "none", left + peer + "leave\n": "unknown time", peer + "leave\n": "none",
	} {
		testutil.Want(t, file, leftWatchOf([]byte(file)), want)
	}
}

// A power cut can end the file at any byte. A leave must never count before the records that
// precede it, because the victim of an earlier power cut would then count as running.
func TestTruncatedLeaveIsACrashOrALeave(t *testing.T) {
	_, file := writeAll(true, aliveRecord("victim", 2), Record{Kind: RecordWatch, Hash: 9},
		failedRecord("victim", 2), Record{Kind: RecordLeave, LTime: 50})
	const line = leftWatchPrefix + "50\n"
	for n := range len(file) + 1 {
		want := "none"
		if strings.Contains(file[:n], line) {
			want = "at 50"
			testutil.Want(t, "failed members", len(recovered(file[:n], true).Failed), 1)
		}
		testutil.Want(t, file[:n], leftWatchOf([]byte(file[:n])), want)
	}
	testutil.Want(t, "the whole file", leftWatchOf([]byte(file)), "at 50")
	damaged := fmt.Sprintf("%s# crc: %d 00000000\n", line, len(line))
	testutil.Want(t, "a damaged line", leftWatchOf([]byte(damaged)), "none")
}
