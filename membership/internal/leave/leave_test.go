package leave

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"

	"serf/broadcast"
	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/membership/internal/roster"
	"serf/membership/internal/spread"
	"serf/swim"
)

var start = time.Unix(1_000_000, 0)

func addr(i byte) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, i}), 7946)
}

// network accepts broadcasts, and counts packets.
type network struct {
	spread.Network
	packets int
}

func (*network) Attach(*broadcast.Queue)                            {}
func (*network) HasGossipTarget() bool                              { return true }
func (*network) RelaysOnce(*broadcast.Queue) bool                   { return false }
func (n *network) SendUser(time.Time, netip.AddrPort, []byte) error { n.packets++; return nil }

func TestLingeringLeavesAreBounded(t *testing.T) {
	e := env.New("self", addr(1), start, rand.New(rand.NewPCG(1, 2)), nil)
	table := roster.New(roster.Config{MembersMax: 100}, &e, nil)
	n := new(network)
	gossip := spread.New(spread.Config{MessageMax: 1400, MaxQueueDepth: 1000}, &e, n, &table)
	l := New(Config{BroadcastTimeout: 5 * time.Second}, &e, nil, &table, &gossip, nil)
	for i := range 2 * lingeringLeavesMax {
		name := fmt.Sprint("m", i)
		table.OnJoin(0, &swim.Info{Name: name, Addr: addr(byte(10 + i))})
		table.OnLeaveIntent(int64(time.Second), 5, name, false)
	}
	// The first time, the members have not been leaving for long enough.
	for _, want := range []int{0, lingeringLeavesMax} {
		l.Arm(int64(want) * int64(time.Second))
		now := e.Time(l.Deadline())
		l.FireLingering(now)
		if gossip.Flush(now); n.packets != want {
			t.Errorf("%d members received a leave intent, want %d", n.packets, want)
		}
	}
}

func TestLeaveWaitsForItsOwnIntent(t *testing.T) {
	e := env.New("self", addr(1), start, rand.New(rand.NewPCG(1, 2)), nil)
	table := roster.New(roster.Config{MembersMax: 100}, &e, nil)
	n := new(network)
	gossip := spread.New(spread.Config{MessageMax: 1400, MaxQueueDepth: 1000}, &e, n, &table)
	l := New(Config{BroadcastTimeout: 5 * time.Second}, &e, nil, &table, &gossip, nil)
	table.OnJoin(0, &swim.Info{Name: "self"})
	table.OnJoin(0, &swim.Info{Name: "other"})
	l.Start(start, 1, false)
	if s := table.Member("self").Status; s != eventbus.StatusLeaving || e.State() != env.Leaving {
		t.Errorf("status %v and state %v, want leaving", s, e.State())
	}
	if l.OnIntentSent(start, l.id+1, nil); l.Deadline() != int64(5*time.Second) {
		t.Errorf("deadline %d after another intent, want the timeout", l.Deadline())
	}
	if l.OnIntentSent(start, l.id, nil); l.Deadline() != 0 {
		t.Errorf("deadline %d after the own intent, want 0", l.Deadline())
	}
}
