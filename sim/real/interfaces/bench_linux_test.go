//go:build real

package interfaces

import (
	"fmt"
	"os"
	"testing"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

func TestMain(m *testing.M) {
	if settings := os.Getenv(mocksVariable); settings != "" {
		runMocks(settings)
		return
	}
	process.Suite{}.Main(process.WithEmptyHome(m.Run))
}

// initialSync is the time after a join until an agent has stopped repeating push/pulls.
const initialSync = 15 * time.Second

func (s *site) has(k call) bool { return s.isOurs || k.traits&shared != 0 }

// measure repeats a call while more returns true, and returns the mean of its processor time.
func (s *site) measure(t testing.TB, k call, more func() bool) time.Duration {
	c := &client{site: s, t: t}
	if k.traits&stopsAgent == 0 {
		total := c.timeOf(s.agent, func() {
			for ; more(); c.count++ {
				if err := k.run(c); err != nil && !s.isOurs && k.traits&asksAll != 0 {
					t.Logf("the figure may be too low, because HashiCorp Serf has failed: %v", err)
				} else {
					testutil.Require(t, err)
				}
			}
		})
		return total / time.Duration(c.count)
	}
	var total time.Duration
	for ; more(); c.count++ {
		if len(s.spares) == 0 {
			s.spares = append(s.spares, s.startAgent(t))
		}
		total += c.timeOf(s.spares[0], func() {
			testutil.Require(t, k.run(c))
			testutil.Require(t, errorOf(c.target.Wait(process.Timeout)))
		})
		s.spares = s.spares[1:]
	}
	return total / time.Duration(c.count)
}

// timeOf connects to an agent, and returns the processor time that f takes.
func (c *client) timeOf(target *agent, f func()) time.Duration {
	target.drainGossip(c.t)
	c.target, c.rpc = target, target.dial(c.t)
	defer c.rpc.Close()
	before := target.used(c.t)
	f()
	return target.used(c.t) - before
}

// BenchmarkInterface runs each call with both sizes, and with both programs one after the other.
func BenchmarkInterface(b *testing.B) {
	type variant struct {
		name string
		*site
	}
	var variants []variant
	_, noTheirs := os.Stat(process.Theirs)
	for _, members := range []int{10, 5000} {
		name := fmt.Sprint("members=", members)
		variants = append(variants, variant{name, startSite(b, true, members)})
		if noTheirs == nil {
			variants = append(variants, variant{name + ",hashicorp", startSite(b, false, members)})
		}
	}
	for _, k := range allCalls() {
		for _, v := range variants {
			if k.traits&stopsAgent != 0 && v.has(k) {
				v.spares = append(v.spares, v.startAgent(b))
			}
		}
	}
	time.Sleep(initialSync)
	for _, k := range allCalls() {
		for _, v := range variants {
			if v.has(k) {
				b.Run(k.name+"/"+v.name, func(b *testing.B) {
					b.ReportMetric(float64(v.measure(b, k, b.Loop)), "cpu-ns/op")
				})
			}
		}
	}
}

func TestEachCallSucceeds(t *testing.T) {
	s := startSite(t, true, 10)
	for _, k := range allCalls() {
		t.Run(k.name, func(t *testing.T) {
			calls := 0
			if used := s.measure(t, k, func() bool { calls++; return calls == 1 }); used <= 0 {
				t.Errorf("got the processor time %v, want a positive one", used)
			}
		})
	}
}
