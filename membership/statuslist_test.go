package membership

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"serf/membership/lamport"
	"serf/swim"
)

// One member recognizes that a state is identical to its own. The other one decodes it. Both must
// have the same result.
func TestIdenticalStateIsMergedLikeDecodedState(t *testing.T) {
	build := func() *testCluster {
		m := newTestCluster("self")
		m.join("self", "a", "b", "c", "d", "e")
		m.table.joinIntent(0, 7, "a")
		m.table.leaveIntent(0, 9, "b", false)
		m.table.onDeparture(0, "b", false, nil) // left
		m.table.onDeparture(0, "c", false, nil) // failed
		m.table.mergeLeft(0, 4, "c")
		m.table.joinIntent(0, 12, "b")
		return m
	}
	for _, change := range []struct {
		name string
		do   func(m *testCluster)
	}{
		{"nothing", func(*testCluster) {}},
		{"a time", func(m *testCluster) { m.table.joinIntent(0, 30, "d") }},
		{"a status", func(m *testCluster) { m.table.onDeparture(0, "d", false, nil); m.table.leaveIntent(0, 31, "d", false) }},
		{"a departure", func(m *testCluster) { m.table.remove(m.table.find("b"), true) }},
		{"the return of one who left", func(m *testCluster) {
			info := swim.Info{Name: "b", Addr: netip.MustParseAddrPort("10.0.0.2:7946")}
			if err := m.table.onJoin(0, &info); err != nil {
				t.Fatal(err)
			}
		}},
	} {
		t.Run(change.name, func(t *testing.T) {
			peer, caching, decoding := build(), build(), build()
			state := peer.encodeUserState(peer.now.Add(time.Minute))
			for _, m := range []*testCluster{caching, decoding} {
				m.encodeUserState(m.now.Add(time.Minute))
				change.do(m)
			}
			if change.name == "nothing" && caching.table.cachedStatuses() == nil {
				t.Fatal("the status list was not cached")
			}
			decoding.table.statuses = nil
			for _, m := range []*testCluster{caching, decoding} {
				m.mergeUserState(m.now, state, mergeOptions{})
				m.endInputWithoutNode()
			}
			got := fmt.Sprint(caching.statuses(), caching.table.clock.Time(), caching.counters)
			if want := fmt.Sprint(decoding.statuses(), decoding.table.clock.Time(), decoding.counters); got != want {
				t.Errorf("got  %s\nwant %s", got, want)
			}
			if change.name == "nothing" && caching.counters.LeftRepeated != 2 {
				t.Errorf("two members left, %d of them repeated", caching.counters.LeftRepeated)
			}
		})
	}
}

// The state has the same members, but the clock of the peer is far behind.
func TestIdenticalStateSetsClockBack(t *testing.T) {
	peer, m := newTestCluster("self"), newTestCluster("self")
	for _, m := range []*testCluster{peer, m} {
		m.join("self", "a")
	}
	m.table.clock = lamport.ClockAt(1 << 40)
	state := peer.encodeUserState(peer.now)
	m.encodeUserState(m.now)
	for range 2 { // the clock follows the second peer that is behind
		m.mergeUserState(m.now, state, mergeOptions{})
	}
	if got, want := m.table.clock.Time(), peer.table.clock.Time(); got < want || got > want+1 {
		t.Errorf("clock %d, want about %d", got, want)
	}
}
