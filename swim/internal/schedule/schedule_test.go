package schedule

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"

	"serf/sim/testutil"
	"serf/swim/internal/table"
)

// info returns the member that gets the index i in newTable.
func info(i int) *table.Info {
	return &table.Info{Name: fmt.Sprint("m", i), Addr: netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), 1)}
}

// newTable returns a table of alive members. The local one has the index 0.
func newTable(size int) *table.Table {
	t := table.New(table.NewInterner(false), *info(0))
	for i := 1; i < size; i++ {
		t.Put(info(i), table.Alive, 1)
	}
	return &t.Table
}

const second = int64(time.Second)

func newSchedule(members int) plan {
	return newPlan(newTable(members), rand.New(rand.NewPCG(1, 2)), Config{Interval: 30 * second, Fresh: 2 * second})
}

func TestPeriodGrowsWithTheCluster(t *testing.T) {
	for members, seconds := range map[int]int64{2: 30, 32: 30, 33: 60, 64: 60, 65: 90} {
		s := newSchedule(members)
		testutil.Want(t, fmt.Sprint("period of ", members), s.Period(), seconds*second)
	}
}

func TestRequestedPushPullsAreEarly(t *testing.T) {
	s := newSchedule(5)
	s.request(2)
	for _, early := range []bool{true, true, false} {
		testutil.Want(t, "advanced", s.advance(0, 30*second) < int64(earlyDelayMax), early)
		testutil.Want(t, "early", s.Start(), early)
	}
	s.NoteAck(0, 1, info(1), true)
	testutil.Want(t, "request if peers send digests", s.request(2), false)
}

func TestFreshAckSelectsOnePeer(t *testing.T) {
	s := newSchedule(5)
	s.NoteAck(0, 3, info(3), true)
	testutil.Want(t, "identified by an old ack", s.Identified(2*second+1), nil)
	peer, skip := s.TakePeer(2 * second)
	testutil.Want(t, "peer", peer, s.table.InfoOf(3))
	testutil.Want(t, "skipped", skip, false)
	peer, _ = s.TakePeer(2 * second)
	testutil.Want(t, "second peer", peer, nil)
}
