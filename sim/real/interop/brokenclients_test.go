//go:build real

package interop

import (
	"bufio"
	"bytes"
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
	// idleBatch is how many idle clients connect without a pause for the working client. They must
	// reach the agent's limit of 512 connections before their logins time out.
	idleBatch = 100
	// garbageClients can all connect during one login of the working client. Together with the
	// stalled clients, they must stay below that limit.
	garbageClients = 300
	// memoryGrowthMax bounds the growth of the agent's memory in KiB: for 512 connections, and 1024
	// records for each of 50 clients.
	memoryGrowthMax = 96 << 10
	// responseMedianMax bounds the median response time for other clients on a busy machine.
	responseMedianMax = 500 * time.Millisecond
)

// TestBrokenRPCClientsDoNotAffectOthers connects many broken clients over TCP and over a Unix
// socket. It measures the response times for another client and the memory of the agent, and looks
// for leaks.
//
// At its connection limit, the agent closes the oldest client whose handshake it has not read. On a
// busy machine, that can be any client, so the idle ones never arrive while another logs in.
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
			var connecting sync.Mutex
			times, stop := probe(t, 0, func() error {
				connecting.Lock()
				defer connecting.Unlock()
				return a.requestMembers()
			})
			runBrokenClients(t, a, c, &connecting)
			slices.Sort(*stop())
			median, longest := (*times)[len(*times)/2], (*times)[len(*times)-1]
			peak := a.memory(t, "VmHWM")
			stats, err := c.Stats(context.Background())
			if err != nil {
				t.Fatal(err)
			}
			t.Logf("%d calls of another client: median %v, maximum %v; memory %d KiB before, %d KiB at its peak", len(*times), median, longest, before, peak)
			t.Logf("the agent counted: %v", stats["rpc"])
			if stats["rpc"]["clients_evicted"] == "" {
				t.Error("the idle clients did not reach the connection limit")
			}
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
// c sends the events. Idle clients connect only while they hold the lock connecting.
func runBrokenClients(t *testing.T, a *agent, c *rpc.Client, connecting sync.Locker) {
	var wg sync.WaitGroup
	a.stall(t)
	pipelined := a.dial(t)
	exchange(t, pipelined, shake(), 1)
	wg.Go(func() {
		for range floodEvents {
			// Fails if too many events are queued.
			_ = c.UserEvent(context.Background(), "flood", make([]byte, 400), false)
		}
	})
	wg.Go(func() { garbage(t, a) })
	wg.Go(func() { pipeline(t, pipelined) })
	wg.Go(func() {
		for range idleClients / idleBatch {
			connecting.Lock()
			for i := range idleBatch { // without a request, or with a part of one
				_, _ = a.dial(t).Write(shake()[:i%9])
			}
			connecting.Unlock()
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
			return fmt.Errorf("%d of %d; the agent counted: %v", got, stalledClients, stats["rpc"])
		}
		return nil
	})
}

// stall connects clients that subscribe to events and the log, and then stop reading.
func (a *agent) stall(t *testing.T) {
	for range stalledClients {
		nc := a.dial(t)
		if s, ok := nc.(interface{ SetReadBuffer(int) error }); ok {
			_ = s.SetReadBuffer(4096) // so that the kernel buffers little
		}
		exchange(t, nc, slices.Concat(shake(), ask("stream", 2, "\x81\xa4Type\xa1*"), ask("monitor", 3, "\x81\xa8LogLevel\xa5TRACE")), 3)
	}
}

// exchange sends requests, and waits for the reply to the one with the given Seq.
func exchange(t *testing.T, nc net.Conn, requests []byte, seq byte) {
	t.Helper()
	_ = nc.SetDeadline(time.Now().Add(convergeTimeout))
	_, err := nc.Write(requests)
	mustSucceed(t, err)
	mustSucceed(t, skipReplyHeader(bufio.NewReader(nc), seq))
}

// skipReplyHeader reads up to the end of the next reply header with the given Seq.
func skipReplyHeader(in *bufio.Reader, seq byte) error {
	for {
		b, err := in.ReadBytes(seq)
		if err != nil || bytes.HasSuffix(b, append([]byte("\xa3Seq"), seq)) {
			return err
		}
	}
}

// garbage sends invalid requests.
func garbage(t *testing.T, a *agent) {
	rng := rand.New(rand.NewPCG(1, 2))
	for i := range garbageClients {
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

// pipeline sends many requests without waiting, and reads all replies. nc is past its handshake.
func pipeline(t *testing.T, nc net.Conn) {
	_ = nc.SetDeadline(time.Now().Add(convergeTimeout))
	go func() { _, _ = nc.Write(bytes.Repeat(ask("members", 7, ""), pipelinedRequests)) }()
	in := bufio.NewReader(nc)
	for range pipelinedRequests {
		if err := skipReplyHeader(in, 7); err != nil {
			t.Errorf("pipelined requests: %v", err)
			return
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
		_ = nc.Close() // so that writes fail instead of blocking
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
