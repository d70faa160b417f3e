package agent

import (
	"testing"
	"time"

	"serf/eventbus"
	"serf/sim/testutil"
)

func TestStatsNameTheSuspects(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.start(1)
		for i := 2; i <= 3; i++ {
			if _, err := w.start(i).Join(t.Context(), []string{addr(1).String()}, false); err != nil {
				t.Fatal(err)
			}
		}
		w.pass(time.Minute)
		wantNone := func(when string) {
			if group, exists := a.Stats()["suspects"]; exists {
				t.Errorf("%s: got the suspects %v, want no such group", when, group)
			}
		}
		wantNone("in a healthy cluster")
		w.isolate(2, true)
		var last map[string]string
		for count := testutil.LoopLimit(t, 100_000); status(a, "n2") == eventbus.StatusAlive; count() {
			last = a.Stats()["suspects"]
			w.pass(100 * time.Millisecond)
		}
		if len(last) != 1 || last["n2"] != addr(2).String() {
			t.Errorf("before the failure: got the suspects %v, want only n2", last)
		}
		wantNone("after the failure")
	})
}
