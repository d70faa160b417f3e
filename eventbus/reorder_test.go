package eventbus

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"serf/sim/testutil"
)

// deliveredTimes returns the Lamport times of the events that o delivers.
func deliveredTimes(o *ReorderBuffer) (times []uint64) {
	for e, ok := o.Next(); ok; e, ok = o.Next() {
		times = append(times, e.LTime)
	}
	return times
}

func TestEventWaitsForEarlierOnesUntilTimeout(t *testing.T) {
	o := NewReorderBuffer(time.Second)
	o.Advance(1)
	push := func(at time.Duration, ltime uint64, want ...uint64) {
		t.Helper()
		o.PushAfter(start.Add(at), Event{LTime: ltime}, Predecessor{})
		if got := deliveredTimes(o); !slices.Equal(got, want) {
			t.Fatalf("after %d: got %v, want %v", ltime, got, want)
		}
	}
	push(0, 1, 1)
	push(0, 3)
	push(500*time.Millisecond, 4)
	push(500*time.Millisecond, 2, 2, 3, 4)
	push(500*time.Millisecond, 6)
	push(900*time.Millisecond, 8)
	if at := o.NextDeadline(); !at.Equal(start.Add(1500 * time.Millisecond)) {
		t.Errorf("deadline after %v, want 1.5s", at.Sub(start))
	}
	o.HandleDeadline(start.Add(1500 * time.Millisecond))
	if got := deliveredTimes(o); !slices.Equal(got, []uint64{6}) {
		t.Errorf("when the wait of 6 ends: got %v", got)
	}
	push(1600*time.Millisecond, 5, 5) // late
	push(1600*time.Millisecond, 7, 7, 8)
	push(1600*time.Millisecond, 5000) // the missing events can be fetched
}

func TestEventsOfAPushPullAreSortedWithoutDelay(t *testing.T) {
	o := NewReorderBuffer(time.Second)
	o.PushAfter(start, Event{LTime: 5}, Predecessor{})
	o.PushAfter(start, Event{LTime: 9}, Predecessor{})
	o.Advance(6)
	if got := deliveredTimes(o); !slices.Equal(got, []uint64{5}) || len(o.waiting) != 1 {
		t.Errorf("got %v and %d waiting, want 5 and one", got, len(o.waiting))
	}
}

// A new member receives all stored events in one push/pull.
func TestReplayIsDeliveredInOrder(t *testing.T) {
	o := NewReorderBuffer(time.Second)
	o.Advance(1)
	var want []uint64
	for ltime := uint64(20); ltime < 20+ReplaySlots; ltime++ {
		o.PushAfter(start, Event{LTime: ltime}, Predecessor{})
		want = append(want, ltime)
	}
	o.Advance(20 + ReplaySlots)
	if got := deliveredTimes(o); !slices.Equal(got, want) {
		t.Errorf("got %d events, first %v; want %d from 20 on", len(got), got[:2], len(want))
	}
}

func TestReorderBufferDeliversEachEventOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		o := NewReorderBuffer(time.Second)
		o.Advance(1)
		seed := rapid.Uint64().Draw(t, "seed")
		rng := rand.New(rand.NewPCG(seed, 1))
		near := rapid.IntRange(1, 600).Draw(t, "near")
		now, sent, got := start, map[string]bool{}, map[string]bool{}
		last, sorted := uint64(0), true
		take := func() {
			for e, ok := o.Next(); ok; e, ok = o.Next() {
				if got[e.Name] || !sent[e.Name] {
					t.Fatalf("delivered %s, which was delivered before or never added", e.Name)
				}
				got[e.Name] = true
				sorted = sorted && e.LTime >= last
				last = e.LTime
			}
		}
		for base := 1; base < 4000; base += near { // shuffled within each block
			for _, i := range rng.Perm(near) {
				e := Event{LTime: uint64(base + i), Name: fmt.Sprint(base + i)}
				sent[e.Name] = true
				o.PushAfter(now, e, Predecessor{})
				take()
				if len(o.waiting) > ReorderMax {
					t.Fatalf("%d wait", len(o.waiting))
				}
			}
			now = now.Add(time.Millisecond)
		}
		o.HandleDeadline(now.Add(time.Second))
		take()
		if len(got) != len(sent) {
			t.Fatalf("%d of %d were delivered", len(got), len(sent))
		}
		if !sorted {
			t.Fatal("out of order although no wait had ended")
		}
	})
}

