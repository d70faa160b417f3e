package swim

import (
	"testing"
	"time"
)

func TestHoldStopsTheProbes(t *testing.T) {
	w := newWorld(t)
	a := w.cluster(2, nil)[0]
	w.lose = func(_, _ *actor, _ bool) bool { return true }
	a.Hold(w.now, true)
	w.drain(a)
	before := a.Stats().Probes
	w.run(5 * time.Second)
	want(t, "probes", a.Stats().Probes-before, 1)
}

func TestHurryStartsPushPulls(t *testing.T) {
	w := newWorld(t)
	a := w.cluster(2, func(c *Config) { c.PushPullInterval = time.Hour })[0]
	w.run(20 * time.Second)
	before := a.Stats().PushPulls
	a.Hurry(3)
	w.drain(a)
	w.run(10 * time.Second)
	want(t, "push/pulls", a.Stats().PushPulls-before, 3)
}
