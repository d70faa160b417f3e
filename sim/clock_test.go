package sim

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
)

// The test and its events schedule further events: for the same time, for the next slots and for
// later turns of the wheel. Some are removed before they are due. Time advances in steps of many
// sizes.
func TestClockRunsEventsInOrder(t *testing.T) {
	type due struct {
		at int64
		n  int
	}
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(1, seed))
		c := newClock(int(seed) * 1000)
		var want, got []due
		n, removable := 0, map[int]int32{} // places by number
		var schedule func(depth int)
		schedule = func(depth int) {
			d := due{c.now + rng.Int64N(1<<rng.Int64N(36)), n}
			n++
			want = append(want, d)
			place := c.add(event{at: d.at, run: func() {
				got = append(got, due{c.now, d.n})
				delete(removable, d.n)
				for range depth {
					schedule(rng.IntN(depth))
				}
			}})
			if place != 0 {
				removable[d.n] = place
			}
			if other := rng.IntN(n); removable[other] != 0 {
				c.remove(removable[other])
				delete(removable, other)
				want = slices.DeleteFunc(want, func(d due) bool { return d.n == other })
			}
		}
		for range 300 {
			schedule(4)
		}
		for len(got) < len(want) {
			until := c.now + rng.Int64N(1<<rng.Int64N(36))
			for e := c.next(until); e != nil; e = c.next(until) {
				if c.now > until || c.now != e.at {
					t.Fatalf("seed %d: an event due at %d ran at %d; time may advance up to %d", seed, e.at, c.now, until)
				}
				e.run()
			}
			c.now = until
		}
		slices.SortStableFunc(want, func(a, b due) int { return cmp.Compare(a.at, b.at) })
		if !slices.Equal(got, want) || len(got) == n {
			t.Errorf("seed %d: %d of %d events ran, want %d in order", seed, len(got), n, len(want))
		}
	}
}

func TestClockNeverRunsBackwards(t *testing.T) {
	c := newClock(1)
	c.schedule(10, func() {})
	if c.next(10) == nil {
		t.Fatal("nothing was due")
	}
	c.schedule(3, func() {})
	if e := c.next(100); e == nil || e.at != 10 {
		t.Errorf("an event scheduled in the past is %+v, want it to be due at 10", e)
	}
}
