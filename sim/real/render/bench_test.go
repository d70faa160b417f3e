//go:build real

package render

import (
	"flag"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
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
	removal    atomic.Pointer[chan time.Time] // gets the time of the poll that removes a server
}

func (f *fleet) Stats() map[string]map[string]string { return map[string]map[string]string{} }

func (f *fleet) Members() []*eventbus.Member {
	if polled := f.removal.Swap(nil); polled != nil {
		f.members = f.members[1:]
		*polled <- time.Now()
	}
	polls := f.polls.Add(1)
	if !f.isFlapping.Load() || polls%2 == 0 {
		return f.members
	}
	last := len(f.members) - 1
	down := *f.members[last]
	down.Tags = map[string]string{"down_http": "8080"}
	return append(slices.Clone(f.members[:last]), &down)
}

// startFleet starts a mock agent with 1,000 servers, and returns it with its address.
func startFleet(b *testing.B) (*fleet, string) {
	f := new(fleet)
	for i := range 1000 {
		f.members = append(f.members, &eventbus.Member{
			Name: fmt.Sprintf("web-%04d.example.com", i), Status: eventbus.StatusAlive,
			Addr: netip.MustParseAddrPort(fmt.Sprintf("127.1.%d.%d:7946", i/250, 1+i%250)),
			Tags: map[string]string{"port_http": "8080", "role": "web", "zone": fmt.Sprint("zone-", i%3), "release": "v1.2.3"},
		})
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Require(b, err)
	server := rpc.NewServer(f, rpc.ServerConfig{})
	go server.Serve(listener)
	b.Cleanup(func() { server.Close() })
	return f, listener.Addr().String()
}

// BenchmarkChangeOfThousandServers measures from the poll that shows a removal to the new file.
// With -earlier, it alternates with that build, and also reports ratios.
func BenchmarkChangeOfThousandServers(b *testing.B) {
	const changes = 30
	builds := []string{process.Ours}
	if *earlier != "" {
		builds = append(builds, *earlier)
	}
	removals, delays := make([]func() time.Duration, len(builds)), make([][]time.Duration, len(builds))
	for i, build := range builds {
		removals[i] = startRemovals(b, build)
	}
	for range changes {
		for i, remove := range removals {
			time.Sleep(2 * time.Second / time.Duration(len(builds))) // writes are 2 s apart
			delays[i] = append(delays[i], remove())
		}
	}
	median := func(i int) float64 { return slices.Sorted(slices.Values(delays[i]))[changes/2].Seconds() }
	report(b, 1000*median(0), 1000, "ms-median")
	b.ReportMetric(1000*slices.Min(delays[0]).Seconds(), "ms-fastest") // has the least noise
	if *earlier != "" {
		b.ReportMetric(median(0)/median(1), "median/earlier")
		b.ReportMetric(slices.Min(delays[0]).Seconds()/slices.Min(delays[1]).Seconds(), "fastest/earlier")
	}
}

var earlier = flag.String("earlier", "", "absolute path of another build, for BenchmarkChangeOfThousandServers")

// startRemovals starts a build with its own fleet. remove takes out one more server, and returns
// the time from the poll to the file.
func startRemovals(b *testing.B, build string) (remove func() time.Duration) {
	f, addr := startFleet(b)
	dir := b.TempDir()
	r := startRenderer(b, addr, dir, "none", func(cmd *exec.Cmd) { cmd.Path = build })
	r.awaitLog("reloaded")
	size := func() int64 {
		info, err := os.Stat(filepath.Join(dir, "out"))
		testutil.Require(b, err)
		return info.Size()
	}
	return func() time.Duration {
		before, polled := size(), make(chan time.Time, 1)
		f.removal.Store(&polled)
		began := <-polled
		if !process.Poll(process.Timeout, 200*time.Microsecond, func() bool { return size() < before }) {
			b.Fatalf("the file has not changed:\n%s", &r.log)
		}
		return time.Since(began)
	}
}

func BenchmarkThousandServers(b *testing.B) {
	const period = time.Minute
	f, addr := startFleet(b)
	serve(b, &process.Agent{Bind: f.members[0].Addr.String()})
	r := startRenderer(b, addr, b.TempDir(), "/")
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

// BenchmarkDeadHost measures how long a list keeps one of three servers whose host drops all
// packets, from that moment and from the report of the local agent.
func BenchmarkDeadHost(b *testing.B) {
	const deaths = 11
	n := process.NewNetwork(b)
	var agents []*process.Agent
	for i := range 4 {
		h := n.NewHost()
		a := h.NewAgent(process.Ours, fmt.Sprint("n", i), "-join=10.91.0.1")
		if i > 0 {
			a.Args = append(a.Args, portTag)
			testutil.Require(b, h.Do(func() error { serve(b, a); return nil }))
		}
		a.MustStart(b)
		agents = append(agents, a)
	}
	lb, victim := agents[0], agents[3]
	r := startRenderer(b, lb.RPC, b.TempDir(), "/", func(cmd *exec.Cmd) {
		cmd.Args = append(lb.Wrapper, cmd.Args...)
		cmd.Path, cmd.Err = exec.LookPath(cmd.Args[0])
	})
	var afterDeath, afterReport []time.Duration
	for i := range deaths {
		r.awaitList("n1 n2 n3")
		time.Sleep(5*time.Second + time.Duration(i)*time.Second/deaths) // each phase of the polling
		diedAt := time.Now()
		victim.Host.Filter("in drop", "out drop")
		r.awaitList("n1 n2")
		afterDeath = append(afterDeath, time.Since(diedAt))
		for _, line := range lb.Lines() {
			if line.At.After(diedAt) && strings.Contains(line.Text, "EventMemberFailed: n3") {
				afterReport = append(afterReport, time.Since(line.At))
			}
		}
		victim.Host.Heal()
	}
	slices.Sort(afterDeath)
	slices.Sort(afterReport)
	b.ReportMetric(afterDeath[deaths/2].Seconds(), "s-after-death")
	report(b, afterReport[len(afterReport)/2].Seconds(), 1, "s-after-report")
}
