package sim

import (
	"fmt"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
	"serf/swim"
)

// repeating sends a user event, and returns how many members repeat it after forwarding it.
func repeating(t *testing.T, w *World, event string) (n int) {
	t.Helper()
	testutil.Require(t, w.Event(0, event, nil))
	w.Run(50 * time.Millisecond)
	for i := range w.Hosts() {
		if s, _ := w.Stats(i); s.EventQueue > 0 {
			n++
		}
	}
	return n
}

// A member without digests needs repeated gossip. Few members of a large cluster probe it
// themselves, so the others must learn of it from their digests, and must also forget it again.
func TestLargeClusterAdaptsToOneMemberWithoutDigests(t *testing.T) {
	const hosts, older = 200, 7
	plain := membership.DefaultLAN()
	plain.Swim.Variant.PushPullsOnTime = true
	w := newWorld(t, Options{Seed: 1, Hosts: hosts, Network: lan, Direct: true, Shared: true, ClusterOf: func(i int) *membership.Config {
		if i == older {
			return &plain
		}
		return nil
	}})
	testutil.Require(t, w.Populate())
	w.Run(25 * time.Second)
	(&Fault{Kind: FaultDeaf, For: 100 * time.Millisecond, Hosts: []int{older}}).Apply(&Operator{World: w})
	if n := repeating(t, w, "mixed"); n < hosts*9/10 {
		t.Errorf("%d of %d members repeat an event in a mixed cluster", n, hosts)
	}
	w.Run(time.Second)
	if w.Heard(older, "mixed") != 1 {
		t.Error("the member without digests has missed the event")
	}
	(&Fault{Kind: FaultDepart, Hosts: []int{older}}).Apply(&Operator{World: w})
	w.Run(45 * time.Second)
	if n := repeating(t, w, "alone"); n > 0 {
		t.Errorf("%d members repeat an event after the member without digests has left", n)
	}
}

// Senders at the same moment use the same Lamport time, so that a reply ends within one.
func TestFetchInSeveralRepliesKeepsTheOrderOfAllSenders(t *testing.T) {
	const senders, rounds, late = 5, 700, 5
	w := joined(t, Options{Seed: 2, Hosts: senders + 1, Network: lan, Direct: true})
	w.Run(15 * time.Second)
	var times []uint64
	w.Observe = func(host int, e *membership.Effect) {
		if host == late && e.Kind == membership.EffectEvent && e.Event.Type == eventbus.User {
			times = append(times, e.Event.LTime)
		}
	}
	w.Partition(late)
	for round := range rounds {
		for i := range senders {
			testutil.Require(t, w.Event(i, fmt.Sprint("e", round, "-", i), nil))
		}
		w.Run(2 * time.Millisecond)
	}
	w.Run(2 * time.Second)
	w.Heal()
	w.Run(10 * time.Second)
	if s, _ := w.Stats(late); len(times) != senders*rounds || s.Fetches < 3 {
		t.Fatalf("%d events in %d fetches, want %d in several", len(times), s.Fetches, senders*rounds)
	}
	for k := 1; k < len(times); k++ {
		if times[k] < times[k-1] {
			t.Fatalf("event %d has the Lamport time %d, after %d", k, times[k], times[k-1])
		}
	}
}

// A member checks a reported death. Its own faults must not confirm the report.
func TestFalseDeathIsNotConfirmedByFaultsOfTheChecker(t *testing.T) {
	const checker, accused = 1, 2
	deaf := Fault{Kind: FaultDeaf, For: 700 * time.Millisecond, Hosts: []int{checker}}
	for name, faults := range map[string][]Fault{
		"short outage":     {deaf},
		"outage and stall": {deaf, {Kind: FaultSuspend, At: 600 * time.Millisecond, For: 2 * time.Second, Hosts: []int{checker}}},
		"link is down":     {{Kind: FaultLink, For: Forever, Hosts: []int{checker, accused}}},
	} {
		for seed := range uint64(3) {
			w := joined(t, Options{Seed: seed, Hosts: 6, Network: lan, Direct: true})
			w.Run(20 * time.Second)
			m, _ := w.hosts[checker].cluster.Detected(w.Name(accused))
			dead := swim.AppendDead(nil, &swim.DeadMessage{Incarnation: m.Incarnation, Node: []byte(w.Name(accused)), From: []byte(w.Name(3))})
			for _, f := range faults {
				w.At(f.At, func() { f.Apply(&Operator{World: w}) })
			}
			w.At(0, func() { w.hosts[checker].receive(w.hosts[3].addr(), dead) })
			w.Run(10 * time.Second)
			if s, _ := w.Stats(checker); w.Counts().Accused > 0 || s.Swim.DeparturesDoubted == 0 {
				t.Errorf("%s, seed %d: %d false reports after %d checks", name, seed, w.Counts().Accused, s.Swim.DeparturesDoubted)
			}
		}
	}
}
