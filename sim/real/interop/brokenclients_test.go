//go:build real

package interop

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"serf/agent/rpc"
	"serf/sim/real/process"
	"serf/sim/testutil"
)

const (
	stalledClients    = 50     // clients that subscribe and do not read
	floodEvents       = 20_000 // events for the stalled clients
	idleClients       = 1000   // clients that send no complete request
	pipelinedRequests = 10_000 // requests that one client sends without waiting for replies
	// memoryGrowthMax bounds the growth of the agent's memory in KiB: for 512 connections, and 1024
	// records for each of 50 clients.
	memoryGrowthMax = 96 << 10
	// responseMedianMax bounds the median response time for other clients on a busy machine.
	responseMedianMax = 500 * time.Millisecond
)

// TestBrokenRPCClientsDoNotAffectOthers connects many broken clients over TCP and over a Unix
// socket. It measures the response times for another client and the memory of the agent, and looks
// for leaks.
func TestBrokenRPCClientsDoNotAffectOthers(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"tcp", "unix"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			a := newAgent(t, ours, "n1")
			if kind == "unix" {
				a.RPC = "unix://" + filepath.Join(testutil.ShortTempDir(t), "s")
				a.Args = append(a.Args, "-rpc-addr="+a.RPC) // the last one counts
			}
			a.MustStart(t)
			c := dialAgent(t, a)
			before, calm := a.memory(t, "VmRSS"), figure(t, c, "runtime", "goroutines")
			times, stop := probe(t, 0, a.requestMembers)
			runBrokenClients(t, a, c)
			slices.Sort(*stop())
			median, longest := (*times)[len(*times)/2], (*times)[len(*times)-1]
			peak := a.memory(t, "VmHWM")
			stats, err := c.Stats(context.Background())
			if err != nil {
				t.Fatal(err)
			}
			t.Logf("%d calls of another client: median %v, maximum %v; memory %d KiB before, %d KiB at its peak", len(*times), median, longest, before, peak)
			t.Logf("the agent counted: %v", stats["rpc"])
			if peak-before > memoryGrowthMax {
				t.Errorf("memory grew by %d KiB, want at most %d", peak-before, memoryGrowthMax)
			}
			if median > responseMedianMax {
				t.Errorf("median response time for another client %v, want at most %v", median, responseMedianMax)
			}
			eventually(t, "the goroutines of all clients have ended", func() error {
				if got := figure(t, c, "runtime", "goroutines"); got > calm+5 {
					return fmt.Errorf("%d goroutines, %d before", got, calm)
				}
				return nil
			})
			if lines := strings.Count(a.Log(), "agent.ipc"); lines > 500 {
				t.Errorf("%d lines in the log", lines)
			}
		})
	}
}

// runBrokenClients runs all broken clients, and waits until the agent has closed the stalled ones.
// c sends the events.
func runBrokenClients(t *testing.T, a *agent, c *rpc.Client) {
	var wg sync.WaitGroup
	a.stall(t)
	wg.Go(func() {
		for range floodEvents {
			// Fails if too many events are queued.
			_ = c.UserEvent(context.Background(), "flood", make([]byte, 400), false)
		}
	})
	wg.Go(func() { garbage(t, a) })
	wg.Go(func() { pipeline(t, a) })
	wg.Go(func() {
		for i := range idleClients { // without a request, or with a part of one
			nc := a.dial(t)
			_, _ = nc.Write(shake()[:i%9])
		}
	})
	wg.Wait()
	eventually(t, "stalled clients are closed", func() error {
		stats, err := c.Stats(context.Background())
		if err != nil {
			t.Fatal(err)
		}
		// The counter is missing until the first client is closed.
		if got, _ := strconv.Atoi(stats["rpc"]["stalled_clients"]); got < stalledClients {
			_ = c.UserEvent(context.Background(), "flood", make([]byte, 400), false)
			return fmt.Errorf("%d of %d", got, stalledClients)
		}
		return nil
	})
}

// stall connects clients that subscribe to events and the log, but do not read.
func (a *agent) stall(t *testing.T) {
	for range stalledClients {
		nc := a.dial(t)
		if s, ok := nc.(interface{ SetReadBuffer(int) error }); ok {
			_ = s.SetReadBuffer(4096) // so that the kernel buffers little
		}
		_, _ = nc.Write(slices.Concat(shake(), ask("stream", 2, "\x81\xa4Type\xa1*"), ask("monitor", 3, "\x81\xa8LogLevel\xa5TRACE")))
	}
}

