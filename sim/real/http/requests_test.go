//go:build real

package http

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ugorji/go/codec"

	"serf/agent/rpc"
	"serf/sim/real/process"
	"serf/sim/testutil"
)

// greedyClients and one more are all connections that an agent accepts.
const greedyClients = 511

type object = map[string]any

func rpcRequest(command string, body object) (b []byte) {
	e := codec.NewEncoderBytes(&b, &codec.MsgpackHandle{WriteExt: true})
	e.MustEncode(object{"Command": command, "Seq": 1})
	e.MustEncode(body)
	return b
}

// largeRequest is what each client repeats. A slow one never sends the last byte.
type largeRequest struct {
	name  string
	bytes []byte
	slow  bool
}

func largeRequests() []largeRequest {
	filters := make(map[string]string)
	for i := range 16_000 {
		filters[fmt.Sprint(i)] = strings.Repeat("a", 56)
	}
	event := rpcRequest("event", object{"Name": "x", "Payload": make([]byte, 1<<20-100)})
	filter := rpcRequest("members-filtered", object{"Tags": filters})
	return []largeRequest{
		{"event", event, false},
		{"slow-event", event, true},
		{"filters", filter, false},
		{"slow-filters", filter, true},
		{"long-runs", rpcRequest("relay-run", object{"Node": "web0000", "Request": make([]byte, 99_000)}), false},
		{"short-runs", rpcRequest("relay-run", object{"Node": "web0000", "Request": make([]byte, 3000)}), false},
	}
}

// connectGreedy returns the connections of all greedy clients after the agent has responded to
// their handshakes. On a busy machine, that can take longer than the load lasts.
func connectGreedy(t testing.TB, addr string) (conns []net.Conn) {
	t.Helper()
	for range greedyClients {
		conn, err := net.Dial("tcp", addr)
		testutil.Require(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		_ = conn.(*net.TCPConn).SetWriteBuffer(64 << 10) // or the test fills gigabytes of buffers
		_, err = conn.Write(rpcRequest("handshake", object{"Version": 1}))
		testutil.Require(t, err)
		conns = append(conns, conn)
	}
	for _, conn := range conns {
		_ = conn.SetReadDeadline(time.Now().Add(process.Timeout))
		_, err := conn.Read(make([]byte, 1))
		testutil.Require(t, err)
		_ = conn.SetReadDeadline(time.Time{})
	}
	return conns
}

// send sends q until ctx ends, or until the agent closes the connection.
func (q largeRequest) send(ctx context.Context, conn net.Conn) {
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	go func() { _, _ = io.Copy(io.Discard, conn) }()
	if q.slow {
		_, _ = conn.Write(q.bytes[:len(q.bytes)-1])
		return
	}
	for err := error(nil); err == nil; {
		_, err = conn.Write(q.bytes)
	}
}

// measure lets all clients send q for some time, while one more lists the members. It returns how
// long the slowest list took, and the peak memory in bytes.
func (q largeRequest) measure(t testing.TB, d time.Duration) (slowest time.Duration, memory int) {
	c := startCrowd(t, 1)
	_ = c.host.Streams.Close()
	silent, err := net.Listen("tcp", c.host.Addr.String()) // it accepts nothing
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	other, err := rpc.Dial(t.Context(), rpc.Options{Addr: c.RPC, Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	conns := connectGreedy(t, c.RPC)
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	var wg sync.WaitGroup
	for _, conn := range conns {
		wg.Go(func() { q.send(ctx, conn) })
	}
	var times []time.Duration
	for ; ctx.Err() == nil || len(times) == 0; <-time.After(50 * time.Millisecond) {
		start := time.Now()
		if _, err := other.Members(t.Context()); err != nil {
			t.Errorf("%s: the other client: %v", q.name, err)
		}
		times = append(times, time.Since(start))
	}
	wg.Wait()
	kib, err := c.MemoryKiB("VmHWM")
	if err != nil {
		t.Fatalf("%s: %v: %s", q.name, err, c.Tail())
	}
	return slices.Max(times), kib << 10
}

func TestLargestRequestsNeedLittleMemory(t *testing.T) {
	for _, q := range largeRequests() {
		t.Run(q.name, func(t *testing.T) {
			if _, memory := q.measure(t, 2*time.Second); memory > memoryMax {
				t.Errorf("the agent has used %d MB", memory/1e6)
			}
		})
	}
}

// BenchmarkLargestRequests measures an agent with 512 RPC clients. Each iteration takes 10 s.
func BenchmarkLargestRequests(b *testing.B) {
	for _, q := range largeRequests() {
		b.Run(q.name, func(b *testing.B) {
			for b.Loop() {
				slowest, memory := q.measure(b, 10*time.Second)
				b.ReportMetric(float64(memory)/1e6, "peak-MB")
				b.ReportMetric(slowest.Seconds()*1e3, "other-max-ms")
			}
			b.ReportMetric(0, "ns/op")
		})
	}
}
