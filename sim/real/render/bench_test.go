//go:build real

package render

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"serf/agent/rpc"
	"serf/eventbus"
	"serf/sim/real/process"
	"serf/sim/testutil"
)

// report reports a value, and fails the benchmark if it exceeds what the manual promises.
func report(b *testing.B, value, limit float64, unit string) {
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(value, unit)
	if value > limit {
		b.Errorf("got %.2f %s, want at most %.2f", value, unit, limit)
	}
}

// BenchmarkDrain measures from the start of the command that drains a server to the reload on
// another member.
func BenchmarkDrain(b *testing.B) {
	const drains = 10
	c := process.NewCluster(b)
	for range drains + 1 {
		serve(b, c.Add(process.Ours, portTag, "-check=http=/"))
	}
	c.Join(c.Agents...)
	c.AwaitAgreement()
	r := startRenderer(b, c.Agents[0].RPC, b.TempDir(), "/")
	r.awaitLog(fmt.Sprintf("(http: %d)", drains+1))
	var delays []time.Duration
	for i, a := range c.Agents[1:] {
		time.Sleep(3*time.Second + time.Duration(i)*time.Second/drains) // each phase of the polling
		before, began := len(r.reloads()), time.Now()
		drain := a.Command(b.Context(), "tags", "-set", "drain_http=test")
		testutil.Require(b, drain.Start())
		r.await("a reload", func() bool { return len(r.reloads()) > before })
		delays = append(delays, time.Since(began))
		testutil.Require(b, drain.Wait())
	}
	slices.Sort(delays)
	b.ReportMetric(delays[drains/2].Seconds(), "s-median")
	report(b, delays[drains-1].Seconds(), 2, "s-slowest")
}

// fleet is a mock agent with many servers.
type fleet struct {
	rpc.Backend
	members    []*eventbus.Member
	isFlapping atomic.Bool // the last server changes in each poll
	polls      atomic.Int64
}

func (f *fleet) Stats() map[string]map[string]string { return map[string]map[string]string{} }

func (f *fleet) Members() []*eventbus.Member {
	polls := f.polls.Add(1)
	if !f.isFlapping.Load() || polls%2 == 0 {
		return f.members
	}
	last := len(f.members) - 1
	down := *f.members[last]
	down.Tags = map[string]string{"down_http": "8080"}
	return append(slices.Clone(f.members[:last]), &down)
}

func BenchmarkThousandServers(b *testing.B) {
	const period = time.Minute
	f := new(fleet)
	for i := range 1000 {
		f.members = append(f.members, &eventbus.Member{
			Name: fmt.Sprintf("web-%04d.example.com", i), Status: eventbus.StatusAlive,
			Addr: netip.MustParseAddrPort(fmt.Sprintf("127.1.%d.%d:7946", i/250, 1+i%250)),
			Tags: map[string]string{"port_http": "8080", "role": "web", "zone": fmt.Sprint("zone-", i%3), "release": "v1.2.3"},
		})
	}
	serve(b, &process.Agent{Bind: f.members[0].Addr.String()})
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Require(b, err)
	server := rpc.NewServer(f, rpc.ServerConfig{})
	go server.Serve(listener)
	defer server.Close()
	r := startRenderer(b, listener.Addr().String(), b.TempDir(), "/")
	r.awaitLog("reloaded")

	before, err := r.CPUTime()
	testutil.Require(b, err)
	time.Sleep(period)
	after, err := r.CPUTime()
	testutil.Require(b, err)
	peakKiB, err := r.MemoryKiB("VmHWM")
	testutil.Require(b, err)
	report(b, 100*float64(after-before)/float64(period), 2, "%-of-a-core")
	report(b, float64(peakKiB)*1024/1e6, 40, "MB-peak")
	testutil.Want(b, "reloads while idle", len(r.reloads()), 1)

	// An addition waits 10 s, and the next removal 2 s.
	f.isFlapping.Store(true)
	time.Sleep(period)
	report(b, float64(len(r.reloads())-1), float64(1+2*period/(12*time.Second)), "reloads/min-flapping")
}
