package swim

import (
	"fmt"
	"testing"
	"time"

	"serf/sim/testutil"
)

// detectionTime returns how long the members of a cluster of five need to detect the crash of one.
func detectionTime(t *testing.T, seed uint64, failed StreamFailure, grace time.Duration) time.Duration {
	t.Helper()
	w := newWorld(t)
	w.seed, w.failed = 1000*seed, failed
	actors := w.cluster(5, func(c *Config) { c.RestartGrace = grace })
	w.run(10 * time.Second)
	actors[1].stopped = true
	crashed := w.now
	for _, a := range actors {
		for count := testutil.LoopLimit(t, 100_000); a != actors[1] && a.status("b") != "dead"; count() {
			w.run(10 * time.Millisecond)
		}
	}
	return w.now.Sub(crashed)
}

func TestOnlyRefusedConnectionsShortenDetection(t *testing.T) {
	for seed := range uint64(5) {
		usual := detectionTime(t, seed, FailureRefused, 0)
		if got := detectionTime(t, seed, FailureRefused, 3*time.Second); got < 3*time.Second || got > usual-400*time.Millisecond {
			t.Errorf("refused for 3 s: all know after %v, want at least 3 s and less than %v", got, usual)
		}
		for _, failed := range []StreamFailure{FailureLocal, FailureTimeout, FailureNoReply} {
			if got := detectionTime(t, seed, failed, 3*time.Second); got < 4500*time.Millisecond {
				t.Errorf("failure %d: all know after %v, want the suspicion timeout", failed, got)
			}
		}
	}
}

// A node that stops and continues behaves like an agent that is restarted.
func TestRestartWithinGraceIsNotReported(t *testing.T) {
	w := newWorld(t)
	w.failed = FailureRefused
	actors := w.cluster(5, nil)
	for round := range 10 {
		w.run(20*time.Second + time.Duration(round)*97*time.Millisecond)
		actors[1].stopped = true
		w.run(2900 * time.Millisecond)
		actors[1].stopped = false
	}
	w.run(10 * time.Second)
	suspected := 0
	for _, a := range actors {
		want(t, "failures that "+a.name+" saw", len(a.eventsAbout(EventLeave, "b")), 0)
		suspected += len(a.eventsAbout(EventProbeFailed, "b"))
	}
	if suspected == 0 {
		t.Error("the restarts were so short that no probe failed")
	}
}

// A firewall between two parts of a cluster looks like many stopped agents.
func TestManySuspectsAreNotDeclaredDeadEarly(t *testing.T) {
	w := newWorld(t)
	w.failed = FailureRefused
	actors := w.cluster(9, nil)
	w.run(10 * time.Second)
	for _, a := range actors[1:4] {
		a.stopped = true
	}
	w.run(20 * time.Second)
	for _, a := range actors[4:] {
		want(t, a.name+" sees b", a.status("b"), "dead")
		want(t, "suspects that "+a.name+" declared dead early", a.Stats().SuspectsRefused, 0)
	}
}

func TestEarlyDeathIsVerified(t *testing.T) {
	for _, c := range []struct {
		name        string
		stopped     bool
		failed      StreamFailure
		soon, later string // status after 100 ms, and before the suspicion ends
	}{
		{"the member responds", false, FailureRefused, "alive", "alive"},
		{"the member refuses connections", true, FailureRefused, "dead", "dead"},
		{"the member is silent", true, FailureTimeout, "suspect", "suspect"},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			w.failed = c.failed
			a := w.cluster(5, nil)[0]
			w.actors[1].stopped = c.stopped
			m, _ := a.Lookup("b")
			w.inject(a, suspectOf("b", m.Incarnation, "c"))
			w.inject(a, deadOf("b", m.Incarnation, "c"))
			w.run(100 * time.Millisecond)
			want(t, "status after 100 ms", a.status("b"), c.soon)
			w.run(1900 * time.Millisecond)
			want(t, "status after 2 s", a.status("b"), c.later)
			if c.stopped {
				w.run(3 * time.Second)
				want(t, "status after the suspicion", a.status("b"), "dead")
			}
		})
	}
}

// In a large cluster, a random share of the members checks an early death. The others forward it
// and wait for a refutation.
func TestShareOfLargeClusterChecksEarlyDeath(t *testing.T) {
	const deaths = 160
	n := bigNode(t, 4*earlyCheckers)
	for i := 1; i <= deaths; i++ {
		name := fmt.Sprint("m", i)
		handleMessage(t, n, epoch, suspectOf(name, 1, "m0"))
		for range 3 { // repeated messages do not change the decision
			handleMessage(t, n, epoch.Add(time.Second), deadOf(name, 1, "m999"))
		}
	}
	checked := n.judge.Load().DepartureChecks
	if checked < deaths/8 || checked > deaths*2/5 {
		t.Errorf("%d of %d deaths are checked, want about a quarter", checked, deaths)
	}
	want(t, "deaths before the wait has ended", n.Stats().Dead, 0)
	for at, _ := n.NextDeadline(); !at.After(epoch.Add(2 * time.Second)); at, _ = n.NextDeadline() {
		n.HandleDeadline(at)
		drainAll(n)
	}
	want(t, "deaths afterwards", n.Stats().Dead, deaths-checked)
}

// A router may forward packets to a member, but not streams. If the member is silent for a while,
// this must not look like a crash.
func TestRefusalsByLiveMemberProveNothing(t *testing.T) {
	w := newWorld(t)
	w.failed = FailureRefused
	actors := w.cluster(5, func(c *Config) { c.RestartGrace = time.Second })
	b, packets := actors[1], 0
	w.lose = func(_, to *actor, stream bool) bool {
		packets++
		return to == b && (stream || packets%2 == 0)
	}
	w.run(2 * time.Minute)
	for range 5 {
		b.stopped = true
		w.run(3 * time.Second)
		b.stopped = false
		w.run(20 * time.Second)
	}
	for _, a := range actors {
		want(t, "failures that "+a.name+" saw", len(a.eventsAbout(EventLeave, "b")), 0)
	}
}
