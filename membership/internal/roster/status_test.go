package roster

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"testing"
	"time"

	"serf/membership/internal/wire"
	"serf/sim/testutil"
	"serf/sim/testutil/membertest"
	"serf/swim"
)

func TestReapIsStrictlyAfterTheTimeout(t *testing.T) {
	cfg := testConfig
	cfg.ReconnectTimeout, cfg.TombstoneTimeout = 10, 20
	m := newFixtureOf("self", cfg)
	m.join("self", "failed", "left", "forced")
	m.table.OnDeparture(100, "failed", false, nil)
	m.table.OnLeaveIntent(100, 5, "left", false)
	m.table.OnDeparture(100, "left", false, nil)
	m.table.OnDeparture(100, "forced", false, nil)
	m.table.OnLeaveIntent(115, 6, "forced", false) // still counts from when it failed
	for _, test := range []struct {
		at   int64
		want []string
	}{
		{110, []string{"failed", "forced", "left", "self"}},
		{111, []string{"forced", "left", "self"}},
		{120, []string{"forced", "left", "self"}},
		{121, []string{"self"}},
	} {
		m.table.reap(test.at)
		var got []string
		for _, member := range m.table.List() {
			got = append(got, member.Name)
		}
		testutil.WantList(t, fmt.Sprint("members at ", test.at), got, test.want...)
	}
	m.check(t)
}

func TestFullTableEvictsEarliestDeparture(t *testing.T) {
	cfg := testConfig
	cfg.MembersMax = 3
	m := newFixtureOf("self", cfg)
	m.join("self", "a", "b")
	if err := m.table.OnJoin(0, roleInfo("c", "")); !errors.Is(err, ErrMembersFull) {
		t.Errorf("joining a table of live members: %v, want ErrMembersFull", err)
	}
	m.table.OnDeparture(2, "a", false, nil)
	m.table.OnDeparture(1, "b", false, nil)
	m.join("c")
	want := map[string]membertest.Status{
		"a": {Word: "failed"}, "c": {Word: "alive"}, "self": {Word: "alive"},
	}
	if got := m.statuses(); !maps.Equal(got, want) {
		t.Errorf("members %v, want %v", got, want)
	}
	if m.table.env.Stats.MembersEvicted != 1 || m.table.env.Stats.MembersFull != 1 {
		t.Errorf("evicted %d, full %d, want 1 and 1", m.table.env.Stats.MembersEvicted, m.table.env.Stats.MembersFull)
	}
	m.check(t)
}

func TestFlapIsCounted(t *testing.T) {
	m := newFixture("self")
	m.join("self", "a")
	for _, away := range []time.Duration{time.Second, time.Minute - 1, time.Minute} {
		m.table.OnDeparture(0, "a", false, nil)
		if err := m.table.OnJoin(int64(away), roleInfo("a", "")); err != nil {
			t.Fatal(err)
		}
	}
	if got := m.table.env.Stats.Flaps; got != 2 {
		t.Errorf("Flaps %d, want 2", got)
	}
}

func TestMembersShareEqualTags(t *testing.T) {
	var c tagCache
	meta := wire.AppendTags(nil, 5, map[string]string{"role": "web"})
	first, _ := c.decode(meta)
	again, _ := c.decode(bytes.Clone(meta))
	first["probe"] = "x" // the change shows whether both are the same map
	if again["probe"] != "x" {
		t.Error("equal metadata was decoded twice")
	}
	for i := range 3 * tagCacheMax {
		if _, err := c.decode([]byte{byte(i), byte(i >> 8)}); err != nil && i&0xff != 0xff {
			t.Fatal(err)
		}
	}
	if got := len(c.byMeta); got > tagCacheMax {
		t.Errorf("%d sets of tags kept, want at most %d", got, tagCacheMax)
	}
}

// A member may have failed at a new address while its old one was being contacted.
func TestOnlyTheAddressOfAFailedMemberCanBeReassigned(t *testing.T) {
	m, own, other := newFixture("self"), membertest.Addr(1), membertest.Addr(2)
	m.table.OnJoin(0, &swim.Info{Name: "x", Addr: own})
	m.table.OnDeparture(0, "x", false, nil)
	m.table.MarkReassigned("x", other)
	if m.table.IsReassigned("x", own) {
		t.Error("an agent at another address stops the reconnects")
	}
	m.table.MarkReassigned("x", own)
	if !m.table.IsReassigned("x", own) || m.table.IsReassigned("x", other) {
		t.Error("want only the address of the member to be reassigned")
	}
}

// A departure at the time 0 is the zero value, which Table.departures does not store.
func TestReapFindsAnOldDepartureBesidesARecentOne(t *testing.T) {
	cfg := testConfig
	cfg.ReconnectTimeout = 10
	m := newFixtureOf("self", cfg)
	m.join("self", "old", "recent", "leaving")
	m.table.OnDeparture(0, "old", false, nil)
	m.table.OnDeparture(15, "recent", false, nil)
	m.table.OnLeaveIntent(15, 5, "leaving", false)
	m.table.reap(20)
	testutil.Want(t, "old is known", m.table.Member("old") != nil, false)
	testutil.Want(t, "members", m.table.Len(), 3)
}
