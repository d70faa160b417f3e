package sim

import (
	"fmt"
	"math"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
	"serf/swim"
)

// forge delivers a message to host i with the address of host from.
func forge(t *testing.T, w *World, i, from int, message []byte) {
	t.Helper()
	testutil.Require(t, w.hosts[i].command(func(c *membership.Cluster, now time.Time) error {
		return c.HandlePacket(now, w.hosts[from].addr(), message)
	}))
}

func TestForgedLamportTimesAreContained(t *testing.T) {
	o := Options{Seed: 61, Hosts: 100, Network: lan, Direct: true}
	w := newWorld(t, o)
	events := invariantOf(w, "exactly-once-events").(Settler)
	w.Check(invariantOf(w, "lamport-monotone"), events)
	form(t, w)
	testutil.Require(t, w.Event(7, "before", nil))
	w.Run(10 * time.Second)

	for i, ltime := range []uint64{math.MaxUint64, math.MaxUint64 - 1, 1 << 63, 1 << 40} {
		forged := eventbus.UserMessage{LTime: ltime, Name: []byte("poison")}
		forge(t, w, i, 50, eventbus.AppendUser([]byte{byte(swim.TypeUser)}, &forged))
	}
	w.Run(10 * time.Second)
	for i := range o.Hosts {
		if _, clock, _ := w.hosts[i].cluster.LamportTimes(); clock > 100 {
			t.Fatalf("a forged time moved the event clock of host %d to %d", i, clock)
		}
		if w.Heard(i, "poison") > 0 {
			t.Errorf("host %d delivered a forged event", i)
		}
	}
	for n := range 20 {
		testutil.Require(t, w.Event(n*5, fmt.Sprintf("after-%d", n), nil))
	}
	if !w.RunUntil(3*time.Minute, time.Second, func() bool { return events.Settled(w) == nil }) {
		t.Error(events.Settled(w))
	}
	if v := w.Violation(); v != nil {
		t.Error(v)
	}
}
