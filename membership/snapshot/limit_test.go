package snapshot

import (
	"fmt"
	"testing"

	"serf/sim/testutil"
)

// A handover records the failed members first.
func TestFailedMembersOutlastThoseThatLeft(t *testing.T) {
	const failed, left = 20, failedMax + 4000
	s := New(true)
	var text []byte
	for i := range failed {
		text = s.AppendRecord(text, failedRecord(fmt.Sprint("dead", i), 1))
	}
	for i := range left {
		text = s.AppendRecord(text, Record{Kind: RecordLeft, Name: fmt.Sprint("left", i), Addr: snapAddr(1)})
	}
	image := s.Image()
	for source, r := range map[string]Recovered{
		"writer":     s.Recovered(),
		"file":       recovered(string(text), true),
		"compaction": recovered(string(image.AppendCompacted(nil)), true),
	} {
		testutil.Want(t, source+": failed members", len(r.Failed), failed)
		testutil.Want(t, source+": latest leave", r.Gone[0].Name, fmt.Sprint("left", left-1))
		testutil.Want(t, source+": within the limit", len(r.Failed)+len(r.Gone) <= failedMax, true)
	}
}
