package httpapi

import (
	"cmp"
	"runtime/metrics"
	"strings"
	"time"
)

// initTime stands in for the start time of the process on systems without /proc. Without a start
// time, an agent that keeps restarting would hide a split cluster from the alert rules.
var initTime = time.Now()

// processMetrics adds the metrics of the process and of the Go runtime, under the names that
// Prometheus client libraries use.
func processMetrics(e *Exposition) {
	startSeconds := float64(initTime.UnixMilli()) / 1000
	if p, ok := readProcess(); ok {
		e.Counter("process_cpu_seconds_total", "Total user and system CPU time spent in seconds.").Sample(p.cpuSeconds)
		e.Gauge("process_resident_memory_bytes", "Resident memory size in bytes.").Sample(p.residentBytes)
		e.Gauge("process_virtual_memory_bytes", "Virtual memory size in bytes.").Sample(p.virtualBytes)
		e.Gauge("process_open_fds", "Number of open file descriptors.").Sample(p.descriptors)
		e.Gauge("process_max_fds", "Maximum number of open file descriptors.").Sample(p.descriptorsMax)
		startSeconds = cmp.Or(p.startSeconds, startSeconds)
	}
	e.Gauge("process_start_time_seconds", "Start time of the process since unix epoch in seconds.").Sample(startSeconds)
	// Reading these does not stop the process, unlike runtime.ReadMemStats.
	samples := []metrics.Sample{
		{Name: "/sched/goroutines:goroutines"}, {Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/total:bytes"}, {Name: "/gc/cycles/total:gc-cycles"},
	}
	metrics.Read(samples)
	value := func(i int) uint64 {
		if samples[i].Value.Kind() != metrics.KindUint64 {
			return 0
		}
		return samples[i].Value.Uint64()
	}
	e.Gauge("go_goroutines", "Number of goroutines that currently exist.").Count(value(0))
	e.Gauge("go_memstats_heap_alloc_bytes", "Bytes of allocated heap objects.").Count(value(1))
	e.Gauge("go_memstats_sys_bytes", "Bytes of memory obtained from the system.").Count(value(2))
	e.Counter("go_gc_cycles_total", "Completed garbage collection cycles.").Count(value(3))
}

// process contains the values of /proc about this process.
type process struct {
	cpuSeconds, residentBytes, virtualBytes, descriptors, descriptorsMax, startSeconds float64
}

func validUTF8(s string) string { return strings.ToValidUTF8(s, "\ufffd") }