// The events wait for one that never arrives. Several have the same Lamport time.
func TestReorderBufferIsBounded(t *testing.T) {
	const each = 4
	o := NewReorderBuffer(time.Hour)
	o.Advance(1)
	delivered := 0
	for i := range ReorderMax + 1 {
		o.PushAfter(start, Event{LTime: uint64(3 + i/each), Name: fmt.Sprint(i)}, Predecessor{})
		for _, ok := o.Next(); ok; _, ok = o.Next() {
			delivered++
		}
		if i < ReorderMax && (delivered > 0 || o.Full() > 0) {
			t.Fatalf("delivered %d events when %d wait", delivered, i+1)
		}
	}
	if len(o.waiting) > ReorderMax || delivered == 0 || delivered+len(o.waiting) != ReorderMax+1 || o.Full() != 1 {
		t.Errorf("%d wait, %d were delivered, and that was counted %d times", len(o.waiting), delivered, o.Full())
	}
}

func TestPredecessorIsNamedOnlyIfItFits(t *testing.T) {
	for _, tt := range []struct {
		what    string
		payload int
		jump    uint64
		follows bool
		waits   bool
	}{
		{"follows", 0, 0, true, true}, {"does not follow", 0, 0, false, false},
		{"far", 0, 1 << 16, true, false}, {"before the window", 0, 20000, true, false}, {"full packet", 67, 0, true, false},
	} {
		sender, receiver := newUser(t, func(c *UserConfig) { c.GossipBytesMax = 100 }), newUser(t)
		sender.FollowClock(5)
		first, _, _ := sender.SendAfter(PendingEvent{Name: "a"}, true)
		m, _ := DecodeUser(first)
		testutil.Want(t, "predecessor of the first event", m.After, 0)
		sender.FollowClock(6 + tt.jump)
		b, _, _ := sender.SendAfter(PendingEvent{Name: "b", Payload: make([]byte, tt.payload)}, tt.follows)
		m, _ = DecodeUser(b)
		testutil.Want(t, tt.what+": named", m.After != 0, tt.waits || tt.jump == 20000)
		a, _ := receiver.Arrive(b, Transit{})
		testutil.Want(t, tt.what+": fits", len(b) <= 100, true)
		testutil.Want(t, tt.what+": waits", a.After != Predecessor{}, tt.waits)
		a, _ = receiver.Arrive(b, Transit{})
		testutil.Want(t, tt.what+": duplicate waits", a.After, Predecessor{})
	}
	a, _ := newUser(t).Arrive(AppendUser(nil, &UserMessage{LTime: 2, After: 3 << 16}), Transit{})
	testutil.Want(t, "predecessor before the first time", a.After, Predecessor{})
}

func TestEventWaitsForItsPredecessorAlthoughItsTimeHasArrived(t *testing.T) {
	first := Event{Type: User, LTime: 1, Name: "first"}
	after := predecessorOf(&UserMessage{LTime: 2, After: first.Key().reference(2)})
	names := func(r *ReorderBuffer) (list []string) {
		for e, ok := r.Next(); ok; e, ok = r.Next() {
			list = append(list, e.Name)
		}
		return list
	}
	for _, tt := range []struct {
		delivered []string
		endWait   func(*ReorderBuffer)
	}{
		{[]string{"first", "second", "third"}, func(r *ReorderBuffer) { r.PushAfter(start, first, Predecessor{}) }},
		{[]string{"second", "third"}, func(r *ReorderBuffer) { r.Advance(3) }},
		{[]string{"second", "third", "late"}, func(r *ReorderBuffer) {
			r.HandleDeadline(start.Add(time.Second))
			r.PushAfter(start, Event{LTime: 4, Name: "late"}, Predecessor{})
		}},
	} {
		r := NewReorderBuffer(time.Second)
		r.Advance(1)
		r.PushAfter(start, Event{LTime: 1, Name: "other"}, Predecessor{})
		r.PushAfter(start, Event{LTime: 2, Name: "second"}, after)
		r.PushAfter(start.Add(1), Event{LTime: 3, Name: "third"}, Predecessor{})
		testutil.WantList(t, "at first", names(r), "other")
		tt.endWait(r)
		testutil.WantList(t, "later", names(r), tt.delivered...)
	}
	r := NewReorderBuffer(time.Second)
	r.PushAfter(start, Event{LTime: 5, Name: "a"}, Predecessor{})
	r.Advance(5)
	testutil.WantList(t, "after its time was reached", names(r), "a")

	u := newUser(t)
	arrive(u, 1, "first")
	a, _ := u.Arrive(AppendUser(nil, &UserMessage{LTime: 2, After: first.Key().reference(2)}), Transit{})
	testutil.Want(t, "predecessor that has arrived", a.After, Predecessor{})
}

