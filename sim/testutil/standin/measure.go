package standin

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"serf/sim/testutil"
)

// Sizes are the numbers of members with which each call is timed.
var Sizes = []int{10, 5000}

// Timer measures the processor time of the whole process, which includes the event loop, the
// garbage collector and the stand-ins.
type Timer struct {
	*testing.B
	excluded time.Duration
}

// Measure runs the benchmark CALL/members=N, and reports the metric cpu-ns/op. prepare returns the
// function to time, which must not fail.
func Measure(b *testing.B, call string, members int, prepare func(*Timer) func() error) {
	b.Run(fmt.Sprintf("%s/members=%d", call, members), func(b *testing.B) {
		t := &Timer{B: b}
		f := prepare(t)
		b.ReportAllocs()
		t.excluded = processorTime()
		for b.Loop() {
			if err := f(); err != nil {
				b.Fatal(err)
			}
		}
		b.ReportMetric(float64(processorTime()-t.excluded)/float64(b.N), "cpu-ns/op")
	})
}

// Exclude runs f without counting its processor time. Its time and allocations still count in the
// other metrics, so that a slow f cannot prolong the benchmark.
func (t *Timer) Exclude(f func()) {
	before := processorTime()
	f()
	t.excluded += processorTime() - before
}

// Step is a call that a member can make only once, such as its start or its leave.
type Step struct {
	Call string
	Do   func(members int) error
}

// MeasureSteps times each step with all Sizes. Each iteration runs all steps in their order.
func MeasureSteps(b *testing.B, steps []Step) {
	for _, timed := range steps {
		for _, members := range Sizes {
			Measure(b, timed.Call, members, func(t *Timer) func() error {
				return func() (err error) {
					for _, s := range steps {
						do := func() { err = errors.Join(err, s.Do(members)) }
						if s.Call == timed.Call {
							do()
						} else {
							t.Exclude(do)
						}
					}
					return err
				}
			})
		}
	}
}

// Reading returns a function for Measure that calls read, and keeps its result as a program would.
func Reading[T any](read func() T) func() error {
	kept := new(T)
	return func() error {
		*kept = read()
		return nil
	}
}

// Paced returns a function for Measure that calls send, which only queues a message. After every few
// calls it waits until the queues are empty, since the member would otherwise reject further calls.
// stats returns the group "serf" of the member's stats.
func (t *Timer) Paced(stats func() map[string]string, send func() error) func() error {
	const burst = 32
	isEmpty := func() bool {
		s := stats()
		return s["event_queue"] == "0" && s["query_queue"] == "0"
	}
	calls := 0
	return func() error {
		calls++
		if calls%burst == 0 {
			t.Exclude(func() { testutil.Eventually(t, "the queues are empty", isEmpty) })
		}
		return send()
	}
}
