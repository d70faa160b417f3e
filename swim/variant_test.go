package swim

import (
	"testing"
	"time"
)

// probesOf returns how often a node probes in 30 seconds, in a cluster of four and with the given
// health score.
func probesOf(t *testing.T, score int, v Variant) uint64 {
	t.Helper()
	w := newWorld(t)
	a := w.cluster(4, func(c *Config) { c.SuspicionMult, c.Variant = 60, v })[0]
	for range 30 {
		a.setHealth(score)
		w.run(time.Second)
	}
	return a.Stats().Probes
}

func TestScaleAllStretchesTheTimeBetweenProbes(t *testing.T) {
	plain, scaled := probesOf(t, 4, Variant{}), probesOf(t, 4, Variant{ScaleAll: true})
	if plain < 30 || scaled > 15 {
		t.Errorf("got %d probes, and %d with everything scaled by five, want over 30 and less than half", plain, scaled)
	}
}

func TestLateNacksTakeTheWholeTimeout(t *testing.T) {
	for late, after := range map[bool]time.Duration{false: 400 * time.Millisecond, true: 500 * time.Millisecond} {
		w := newWorld(t)
		c := w.cluster(3, func(c *Config) { c.Variant.LateNacks = late })
		c[1].stopped = true
		b, _ := c[0].Lookup("b")
		handleMessage(t, c[0].Node, w.now, AppendIndirectPing(nil, &IndirectPing{Sequence: 7, Target: b.Info.Addr, Node: []byte("b"),
			WantNack: true, Source: c[2].addr, SourceNode: []byte("c")}))
		w.drain(c[0])
		w.run(after - time.Millisecond)
		before := c[0].Stats().ServedNacks
		w.run(2 * time.Millisecond)
		want(t, "nacks before and after", [2]uint64{before, c[0].Stats().ServedNacks}, [2]uint64{0, 1})
	}
}

func TestNoBuddyDoesNotInformSuspect(t *testing.T) {
	isInformed := func(v Variant) bool {
		w := newWorld(t)
		c := w.cluster(2, func(c *Config) { c.Variant, c.GossipInterval, c.PushPullInterval = v, 0, 0 })
		a, b := c[0], c[1]
		m, _ := a.Lookup("b")
		a.judge.Suspect(memberOf(a.Node, "b"), m.Incarnation)
		a.queue.Prune(0) // so that only the ping informs the suspect
		w.run(1500 * time.Millisecond)
		return b.Stats().Refutations > 0
	}
	want(t, "informed", isInformed(Variant{}), true)
	want(t, "informed without the buddy system", isInformed(Variant{NoBuddy: true}), false)
}

func TestNacksNeedHealthScore(t *testing.T) {
	w := newWorld(t)
	c := w.cluster(3, func(c *Config) { c.AwarenessMaxMultiplier, c.SuspicionMult = 1, 60 })
	c[1].stopped = true
	w.run(5 * time.Second)
	want(t, "failures", c[0].Stats().ProbeFailures > 0, true)
	want(t, "nacks", c[0].Stats().ProbeNacks+c[2].Stats().ServedNacks, 0)
}

func TestNoSuspicionDeclaresDeadImmediately(t *testing.T) {
	died := func(v Variant) time.Duration {
		w := newWorld(t)
		c := w.cluster(3, func(c *Config) { c.Variant, c.SuspicionMult, c.VerifyDepartures = v, 60, false })
		c[1].stopped = true
		for passed := time.Duration(0); passed < time.Minute; passed += time.Second {
			w.run(time.Second)
			if m, _ := c[0].Lookup("b"); m.Status == Dead {
				return passed
			}
		}
		return time.Minute
	}
	if got := died(Variant{NoSuspicion: true}); got > 10*time.Second {
		t.Errorf("dead after %v without suspicion", got)
	}
	want(t, "with suspicion", died(Variant{}), time.Minute)
}

func TestGossipTicksKeepTheirPhase(t *testing.T) {
	delays := func(v Variant) map[time.Duration]bool {
		w := newWorld(t)
		a := w.cluster(2, func(c *Config) { c.Variant, c.ProbeInterval, c.PushPullInterval = v, 0, 0 })[0]
		seen := make(map[time.Duration]bool)
		for k := range 20 {
			w.run(10*time.Second + time.Duration(k)*7*time.Millisecond)
			if err := a.SetMeta(w.now, []byte{byte(k)}); err != nil {
				t.Fatal(err)
			}
			w.drain(a)
			at, why := a.NextDeadline()
			want(t, "next", why, TimerGossip)
			if v.GossipTicks {
				seen[at.Sub(epoch)%a.cfg.GossipInterval] = true // phase of the round
			} else {
				seen[at.Sub(w.now)] = true
			}
		}
		return seen
	}
	if got := delays(Variant{GossipTicks: true}); len(got) != 1 {
		t.Errorf("rounds at the offsets %v in the interval, want the same one each time", got)
	}
	if got := delays(Variant{}); len(got) != 1 || !got[0] {
		t.Errorf("rounds after %v, want them immediately", got)
	}
}
