package eventbus

import (
	"fmt"
	"testing"
	"time"

	"serf/sim/testutil"
)

func TestCoalescerReplacesOnlyIfAgeAndTimeAgree(t *testing.T) {
	const unknown = -1
	for _, tt := range []struct {
		what   string
		ltimes [2]uint64
		ages   [2]int // in seconds
		window bool
		want   string
	}{
		{"later", [2]uint64{1, 2}, [2]int{5, 3}, true, "2"},
		{"earlier", [2]uint64{2, 1}, [2]int{3, 5}, true, "1"},
		{"later but older", [2]uint64{1, 2}, [2]int{3, 5}, true, "12"},
		{"earlier but newer", [2]uint64{2, 1}, [2]int{5, 3}, true, "12"},
		{"earlier, equally old", [2]uint64{2, 1}, [2]int{3, 3}, true, "1"},
		{"later without an age", [2]uint64{1, 2}, [2]int{3, unknown}, true, "2"},
		{"earlier without an age", [2]uint64{2, 1}, [2]int{3, unknown}, true, "1"},
		{"later after one without an age", [2]uint64{1, 2}, [2]int{unknown, 5}, true, "2"},
		{"same time but older", [2]uint64{1, 1}, [2]int{3, 5}, true, "1"},
		{"late", [2]uint64{2, 1}, [2]int{3, 5}, false, "1"},
		{"late, equally old", [2]uint64{2, 1}, [2]int{3, 3}, false, "1"},
		{"late but newer", [2]uint64{2, 1}, [2]int{5, 3}, false, "12"},
		{"late without an age", [2]uint64{2, 1}, [2]int{3, unknown}, false, "12"},
		{"late with the same time, older", [2]uint64{1, 1}, [2]int{3, 5}, false, "1"},
		{"late with the same time, equally old", [2]uint64{1, 1}, [2]int{3, 3}, false, "12"},
		{"older with a later time", [2]uint64{1, 2}, [2]int{3, 5}, false, "12"},
	} {
		a, c := newAged().at(100), NewUserCoalescer(0, 0)
		if tt.window {
			c = NewUserCoalescer(time.Hour, time.Hour)
		}
		c.UseAges(a.UserEvents)
		for i, ltime := range tt.ltimes {
			m := UserMessage{LTime: ltime, Name: []byte("deploy"), Payload: fmt.Append(nil, i+1), Coalesce: true}
			e := Event{Type: User, LTime: ltime, Name: "deploy", Payload: m.Payload, Coalesce: true}
			m.Age = uint64(1 + 1000*tt.ages[i])
			if tt.ages[i] == unknown {
				m.Age = 0
			}
			if tt.window || tt.ages[i] != unknown {
				a.MergeMessage(&m)
			}
			c.Add(start, e)
		}
		c.Flush()
		var got string
		for e, ok := c.Next(); ok; e, ok = c.Next() {
			got += string(e.Payload)
		}
		testutil.Want(t, tt.what, got, tt.want)
		testutil.Want(t, tt.what+": late", c.Late() == 1, tt.want == "1" && (!tt.window || tt.ltimes[0] == tt.ltimes[1]))
	}
}

func TestCoalescerRemembersDeliveredNames(t *testing.T) {
	resume := func(c *UserCoalescer) {
		c.Resume(NameKey(&Event{LTime: 5, Name: "a"}), NameKey(&Event{LTime: 2, Name: "a"}))
	}
	for _, tt := range []struct {
		what     string
		before   func(*UserCoalescer)
		ltime    uint64
		replaced bool
	}{
		{"previous run", resume, 4, true},
		{"previous run, same time", resume, 5, false},
		{"kept", func(c *UserCoalescer) { resume(c); c.Forget(5); c.SetBack(6) }, 4, true},
		{"forgotten", func(c *UserCoalescer) { resume(c); c.Forget(6) }, 4, false},
		{"set back", func(c *UserCoalescer) { resume(c); c.SetBack(5) }, 4, false},
	} {
		a := newAged().at(1)
		a.SetReplay(ReplayAll)
		tt.before(a.coalescer)
		e, _, _ := a.MergeMessage(&UserMessage{LTime: tt.ltime, Name: []byte("a"), Coalesce: true, Age: 9000})
		testutil.Want(t, tt.what, len(a.coalescer.Add(start, e)) == 1, tt.replaced)
	}
}

