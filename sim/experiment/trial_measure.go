package experiment

import (
	"reflect"
	"time"

	"serf/membership"
)

// healthyTime is the time for which a trial watches the healthy cluster at its end.
const healthyTime = 10 * time.Second

// measure returns the values of the trial that are compared with Ranges: times, the counters of the
// members that are up at the end, and the traffic of the healthy cluster.
func (t *trial) measure(calm, aftermath time.Duration) map[string]float64 {
	w := t.World
	measured := make(map[string]float64)
	add := func(name string, n float64) {
		if n != 0 {
			measured[name] += n
		}
	}
	add("until all agree after the faults ms", float64(calm.Milliseconds()))
	add("aftermath ms", float64(aftermath.Milliseconds()))
	for i := range w.Hosts() {
		if s, up := w.Stats(i); up {
			counters(reflect.ValueOf(membership.Stats{}), reflect.ValueOf(s), add)
		}
	}
	before := w.Counts()
	w.Run(healthyTime)
	counters(reflect.ValueOf(before), reflect.ValueOf(w.Counts()), func(name string, n float64) { add("healthy network."+name, n) })
	return measured
}
