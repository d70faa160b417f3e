package agent

import (
	"bytes"
	"fmt"
	"net/netip"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"serf/sim/testutil"
)

// The benchmarks in this file run a cluster on real sockets, with encryption, in one process.

const benchMembers = 20

// socketCluster is a cluster on the loopback interface.
type socketCluster struct {
	b       *testing.B
	agents  []*Agent
	started int
}

// newSocketCluster starts benchMembers members. The caller must stop them.
func newSocketCluster(b *testing.B, change func(*Config)) *socketCluster {
	c := &socketCluster{b: b}
	for range benchMembers {
		testutil.Require(b, c.join(c.start(change)))
	}
	testutil.Eventually(b, "all members know each other", func() bool {
		return !slices.ContainsFunc(c.agents, func(a *Agent) bool { return len(a.Members()) < benchMembers })
	})
	return c
}

func (c *socketCluster) start(change func(*Config)) *Agent {
	c.started++
	cfg := Default(name(c.started))
	cfg.Bind, cfg.Keyring = netip.MustParseAddrPort("127.0.0.1:0"), testKeyring(c.b, 'k')
	change(&cfg)
	a, err := Start(cfg)
	testutil.Require(c.b, err)
	c.agents = append(c.agents, a)
	return a
}

func (c *socketCluster) join(a *Agent) error {
	if a == c.agents[0] {
		return nil
	}
	_, err := a.Join(c.b.Context(), []string{c.agents[0].LocalAddr().String()}, false)
	return err
}

func (c *socketCluster) stop() {
	for _, a := range c.agents {
		_ = a.Shutdown()
	}
}

// processTime returns the processor time of this process.
func processTime(b *testing.B) time.Duration {
	var u unix.Rusage
	testutil.Require(b, unix.Getrusage(unix.RUSAGE_SELF, &u))
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

func reportTime(b *testing.B, d time.Duration, unit string) {
	b.ReportMetric(float64(d)/float64(time.Millisecond), unit)
}

// object is one of the small objects with pointers that make collections slow.
type object struct {
	next *object
	_    [120]byte
}

// newHeap returns objects with a total length of size bytes.
func newHeap(size int) (lists [1024]*object) {
	for i := range size / 128 {
		lists[i%len(lists)] = &object{next: lists[i%len(lists)]}
	}
	return lists
}

// medianJoin returns the time and processor time in which a new member gets a state of 2 MB.
func medianJoin(b *testing.B) (wall, processor time.Duration) {
	const size = 2 << 20
	c := newSocketCluster(b, withState(newBlob(size)))
	defer c.stop()
	// A running program has free pages from earlier collections. On virtual machines, the first use
	// of a page takes so long that it would determine the result.
	runtime.KeepAlive(bytes.Repeat([]byte{1}, 256<<20))
	runtime.GC()
	var times, used []time.Duration
	for range 15 {
		state := newBlob(0)
		a := c.start(withState(state))
		start, before := time.Now(), processTime(b)
		if err := c.join(a); err != nil || len(state.Local(false)) != size {
			b.Fatalf("joined with %d bytes: %v", len(state.Local(false)), err)
		}
		times, used = append(times, time.Since(start)), append(used, processTime(b)-before)
	}
	slices.Sort(times)
	slices.Sort(used)
	return times[len(times)/2], used[len(used)/2]
}

// The target is a ratio of at most 1.5.
func BenchmarkClusterJoinWithLargeHeap(b *testing.B) {
	defer debug.FreeOSMemory()
	for b.Loop() {
		empty, emptyUsed := medianJoin(b)
		heap := newHeap(2e9)
		large, largeUsed := medianJoin(b)
		runtime.KeepAlive(heap)
		reportTime(b, empty, "ms-empty-heap")
		reportTime(b, large, "ms-2GB-heap")
		b.ReportMetric(float64(large)/float64(empty), "ratio")
		b.ReportMetric(float64(largeUsed)/float64(emptyUsed), "cpu-ratio")
	}
}

// The target is that all of 25 members get the state, although each call of Local takes 1.5 s.
func BenchmarkClusterJoinTogether(b *testing.B) {
	const joining, entries = 25, 20_000
	for b.Loop() {
		var slow atomic.Bool
		shared := newSharedMap("a", entries).Local(false)
		c := newSocketCluster(b, withState(delayedState{fixedState(shared), &slow}))
		slow.Store(true)
		joins := make([]func(), joining)
		var got atomic.Int64
		for i := range joins {
			state := newBlob(0)
			a := c.start(withState(delayedState{state, &slow}))
			joins[i] = func() {
				if err := c.join(a); err != nil || len(state.Local(false)) != len(shared) {
					b.Errorf("%s has joined with %d bytes: %v", a.Name(), len(state.Local(false)), err)
					return
				}
				got.Add(1)
			}
		}
		var wg sync.WaitGroup
		start := time.Now()
		for _, join := range joins {
			wg.Go(join)
		}
		wg.Wait()
		reportTime(b, time.Since(start), "ms-slowest")
		b.ReportMetric(float64(got.Load()), "with-state")
		slow.Store(false)
		c.stop()
	}
}

// delayedState is a State whose method Local takes 1.5 s while slow is set.
type delayedState struct {
	State
	slow *atomic.Bool
}

func (s delayedState) Local(join bool) []byte {
	if s.slow.Load() {
		<-time.After(1500 * time.Millisecond)
	}
	return s.State.Local(join)
}

// The target is that all of 1,000 updates per second arrive, 99 % of them within 500 ms.
func BenchmarkClusterUpdates(b *testing.B) {
	for _, send := range []string{"Publish", "Broadcast"} {
		for _, senders := range []int{1, benchMembers} {
			b.Run(fmt.Sprintf("%s/senders=%d", send, senders), func(b *testing.B) {
				for b.Loop() {
					measureUpdates(b, sendFuncs[send], senders)
				}
			})
		}
	}
}

func measureUpdates(b *testing.B, send sendFunc, senders int) {
	const seconds, total, deliveries = 5, 5000, 5000 * (benchMembers - 1)
	f := newFeed()
	c := newSocketCluster(b, f.receive)
	defer c.stop()
	before := processTime(b)
	if accepted := f.offer(b, c.agents[:senders], total, send); accepted != total {
		b.Fatalf("%d of %d updates were accepted", accepted, total)
	}
	testutil.Eventually(b, "all updates arrive", func() bool { return f.count() >= deliveries })
	reportTime(b, (processTime(b)-before)/seconds, "cpu-ms/s")
	n, p99, _ := f.result()
	b.ReportMetric(100*float64(n)/deliveries, "%-delivered")
	reportTime(b, p99, "ms-p99")
}

// The target is at most 307 KB of heap and stacks for each member.
func BenchmarkClusterIdleMemory(b *testing.B) {
	inUse := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // empties pools
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc + m.StackInuse)
	}
	for b.Loop() {
		before := inUse()
		c := newSocketCluster(b, func(c *Config) { c.State, c.OnMessage = noState{}, func(Message) {} })
		<-time.After(12 * time.Second) // the initial sync ends
		b.ReportMetric((inUse()-before)/benchMembers/1000, "KB/member")
		c.stop()
	}
}
