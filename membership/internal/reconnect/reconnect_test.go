package reconnect

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/membership/internal/persist"
	"serf/membership/internal/roster"
	"serf/membership/snapshot"
	"serf/sim/testutil/membertest"
)

var start = membertest.Start

func newReconnector(cfg *env.Settings) *Reconnector {
	e := env.New("self", membertest.Addr(1), start, rand.New(rand.NewPCG(1, 2)), nil)
	table := roster.New(&env.Settings{MembersMax: 100}, &e, nil)
	recorder := persist.New(&e, false)
	rc := New(cfg, &e, nil, &table, nil, &recorder)
	return &rc
}

func TestLostMemberIsFoundByNameOrAddress(t *testing.T) {
	rc := newReconnector(&env.Settings{Recovered: &snapshot.Recovered{Failed: []snapshot.JoinTarget{
		{Name: "a", Addr: membertest.Addr(6)}, {Addr: membertest.Addr(2)}, {Name: "c", Addr: membertest.Addr(3)}, {Name: "d", Addr: membertest.Addr(4)}, {Name: "self", Addr: membertest.Addr(5)},
	}}})
	for name, i := range map[string]byte{"a": 9, "b": 2, "renamed": 3} {
		rc.OnMemberChange(start, &eventbus.Change{Type: eventbus.MemberJoin, Member: &eventbus.Member{Name: name, Addr: membertest.Addr(i)}})
	}
	if want := []snapshot.JoinTarget{{Name: "d", Addr: membertest.Addr(4)}}; !slices.Equal(rc.lost.members, want) {
		t.Errorf("lost %v, want %v", rc.lost.members, want)
	}
	rc.AbandonLeft([]string{"d"})
	if rc.Lost() != 0 {
		t.Errorf("a member that left counts as lost: %v", rc.lost.members)
	}
}

func TestSeedsAreBounded(t *testing.T) {
	var many []snapshot.JoinTarget
	for i := range 2 * SeedsMax {
		many = append(many, snapshot.JoinTarget{Addr: netip.AddrPortFrom(membertest.Addr(9).Addr(), uint16(1000+i))})
	}
	rc := newReconnector(&env.Settings{})
	rc.ReplaceSeeds(nil, many)
	if len(rc.seeds) != SeedsMax {
		t.Errorf("%d seeds, want %d", len(rc.seeds), SeedsMax)
	}
}
