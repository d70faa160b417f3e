package membership

import (
	"testing"

	"serf/eventbus"
	"serf/membership/internal/delivery"
	"serf/membership/internal/env"
	"serf/membership/internal/wire"
	"serf/sim/testutil"
	"serf/sim/testutil/membertest"
)

// FuzzHostilePeer processes arbitrary messages and push/pulls. They must neither cause a panic nor
// violate an invariant.
func FuzzHostilePeer(f *testing.F) {
	for _, file := range []string{"messages.json", "malformed.json"} {
		var vs []membertest.MessageVector
		testutil.ReadVectorsOf(f, "../eventbus", file, &vs)
		for _, v := range vs {
			if v.Hex != nil && v.TypeByte <= byte(wire.TypePushPull) {
				f.Add(membertest.Unhex(f, *v.Hex), membertest.Unhex(f, *v.Hex), v.TypeByte == 2)
			}
		}
	}
	for _, peer := range []string{"a", "self", "unknown"} {
		offer := wire.AppendOffer(nil, peer, eventbus.EventKey{LTime: 5, Hash: 1})
		f.Add(offer, wire.AppendOffer(nil, peer, eventbus.EventKey{LTime: 1 << 63}), false)
	}
	f.Fuzz(func(t *testing.T, first, second []byte, ignoreOld bool) {
		m := newTestCluster("self")
		m.join("self", "a", "node-a", "node-b")
		m.table.OnDeparture(0, "node-b", false, nil)
		for _, b := range [][]byte{first, second, first} {
			m.onMessage(m.now, b)
			m.mergeUserState(m.now, b, delivery.MergeOptions{IgnoreOld: ignoreOld})
			m.endInputWithoutNode()
		}
		m.table.Fire(env.Never-2, func(string) bool { return false })
		m.check(t)
		if self := m.table.Member("self").Status; self != eventbus.StatusAlive {
			t.Errorf("after messages of a peer, the local member is %v", self)
		}
	})
}
