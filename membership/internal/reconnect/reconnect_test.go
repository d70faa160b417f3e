package reconnect

import (
	"math/rand/v2"
	"net/netip"
	"testing"

	"serf/membership/internal/env"
	"serf/membership/internal/roster"
	"serf/membership/snapshot"
	"serf/sim/testutil/membertest"
)

var start = membertest.Start

func newReconnector(cfg *env.Settings) *Reconnector {
	e := env.New("self", membertest.Addr(1), start, rand.New(rand.NewPCG(1, 2)), nil)
	table := roster.New(&env.Settings{MembersMax: 100}, &e, nil)
	rc := New(cfg, &e, nil, &table, nil)
	return &rc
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
