package gossip

import (
	"fmt"
	"strings"
	"testing"

	"serf/broadcast"
	"serf/sim/testutil"
)

const interval = 4000

// newScheduler returns a scheduler with its queue for members and one of the application.
func newScheduler() (s *scheduler, own, attached *broadcast.Queue) {
	cfg := broadcast.Config{RetransmitMult: 100}
	s, own, attached = new(scheduler), broadcast.New(cfg), broadcast.New(cfg)
	s.init(Config{Interval: interval, Budget: 100}, own)
	s.Attach(attached)
	return s, own, attached
}

func push(t *testing.T, q *broadcast.Queue, message string) {
	t.Helper()
	if _, err := q.Push("", []byte(message), false); err != nil {
		t.Fatal(err)
	}
}

func TestBroadcastIsForwardedAndThenRepeated(t *testing.T) {
	s, own, _ := newScheduler()
	push(t, own, "news")
	at, _ := s.deadline(7, false, nil)
	testutil.Want(t, "deadline of a new broadcast", at, 7)
	var ack, forwarded broadcast.Batch
	s.fill(&ack, 10, false)
	testutil.Want(t, "new broadcasts in other packets", ack.Len(), 0)
	testutil.Want(t, "round and forwarding",
		[2]bool{s.startRound(at), s.startForward(at)}, [2]bool{false, true})
	s.fillNew(&forwarded, 10, 4)
	testutil.Want(t, "forwarded", string(forwarded.Body), "news")
	at, _ = s.deadline(7, false, nil)
	testutil.Want(t, "deadline of the repetition", at, 7+interval)
	testutil.Want(t, "round and forwarding then",
		[2]bool{s.startRound(at), s.startForward(at)}, [2]bool{true, false})
}

func TestQueuedEventsShortenTheInterval(t *testing.T) {
	for queued, delay := range map[int]int64{1: interval, queueDeep: interval, 4 * queueDeep: interval / 4, 4000: interval / speedupMax} {
		s, _, q := newScheduler()
		s.startRound(0)
		for range queued {
			push(t, q, "x")
			s.fillNew(new(broadcast.Batch), 10, 1)
		}
		at, _ := s.deadline(0, false, nil)
		testutil.Want(t, fmt.Sprintf("interval with %d queued", queued), at, delay)
	}
}

func TestApplicationGetsItsShareOfPackets(t *testing.T) {
	s, own, attached := newScheduler()
	push(t, own, strings.Repeat("m", 60))
	push(t, attached, strings.Repeat("a", 60))
	first := ""
	for range 2 * attachedFirstEvery {
		var b broadcast.Batch
		s.fill(&b, 10, true)
		first += string(b.Body[:1])
		testutil.Want(t, "room", s.room(&b), 100-60-PartOverhead)
	}
	testutil.Want(t, "packets", first, "mmmammma")
}
