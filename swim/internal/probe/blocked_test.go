package probe_test

import (
	"fmt"
	"testing"
	"time"

	"serf/sim/testutil"
	"serf/swim/internal/parttest"
	"serf/swim/internal/probe"
	"serf/swim/internal/stream"
)

func TestBlockedProbeContinuesWithinItsWindow(t *testing.T) {
	for blocked, want := range map[time.Duration]string{
		300 * time.Millisecond: "[800ms] [2s]", 1800 * time.Millisecond: "[2s] [2s]", 3 * time.Second: "[3s] [3s]",
	} {
		p, pr := startProbe(probe.Config{}, 0)
		pr.Block()
		p.Run(blocked)
		pr.Unblock()
		testutil.Want(t, "overdue timers", p.Env.Timers.Due() < p.Env.Now(), false)
		p.Run(time.Second / 4)
		pr.Unblock()
		p.Run(3 * time.Second)
		testutil.Want(t, fmt.Sprint("late and failed after ", blocked), fmt.Sprint(p.Times("late m1", 0), p.Times("failed m1", 0)), want)
		pr.Block()
		testutil.Want(t, "blocked without a probe", pr.IsBlocked(), false)
	}
}

func TestLateProbeIsBlockedOnlyIfItUsesOtherPaths(t *testing.T) {
	for _, tt := range []struct {
		members          uint32
		streams, blocked bool
	}{{2, false, false}, {2, true, true}, {3, false, true}} {
		p, pr := newProber(tt.members, probe.Config{})
		for !tt.streams && !p.Streams.IsFull() {
			p.Streams.Add(stream.Request{Kind: stream.User})
		}
		pr.Fire()
		pr.FireLate()
		pr.Block()
		testutil.Want(t, fmt.Sprint(tt), pr.IsBlocked(), tt.blocked)
	}
}

func TestProbeThatWasAckedWhileBlockedDoesNotFail(t *testing.T) {
	p, pr := startProbe(probe.Config{}, parttest.Acks)
	pr.Block()
	p.Run(time.Second)
	pr.Unblock()
	p.Run(3 * time.Second)
	testutil.Want(t, "counters", p.Counted(), "Probes ProbeAcks ProbesDegraded")
}
