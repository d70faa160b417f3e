package roster

import (
	"fmt"
	"maps"
	"testing"

	"pgregory.net/rapid"

	"serf/eventbus"
)

// Live members process the same intents in two orders.
func TestOrderOfIntentsDoesNotMatter(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, b := newFixture("self"), newFixture("self")
		names := []string{"x", "y"}
		a.join(append([]string{"self"}, names...)...)
		b.join(append([]string{"self"}, names...)...)
		type intent struct {
			name  string
			ltime uint64
			leave bool
		}
		var all []intent
		for i := range rapid.IntRange(1, 12).Draw(t, "intents") {
			all = append(all, intent{rapid.SampledFrom(names).Draw(t, "name"), uint64(i + 1), rapid.Bool().Draw(t, "leave")})
		}
		apply := func(m *fixture, s intent) {
			if s.leave {
				m.table.OnLeaveIntent(0, s.ltime, s.name, false)
			} else {
				m.table.OnJoinIntent(0, s.ltime, s.name)
			}
		}
		for _, s := range all {
			apply(a, s)
		}
		for _, s := range rapid.Permutation(all).Draw(t, "order") {
			apply(b, s)
		}
		if got, want := fmt.Sprint(b.statuses()), fmt.Sprint(a.statuses()); got != want {
			t.Fatalf("%s in one order, %s in another", want, got)
		}
	})
}

// Random states are merged, and the invariants of the table are checked.
func TestMergeTwiceIsMergeOnce(t *testing.T) {
	name := rapid.SampledFrom([]string{"self", "a", "b", "c", "d"})
	ltime := rapid.Uint64Range(0, 20)
	rapid.Check(t, func(rt *rapid.T) {
		m := newFixture("self")
		m.join("self", "a", "b")
		for range rapid.IntRange(0, 8).Draw(rt, "before") {
			switch rapid.IntRange(0, 3).Draw(rt, "op") {
			case 0:
				m.table.OnDeparture(0, name.Filter(func(s string) bool { return s != "self" }).Draw(rt, "name"), false, nil)
			case 1:
				m.join(name.Draw(rt, "name"))
			case 2:
				m.table.OnLeaveIntent(0, ltime.Draw(rt, "ltime"), name.Draw(rt, "name"), rapid.Bool().Draw(rt, "prune"))
			case 3:
				m.table.OnJoinIntent(0, ltime.Draw(rt, "ltime"), name.Draw(rt, "name"))
			}
		}
		s := &PushPull{LTime: 30, StatusLTimes: []StatusLTime{}}
		seen := map[string]bool{}
		for _, n := range rapid.SliceOfN(name, 0, 5).Draw(rt, "members") {
			if !seen[n] {
				s.StatusLTimes = append(s.StatusLTimes, StatusLTime{Name: n, LTime: ltime.Draw(rt, "ltime")})
			}
			if !seen[n] && rapid.Bool().Draw(rt, "left") {
				s.LeftMembers = append(s.LeftMembers, n)
			}
			seen[n] = true
		}
		state := encodePushPull(s)
		m.merge(state)
		once := m.statuses()
		m.events = nil
		m.takeChanges()
		m.merge(state)
		m.takeChanges()
		if got := m.statuses(); !maps.Equal(got, once) {
			rt.Fatalf("merged once %v, twice %v", once, got)
		}
		if len(m.events) > 0 {
			rt.Fatalf("the second merge caused %v", m.events)
		}
		if self := m.table.find("self").member.Status; self != eventbus.StatusAlive {
			rt.Fatalf("after messages of a peer, the local member is %v", self)
		}
		m.check(t)
	})
}
