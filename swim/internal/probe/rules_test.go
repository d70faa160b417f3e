package probe_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"serf/sim/testutil"
	"serf/swim/internal/parttest"
	"serf/swim/internal/ping"
	"serf/swim/internal/probe"
	"serf/swim/internal/stream"
	"serf/swim/internal/table"
	"serf/swim/internal/timer"
	"serf/swim/internal/wire"
)

// digester requests digests.
type digester struct{ ping.Digester }

func (digester) AppendRequest(dst []byte) []byte { return append(dst, 1) }

// startProbe returns a prober with the health score 1 that has just pinged m1. m2 can help.
func startProbe(cfg probe.Config, host parttest.Host) (*parttest.Parts, *probe.Prober) {
	p := parttest.New(3, func(c *parttest.Config) { c.Ping.Digests = new(ping.DigestBuffer) })
	cfg.ProbeInterval, cfg.ProbeTimeout, cfg.AwarenessMaxMultiplier = time.Second, time.Second/2, 8
	pr := probe.New(cfg, &p.Env, &p.Table.Table, &p.Peers, &p.Health, &p.Send, &p.Pings, &p.Judge, &p.Schedule)
	p.Prober, p.Hosts[1] = &pr, host
	p.Pings.SetDigester(digester{})
	p.Health.Adjust(1)
	p.Peers.Ports.NoteAccepted(1)
	p.Peers.NoteContact(2, int64(time.Second))
	pr.Fire()
	return p, &pr
}

func TestProbeEndsInExactlyOneWay(t *testing.T) {
	nack := func(from, offset uint32) func(*parttest.Parts, *probe.Prober) {
		return func(p *parttest.Parts, pr *probe.Prober) {
			p.Run(time.Second)
			m := wire.AppendNack(nil, &wire.Nack{Sequence: p.Sequence + offset})
			testutil.Want(t, "error", pr.OnNack(parttest.Info(from).Addr, m), nil)
		}
	}
	unsent := func(p *parttest.Parts, pr *probe.Prober) { pr.OnUnsent(); pr.OnUnsent() }
	grace := probe.Config{RestartGrace: time.Second}
	for _, tt := range []struct {
		what   string
		cfg    probe.Config
		host   parttest.Host
		during func(*parttest.Parts, *probe.Prober)
		want   string // counters; events; health
	}{
		{"ack", grace, parttest.Acks, nil, "ProbeAcks; acked digest; 0"},
		{"ack of a helper", grace, parttest.Relayed, nil, "ProbeLateAcks ProbeStreams; late; 0"},
		{"late ack", grace, 0, func(p *parttest.Parts, _ *probe.Prober) { p.Did(); p.Hosts[1] = parttest.Acks }, "ProbeLateAcks ProbeStreams; digest late; 0"},
		{"stream", grace, parttest.Streams, nil, "ProbeStreamAcks ProbeStreams; digest late no packets; 0"},
		{"silence", grace, 0, nil, "ProbeFailures ProbeStreams SuspectApplied; failed late; 2"},
		{"nack", grace, 0, nack(2, 0), "ProbeFailures ProbeNacks ProbeStreams SuspectApplied; failed late; 1"},
		{"nack of another host", grace, 0, nack(9, 0), "ProbeFailures ProbeStreams NackSource SuspectApplied; failed late; 2"},
		{"nack for another probe", grace, 0, nack(2, 1), "ProbeFailures ProbeStreams StaleNack SuspectApplied; failed late; 2"},
		{"refusal", grace, parttest.Refuses, nil, "ProbeFailures ProbeStreams ProbeStreamErrors SuspectApplied; failed late; 1"},
		{"refusal without grace", probe.Config{}, parttest.Refuses, nil, "ProbeFailures ProbeStreams ProbeStreamErrors SuspectApplied; failed late; 2"},
		{"no suspicion", probe.Config{NoSuspicion: true}, 0, nil, "ProbeFailures ProbeStreams DeadApplied; failed late; 2"},
		{"unsent", grace, parttest.Relayed, unsent, "ProbesUnsent ProbeLateAcks ProbeStreams; late; 1"},
		{"stall", grace, 0, func(p *parttest.Parts, _ *probe.Prober) { p.Run(time.Second); p.Stall(time.Second) }, "ProbesVoid ProbeStreams; late; 2"},
		{"move", grace, 0, func(p *parttest.Parts, _ *probe.Prober) {
			p.Table.Put(&table.Info{Name: "m1", Addr: parttest.Info(9).Addr}, table.Alive, 2)
		}, "ProbesMoved ProbeStreams; late; 1"},
		{"result of another stream", grace, parttest.Relayed, func(_ *parttest.Parts, pr *probe.Prober) {
			pr.OnStreamResult(1, new(wire.Ack), nil)
		}, "ProbeLateAcks ProbeStreams; late; 0"},
	} {
		p, pr := startProbe(tt.cfg, tt.host)
		testutil.Want(t, "start", p.Counted(), "Probes ProbesDegraded")
		if tt.during != nil {
			tt.during(p, pr)
		}
		p.Run(3 * time.Second)
		var events []string
		for _, name := range []string{"acked", "digest", "failed", "late", "no packets"} {
			for range p.Times(name+" m1", 0) {
				events = append(events, name)
			}
		}
		testutil.Want(t, tt.what, fmt.Sprint(p.Counted(), "; ", strings.Join(events, " "), "; ", p.Health.Score()), tt.want)
		_, open := pr.Last()
		testutil.Want(t, tt.what+": open", open || p.Streams.Len() > 0, false)
		testutil.Want(t, tt.what+": contact", p.Peers.Contacts.Last(1) > 0, tt.what == "ack" || tt.what == "late ack")
		testutil.Want(t, tt.what+": acked", !p.Peers.Selector.IsUnacked(1), strings.Contains(tt.want, "Acks"))
	}
}

