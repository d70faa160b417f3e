package swim

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"serf/sim/testutil"
	"serf/swim/internal/table"
)

// announceFakes announces members that do not exist.
func (w *world) announceFakes(a *actor, fakes int) {
	w.t.Helper()
	for i := range fakes {
		w.inject(a, AppendAlive(nil, &AliveMessage{Incarnation: 1, Node: fmt.Append(nil, "fake-", i),
			Versions: []byte{1, 5, 2, 2, 5, 4}, Addr: netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 9, byte(i >> 8), byte(i)}), 7946)}))
	}
}

// probesOfFakes runs the given number of probes, and reports for each whether its target is a fake.
func (w *world) probesOfFakes(a *actor, probes int) (fake []bool) {
	mark := len(a.packets)
	for count := testutil.LoopLimit(w.t, 100_000); len(fake) < probes; count() {
		w.run(time.Second)
		fake = fake[:0]
		for _, e := range a.packets[mark:] {
			if e.Probe != 0 {
				fake = append(fake, w.at(e.To) == nil)
			}
		}
	}
	return fake
}

func TestUnackedMembersGetHalfOfProbes(t *testing.T) {
	w := newWorld(t)
	c := w.cluster(5, nil)
	w.run(time.Minute) // members that send often are probed late
	want(t, "unacked members before", c[0].Stats().Strangers, 0)
	w.announceFakes(c[0], 200)
	want(t, "unacked members", c[0].Stats().Strangers, 200)
	fake := w.probesOfFakes(c[0], 40)
	for len(fake) > 0 && !fake[0] { // before the first failure there are no restrictions
		fake = fake[1:]
	}
	fake, others := fake[2:], 0
	for i := range fake {
		if i > 0 && fake[i] && fake[i-1] {
			t.Errorf("probes %d and %d are of unacked members: %v", i-1, i, fake)
		}
		if !fake[i] {
			others++
		}
	}
	if others == len(fake) {
		t.Error("no unacked member is probed any more")
	}
	if c[0].Stats().ProbesPassedOver == 0 {
		t.Error("skipped unacked members are not counted")
	}
	want(t, "health, since members that answer were asked for help", c[0].Health() < 4, true)
}

func TestRespondingNewMembersAreNotRestricted(t *testing.T) {
	w := newWorld(t)
	var c []*actor
	for i := range 60 {
		c = append(c, w.add(fmt.Sprint("m", i), nil))
		if _, err := c[i].Join(w.now, c[0].addr, c[0].name); i > 0 && err != nil {
			t.Fatal(err)
		}
		w.drain(c[i])
	}
	w.run(20 * time.Second)
	if unacked := c[0].Stats().Strangers; unacked < 35 {
		t.Fatalf("got %d unacked members while a cluster forms, want more than half", unacked)
	}
	w.run(2 * time.Minute)
	s := c[0].Stats()
	want(t, "passed over", s.ProbesPassedOver, 0)
	want(t, "unacked members at the end", s.Strangers, 0)
}

func TestMemberWithNewAddressIsUnacked(t *testing.T) {
	w := newWorld(t)
	c := w.cluster(2, nil)
	w.run(5 * time.Second)
	want(t, "unacked members", c[0].Stats().Strangers, 0)
	c[1].Leave(w.now)
	w.drain(c[1])
	w.run(time.Second)
	c[1].stopped = true
	handleMessage(t, c[0].Node, w.now, AppendAlive(nil, &AliveMessage{Incarnation: 9, Node: []byte("b"),
		Versions: []byte{1, 5, 2, 2, 5, 4}, Addr: netip.MustParseAddrPort("10.0.7.7:7946")}))
	w.drain(c[0])
	want(t, "status of b", c[0].status("b"), "alive")
	want(t, "unacked members at the new address", c[0].Stats().Strangers, 1)
}

func TestGossipReachesAnAckedMember(t *testing.T) {
	w := newWorld(t)
	c := w.cluster(3, nil)
	w.run(10 * time.Second)
	w.announceFakes(c[0], 300)
	w.probesOfFakes(c[0], 6)
	if !c[0].peers.Selector.MostlyUnacked() {
		t.Fatal("300 silent members cause no restrictions")
	}
	for range 20 {
		var real int
		for _, member := range c[0].peers.Selector.ChooseGossipTargets(nil, c[0].cfg.GossipNodes, func(member uint32, r table.Record) bool {
			return c[0].peers.Departed.IsGossipTarget(c[0].env.Now(), member, r)
		}) {
			if !c[0].peers.Selector.IsUnacked(member) {
				real++
			}
		}
		if real == 0 {
			t.Fatal("a round goes to unacked members only")
		}
	}
}
