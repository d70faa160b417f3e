//go:build long

package sim

import (
	"testing"
	"time"

	"serf/membership"
	"serf/sim/testutil"
)

func TestGossipAndRepairOfTenThousandAreSmall(t *testing.T) {
	testutil.Long(t)
	w := established(t, Options{Seed: 1, Hosts: 10000})
	checkCopies(t, w)
	w.Suspend(7, 300*time.Millisecond)
	testutil.Require(t, w.SetTags(5, map[string]string{"role": "web"}))
	w.Run(time.Second)
	if w.Converged() == nil {
		t.Fatal("no host has missed the change")
	}
	bytes := 0
	w.Observe = func(_ int, e *membership.Effect) {
		const pingBytesMax = 200
		if e.Kind != membership.EffectSwim ||
			(len(e.Wire.Body) < pingBytesMax && e.Wire.State == nil) {
			return
		}
		bytes += len(e.Wire.Body)
		if e.Wire.State != nil {
			if s, _ := w.Stats(7); s.Swim.PushPulls+s.Swim.PushPullsServed > 0 {
				t.Error("the host needs a push/pull")
			}
		}
	}
	w.Run(3 * time.Second)
	testutil.Require(t, w.Converged())
	t.Logf("%d bytes before compression", bytes)
	if bytes > 20000 {
		t.Error("want at most 20,000")
	}
}
