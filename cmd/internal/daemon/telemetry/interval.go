package telemetry

import (
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"time"
)

const (
	// intervalLength is the aggregation interval, as in HashiCorp Serf.
	intervalLength = 10 * time.Second
	// intervalsMax limits the completed intervals in memory: a minute.
	intervalsMax = 6
	// namesMax limits the names of each kind in an interval. Further ones are ignored.
	namesMax = 1024
)

// interval has the metrics of the intervalLength after start.
type interval struct {
	start    time.Time
	gauges   map[string]float64
	counters map[string]*aggregate
	samples  map[string]*aggregate
}

func newInterval(now time.Time) *interval {
	return &interval{
		start:    now.Truncate(intervalLength),
		gauges:   make(map[string]float64),
		counters: make(map[string]*aggregate),
		samples:  make(map[string]*aggregate),
	}
}

func (i *interval) end() time.Time { return i.start.Add(intervalLength) }

// aggregateOf returns the aggregate of name. If there are too many names, it returns one that is
// discarded.
func aggregateOf(list map[string]*aggregate, name string) *aggregate {
	a := list[name]
	if a == nil {
		a = new(aggregate)
		if len(list) < namesMax {
			list[name] = a
		}
	}
	return a
}

// stamp is the time format of HashiCorp Serf.
const stamp = "2006-01-02 15:04:05.999999999 -0700 MST"

// write prints one line for each metric, sorted by kind and name.
func (i *interval) write(w io.Writer) {
	start := i.start.Format(stamp)
	for _, name := range slices.Sorted(maps.Keys(i.gauges)) {
		fmt.Fprintf(w, "[%s][G] '%s': %0.3f\n", start, name, i.gauges[name])
	}
	for _, kind := range []struct {
		letter string
		list   map[string]*aggregate
	}{{"C", i.counters}, {"S", i.samples}} {
		for _, name := range slices.Sorted(maps.Keys(kind.list)) {
			fmt.Fprintf(w, "[%s][%s] '%s': %s\n", start, kind.letter, name, kind.list[name])
		}
	}
}

// String returns the format of HashiCorp Serf.
func (a *aggregate) String() string {
	last := a.lastUpdate.Format(stamp)
	if a.count == 1 {
		return fmt.Sprintf("Count: 1 Sum: %0.3f LastUpdated: %s", a.sum, last)
	}
	return fmt.Sprintf("Count: %d Min: %0.3f Mean: %0.3f Max: %0.3f Stddev: %0.3f Sum: %0.3f LastUpdated: %s",
		a.count, a.least, a.mean(), a.greatest, a.deviation(), a.sum, last)
}

// nameBytesMax limits the length of a name.
const nameBytesMax = 200

// sanitize replaces characters that have a meaning for sinks, and control characters.
func sanitize(name string) string {
	name = strings.Map(func(r rune) rune {
		if r <= ' ' || r == 0x7f || strings.ContainsRune(`:|@#'`, r) {
			return '_'
		}
		return r
	}, name)
	return strings.ToValidUTF8(name[:min(len(name), nameBytesMax)], "_")
}

// aggregate summarizes the values of one counter or sample in an interval.
type aggregate struct {
	count      uint64
	sum        float64
	squares    float64
	least      float64
	greatest   float64
	lastUpdate time.Time
}

// add adds v n times. n must not be 0.
func (a *aggregate) add(now time.Time, v float64, n uint64) {
	if a.count == 0 {
		a.least, a.greatest = v, v
	}
	a.count += n
	a.sum += v * float64(n)
	a.squares += v * v * float64(n)
	a.least, a.greatest = min(a.least, v), max(a.greatest, v)
	a.lastUpdate = now
}

func (a *aggregate) mean() float64 { return a.sum / float64(a.count) }

// deviation returns the sample standard deviation.
func (a *aggregate) deviation() float64 {
	n := float64(a.count)
	if n < 2 {
		return 0
	}
	return math.Sqrt(max(0, (n*a.squares-a.sum*a.sum)/(n*(n-1))))
}
