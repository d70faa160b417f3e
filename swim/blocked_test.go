package swim

import (
	"testing"
	"time"

	"serf/sim/testutil"
)

// newBlockedNode returns a blocked node of a cluster of three with pending broadcasts. Its packets
// and streams are lost.
func newBlockedNode(t *testing.T) (*world, *actor) {
	w := newWorld(t)
	a := w.cluster(3, func(c *Config) { c.SuspicionMult = 60 })[0]
	w.run(time.Minute)
	w.lose = func(from, to *actor, _ bool) bool { return a.env.IsBlocked() && (from == a || to == a) }
	a.SetBlocked(w.now, true)
	w.drain(a)
	if err := a.SetMeta(w.now, []byte("news")); err != nil {
		t.Fatal(err)
	}
	w.drain(a)
	return w, a
}

func TestBlockedNodeStopsAtFirstWrite(t *testing.T) {
	w, a := newBlockedNode(t)
	before := a.Stats()
	w.run(2 * time.Minute)
	s := a.Stats()
	want(t, "probes", s.Probes-before.Probes, 1)
	want(t, "rounds of gossip", s.GossipRounds-before.GossipRounds, 1)
	want(t, "push/pulls, which start with a ping", s.PushPullFailures-before.PushPullFailures, 1)
	want(t, "results", s.ProbeFailures-before.ProbeFailures, 0)
	a.SetBlocked(w.now, false)
	w.drain(a)
	w.run(time.Millisecond)
	want(t, "result after the block", a.Stats().ProbeFailures-before.ProbeFailures, 1)
	w.run(2 * time.Second)
	after := a.Stats()
	if after.Probes == s.Probes || after.GossipRounds == s.GossipRounds {
		t.Errorf("got %d probes and %d rounds of gossip after the block, want some of each", after.Probes-s.Probes, after.GossipRounds-s.GossipRounds)
	}
	w.run(time.Minute)
	want(t, "push/pulls continue", a.Stats().PushPulls > after.PushPulls, true)
}

func TestBlockedProbeDelaysIndirectPings(t *testing.T) {
	w := newWorld(t)
	c := w.cluster(3, func(c *Config) { c.SuspicionMult = 60 })
	a := c[0]
	for _, other := range c[1:] {
		other.stopped = true
	}
	for count := testutil.LoopLimit(t, 100_000); !a.isProbing() || a.lastProbe().Late(); count() {
		w.run(10 * time.Millisecond)
	}
	asked := a.Stats().ProbeStreams
	a.SetBlocked(w.now, true)
	w.drain(a)
	w.run(time.Minute)
	want(t, "stream pings", a.Stats().ProbeStreams-asked, 1)
	want(t, "results", a.Stats().ProbeFailures, 0)
	a.SetBlocked(w.now, false)
	w.drain(a)
	w.run(time.Millisecond)
	want(t, "results after the block", a.Stats().ProbeFailures, 1)
}

func TestShortBlockKeepsProbeWindow(t *testing.T) {
	w := newWorld(t)
	a := w.cluster(3, nil)[0]
	w.lose = func(from, to *actor, _ bool) bool { return from == a || to == a }
	a.SetBlocked(w.now, true)
	for count := testutil.LoopLimit(t, 100_000); !a.probes.IsBlocked(); count() {
		w.run(10 * time.Millisecond)
	}
	w.run(100 * time.Millisecond)
	a.SetBlocked(w.now, false)
	want(t, "time for the direct ping", time.Duration(a.env.Timers.At(TimerProbeLate)-a.env.Now()), a.cfg.ProbeTimeout)
	want(t, "end of the window", a.env.Timers.At(TimerProbeEnd), a.lastProbe().Start()+int64(a.cfg.ProbeInterval))
}

func TestSuspicionsEndWhileBlocked(t *testing.T) {
	w := newWorld(t)
	c := w.cluster(3, func(c *Config) { c.VerifyDepartures = false })
	a := c[0]
	m, _ := a.Lookup("b")
	a.SetBlocked(w.now, true)
	w.lose = func(from, to *actor, _ bool) bool { return from == a || to == a }
	a.judge.Suspect(memberOf(a.Node, "b"), m.Incarnation)
	w.run(time.Minute)
	want(t, "b", a.status("b"), "dead")
}
