package sim

import (
	"fmt"
	"testing"
	"time"

	"serf/membership"
	"serf/sim/testutil"
)

// tolerant returns a running cluster whose members tolerate the given pause. If impatient is not
// nil, it selects hosts with the default settings instead.
func tolerant(t *testing.T, hosts int, pause time.Duration, impatient func(host int) bool) *World {
	t.Helper()
	plain, patient := membership.DefaultLAN(), membership.DefaultLAN()
	patient.Swim.ToleratedPause = pause
	o := Options{Seed: 1, Hosts: hosts, Network: lan, Direct: true, Shared: true, Cluster: &patient}
	o.ClusterOf = func(host int) *membership.Config {
		if impatient != nil && impatient(host) {
			return &plain
		}
		return nil
	}
	w := newWorld(t, o)
	testutil.Require(t, w.Populate())
	w.Run(2 * time.Second)
	return w
}

// reporters returns the number of hosts that have marked at least the given number of members dead.
func reporters(w *World, deaths uint64) (n int) {
	for i := range w.Hosts() {
		if s, ok := w.Stats(i); ok && s.Swim.DeadApplied >= deaths {
			n++
		}
	}
	return n
}

// checkPauses pauses one host after the other, at different phases of the probes. A frozen host
// receives its packets late, and a suspended one loses them.
func checkPauses(t *testing.T, w *World, pause time.Duration, count int) {
	t.Helper()
	for i := range count {
		if host := i * 7 % w.Hosts(); i%2 == 0 {
			w.Suspend(host, pause)
		} else {
			w.Freeze(host, pause)
		}
		w.Run(pause + 3*time.Second + time.Second/time.Duration(count))
	}
	if n := reporters(w, 1); n > 0 || w.Suspicions() == 0 {
		t.Errorf("%d members reported a pause of %v after %d suspicions, want none after some", n, pause, w.Suspicions())
	}
}

// checkSilence makes one host after the other silent for good. All others must know it in time.
func checkSilence(t *testing.T, w *World, limit time.Duration, count int) {
	t.Helper()
	for i := 1; i <= count; i++ {
		start := w.Now()
		w.Suspend(i*3%w.Hosts(), time.Hour)
		if !w.RunUntil(limit, 100*time.Millisecond, func() bool { return reporters(w, uint64(i)) >= w.Hosts()-i }) {
			t.Fatalf("silent host %d: %d of %d members know it after %v", i, reporters(w, uint64(i)), w.Hosts()-i, limit)
		}
		t.Logf("all know of silent host %d after %v", i, w.Now()-start)
		w.Run(time.Second + time.Second/time.Duration(count))
	}
}

func TestToleratedPauseSeparatesPausesFromFailures(t *testing.T) {
	for _, c := range []struct {
		hosts, pauses, failures int
		pause                   time.Duration
	}{
		{5, 100, 2, 4 * time.Second},
		{100, 20, 10, 4 * time.Second},
		{5, 10, 2, time.Minute},
		{40, 4, 1, time.Minute},
	} {
		t.Run(fmt.Sprintf("%d members, %v", c.hosts, c.pause), func(t *testing.T) {
			w := tolerant(t, c.hosts, c.pause, nil)
			checkPauses(t, w, c.pause, c.pauses)
			checkSilence(t, w, c.pause+3*time.Second, c.failures)
		})
	}
}

func TestToleratedPauseDoesNotGrowWithTheCluster(t *testing.T) {
	testutil.Long(t)
	w := tolerant(t, 600, 4*time.Second, nil)
	checkPauses(t, w, 4*time.Second, 2)
	checkSilence(t, w, 7*time.Second, 2)
}

// A member that returns from a long pause checks the members that its peers do not list as alive.
func TestOverlappingLongPausesAreTolerated(t *testing.T) {
	for hosts := 3; hosts <= 8; hosts++ {
		w := tolerant(t, hosts, time.Minute, nil)
		for i := range hosts {
			w.Suspend(i, time.Minute)
			w.Run(time.Duration(hosts) * 3 * time.Second)
		}
		w.Run(2 * time.Minute)
		if n := reporters(w, 1); n > 0 {
			t.Errorf("%d of %d members reported a pause", n, hosts)
		}
	}
}

func TestPauseIsToleratedAmongMembersThatReportIt(t *testing.T) { pauseAmongReporters(t, 20) }

// Above 1,000 members, most do not check a dead message immediately.
func TestPauseIsToleratedAmongManyMembersThatReportIt(t *testing.T) {
	testutil.Long(t)
	pauseAmongReporters(t, 1200)
}

func pauseAmongReporters(t *testing.T, hosts int) {
	w := tolerant(t, hosts, 20*time.Second, func(host int) bool { return host%2 == 1 })
	w.Suspend(4, 20*time.Second)
	w.Run(25 * time.Second)
	if n := reporters(w, 1); n != hosts/2 {
		t.Fatalf("%d members reported the pause, want the %d with default settings", n, hosts/2)
	}
	w.Crash(8)
	agree(t, w, "after a crash", 12*time.Second)
}
