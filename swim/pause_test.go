package swim

import (
	"testing"
	"time"
)

func TestDeadMessageDoesNotShortenToleratedPause(t *testing.T) {
	const pause = time.Minute
	for name, change := range map[string]func(*Config){
		"default":              func(*Config) {},
		"no restart grace":     func(c *Config) { c.RestartGrace = 0 },
		"no departure checks":  func(c *Config) { c.VerifyDepartures = false },
		"no longer suspicions": func(c *Config) { c.SuspicionMaxTimeoutMult = 1 },
	} {
		for _, delay := range []time.Duration{0, 5 * time.Second, pause - time.Second} {
			t.Run(name+" after "+delay.String(), func(t *testing.T) {
				w := newWorld(t)
				actors := w.cluster(4, func(c *Config) { c.ToleratedPause = pause; change(c) })
				a := actors[0]
				actors[1].stopped = true
				w.run(delay)
				m, _ := a.Lookup("b")
				w.inject(a, deadOf("b", m.Incarnation, "x"))
				w.run(pause - delay)
				want(t, "status at the end of the pause", statusOfMember(a.Node, "b"), Suspect)
				w.run(3 * time.Second)
				want(t, "status afterwards", statusOfMember(a.Node, "b"), Dead)
			})
		}
	}
}

func TestLeaveDoesNotWaitForToleratedPause(t *testing.T) {
	w := newWorld(t)
	actors := w.cluster(3, func(c *Config) { c.ToleratedPause = time.Minute })
	a := actors[0]
	actors[1].stopped = true
	m, _ := a.Lookup("b")
	w.inject(a, deadOf("b", m.Incarnation, "b"))
	w.run(time.Second)
	want(t, "status", statusOfMember(a.Node, "b"), Left)
}

func TestToleratedPauseMustFitOtherTimes(t *testing.T) {
	for pause, valid := range map[time.Duration]bool{-1: false, 0: true, time.Second: false, 2 * time.Second: false,
		3 * time.Second: true, time.Hour: true, time.Hour + 1: false} {
		c := testConfig("a", 1)
		c.ToleratedPause = pause
		want(t, "valid with "+pause.String(), c.Validate() == nil, valid)
	}
}
