package sim

import (
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
)

// These benchmarks measure the simulator on one processor, with large clusters that have converged.
// On a busy machine, the results in processor time (x-processor, processor-s) are more accurate
// than those in real time.

// sizes runs a benchmark with each cluster size.
func sizes(b *testing.B, run func(b *testing.B, members int)) {
	for _, members := range []int{1000, 10000} {
		b.Run(fmt.Sprint(members), func(b *testing.B) {
			defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
			run(b, members)
		})
	}
}

// large returns an idle LAN cluster that has converged.
func large(b *testing.B, members int) *World {
	b.Helper()
	w := newWorld(b, Options{Seed: 1, Hosts: members, Network: lan, Direct: true, Shared: true})
	testutil.Require(b, w.Populate())
	w.Run(5 * time.Second)
	return w
}

// residentMiB returns the resident memory of this process after garbage collection.
func residentMiB(b *testing.B) float64 {
	b.Helper()
	debug.FreeOSMemory()
	statm, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		b.Skip("resident memory is read from /proc: ", err)
	}
	var size, resident int
	if _, err := fmt.Sscan(string(statm), &size, &resident); err != nil {
		b.Fatal(err)
	}
	return float64(resident*os.Getpagesize()) / (1 << 20)
}

// BenchmarkIdleCluster measures the virtual seconds of an idle cluster per second, and its memory.
func BenchmarkIdleCluster(b *testing.B) {
	sizes(b, func(b *testing.B, members int) {
		before := residentMiB(b)
		w := large(b, members)
		start := ProcessorTime()
		b.ReportAllocs()
		for b.Loop() {
			w.Run(time.Second)
		}
		b.ReportMetric(float64(b.N)/(ProcessorTime()-start).Seconds(), "x-processor")
		b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "x-realtime")
		b.ReportMetric(residentMiB(b)-before, "MiB-resident")
		runtime.KeepAlive(w)
	})
}

// BenchmarkCrashKnownToAll measures the time from a crash until all other members have marked the
// member as failed.
func BenchmarkCrashKnownToAll(b *testing.B) {
	sizes(b, func(b *testing.B, members int) {
		w := large(b, members)
		reports := 0
		w.Observe = func(_ int, e *membership.Effect) {
			if e.Kind == membership.EffectNotice && e.Notice.Type == eventbus.MemberFailed {
				reports++
			}
		}
		var virtual time.Duration
		start, victim := ProcessorTime(), 0
		for b.Loop() {
			victim, reports = victim+1, 0
			begun := w.Now()
			w.Crash(victim)
			if !w.RunUntil(5*time.Minute, 100*time.Millisecond, func() bool { return reports >= members-victim }) {
				b.Fatalf("%d of %d members have reported the crash after %v", reports, members-victim, w.Now()-begun)
			}
			virtual += w.Now() - begun
		}
		b.ReportMetric((ProcessorTime()-start).Seconds()/float64(b.N), "processor-s")
		b.ReportMetric(virtual.Seconds()/float64(b.N), "virtual-s")
	})
}

// BenchmarkAgreementAfterACrash measures a run that starts a cluster, crashes a member, and tests
// for agreement every 100 ms. It reports how many times more that costs with ten times the members.
func BenchmarkAgreementAfterACrash(b *testing.B) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	cost := func(members int) time.Duration {
		start := ProcessorTime()
		w := large(b, members)
		w.Crash(1)
		if !w.RunUntil(time.Minute, 100*time.Millisecond, func() bool { return w.Converged() == nil }) {
			b.Fatal(w.Converged())
		}
		w.Run(22*time.Second - w.Now())
		return ProcessorTime() - start
	}
	var small, tenfold time.Duration
	for b.Loop() {
		small, tenfold = small+cost(1000), tenfold+cost(10000)
	}
	b.ReportMetric(tenfold.Seconds()/small.Seconds(), "x-cost")
}