// garbage sends invalid requests.
func garbage(t *testing.T, a *agent) {
	rng := rand.New(rand.NewPCG(1, 2))
	for i := range 300 {
		nc := a.dial(t)
		b := make([]byte, 1+rng.IntN(2000))
		for j := range b {
			b[j] = byte(rng.Uint32())
		}
		if i%2 == 0 {
			b = append(shake(), b...)
		}
		_, _ = nc.Write(b)
		if i%3 == 0 {
			_ = nc.Close()
		}
	}
}

// pipeline sends many requests without waiting, and reads all replies.
func pipeline(t *testing.T, a *agent) {
	nc := a.dial(t)
	_ = nc.SetDeadline(time.Now().Add(convergeTimeout))
	go func() {
		b := shake()
		for range pipelinedRequests {
			b = append(b, ask("members", 7, "")...)
		}
		_, _ = nc.Write(b)
	}()
	in := bufio.NewReader(nc)
	for range pipelinedRequests {
		for { // until the end of the next reply header
			b, err := in.ReadBytes('\x07')
			if err != nil {
				t.Errorf("pipelined requests: %v", err)
				return
			}
			if strings.HasSuffix(string(b), "\xa3Seq\x07") {
				break
			}
		}
	}
}

// ask returns the bytes of a request. Seq is below 128.
func ask(command string, seq byte, body string) []byte {
	b := append([]byte("\x82\xa7Command"), 0xa0|byte(len(command)))
	return append(append(append(append(b, command...), "\xa3Seq"...), seq), body...)
}

func shake() []byte { return ask("handshake", 1, "\x81\xa7Version\x01") }

// dial connects to the RPC address of a until the end of the test.
func (a *agent) dial(t *testing.T) net.Conn {
	network, address, err := rpc.ParseAddress(a.RPC)
	if err != nil {
		t.Fatal(err)
	}
	var nc net.Conn
	// Dialling fails while the queue of the Unix socket is full.
	if !process.Poll(convergeTimeout, pollInterval/10, func() bool {
		nc, err = net.Dial(network, address)
		return err == nil
	}) {
		t.Errorf("dial: %v", err)
		nc, _ = net.Pipe()
	}
	t.Cleanup(func() { _ = nc.Close() })
	return nc
}

func dialAgent(t *testing.T, a *agent) *rpc.Client {
	t.Helper()
	c, err := rpc.Dial(t.Context(), rpc.Options{Addr: a.RPC, Timeout: convergeTimeout})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// probe calls ask repeatedly until stop is called, and records the response times.
func probe(t *testing.T, pause time.Duration, ask func() error) (times *[]time.Duration, stop func() *[]time.Duration) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	times = new([]time.Duration)
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			start := time.Now()
			if err := ask(); err != nil {
				t.Errorf("another client: %v", err)
				return
			}
			*times = append(*times, time.Since(start))
			select {
			case <-ctx.Done():
			case <-time.After(pause):
			}
		}
	}()
	stop = func() *[]time.Duration {
		cancel()
		<-done
		return times
	}
	t.Cleanup(func() { stop() }) // an error after the end of a failed test would panic
	return times, stop
}

// requestMembers opens a connection for a single request.
func (a *agent) requestMembers() error {
	c, err := rpc.Dial(context.Background(), rpc.Options{Addr: a.RPC, Timeout: convergeTimeout})
	if err != nil {
		return err
	}
	_, err = c.Members(context.Background())
	return errors.Join(err, c.Close())
}

// figure returns a value of serf info. It fails the test if the value is missing.
func figure(t *testing.T, c *rpc.Client, group, name string) int {
	t.Helper()
	stats, err := c.Stats(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	n, err := strconv.Atoi(stats[group][name])
	if err != nil {
		t.Fatalf("serf info has no number %s in the group %s: %v", name, group, stats[group])
	}
	return n
}

// memory returns a field of /proc/PID/status in KiB.
func (a *agent) memory(t *testing.T, name string) int {
	t.Helper()
	kib, err := a.MemoryKiB(name)
	if err != nil {
		t.Fatalf("%s: %v", a.Node, err)
	}
	return kib
}
