package ping_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"

	"serf/broadcast"
	"serf/sim/testutil"
	"serf/swim/internal/effect"
	"serf/swim/internal/parttest"
	"serf/swim/internal/ping"
	"serf/swim/internal/table"
	"serf/swim/internal/timer"
	"serf/swim/internal/wire"
)

func addr(i uint32) netip.AddrPort { return parttest.Info(i).Addr }

// pingFrom passes a ping of the member, which names source and comes from the host.
func pingFrom(p *parttest.Parts, member uint32, source netip.AddrPort, host uint32) {
	p.Pings.OnPing(addr(host), &wire.Ping{Sequence: 5, Source: source, SourceNode: []byte(parttest.Info(member).Name)}, false)
}

// askForHelp passes a request of m2 to ping the member at the address of host.
func askForHelp(t *testing.T, p *parttest.Parts, member, host uint32, wantNack bool) {
	m := wire.IndirectPing{
		Sequence: 5, Target: addr(host), Node: []byte(parttest.Info(member).Name), WantNack: wantNack,
		Source: addr(2), SourceNode: []byte("m2"),
	}
	testutil.Want(t, "error", p.Pings.OnIndirectPing(addr(2), wire.AppendIndirectPing(nil, &m)), nil)
}

// queueRepetition queues a broadcast that other packets may take along.
func queueRepetition(p *parttest.Parts) {
	p.Send.Push("x", []byte{byte(wire.TypeUser)}, false)
	p.Queue.Take(new(broadcast.Batch), 0, 100, 3)
}

func TestAckGoesOnlyToTheSenderOrItsMember(t *testing.T) {
	otherPort := netip.AddrPortFrom(addr(8).Addr(), 9)
	for _, tt := range []struct {
		what             string
		member           uint32
		source           netip.AddrPort
		host             uint32
		to               netip.AddrPort
		contact, aliased bool
		counted          string
	}{
		{"member", 1, addr(1), 1, addr(1), true, false, "PingsAnswered"},
		{"second address of a member", 1, addr(1), 8, addr(1), true, true, "PingsAnswered"},
		{"name of a member at another address", 1, addr(8), 8, addr(8), false, false, "PingsAnswered"},
		{"other port of the sender", 7, otherPort, 8, otherPort, false, false, "PingsAnswered"},
		{"third host", 7, addr(9), 8, addr(8), false, false, "PingsAnswered RepliesReturned"},
		{"no source", 7, netip.AddrPortFrom(netip.Addr{}, 1), 8, addr(8), false, false, "PingsAnswered"},
		{"no port", 7, netip.AddrPortFrom(addr(8).Addr(), 0), 8, addr(8), false, false, "PingsAnswered"},
	} {
		p := parttest.New(3)
		pingFrom(p, tt.member, tt.source, tt.host)
		ack := p.Take(effect.Packet)[0]
		testutil.Want(t, tt.what+": destination", ack.To, tt.to)
		testutil.Want(t, tt.what+": checksum", ack.Checksum, tt.member == 1)
		testutil.Want(t, tt.what+": contact", p.Peers.Contacts.Last(1) == 0, tt.contact)
		testutil.Want(t, tt.what+": second address", p.Peers.Contacts.IsSentBy(1, p.Table.InfoOf(1), addr(8)), tt.aliased)
		testutil.Want(t, tt.what+": third address", p.Peers.Contacts.IsSentBy(1, p.Table.InfoOf(1), addr(9)), false)
		testutil.Want(t, tt.what+": counters", p.Counted(), tt.counted)
	}
}

func TestUnknownOrDeadSenderExpeditesAPushPull(t *testing.T) {
	for sender, want := range map[string]bool{"": false, "m1": false, "m2": true, "m7": true} {
		for _, onTime := range []bool{false, true} {
			p := parttest.New(3, func(c *parttest.Config) { c.Ping.PushPullsOnTime = onTime })
			p.Table.SetStatus(2, table.Dead, 1)
			p.Schedule.ArmNext()
			p.Pings.OnPing(addr(8), &wire.Ping{SourceNode: []byte(sender)}, false)
			testutil.Want(t, "early after a ping of "+sender, p.Env.Timers.At(timer.PushPull) <= int64(2*time.Second), want && !onTime)
		}
	}
}

func TestAckOfALeavingMemberHasItsLeave(t *testing.T) {
	p := parttest.New(3)
	queueRepetition(p)
	p.Env.Leave()
	pingFrom(p, 1, addr(1), 1)
	testutil.Want(t, "reply", p.Did(), "ack+dead+user to m1")
}

