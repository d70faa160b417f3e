package snapshot

import (
	"fmt"
	"strings"
	"testing"

	"serf/sim/testutil"
)

func TestEarliestFailuresAreRemovedFirst(t *testing.T) {
	s, _ := writeAll(false, aliveRecord("alive", 1), aliveRecord("0", 1), aliveRecord("last", 1))
	for i := range failedMax {
		s.AppendRecord(nil, failedRecord(fmt.Sprint(i), 1))
	}
	s.AppendRecord(nil, failedRecord("last", 1))
	r := s.Recovered()
	testutil.Want(t, "all", s.Len(), 15361)
	testutil.Want(t, "alive", len(r.Alive), 1)
	testutil.Want(t, "latest failure", r.Failed[0].Name, "last")
	testutil.Want(t, "earliest remaining failure", r.Failed[len(r.Failed)-1].Name, "1025")
	testutil.Want(t, "size", s.CompactAbove(0), 15361*lineCostBytes)
}

// A crash between the two lines of a failure leaves a member both alive and failed.
func TestAliveMemberRemainsWhenItsFailureIsRemoved(t *testing.T) {
	s, _ := Replay(strings.NewReader("alive: a 10.0.0.1:1\n# failed: a 10.0.0.1:1\n"), false)
	for i := range failedMax {
		s.AppendRecord(nil, failedRecord(fmt.Sprint(i), 1))
	}
	r := s.Recovered()
	testutil.Want(t, "all", s.Len(), 15361)
	testutil.Want(t, "alive", len(r.Alive), 1)
	testutil.Want(t, "failed members", len(r.Failed), 15360)
}

func TestHalfWrittenFailureIsWithdrawnWhenTheMemberIsAlive(t *testing.T) {
	s, _ := Replay(strings.NewReader(fmt.Sprintf("alive: a %v\n# failed: a %[1]v\n", snapAddr(1))), false)
	testutil.Want(t, "lines", string(s.AppendRecord(nil, aliveRecord("a", 1))), fmt.Sprintf("alive: a %v\n", snapAddr(1)))
}

func TestRepeatedDepartureRemovesOneMember(t *testing.T) {
	s, _ := Replay(strings.NewReader("alive: a 10.0.0.1:1\nalive: b 10.0.0.2:1\nnot-alive: a\nnot-alive: a\n"), false)
	testutil.Want(t, "members", s.Len(), 1)
}
