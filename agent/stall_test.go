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
