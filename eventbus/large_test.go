package eventbus

import (
	"encoding/binary"
	"errors"
	"fmt"
	"testing"
	"time"
	"unsafe"

	"serf/sim/testutil"
	"serf/swim/msgpack"
)

// requestFor returns a request for the events with the given keys, followed by extra bytes.
func requestFor(keys []EventKey, extra ...byte) []byte {
	var b []byte
	for _, k := range keys {
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, k.LTime), k.Hash)
	}
	return msgpack.AppendRawBytes([]byte("\x40\x81\xa4Keys"), append(b, extra...))
}

func TestOnlyCheckLimitAcceptsALargeEvent(t *testing.T) {
	u := newUser(t, func(c *UserConfig) { c.BytesMax = UserBytesMax })
	large := PendingEvent{Name: "e", Payload: make([]byte, 9000)}
	testutil.Want(t, "Check rejects it", errors.Is(u.Check(large), ErrTooLarge), true)
	testutil.Want(t, "CheckLimit", u.CheckLimit(large), nil)
	large.Payload = make([]byte, UserBytesMax-1)
	testutil.Want(t, "above the limit after encoding", errors.Is(u.CheckLimit(large), ErrTooLarge), true)
}

// The reply has the age and the predecessor, which make the message longer than UserBytesMax.
func TestLargestEventIsFetchedWithItsPredecessor(t *testing.T) {
	sender := newUser(t, func(c *UserConfig) { c.BytesMax = UserBytesMax })
	_, first, _ := sender.SendAfter(PendingEvent{Name: "a"}, true)
	largest := PendingEvent{Name: "b", Payload: make([]byte, 9183)}
	testutil.Require(t, sender.CheckLimit(largest))
	message, second, _ := sender.SendAfter(largest, true)
	testutil.Want(t, "longer than the limit", len(message) > UserBytesMax, true)

	// The second receiver has packets for which the event is not large.
	from := sender
	for _, gossipBytesMax := range []int{1395, 20000, 1395} {
		u := newUser(t, func(c *UserConfig) { c.GossipBytesMax = gossipBytesMax })
		reply, _, err := from.AppendFetchReply(nil, requestFor([]EventKey{second.Key(), {LTime: 1}, second.Key()}))
		testutil.Require(t, err)
		got, err := u.MergeFetched(reply, Transit{})
		testutil.Require(t, err)
		if len(got.Events) != 1 || u.Stats().Duplicate > 0 {
			t.Fatalf("got %d events and %d duplicates, want one event", len(got.Events), u.Stats().Duplicate)
		}
		testutil.Want(t, "waits for the first event", u.Awaited(&got.Events[0]).is(first.Key()), true)
		testutil.WantList(t, "lacks", []bool{u.Lacks(first.Key()), u.Lacks(second.Key())}, true, false)
		from = u
	}
}

func TestRequestWithInvalidKeysIsRejected(t *testing.T) {
	for _, request := range [][]byte{requestFor(make([]EventKey, 1), 0), requestFor(make([]EventKey, fetchKeysMax+1))} {
		_, _, err := newUser(t).AppendFetchReply(nil, request)
		testutil.Want(t, "too many elements", errors.Is(err, ErrElements), true)
	}
}

func TestRingLimitsOnlyLargeEventsByTheirBytes(t *testing.T) {
	const size, small = 8192, 30000
	const fitting = ringLargeBytesMax / size
	payload := make([]byte, size)
	for policy, wantFirst := range map[Policy]uint64{DropOldest: 10, DropNewest: 0} {
		r := NewRing(Filter{}, 1<<16, policy)
		for i := range uint64(fitting + 10) {
			r.Push(&Event{Type: User, LTime: i, Payload: payload})
		}
		for range small {
			r.Push(&Event{Type: User, Payload: payload[:smallBytesMax]})
		}
		first, _ := r.Next()
		r.Push(&Event{Type: User, Payload: payload})
		testutil.WantList(t, "first event, dropped events", []uint64{first.LTime, r.Dropped()}, wantFirst, 10)
	}
}

func TestWindowOfLargeEventsEndsEarly(t *testing.T) {
	const size = 8192
	c, payload := NewUserCoalescer(time.Hour, time.Hour), make([]byte, size-4)
	for i := range 3 * windowLargeBytesMax / size {
		c.Add(start, Event{Type: User, Coalesce: true, LTime: uint64(i), Name: "same", Payload: payload})
	}
	testutil.Want(t, "events with one name", len(drain(c)), 0)
	for i := range windowLargeBytesMax/size + 5 {
		c.Add(start, Event{Type: User, Coalesce: true, LTime: 1, Name: fmt.Sprintf("%04d", i), Payload: payload})
	}
	testutil.Want(t, "events with different names", len(drain(c)), windowLargeBytesMax/size)
}

func TestNameOfALargeEventDoesNotHoldTheStoredPayload(t *testing.T) {
	u := newUser(t)
	e, _, err := u.Merge(1, "name", make([]byte, 9000), false)
	testutil.Require(t, err)
	testutil.Want(t, "shares the stored text", unsafe.StringData(e.Name) == unsafe.StringData(u.log.entries[0].text), false)
}