func TestOwnEventReplacesOlderOnesUntilAPeerHasIt(t *testing.T) {
	for _, shared := range []bool{false, true} {
		a := newAged().at(100)
		_, own, _ := a.Send(PendingEvent{Name: "a", Coalesce: true})
		a.coalescer.Add(start, own)
		if shared {
			a.coalescer.SetShared(2)
			a.coalescer.SetShared(1)
		}
		e, _, _ := a.MergeMessage(&UserMessage{LTime: 7, Name: []byte("a"), Coalesce: true, Age: 5000})
		testutil.Want(t, "replaced", len(a.coalescer.Add(start, e)) == 1, !shared)
	}
}

func TestEventWithoutCoalesceIsNotCollected(t *testing.T) {
	c := NewUserCoalescer(time.Second, time.Second)
	c.Add(start, Event{Type: User, LTime: 1})
	_, delivered := c.Next()
	testutil.Want(t, "delivered", delivered, true)
}

func TestOwnEventIsNotSharedAfterTheClockIsSetBack(t *testing.T) {
	a := newAged().at(100)
	a.coalescer.SetShared(1 << 40)
	a.coalescer.SetBack(1)
	a.deploy("new")
	e, _, _ := a.MergeMessage(&UserMessage{LTime: 7, Name: []byte("deploy"), Coalesce: true, Age: 5000})
	testutil.Want(t, "replaced events", len(a.coalescer.Add(start, e)), 1)
}

func TestNewestEventStillReplacesOthersAfterAnOlderOne(t *testing.T) {
	for _, uptime := range []int{0, 100} {
		a := newAged().at(uptime)
		a.SetReplay(ReplayAll)
		for _, m := range []UserMessage{{LTime: 1, Age: 1000}, {LTime: 9, Age: 20_000}, {LTime: 1, Age: 10_000}} {
			m.Coalesce, m.Payload = true, fmt.Append(nil, m.Age)
			e, _, _ := a.MergeMessage(&m)
			a.deliver(e)
		}
		testutil.WantList(t, "delivered ages", a.got, "1000", "20000")
	}
}

func TestCoalescerReportsWhatItDrops(t *testing.T) {
	c := NewUserCoalescer(time.Second, time.Second)
	var dropped []uint64
	for _, ltime := range []uint64{2, 3, 1} {
		for _, e := range c.Add(start, Event{Type: User, Coalesce: true, LTime: ltime}) {
			dropped = append(dropped, e.LTime)
		}
	}
	testutil.WantList(t, "dropped", dropped, 2, 1)
}

func TestFlushEndsTheWindowOfUserEvents(t *testing.T) {
	c := NewUserCoalescer(time.Second, time.Second)
	c.Add(start, Event{Type: User, Coalesce: true})
	c.Flush()
	testutil.Want(t, "deadline", c.NextDeadline(), time.Time{})
}

func TestEachWindowOfUserEventsBeginsEmpty(t *testing.T) {
	c := NewUserCoalescer(time.Second, time.Second)
	for window := range uint64(2) {
		for range windowEventsMax - 1 {
			c.Add(start, Event{Type: User, Coalesce: true, LTime: 10*window + 1, Name: "a"})
		}
		c.Add(start, Event{Type: User, Coalesce: true, LTime: 10*window + 2, Name: "a"})
		c.Add(start, Event{Type: User, Coalesce: true, LTime: 10*window + 3, Name: "b"})
		testutil.Want(t, "events before the end", len(drain(c)), 0)
		c.Flush()
		testutil.Want(t, "events at the end", len(drain(c)), 2)
	}
}

func TestEachNameOfThePreviousRunReplacesItsOwnEvents(t *testing.T) {
	a := newAged().at(1)
	a.SetReplay(ReplayAll)
	c := a.coalescer
	c.Resume(EventKey{LTime: 9, Hash: 1}, NameKey(&Event{Name: "a", LTime: 2}), NameKey(&Event{Name: "b", LTime: 6}))
	for name, want := range map[string]int{"a": 1, "b": 0, "c": 1} {
		e, _, err := a.MergeMessage(&UserMessage{LTime: 4, Name: []byte(name), Coalesce: true, Age: 9000})
		testutil.Require(t, err)
		c.Add(start, e)
		testutil.Want(t, "deliveries of "+name, len(drain(c)), want)
	}
}

func TestWindowKeepsEqualTimesInTheOrderOfArrival(t *testing.T) {
	c := NewUserCoalescer(time.Second, time.Second)
	for _, text := range []string{"b3", "a2", "b1", "a1", "b2"} {
		c.Add(start, Event{Type: User, Name: text[:1], Payload: []byte(text), LTime: 5, Coalesce: true})
	}
	c.Flush()
	var got []string
	for _, e := range drain(c) {
		got = append(got, string(e.Payload))
	}
	testutil.WantList(t, "payloads", got, "b3", "b1", "b2", "a2", "a1")
}