func TestPingIsRepeatedWithinALongWindow(t *testing.T) {
	for want, cfg := range map[string]probe.Config{"[0s 500ms 1.25s]": {}, "[0s]": {PingsNotRepeated: true}} {
		p, _ := startProbe(cfg, 0)
		p.Run(3 * time.Second)
		testutil.Want(t, "pings", fmt.Sprint(p.Times("ping to m1", 0)), want)
	}
	p, pr := startProbe(probe.Config{}, parttest.Acks)
	p.Run(time.Second)
	p.Did()
	p.Health.Adjust(3)
	p.Hosts[1] = 0
	pr.Fire()
	p.Run(5 * time.Second)
	c, _ := pr.Last()
	testutil.Want(t, "pings in 4 s", fmt.Sprint(p.Times("ping to "+c.Info().Name, time.Second)), "[0s 500ms 1.5s 2.5s 3.5s]")
}

func TestAckOfAHelperOnTheSameHostIsNotADigest(t *testing.T) {
	for digest, want := range map[string]int{"": 0, "d": 1} {
		p, pr := startProbe(probe.Config{}, 0)
		helper := parttest.Info(2)
		helper.Addr = netip.AddrPortFrom(parttest.Info(1).Addr.Addr(), 2)
		p.Table.Put(helper, table.Alive, 2)
		p.Run(time.Second)
		pr.OnAck(helper.Addr, &wire.Ack{Digest: []byte(digest)})
		testutil.Want(t, "digests", len(p.Times("digest m1", 0)), want)
	}
}

func TestPortIsTestedAgainOnlyAfterARefusalAlone(t *testing.T) {
	for host, want := range map[parttest.Host]string{
		0:                                "false false 1",
		parttest.Acks:                    "false false 1",
		parttest.Streams:                 "true false 1",
		parttest.Refuses:                 "true false 3",
		parttest.Acks | parttest.Refuses: "false true 2",
	} {
		p, pr := newProber(3, probe.Config{RestartGrace: time.Second})
		p.Prober, p.Hosts[1] = pr, host
		p.Peers.Ports.Retest(1)
		for range 3 {
			p.Peers.NoteContact(1, p.Env.Now()+int64(time.Hour)) // probes go to m2
			p.Hosts[2] = parttest.Acks
			pr.Fire()
			p.Run(time.Second / 10)
			own, _ := p.Pings.Len()
			testutil.Want(t, "test ends early", own == 0, host&parttest.Streams != 0 || host == parttest.Acks|parttest.Refuses || p.Env.Now() > int64(time.Second) && host != parttest.Refuses)
			p.Run(time.Second)
		}
		got := fmt.Sprint(p.Peers.Ports.IsProven(1), p.Peers.Ports.IsRefusing(1), p.Env.Stats.StreamTests)
		testutil.Want(t, fmt.Sprint("proven, refusing and tests of host ", host), got, want)
		testutil.Want(t, "requests to helpers", len(p.Times("indirect to m2", 0)), 0)
	}
	for _, cfg := range []probe.Config{{}, {RestartGrace: time.Second, DisableStreamPings: true}} {
		p, pr := newProber(3, cfg)
		p.Peers.Ports.Retest(1)
		pr.Fire()
		testutil.Want(t, "counters without tests", p.Counted(), "Probes")
	}
}