func TestHelperPingsOnlyMembersAtTheirAddress(t *testing.T) {
	for _, target := range [][2]uint32{{7, 7}, {1, 9}, {0, 0}} {
		p := parttest.New(3)
		askForHelp(t, p, target[0], target[1], false)
		testutil.Want(t, "without a nack", p.Counted()+"; "+p.Did(), "ServedRefused; ")
		queueRepetition(p)
		askForHelp(t, p, target[0], target[1], true)
		testutil.Want(t, "with a nack", p.Counted()+"; "+p.Did(), "ServedRefused; nack+user to m2")
	}
}

func TestNackArrivesWithinTheWindowOfTheRequester(t *testing.T) {
	for interval, want := range map[time.Duration]string{
		0: "[400ms]", 500 * time.Millisecond: "[400ms]", 600 * time.Millisecond: "[80ms]", 2 * time.Second: "[400ms]",
	} {
		p := parttest.New(3, func(c *parttest.Config) { c.Ping.ProbeInterval = interval })
		askForHelp(t, p, 1, 1, true)
		askForHelp(t, p, 1, 1, false)
		p.Run(time.Second)
		testutil.Want(t, fmt.Sprint("nacks with ", interval), fmt.Sprint(p.Times("nack to m2", 0)), want)
		askForHelp(t, p, 1, 1, false)
		p.Run(time.Second)
		testutil.Want(t, "counters", p.Counted(), "Served×2 ServedNacks ServedFull")
	}
}

func TestHelperForwardsTheAckWithARefutation(t *testing.T) {
	moved := parttest.Info(1)
	moved.Addr = addr(9)
	for _, tt := range []struct {
		what        string
		checks      bool
		info        *table.Info
		status      table.Status
		incarnation uint32
		want        string
	}{
		{"never refuted", true, parttest.Info(1), table.Alive, 1, "ack+user to m2"},
		{"refuted", true, parttest.Info(1), table.Alive, 2, "ack+alive+user to m2"},
		{"variant", false, parttest.Info(1), table.Alive, 2, "ack+user to m2"},
		{"suspect", true, parttest.Info(1), table.Suspect, 2, "ack+user to m2"},
		{"moved", true, moved, table.Alive, 2, "ack+user to m2"},
	} {
		p := parttest.New(3, func(c *parttest.Config) { c.Ping.ChecksSuspects = tt.checks })
		queueRepetition(p)
		askForHelp(t, p, 1, 1, true)
		testutil.Want(t, "ping", p.Did(), "ping+user to m1")
		p.Table.Put(tt.info, tt.status, tt.incarnation)
		for _, host := range []uint32{8, 1, 1} {
			p.Ack(addr(host), p.Sequence)
		}
		p.Run(time.Second)
		testutil.Want(t, tt.what, p.Did(), tt.want)
		testutil.Want(t, "counters", p.Counted(), "StaleAck AckSource Served ServedAcks")
	}
}

func TestPingCommandAcceptsOnlyTheAckOfItsTarget(t *testing.T) {
	for _, tt := range []struct {
		name      string
		to, acker uint32
		want      string
	}{
		{"m1", 1, 1, "; acked m1"}, {"m1", 1, 8, "; acked m1"}, {"m1", 1, 9, "AckSource; "},
		{"m1", 7, 7, "; acked m1"}, {"m1", 7, 1, "AckSource; "}, {"x", 7, 7, "; acked x"}, {"x", 7, 8, "AckSource; "},
	} {
		p := parttest.New(3)
		pingFrom(p, 1, addr(1), 8)
		p.Did()
		p.Counted()
		p.Pings.Ping(tt.name, addr(tt.to))
		testutil.Want(t, "ping", p.Did(), fmt.Sprint("ping to m", tt.to))
		p.Pings.OnUnsent(p.Sequence)
		p.Ack(addr(tt.acker), p.Sequence)
		p.Run(time.Second)
		testutil.Want(t, fmt.Sprint(tt), p.Counted()+"; "+p.Did(), tt.want)
		testutil.Want(t, "open pings", fmt.Sprint(p.Pings.Len()), "0 0")
	}
}

// reporting is a check that sends a message of its type, and lasts until its end.
type reporting struct {
	report wire.MessageType
	ended  *ping.Check
}

