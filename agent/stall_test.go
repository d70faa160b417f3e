package agent

import (
	"testing"
	"time"
)

// A member that fetches values has a deadline in the past, as a host does that returns after a
// pause or a lock-out.
func TestPastDeadlineIsNotAStall(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		shares := func(c *Config) { c.SharesValues = true }
		a, b := w.start(1, shares), w.start(2, shares)
		if _, err := a.SetValues(t.Context(), map[string]string{"x": "1"}); err != nil {
			t.Fatal(err)
		}
		w.pass(time.Minute)
		w.join(b, addr(1).String())
		w.pass(5 * time.Second)
		for _, agent := range []*Agent{a, b} {
			if n := countLines(agent.log, "process stalled"); n != 0 {
				t.Errorf("got a stall in %q", lines(agent.log))
			}
		}
	})
}

// After a stall, the packets that have waited can be processed before the timer, and can replace its
// deadline with another one that has passed.
func TestStallIsSeenAfterChangeOfDeadline(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a, l, err := assemble(w.config(1).withDefaults(), w.endpoint(1))
		if err != nil {
			t.Fatal(err)
		}
		defer a.cancel()
		defer l.timer.Stop()
		l.endIteration(time.Now()) // without the event loop, the test controls the timer
		first := l.armed
		w.pass(time.Minute)
		l.setTimer(time.Now(), first.Add(time.Second))
		l.onTimer(time.Now())
		w.wantLine(a, "[WARN] agent: process stalled for ")
	})
}
