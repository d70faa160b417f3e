package sim

import (
	"fmt"
	"math"
	"net/netip"
	"slices"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
	"serf/swim"
)

// realHosts is the number of real members in these clusters.
const realHosts = 10

// announceFakes sends host i alive messages about n members that do not exist.
func announceFakes(t *testing.T, w *World, i, n int) {
	t.Helper()
	for f := range n {
		forge(t, w, i, i, swim.AppendAlive(nil, &swim.AliveMessage{
			Incarnation: 1, Node: fmt.Appendf(nil, "fake-%d", f), Versions: []byte{1, 5, 2, 2, 5, 5},
			Addr: netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 9, byte(f >> 8), byte(f)}), gossipPort),
		}))
	}
}

// detectionTime crashes one of ten members after they received alive messages about fake members.
// It returns the time until all others have marked it as failed, at most limit. No other real
// member may be marked as failed.
func detectionTime(t *testing.T, seed uint64, fakes int, limit time.Duration, v swim.Variant) time.Duration {
	t.Helper()
	const victim = 8
	c := membership.DefaultLAN()
	c.Swim.Variant = v
	w := newWorld(t, Options{Seed: seed, Hosts: realHosts, Network: lan, Direct: true, Cluster: &c})
	form(t, w)
	w.Run(30 * time.Second)
	// One host would gossip mostly to the fakes, so the others might get none of them in time.
	for i := range realHosts {
		announceFakes(t, w, i, fakes)
	}
	w.Run(20 * time.Second)
	reports, crashed := 0, w.Now()
	w.Observe = func(_ int, e *membership.Effect) {
		if e.Kind != membership.EffectNotice || e.Notice.Kind != membership.NoticeMember || e.Notice.Type != eventbus.MemberFailed {
			return
		}
		switch host, real := w.byName[e.Notice.Member.Name]; {
		case real && host == victim:
			reports++
		case real:
			t.Errorf("seed %d, %d fakes: %s was marked as failed, but is running", seed, fakes, e.Notice.Member.Name)
		}
	}
	w.Crash(victim)
	w.RunUntil(limit, 100*time.Millisecond, func() bool { return reports == realHosts-1 })
	if fakes > 0 && !v.StrangersEqual && w.hosts[0].cluster.Stats().Swim.ProbesPassedOver == 0 {
		t.Errorf("seed %d: no probe of a fake member was skipped", seed)
	}
	return w.Now() - crashed
}

// compareDetection compares how fast crashes are detected with and without fake members. Suspicions
// last longer in larger clusters, and fake members count. Otherwise fake members must not delay
// detection.
func compareDetection(t *testing.T, fakes, runs int) {
	t.Helper()
	without, with := make([]time.Duration, runs), make([]time.Duration, runs)
	for i := range runs {
		seed := uint64(100 + i)
		without[i] = detectionTime(t, seed, 0, time.Minute, swim.Variant{})
		with[i] = detectionTime(t, seed, fakes, time.Minute, swim.Variant{})
	}
	slices.Sort(without)
	slices.Sort(with)
	t.Logf("detection times: %v, with %d fakes %v", without, fakes, with)
	c := swim.DefaultLAN()
	suspicion := time.Duration(float64(c.SuspicionMult) * math.Log10(float64(fakes+realHosts)/realHosts) * float64(c.ProbeInterval))
	if got, limit := with[runs/2], without[runs/2]+suspicion+5*time.Second; got > limit {
		t.Errorf("with fakes, all members detect a crash after %v in the median, want at most %v", got, limit)
	}
}

func TestFakeMembersDoNotHideACrash(t *testing.T) {
	testutil.Long(t)
	const fakes = 500
	compareDetection(t, fakes, 3)
	equal := swim.Variant{StrangersEqual: true}
	if hidden := detectionTime(t, 100, fakes, time.Minute, equal); hidden < 2*detectionTime(t, 100, fakes, time.Minute, swim.Variant{}) {
		t.Errorf("a crash is detected after %v although unacked members are probed as often as others: this test has no effect", hidden)
	}
	if got, want := detectionTime(t, 101, 0, time.Minute, equal), detectionTime(t, 101, 0, time.Minute, swim.Variant{}); got != want {
		t.Errorf("without fakes, a crash is detected after %v, want %v as with equal probes", want, got)
	}
}