func (r *reporting) AppendReport(dst []byte) []byte { return append(dst, byte(r.report)) }
func (*reporting) Deadline(c *ping.Check) int64     { return c.End() }
func (r *reporting) Conclude(c *ping.Check)         { r.ended = c }

func TestLateCheckUsesThePathsThatAreAllowed(t *testing.T) {
	oldTarget := func(p *parttest.Parts) {
		old := parttest.Info(1)
		old.Versions = table.Versions{1, 2, 2}
		p.Table.Put(old, table.Alive, 1)
	}
	manySuspects := func(p *parttest.Parts) {
		p.Table.SetStatus(1, table.Suspect, 1)
		p.Table.SetStatus(2, table.Suspect, 1)
	}
	for _, tt := range []struct {
		what     string
		report   wire.MessageType
		disabled string
		before   func(*parttest.Parts)
		want     string
	}{
		{"suspect", wire.TypeSuspect, "m2", queueRepetition, "indirect+suspect+user to m2, stream to m1, suspect+ping to m1"},
		{"dead", wire.TypeDead, "", func(*parttest.Parts) {}, "dead+ping to m1, indirect to m2, stream to m1"},
		{"streams disabled", wire.TypeDead, "m1", func(*parttest.Parts) {}, "dead+ping to m1, indirect to m2"},
		{"old target", wire.TypeDead, "", oldTarget, "dead+ping to m1, indirect to m2"},
		{"suspect among many", wire.TypeSuspect, "", manySuspects, "suspect+ping to m1"},
		{"dead among many", wire.TypeDead, "", manySuspects, "dead+ping to m1, stream to m1"},
		{"acked", wire.TypeDead, "", func(p *parttest.Parts) { p.Hosts[1] = parttest.Acks }, ""},
	} {
		p := parttest.New(3, func(c *parttest.Config) {
			c.Ping.StreamPingDisabled = func(name string) bool { return name == tt.disabled }
		})
		tt.before(p)
		p.Pings.Start(1, p.Table.InfoOf(1), &reporting{report: tt.report}, int64(time.Second), false)
		p.Did()
		p.Run(time.Second / 2)
		testutil.Want(t, tt.what, p.Did(), tt.want)
	}
}

func TestOldHelperIsNotExpectedToSendANack(t *testing.T) {
	p := parttest.New(5)
	old := parttest.Info(2)
	old.Versions = table.Versions{1, 3, 2}
	p.Table.Put(old, table.Alive, 1)
	p.Peers.NoteContact(3, 0)
	p.Peers.NoteContact(4, 0)
	var c ping.Check
	p.Pings.BeginProbe(&c, 1, p.Table.InfoOf(1), 1)
	p.Pings.AskHelpers(&c, true, nil)
	testutil.Want(t, "nacks accepted", fmt.Sprint(c.NoteNack(addr(9)), c.NoteNack(addr(3)), c.NoteNack(addr(3))), "false true false")
	testutil.Want(t, "nacks, missed and overdue", fmt.Sprint(p.Pings.CountNacks(&c)), "1 1 0")
}

func TestCheckStoresWhatItShowsAboutPaths(t *testing.T) {
	for host, want := range map[parttest.Host]string{
		0:                                "false false false",
		parttest.Acks:                    "false false true",
		parttest.Refuses:                 "false false false",
		parttest.Streams:                 "true false true",
		parttest.Acks | parttest.Refuses: "false true true",
	} {
		for _, moved := range []bool{false, true} {
			p := parttest.New(3)
			p.Hosts[1] = host
			p.Peers.Ports.Reset(1)
			p.Pings.Start(1, p.Table.InfoOf(1), new(reporting), int64(time.Second), true)
			p.Did()
			p.Ack(addr(8), p.Sequence)
			if moved {
				p.Table.Put(&table.Info{Name: "m1", Addr: addr(9)}, table.Alive, 2)
				want = "false false false"
			}
			p.Run(time.Second)
			got := fmt.Sprint(p.Peers.Ports.IsProven(1), p.Peers.Ports.IsRefusing(1), p.Peers.Contacts.IsSentBy(1, p.Table.InfoOf(1), addr(8)))
			testutil.Want(t, fmt.Sprint("proven, refusing and second address of host ", host), got, want)
			testutil.Want(t, "open streams", p.Streams.Len(), 0)
		}
	}
}

