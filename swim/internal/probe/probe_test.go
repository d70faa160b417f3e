package probe_test

import (
	"fmt"
	"testing"
	"time"

	"serf/sim/testutil"
	"serf/swim/internal/parttest"
	"serf/swim/internal/probe"
	"serf/swim/internal/table"
	"serf/swim/internal/timer"
	"serf/swim/internal/wire"
)

// newProber returns a prober with the variants in cfg.
func newProber(members uint32, cfg probe.Config) (*parttest.Parts, *probe.Prober) {
	p := parttest.New(members)
	cfg.ProbeInterval, cfg.ProbeTimeout, cfg.AwarenessMaxMultiplier = time.Second, time.Second/2, 8
	pr := probe.New(cfg, &p.Env, &p.Table.Table, &p.Peers, &p.Health, &p.Send, &p.Pings, &p.Judge, &p.Schedule)
	return p, &pr
}

// failProbe lets a probe fail. The first helper was last in contact silent ago, and the others just
// now. As many of those as given send a nack, and the first one only after them.
func failProbe(t *testing.T, p *parttest.Parts, pr *probe.Prober, silent time.Duration, nacks int) {
	p.Wait(time.Minute)
	pr.Fire()
	pr.FireLate()
	c, _ := pr.Last()
	var helpers []uint32
	for member := uint32(1); member < p.Table.Cap(); member++ {
		if member != c.Member() {
			helpers = append(helpers, member)
			p.Peers.NoteContact(member, p.Env.Now()-int64(silent))
			silent = 0
		}
	}
	for _, member := range helpers[len(helpers)-nacks:] {
		testutil.Want(t, "error", pr.OnNack(parttest.Info(member).Addr, wire.AppendNack(nil, &wire.Nack{Sequence: c.Sequence()})), nil)
	}
	pr.FireEnd()
	testutil.Want(t, "status of the target", p.Table.Get(c.Member()).Status(), table.Suspect)
}

func TestAckEndsTheProbeAndImprovesHealth(t *testing.T) {
	p, pr := newProber(3, probe.Config{})
	p.Health.Adjust(2)
	pr.Fire()
	c, _ := pr.Last()
	testutil.Want(t, "window", c.End(), int64(3*time.Second))
	pr.OnAck(c.Info().Addr, &wire.Ack{Sequence: c.Sequence()})
	testutil.Want(t, "open", pr.IsOpen(c.Sequence()), false)
	testutil.Want(t, "health score", p.Health.Score(), 1)
	testutil.Want(t, "next timer", p.Env.Timers.Due(), timer.Never)
}

func TestEachPassProbesEveryMemberOnce(t *testing.T) {
	for _, size := range []uint32{2, 3, 7, 20, 200} {
		_, pr := newProber(size, probe.Config{})
		for pass := range 3 {
			seen := map[uint32]bool{}
			for range size - 1 {
				m, ok := pr.NextTarget()
				testutil.Want(t, "there is a target", ok, true)
				seen[m] = true
			}
			testutil.Want(t, fmt.Sprintf("different targets in pass %d", pass), len(seen), int(size-1))
		}
	}
}

// A helper that was silent before may have failed. Its missing nack counts only if no helper sends
// one.
func TestSilentHelpersKeepLocalHealth(t *testing.T) {
	usual := 2 * time.Second // 4 others, each with 2 packets in 4 probe intervals
	for _, c := range []struct {
		silent       time.Duration
		nacks, blame int
	}{{usual, 2, 0}, {usual - 1, 2, 1}, {usual, 1, 1}, {usual, 0, 3}} {
		p, pr := newProber(5, probe.Config{})
		failProbe(t, p, pr, c.silent, c.nacks)
		testutil.Want(t, fmt.Sprintf("blame after %v and %d nacks", c.silent, c.nacks), p.Health.Score(), c.blame)
	}
}

func TestBlameBothCountsTheFailureItself(t *testing.T) {
	for _, c := range []struct{ helpers, nacks, one, both int }{{0, 0, 1, 1}, {3, 3, 0, 1}, {3, 1, 2, 3}} {
		for both, blame := range map[bool]int{false: c.one, true: c.both} {
			p, pr := newProber(uint32(2+c.helpers), probe.Config{BlameBoth: both})
			failProbe(t, p, pr, 0, c.nacks)
			testutil.Want(t, fmt.Sprintf("blame for %+v, both: %v", c, both), p.Health.Score(), blame)
		}
	}
}

func TestScaleAllStretchesTheTimeout(t *testing.T) {
	for all, timeout := range map[bool]time.Duration{false: time.Second / 2, true: 3 * time.Second / 2} {
		p, pr := newProber(2, probe.Config{ScaleAll: all})
		p.Health.Adjust(2)
		pr.Fire()
		testutil.Want(t, "timeout", time.Duration(p.Env.Timers.At(timer.ProbeLate)), timeout)
	}
}

func TestWholeTicksKeepTheirPhase(t *testing.T) {
	for whole, next := range map[bool]time.Duration{false: time.Second, true: 3 * time.Second} {
		p, pr := newProber(2, probe.Config{WholeTicks: whole})
		pr.Fire()
		p.Wait(2300 * time.Millisecond)
		testutil.Want(t, "next probe after one of 2.3 s", time.Duration(pr.NextProbeAt()), next)
	}
}
