package telemetry

import (
	"runtime"
	"time"
)

// Collector receives the current values of all metrics from Config.Read. It is valid during that
// call only.
type Collector struct {
	telemetry *Telemetry
	now       time.Time
	// onlyCounters ignores gauges and samples, which are read once in an interval.
	onlyCounters bool
	totals       map[string]uint64 // of the last reading
	memory       runtime.MemStats
	gcs          uint32 // garbage collections whose pauses were added
}

// Gauge sets the current value of a gauge.
func (r *Collector) Gauge(name string, v float64) {
	if r.onlyCounters {
		return
	}
	t := r.telemetry
	name = t.gaugePrefix + sanitize(name)
	if _, known := t.running.gauges[name]; known || len(t.running.gauges) < namesMax {
		t.running.gauges[name] = v
	}
	t.line(name, v, "g")
}

// Count sets the total of a counter of single events. The metric is the increase since the last
// reading.
func (r *Collector) Count(name string, total uint64) {
	if n := r.delta(name, total); n > 0 {
		r.count(name, 1, n)
	}
}

// CountBytes sets the total of a counter of amounts, such as bytes. The increase counts as one
// value, because the single amounts are unknown.
func (r *Collector) CountBytes(name string, total uint64) {
	if n := r.delta(name, total); n > 0 {
		r.count(name, float64(n), 1)
	}
}

// Sample adds a measured value.
func (r *Collector) Sample(name string, v float64) {
	if !r.onlyCounters {
		r.telemetry.sample(name, r.now, v, 1)
	}
}

// delta returns the increase of total since the last reading. If total is smaller than before, the
// counter was reset, and delta returns total.
func (r *Collector) delta(name string, total uint64) uint64 {
	if r.totals == nil {
		r.totals = make(map[string]uint64)
	}
	last, known := r.totals[name]
	if !known && len(r.totals) >= namesMax {
		return 0
	}
	r.totals[name] = total
	if total < last {
		return total
	}
	return total - last
}

func (r *Collector) count(name string, v float64, n uint64) {
	t := r.telemetry
	name = prefix + sanitize(name)
	aggregateOf(t.running.counters, name).add(r.now, v, n)
	t.line(name, v*float64(n), "c")
}

// Runtime adds the metrics of the Go runtime.
func (r *Collector) Runtime() {
	if r.onlyCounters {
		return
	}
	m := &r.memory
	runtime.ReadMemStats(m)
	r.Gauge("runtime.num_goroutines", float64(runtime.NumGoroutine()))
	r.Gauge("runtime.alloc_bytes", float64(m.Alloc))
	r.Gauge("runtime.sys_bytes", float64(m.Sys))
	r.Gauge("runtime.malloc_count", float64(m.Mallocs))
	r.Gauge("runtime.free_count", float64(m.Frees))
	r.Gauge("runtime.heap_objects", float64(m.HeapObjects))
	r.Gauge("runtime.total_gc_pause_ns", float64(m.PauseTotalNs))
	r.Gauge("runtime.total_gc_runs", float64(m.NumGC))
	first := r.gcs
	if kept := uint32(len(m.PauseNs)); m.NumGC > kept {
		first = max(first, m.NumGC-kept)
	}
	for n := first; n < m.NumGC; n++ {
		r.Sample("runtime.gc_pause_ns", float64(m.PauseNs[n%uint32(len(m.PauseNs))]))
	}
	r.gcs = m.NumGC
}