func TestAckOfAHelperDoesNotUndoADirectOne(t *testing.T) {
	p, r := parttest.New(3), new(reporting)
	p.Pings.Start(1, p.Table.InfoOf(1), r, int64(time.Second), false)
	p.Run(time.Second / 2)
	p.Ack(addr(1), p.Sequence)
	p.Ack(addr(2), p.Sequence)
	p.Run(time.Second)
	testutil.Want(t, "direct", r.ended.Direct(), true)
	testutil.Want(t, "silence", p.Pings.ShowsSilence(r.ended, 0), false)
}

func TestSilenceCountsOnlyForAHealthyRunningMember(t *testing.T) {
	p, r := parttest.New(3), new(reporting)
	p.Pings.Start(1, p.Table.InfoOf(1), r, int64(time.Second), false)
	p.Run(time.Second)
	testutil.Want(t, "healthy", p.Pings.ShowsSilence(r.ended, 0), true)
	testutil.Want(t, "unhealthy", p.Pings.ShowsSilence(r.ended, 1), false)
	p.Stall(time.Second)
	testutil.Want(t, "stalled", p.Pings.ShowsSilence(r.ended, 0), false)
}

func TestManySuspectsAreMoreThanATenth(t *testing.T) {
	for members, most := range map[uint32]uint32{5: 1, 31: 3} {
		p := parttest.New(members)
		for i := uint32(1); i <= most+1; i++ {
			p.Table.SetStatus(i, table.Suspect, 1)
			testutil.Want(t, fmt.Sprint(i, " of ", members), p.Pings.HasManySuspects(), i > most)
		}
	}
}

func TestStreamPingIsAckedOnlyForTheLocalName(t *testing.T) {
	for name, want := range map[string]string{"": "StreamsServed; reply", "m0": "StreamsServed; reply", "m1": "PingsOtherNode; close"} {
		p := parttest.New(2)
		err := p.Pings.OnStreamPing(1, wire.AppendPing(nil, &wire.Ping{Node: []byte(name)}), false)
		testutil.Want(t, "wrong node", errors.Is(err, ping.ErrWrongNode), name == "m1")
		testutil.Want(t, "ping for "+name, p.Counted()+"; "+p.Did(), want)
	}
	p := parttest.New(2)
	testutil.Want(t, "error", p.Pings.OnStreamPing(1, []byte{0}, false) != nil && p.Pings.OnIndirectPing(addr(1), []byte{1}) != nil, true)
	testutil.Want(t, "malformed pings", p.Counted()+"; "+p.Did(), "Malformed×2; close")
}

func TestPathTestIsPaddedUpToAPacket(t *testing.T) {
	for _, size := range []int{700, 5000} {
		p := parttest.New(2, func(c *parttest.Config) { c.Ping.PacketBytesMax = 1400 })
		p.Pings.TestPath(ping.PathTest{To: addr(1), Bytes: size, ReplyToSource: size == 700})
		body := p.Take(effect.Packet)[0].Batch.Body
		m, err := wire.DecodePing(body)
		testutil.Want(t, "error", err, nil)
		testutil.Want(t, "length", len(body), min(size, 1400))
		testutil.Want(t, "names its source", m.Source.IsValid(), size != 700)
		different := make(map[byte]bool)
		for _, b := range body {
			different[b] = true
		}
		testutil.Want(t, "padding is random", len(different) > 200, true)
		_, err = wire.DecodePing(body[:len(body)-1])
		testutil.Want(t, "truncated padding is noticed", err != nil, true)
	}
	p := parttest.New(2)
	p.Pings.TestPath(ping.PathTest{To: addr(1), Stream: true, Timeout: time.Minute})
	testutil.Want(t, "deadline of a stream", p.Take(effect.Dial)[0].Deadline, p.Env.Time(int64(time.Minute)))
}

// counting is a random source whose Uint32 values are 0, 1, 2 and so on.
type counting uint64

func (c *counting) Uint64() uint64 { *c++; return uint64(*c-1) << 32 }

func TestSequenceIsNotZeroOrThatOfAnOpenPing(t *testing.T) {
	p, source := parttest.New(3), new(counting)
	*p.Env.Rand() = *rand.New(source)
	for i, open := range []func(){
		func() {},
		func() { p.Pings.BeginProbe(new(ping.Check), 1, parttest.Info(1), 1) },
		func() { askForHelp(t, p, 1, 1, false) },
		func() { p.Pings.Ping("m1", addr(1)) },
		func() { p.Pings.Delay(1, parttest.Info(1), nil, 1) },
	} {
		*source = 0
		open()
		*source = 0
		testutil.Want(t, "first free number", p.Pings.NewSequence(), uint32(i+1))
	}
}
