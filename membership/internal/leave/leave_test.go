package leave

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/membership/internal/roster"
	"serf/membership/internal/spread"
	"serf/sim/testutil/membertest"
	"serf/swim"
)

var start = membertest.Start

func newLeaver() (*Leaver, *membertest.Network) {
	e := env.New("self", membertest.Addr(1), start, rand.New(rand.NewPCG(1, 2)), nil)
	table := roster.New(&env.Settings{MembersMax: 100}, &e, nil)
	n := new(membertest.Network)
	gossip := spread.New(&env.Settings{MessageMax: 1400, MaxQueueDepth: 1000}, &e, n, &table)
	l := New(&env.Settings{BroadcastTimeout: 5 * time.Second, LeaveTimeMax: 5 * time.Second}, &e, nil, &table, &gossip, nil)
	return &l, n
}

func TestLingeringLeavesAreBounded(t *testing.T) {
	l, n := newLeaver()
	for i := range 2 * lingeringLeavesMax {
		name := fmt.Sprint("m", i)
		l.table.OnJoin(0, &swim.Info{Name: name, Addr: membertest.Addr(byte(10 + i))})
		l.table.OnLeaveIntent(int64(time.Second), 5, name, false)
	}
	// The first time, the members have not been leaving for long enough.
	for _, want := range []int{0, lingeringLeavesMax} {
		l.Arm(int64(want) * int64(time.Second))
		now := l.env.Time(l.Deadline())
		l.FireLingering(now)
		l.gossip.Flush(now)
		if len(n.Packets) != want {
			t.Errorf("%d members received a leave intent, want %d", len(n.Packets), want)
		}
	}
}

func TestLeaveWaitsForItsOwnIntent(t *testing.T) {
	l, _ := newLeaver()
	l.table.OnJoin(0, &swim.Info{Name: "self"})
	l.table.OnJoin(0, &swim.Info{Name: "other"})
	l.Start(start, 1, false)
	if s := l.table.Member("self").Status; s != eventbus.StatusLeaving || l.env.State() != env.Leaving {
		t.Errorf("status %v and state %v, want leaving", s, l.env.State())
	}
	l.OnIntentSent(start, l.id+1, nil)
	if l.Deadline() != int64(5*time.Second) {
		t.Errorf("deadline %d after another intent, want the timeout", l.Deadline())
	}
	l.OnIntentSent(start, l.id, nil)
	if l.Deadline() != 0 {
		t.Errorf("deadline %d after the own intent, want 0", l.Deadline())
	}
}
