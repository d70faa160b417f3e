package ping_test

import (
	"errors"
	"net/netip"
	"testing"
	"time"

	"serf/sim/testutil"
	"serf/swim/internal/effect"
	"serf/swim/internal/parttest"
	"serf/swim/internal/ping"
	"serf/swim/internal/table"
	"serf/swim/internal/timer"
	"serf/swim/internal/wire"
)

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

func TestStreamPingIsAckedOnlyForTheLocalName(t *testing.T) {
	for name, want := range map[string]struct{ counters, effects string }{
		"":   {"StreamsServed", "reply"},
		"m0": {"StreamsServed", "reply"},
		"m1": {"PingsOtherNode", "close"},
	} {
		p := parttest.New(2)
		err := p.Pings.OnStreamPing(1, wire.AppendPing(nil, &wire.Ping{Node: []byte(name)}), false)
		testutil.Want(t, "wrong node", errors.Is(err, ping.ErrWrongNode), name == "m1")
		testutil.Want(t, "counters of a ping for "+name, p.Counted(), want.counters)
		testutil.Want(t, "effects of a ping for "+name, p.Did(), want.effects)
	}
	p := parttest.New(2)
	testutil.Want(t, "error", p.Pings.OnStreamPing(1, []byte{0}, false) != nil && p.Pings.OnIndirectPing(addr(1), []byte{1}) != nil, true)
	testutil.Want(t, "malformed pings: counters", p.Counted(), "Malformed×2")
	testutil.Want(t, "malformed pings: effects", p.Did(), "close")
}

// echo is a Digester whose digest is its request.
type echo struct{}

func (echo) AppendRequest(dst []byte) []byte         { return append(dst, 'r') }
func (echo) AppendDigest(dst, request []byte) []byte { return append(dst, request...) }

func TestAckOverAStreamIsAsCompleteAsOneInAPacket(t *testing.T) {
	p := parttest.New(2, func(c *parttest.Config) { c.Ping.Digests = new(ping.DigestBuffer) })
	p.Pings.SetDigester(echo{})
	for i, request := range []string{"first", "", "third"} {
		m, busy := wire.Ping{Sequence: uint32(5 + i), Digest: []byte(request)}, i == 0
		_, err := p.Pings.OnPing(addr(1), &m, busy)
		testutil.Require(t, err)
		packet := p.Take(effect.Packet)[0]
		testutil.Require(t, p.Pings.OnStreamPing(7, wire.AppendPing(nil, &m), busy))
		reply := p.Take(effect.Reply)[0]
		testutil.Want(t, "exchange", reply.Exchange, 7)
		for path, b := range map[string][]byte{"packet": packet.Batch.Body, "stream": reply.Body} {
			ack, err := wire.DecodeAck(b)
			testutil.Require(t, err)
			testutil.Want(t, path+": sequence number", ack.Sequence, m.Sequence)
			testutil.Want(t, path+": digest", string(ack.Digest), request)
			testutil.Want(t, path+": busy", ack.Busy, busy)
		}
	}
}

// The agent has restarted with another port, and its host forwards the old one.
func TestOwnPingForAClaimantIsNotAcked(t *testing.T) {
	p := parttest.New(2)
	p.Pings.Ping("m0", netip.AddrPortFrom(addr(0).Addr(), 2))
	p.Did()
	for sequence, want := range map[uint32]string{p.Sequence: "", p.Sequence + 1: "ack to m0"} {
		p.Pings.OnPing(addr(0), &wire.Ping{Sequence: sequence, Node: []byte("m0"), Source: addr(0), SourceNode: []byte("m0")}, false)
		testutil.Want(t, "reply", p.Did(), want)
	}
}