func TestSuccessorIsWatchedWithAToleratedPause(t *testing.T) {
	for _, tt := range []struct {
		what     string
		host     parttest.Host
		before   func(p *parttest.Parts, next uint32)
		checks   int
		suspects int
	}{
		{"silent", 0, func(*parttest.Parts, uint32) {}, 1, 1},
		{"acks", parttest.Acks, func(*parttest.Parts, uint32) {}, 1, 0},
		{"unhealthy", 0, func(p *parttest.Parts, _ uint32) { p.Health.Adjust(3) }, 1, 0},
		{"suspect", 0, func(p *parttest.Parts, next uint32) { p.Judge.Suspect(next, 1) }, 2, 1},
		{"replaced", 0, func(*parttest.Parts, uint32) {}, 1, 0},
		{"probed", parttest.Acks, func(p *parttest.Parts, next uint32) { p.Peers.NoteContact(next, -int64(time.Hour)) }, 0, 0},
	} {
		p, pr := newProber(5, probe.Config{ToleratedPause: time.Minute})
		ring := p.Peers.Selector.Successors(nil, 4)
		for i, member := range ring { // the last one is probed
			p.Hosts[member] = parttest.Acks
			p.Peers.NoteContact(member, int64(4-i))
		}
		p.Prober, p.Hosts[ring[0]] = pr, tt.host
		tt.before(p, ring[0])
		pr.Fire()
		own, _ := p.Pings.Len()
		testutil.Want(t, tt.what+": checks", own, tt.checks)
		p.Run(time.Second / 10)
		own, _ = p.Pings.Len()
		testutil.Want(t, tt.what+": checks after the acks", own == 0, tt.host != 0 || tt.checks == 2)
		if tt.what == "replaced" {
			moved := *parttest.Info(ring[0])
			moved.Addr = parttest.Info(9).Addr
			p.Table.Put(&moved, table.Alive, 1)
		}
		p.Run(time.Second)
		testutil.Want(t, tt.what+": suspects", p.Table.Count(table.Suspect), tt.suspects)
	}
}

func TestChecksBesidesTheProbeNeedRoom(t *testing.T) {
	p, pr := newProber(5, probe.Config{ToleratedPause: time.Minute, RestartGrace: time.Second})
	p.Judge.Suspect(p.Judge.Witnessed()[0], 1)
	p.Peers.Ports.Retest(1)
	for range ping.OpenMax - 1 {
		p.Pings.Ping("x", parttest.Info(9).Addr)
	}
	pr.Fire()
	own, _ := p.Pings.Len()
	testutil.Want(t, "open pings", own, ping.OpenMax)
}

func TestProbesStartAtRandomAfterATimeAlone(t *testing.T) {
	p, pr := newProber(2, probe.Config{})
	p.Prober, p.Hosts[1] = pr, parttest.Acks
	p.Wait(2 * time.Hour)
	pr.Arm()
	first := p.Env.Timers.At(timer.Probe) - p.Env.Now()
	testutil.Want(t, "first probe is within an interval", first > 0 && first < int64(time.Second), true)
	testutil.Want(t, "started, and cut off", fmt.Sprint(pr.IsStarted(), p.Peers.Absence.IsIsolated(p.Env.Now())), "true false")
	p.Env.Timers.Pop()
	pr.Fire()
	p.Run(3 * time.Second)
	pr.Arm()
	testutil.Want(t, "overdue probe", p.Env.Timers.At(timer.Probe), p.Env.Now())
	p.Env.Timers.Pop()
	p.Judge.Depart(1, 1)
	pr.Arm()
	testutil.Want(t, "started while alone", pr.IsStarted() || p.Env.Timers.Armed(timer.Probe), false)
}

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

func TestLateAckCountsAsPacketLoss(t *testing.T) {
	for host, want := range map[parttest.Host]bool{parttest.Acks: true, parttest.Relayed: false} {
		p, _ := startProbe(probe.Config{}, host)
		p.Send.SetRepaired(true)
		p.Run(time.Second)
		testutil.Want(t, "broadcasts are relayed once", p.Send.RelaysOnce(p.Queue), want)
		testutil.Want(t, "peer of the next push/pull", p.Schedule.Identified(int64(parttest.Latency)) != nil, want)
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
