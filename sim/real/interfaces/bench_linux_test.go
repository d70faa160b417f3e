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

// measure repeats a call while more returns true, and returns the mean of its processor time.
func (s *site) measure(t testing.TB, k call, more func() bool) time.Duration {
	s.agent.drainGossip(t)
	c := &client{site: s, t: t, target: s.agent, rpc: s.agent.dial(t)}
	defer func() { _ = c.rpc.Close() }()
	total := -s.used(t)
	for ; more(); c.count++ {
		if k.traits&stopsAgent == 0 {
			testutil.Require(t, k.run(c))
			continue
		}
		total += s.used(t)
		s.spare = s.startAgent(t)
		s.spare.drainGossip(t)
		_ = c.rpc.Close()
		c.target, c.rpc = s.spare, s.spare.dial(t)
		total -= s.used(t)
		testutil.Require(t, k.run(c))
		_, err := s.spare.Wait(process.Timeout)
		testutil.Require(t, err)
	}
	return (total + s.used(t)) / time.Duration(c.count)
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
	for _, v := range variants {
		time.Sleep(time.Until(v.agent.startedAt.Add(initialSync)))
	}
	for _, k := range allCalls() {
		for _, v := range variants {
			if v.isOurs || k.traits&shared != 0 {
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
