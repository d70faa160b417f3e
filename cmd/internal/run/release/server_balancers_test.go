package release

import (
	"testing"
	"time"

	"serf/cmd/internal/daemon/check/attempt"
)

var (
	refusedDrain = Reply{Refusal: Result{Outcome: Skipped, Detail: "cannot reload"}}
	unconfirmed  = Result{Outcome: Skipped, Detail: "the load balancer lb2 did not confirm the drain: cannot reload", Cause: FullCause{Balancer: true}}
)

// newBalancedBench returns a bench with the load balancers lb1 and lb2, which confirm everything.
func newBalancedBench(t *testing.T, stored State) *bench {
	b := newBench(t, stored)
	b.SetBalancers([]string{"lb1", "lb2"})
	b.peers["lb1"], b.peers["lb2"] = Reply{}, Reply{}
	return b
}

// startDrain starts a release, and returns when the server has drained.
func (b *bench) startDrain(r Release) {
	b.Start(b.now, r)
	b.until(func() bool { return b.shown.Drained })
}

func (b *bench) wantScriptAfter(least time.Duration) {
	b.t.Helper()
	if took := b.awaitScript(); took < least || took > least+2*sec {
		b.t.Errorf("the script has started after %v, want %v", took, least)
	}
}

func TestDrainCountsFromTheLastConfirmation(t *testing.T) {
	b := newBalancedBench(t, installedState(1))
	b.startDrain(releaseOf(2))
	b.peers["lb2"] = refusedDrain
	b.run(sec)
	b.wantProgress(false, "")
	b.run(20 * sec)
	b.wantProgress(false, "the load balancer lb2: cannot reload")
	b.peers["lb2"] = Reply{}
	b.wantScriptAfter(releaseOf(2).Drain)
	want(t, "the last question", *b.asked[len(b.asked)-1].Drain, DrainQuestion{IsDrained: true})
}

func TestWithdrawnConfirmationRestartsTheDrain(t *testing.T) {
	b := newBalancedBench(t, installedState(1))
	b.startDrain(releaseOf(2))
	b.run(sec)
	b.peers["lb2"] = refusedDrain
	b.run(10 * sec)
	want(t, "scripts", len(b.scripts), 0)
	b.peers["lb2"] = Reply{}
	b.wantScriptAfter(releaseOf(2).Drain)
}

func TestFailedCheckDoesNotEndTheWaitOfADrain(t *testing.T) {
	b := newBalancedBench(t, installedState(1))
	b.startDrain(releaseOf(2))
	b.peers["lb2"] = refusedDrain
	b.run(10 * sec)
	b.isBroken = true
	b.until(func() bool { return b.host.Check.Down })
	b.run(2 * sec)
	b.isBroken = false
	b.run(10 * sec)
	want(t, "scripts", len(b.scripts), 0)
	b.peers["lb2"] = Reply{}
	b.wantScriptAfter(releaseOf(2).Drain)
}

func TestServerReturnsWithoutAConfirmation(t *testing.T) {
	for _, confirmedFor := range []time.Duration{0, sec} {
		b := newBalancedBench(t, installedState(1))
		b.startDrain(releaseOf(2))
		b.run(confirmedFor)
		b.peers["lb2"] = refusedDrain
		took := b.wantResult(unconfirmed)
		want(t, "it has waited", took >= confirmationTimeout && took <= confirmationTimeout+releaseOf(2).Drain, true)
		want(t, "drained", b.shown.Drained, false)
		want(t, "scripts", len(b.scripts), 0)
		want(t, "the file", b.file, installedState(1))
	}
}

func TestUnreadyBalancerCostsNoDrainAndNoTurn(t *testing.T) {
	b := newBalancedBench(t, installedState(1))
	b.peers["lb2"] = refusedDrain
	b.Start(b.now, releaseOf(2))
	took := b.until(func() bool {
		want(t, "drained or marked", b.shown.Drained || b.status().Marked, false)
		return len(b.finished) > 0
	})
	want(t, "the wait", took, ReadinessTimeout)
	b.wantResult(unconfirmed)

	// A member that is pruned during the wait no longer counts, and the turn is still needed.
	b.Start(b.now, releaseOf(3))
	b.run(5 * sec)
	b.peers["a"] = Reply{Status: &Status{Health: Installing, Marked: true}}
	b.SetBalancers([]string{"lb1"})
	b.wantResult(Result{Outcome: Busy, Detail: "a is taking its turn"})
}

func TestCatchUpWaitsForTheBalancers(t *testing.T) {
	b := newBalancedBench(t, installedState(1))
	b.peers["lb2"] = refusedDrain
	b.Learn(b.now, recordOf(2))
	b.until(func() bool { return len(b.caughtUp) > 0 })
	want(t, "the attempt", b.caughtUp, []Result{unconfirmed})
	b.peers["lb2"] = Reply{}
	b.awaitScript()
}

func TestWayBackNeverWaitsForABalancer(t *testing.T) {
	for name, start := range map[string]func(*bench){
		"rollback": func(b *bench) {
			r := releaseOf(2)
			r.Purpose = ForRollback
			b.Start(b.now, r)
		},
		"end of a rollback": func(b *bench) {
			b.Learn(b.now, recordOf(2))
			b.playScript("")
			b.run(time.Minute)
			r := recordOf(3)
			r.Version = "v1"
			b.Learn(b.now, r)
		},
		"undo": func(b *bench) {
			b.Start(b.now, releaseOf(2))
			b.playScript("")
			b.wantResult(Result{Outcome: OK})
			b.Undo(b.now, releaseOf(2))
		},
		"undo by hand": func(b *bench) {
			b.Start(b.now, releaseOf(2))
			b.playScript("")
			b.wantResult(Result{Outcome: OK})
			r := releaseOf(3)
			r.Version = "v1"
			b.Start(b.now, r)
		},
		"revert": func(b *bench) {
			b.Start(b.now, releaseOf(2))
			b.playScript("")
			b.Stop(b.now, "stopped")
		},
		"down": func(b *bench) {
			b.isBroken = true
			b.run(time.Minute)
			b.Start(b.now, releaseOf(2))
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBalancedBench(t, installedState(1))
			start(b)
			b.peers["lb2"] = refusedDrain
			want(t, "a prompt script", b.awaitScript() <= releaseOf(2).Drain+2*sec, true)
		})
	}
}

func TestDrainOfABusyServerLastsWhileItsQueueMayRemain(t *testing.T) {
	b := newBench(t, installedState(1))
	b.isBroken, b.failure = true, attempt.Slow
	b.run(2 * time.Minute)
	b.startDrain(releaseOf(2))
	want(t, "the wait", b.awaitScript().Round(sec), attempt.BusyMax)
}

// A load balancer keeps a server whose check times out in a traffic peak.
func TestBusyServerIsDrainedExceptInARollback(t *testing.T) {
	for purpose, isDrained := range map[Purpose]bool{releaseOf(2).Purpose: true, ForRollback: false} {
		b := newBench(t, installedState(1))
		b.isBroken, b.failure = true, attempt.Slow
		b.run(2 * time.Minute)
		r := releaseOf(2)
		r.Purpose = purpose
		b.startDrain(r)
		b.isBroken = false
		want(t, "the script has waited for the drain", b.awaitScript() >= r.Drain, isDrained)
	}
}
