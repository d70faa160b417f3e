package sim

import (
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
)

func TestHostWithoutPowerRefusesNothing(t *testing.T) {
	for _, kind := range []FaultKind{FaultCrash, FaultPowerOff} {
		w := newWorld(t, Options{Seed: 1, Hosts: 5, Network: lan, Direct: true})
		form(t, w)
		(&Fault{Kind: kind, Hosts: []int{1}, For: time.Minute}).Apply(&Operator{World: w})
		begin, took := w.Now(), time.Duration(0)
		testutil.Require(t, w.JoinThen(0, []int{1}, func(*membership.Done) { took = w.Now() - begin }))
		w.Run(30 * time.Second)
		if timedOut := took >= w.Config().Swim.StreamTimeout; took == 0 || timedOut != (kind == FaultPowerOff) {
			t.Errorf("%v: the join ends after %v; want a timeout only without power", kind, took)
		}
		w.Run(31 * time.Second)
		if !w.Up(1) {
			t.Errorf("%v: the host did not restart", kind)
		}
		agree(t, w, "after the restart", time.Minute)
	}
}

func TestRestartWaitsForPower(t *testing.T) {
	w := newWorld(t, Options{Seed: 1, Hosts: 3, Network: lan, Direct: true})
	form(t, w)
	p, begin := &Operator{World: w}, w.Now()
	(&Fault{Kind: FaultCrash, Hosts: []int{1}, For: time.Second}).Apply(p)
	(&Fault{Kind: FaultPowerOff, Hosts: []int{1}, For: time.Minute}).Apply(p)
	w.Run(2 * time.Minute)
	if after := w.Since(1) - begin; !w.Up(1) || after != time.Minute {
		t.Errorf("up: %v, since %v after the faults; want a start after 1m", w.Up(1), after)
	}
}

func TestReplacementTakesThePlaceOfItsHost(t *testing.T) {
	w := newWorld(t, Options{Seed: 1, Hosts: 6, Spares: 2, Network: lan, Direct: true})
	w.Check(Invariants(w)...)
	form(t, w)
	p := &Operator{World: w}
	(&Fault{Kind: FaultCrash, Hosts: []int{1}, For: 5 * time.Second}).Apply(p)
	for range 2 {
		(&Fault{Kind: FaultReplace, Hosts: []int{w.Successor(1)}, For: time.Second}).Apply(p)
		w.Run(2 * time.Second)
	}
	if v := w.Violation(); v != nil {
		t.Fatal(v)
	}
	agree(t, w, "after the replacements", 2*time.Minute)
	if w.Up(1) || w.Successor(1) != 7 || statusOf(w, 0, 1) != eventbus.StatusFailed || statusOf(w, 0, 7) != eventbus.StatusAlive {
		t.Errorf("host 1 is up: %v, its successor is %d, and host 0 has %v", w.Up(1), w.Successor(1), w.View(0).Members)
	}
	w.AddRule(&Rule{From: []int{1}, To: []int{0}, Cut: true})
	if w.Network.reaches(7, 0) || !w.Network.reaches(7, 2) {
		t.Error("the rule for host 1 does not apply to its successor")
	}
	if _, err := w.Replace(0); err == nil || p.Err != nil || w.Violation() != nil {
		t.Errorf("a third replacement: %v, want an error; operator: %v; violation: %v", err, p.Err, w.Violation())
	}
}
