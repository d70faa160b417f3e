package membership

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"serf/eventbus"
	"serf/sim/testutil"
)

// Live members process the same intents in two orders.
func TestOrderOfIntentsDoesNotMatter(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, b := newTestCluster("self"), newTestCluster("self")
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
		apply := func(m *testCluster, s intent) {
			if s.leave {
				m.table.leaveIntent(0, s.ltime, s.name, false)
			} else {
				m.table.joinIntent(0, s.ltime, s.name)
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
		m := newTestCluster("self")
		m.join("self", "a", "b")
		for range rapid.IntRange(0, 8).Draw(rt, "before") {
			switch rapid.IntRange(0, 3).Draw(rt, "op") {
			case 0:
				m.table.onDeparture(0, name.Filter(func(s string) bool { return s != "self" }).Draw(rt, "name"), false, nil)
			case 1:
				m.join(name.Draw(rt, "name"))
			case 2:
				m.table.leaveIntent(0, ltime.Draw(rt, "ltime"), name.Draw(rt, "name"), rapid.Bool().Draw(rt, "prune"))
			case 3:
				m.table.joinIntent(0, ltime.Draw(rt, "ltime"), name.Draw(rt, "name"))
			}
		}
		s := &pushPull{LTime: 30, StatusLTimes: []statusLTime{}}
		seen := map[string]bool{}
		for _, n := range rapid.SliceOfN(name, 0, 5).Draw(rt, "members") {
			if !seen[n] {
				s.StatusLTimes = append(s.StatusLTimes, statusLTime{Name: n, LTime: ltime.Draw(rt, "ltime")})
			}
			if !seen[n] && rapid.Bool().Draw(rt, "left") {
				s.LeftMembers = append(s.LeftMembers, n)
			}
			seen[n] = true
		}
		state := encodePushPull(s)
		m.mergeUserState(m.now, state, mergeOptions{})
		once := fmt.Sprint(m.statuses())
		m.events = nil
		m.endInputWithoutNode()
		m.mergeUserState(m.now, state, mergeOptions{})
		m.endInputWithoutNode()
		if got := fmt.Sprint(m.statuses()); got != once {
			rt.Fatalf("merged once %s, twice %s", once, got)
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

// FuzzHostilePeer processes arbitrary messages and push/pulls. They must neither cause a panic nor
// violate an invariant.
func FuzzHostilePeer(f *testing.F) {
	for _, file := range []string{"messages.json", "malformed.json"} {
		var vs []messageVector
		testutil.ReadVectors(f, file, &vs)
		for _, v := range vs {
			if v.Hex != nil && v.TypeByte <= byte(typePushPull) {
				f.Add(unhex(f, *v.Hex), unhex(f, *v.Hex), v.TypeByte == 2)
			}
		}
	}
	f.Fuzz(func(t *testing.T, first, second []byte, ignoreOld bool) {
		m := newTestCluster("self")
		m.join("self", "a", "node-a", "node-b")
		m.table.onDeparture(0, "node-b", false, nil)
		for _, b := range [][]byte{first, second, first} {
			m.onMessage(m.now, b)
			m.mergeUserState(m.now, b, mergeOptions{ignoreOld: ignoreOld})
			m.endInputWithoutNode()
		}
		m.table.firePrunes(never-2, func(string) bool { return false })
		m.check(t)
		if self := m.table.find("self").member.Status; self != eventbus.StatusAlive {
			t.Errorf("after messages of a peer, the local member is %v", self)
		}
	})
}