func TestOnlyItsPredecessorOrADeadlineReleasesAnEvent(t *testing.T) {
	r := NewReorderBuffer(time.Second)
	r.Advance(2)
	r.PushAfter(start, Event{LTime: 2}, predecessorOf(&UserMessage{LTime: 2, After: 1 << 16}))
	r.PushAfter(start.Add(1), Event{LTime: 3}, Predecessor{})
	_, delivered := r.Next()
	testutil.Want(t, "delivered after another event", delivered, false)
	r.HandleDeadline(start.Add(time.Second))
	testutil.Want(t, "the next event still waits", r.NextDeadline().IsZero(), true)
}

func TestEventDoesNotWaitForAnIgnoredPredecessor(t *testing.T) {
	u := newUser(t)
	u.IgnoreBefore(5)
	a, _ := u.Arrive(AppendUser(nil, &UserMessage{LTime: 5, After: 1 << 16}), Transit{})
	testutil.Want(t, "predecessor", a.After, Predecessor{})
}

func TestReorderBufferWaitsUntilItsFirstDeadlineOrASetBack(t *testing.T) {
	r := NewReorderBuffer(time.Second)
	r.PushAfter(start, Event{LTime: 20}, Predecessor{})
	r.PushAfter(start.Add(1), Event{LTime: 10}, Predecessor{})
	testutil.Want(t, "deadline", r.NextDeadline(), start.Add(time.Second))
	r.SetBack(2)
	r.PushAfter(start, Event{LTime: 3}, Predecessor{})
	var delivered []uint64
	for e, ok := r.Next(); ok; e, ok = r.Next() {
		delivered = append(delivered, e.LTime)
	}
	testutil.WantList(t, "delivered", delivered, 10, 20)

	r = NewReorderBuffer(0)
	r.PushAfter(start, Event{LTime: 20}, Predecessor{})
	_, ok := r.Next()
	testutil.Want(t, "delivered without a timeout", ok, true)
}

func TestEachWaitingEventKeepsItsOwnDeadline(t *testing.T) {
	o := NewReorderBuffer(time.Second)
	o.PushAfter(start, Event{LTime: 5}, Predecessor{})
	o.PushAfter(start.Add(time.Millisecond), Event{LTime: 3}, Predecessor{})
	o.PushAfter(start.Add(time.Millisecond), Event{LTime: 7}, Predecessor{})
	testutil.Want(t, "an event is missing", o.HandleDeadline(start.Add(time.Second)), true)
	testutil.WantList(t, "delivered", deliveredTimes(o), 3, 5)
	testutil.Want(t, "next deadline", o.NextDeadline(), start.Add(time.Second+time.Millisecond))
}

func TestPredecessorReleasesAnEventBehindAnother(t *testing.T) {
	o, stop := NewReorderBuffer(time.Second), Event{LTime: 1, Name: "stop"}
	o.Advance(1)
	o.PushAfter(start, Event{LTime: 2}, Predecessor{})
	o.PushAfter(start, Event{LTime: 3}, predecessorOf(&UserMessage{LTime: 3, After: stop.Key().reference(3)}))
	o.PushAfter(start, stop, Predecessor{})
	testutil.WantList(t, "delivered", deliveredTimes(o), 1, 2, 3)
}

func TestEventsWithEqualTimesKeepTheOrderOfArrival(t *testing.T) {
	o := NewReorderBuffer(time.Second)
	o.Advance(1)
	for _, name := range []string{"3b", "2c", "3a", "2a", "2b", "1a"} {
		o.PushAfter(start, Event{LTime: uint64(name[0] - '0'), Name: name}, Predecessor{})
	}
	testutil.WantList(t, "events", eventNames(drain(o)), "1a", "2c", "2a", "2b", "3b", "3a")
}
