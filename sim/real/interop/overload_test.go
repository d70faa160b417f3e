//go:build real

package interop

import (
	"context"
	"encoding/base64"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"serf/agent/rpc"
	"serf/sim/real/process"
)

const (
	overloadPackets = 20_000
	overloadRate    = 5000 // packets per second
	overloadEvents  = 30_000
	overloadFlood   = 1000 // events for clients that do not read
	bombs           = 20
	overloadHTTP    = 10_000 // idle HTTP connections
	overloadHTTPMax = 512    // of them that the agent may keep
	overloadSpare   = 16     // files that the agent opens for other reasons

	// overloadUnread limits the events of a burst that are sent and not yet read. A peer that was
	// stalled delivers them together, and an RPC client drops what exceeds its buffer.
	overloadUnread = 512
	// overloadLinesMax bounds the log of the agent, which has a further line for each event.
	overloadLinesMax = 100
	// idleMax is the CPU time per second of an idle agent, which usually uses less than 10 ms.
	idleMax = 50 * time.Millisecond
	// idleTimeout is the time in which the agent must be idle after a phase, on a busy machine.
	idleTimeout = 10 * time.Second
)

// overloadGrowth is 64 in "make suite SUITE=overload". On a busy machine the garbage collector
// runs later.
var overloadGrowth = flag.Int("overload.growth", 96, "maximum growth of the agent's memory in MiB")

// TestAgentHoldsItsBoundsUnderOverload overloads one of three members with packets, streams, events
// and RPC clients. The agent must keep running and responding, within its bounds for memory and log
// lines. It must be idle soon afterwards, and the other members must not suspect it. The test does
// not run in parallel to others because it needs a processor for seconds.
func TestAgentHoldsItsBoundsUnderOverload(t *testing.T) {
	key := []byte("0123456789abcdef")
	for _, encrypted := range []bool{false, true} {
		t.Run(fmt.Sprintf("encrypted %v", encrypted), func(t *testing.T) {
			t.Parallel() // both mostly wait
			o := newOverload(t, encrypted, key)
			o.phase("mutated packets", func() { o.packets(t, nil) })
			if encrypted {
				o.phase("mutated packets, sealed", func() { o.packets(t, key) })
			}
			o.phase("decompression bombs", func() { o.bombs(t) })
			o.phase("endless streams", func() { o.endless(t) })
			if encrypted {
				o.phase("a burst of events", func() { o.burst(t) })
			} else {
				o.phase("idle HTTP clients", func() { o.httpClients(t) })
				o.phase("local clients", func() { o.clients(t) })
			}
			o.check()
		})
	}
}

// overload is the overloaded agent and its peers.
type overload struct {
	t      *testing.T
	agent  *agent
	http   string // HTTP address of the agent
	peers  []*agent
	client *rpc.Client
	idle   int    // KiB of memory before the first phase
	key    []byte // nil: not encrypted
}

func newOverload(t *testing.T, encrypted bool, key []byte, args ...string) *overload {
	o := &overload{t: t}
	if encrypted {
		o.key = key
		file := t.TempDir() + "/key"
		if err := os.WriteFile(file, []byte(base64.StdEncoding.EncodeToString(key)), 0o600); err != nil {
			t.Fatal(err)
		}
		args = append(args, "-encrypt-file="+file)
	}
	for i := range 3 {
		a := newAgent(t, ours, fmt.Sprintf("overloaded-%d", i), args...)
		if i == 0 {
			o.http = freeAddress(t, a.Bind)
			a.Args = append(a.Args, "-http-addr="+o.http)
			o.agent = a
		}
		a.MustStart(t)
		if i == 0 {
			continue
		}
		a.must(t, ours, "join", o.agent.Bind)
		o.peers = append(o.peers, a)
	}
	o.client = dialAgent(t, o.agent)
	eventually(t, "three members", func() error {
		members, err := o.client.Members(t.Context())
		if err != nil || len(members) != 3 {
			return fmt.Errorf("%d members, %v", len(members), err)
		}
		return nil
	})
	o.awaitIdle()
	o.idle = o.agent.memory(t, "VmRSS")
	return o
}

func (o *overload) all() []*agent { return append([]*agent{o.agent}, o.peers...) }

// packets opens a UDP socket that is connected to a, until the end of the test.
func (a *agent) packets(t *testing.T) net.Conn {
	t.Helper()
	nc, err := net.Dial("udp", a.Bind)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nc.Close() })
	return nc
}

// phase calls do and checks the resource usage and the response times of the agent meanwhile.
func (o *overload) phase(name string, do func()) {
	o.t.Helper()
	before := o.agent.memory(o.t, "VmRSS")
	if err := o.agent.ResetPeakMemory(); err != nil {
		o.t.Fatal(err)
	}
	times, stop := probe(o.t, 20*time.Millisecond, o.ask)
	used, begin := o.agent.cpuTime(o.t, 0), time.Now()
	do()
	spent, took := o.agent.cpuTime(o.t, used), time.Since(begin)
	slices.Sort(*stop())
	median := (*times)[len(*times)/2]
	peak := o.agent.memory(o.t, "VmHWM")
	idle := o.awaitIdle()
	o.t.Logf("%-24s %5.1f s, %4.1f s of CPU time, memory %3d to %3d MiB, median response time %v, idle after %v",
		name, took.Seconds(), spent.Seconds(), before>>10, peak>>10, median.Round(time.Millisecond/10), idle.Round(time.Second/10))
	if limit := *overloadGrowth << 10; peak-o.idle > limit {
		o.t.Errorf("%s: memory grew by %d KiB, want at most %d", name, peak-o.idle, limit)
	}
	if idle > idleTimeout {
		o.t.Errorf("%s: idle after %v, want at most %v", name, idle, idleTimeout)
	}
	if median > responseMedianMax {
		o.t.Errorf("%s: median response time %v, want at most %v", name, median, responseMedianMax)
	}
}

// ask sends a request of another client.
func (o *overload) ask() error {
	_, err := o.client.Members(context.Background())
	return err
}

// awaitIdle waits until the agent is idle and returns how long that took.
func (o *overload) awaitIdle() time.Duration {
	begin := time.Now()
	eventually(o.t, "the agent is idle again", func() error {
		before := o.agent.cpuTime(o.t, 0)
		<-time.After(time.Second) // the measured time
		if used := o.agent.cpuTime(o.t, before); used > idleMax {
			return fmt.Errorf("%v of CPU time in a second, want at most %v", used, idleMax)
		}
		return nil
	})
	return time.Since(begin) - time.Second
}

// check checks the log and the peers after all phases.
func (o *overload) check() {
	log := o.agent.Log()
	lines := strings.Count(log, "\n") - strings.Count(log, "agent: Received event: ")
	if lines > overloadLinesMax {
		o.t.Errorf("%d log lines besides those of events, want at most %d:\n%s",
			lines, overloadLinesMax, tail(log, 2*overloadLinesMax))
	}
	for _, p := range o.peers {
		if strings.Contains(p.Log(), "Suspect "+o.agent.Node) {
			o.t.Errorf("%s suspected the agent:\n%s", p.Node, p.Log())
		}
		members, err := p.members(o.t, ours)
		if got := members[o.agent.Node].Status; err != nil || got != "alive" {
			o.t.Errorf("%s sees the agent as %q, %v", p.Node, got, err)
		}
	}
	stats, err := o.client.Stats(o.t.Context())
	if err != nil {
		o.t.Fatal(err)
	}
	o.t.Logf("%d lines logged; trouble: %v; rpc: %v", lines, stats["trouble"], stats["rpc"])
}

// clients connects idle clients, clients that do not read, and a monitor that is suspended.
func (o *overload) clients(t *testing.T) {
	monitor := follow(t, ours, o.agent, "-log-level=debug")
	defer monitor.process.Kill()
	monitor.awaitOutput(t, "[INFO] agent: ")
	mustSucceed(t, monitor.process.Signal(syscall.SIGSTOP))
	for range idleClients {
		_, _ = o.agent.dial(t).Write(shake()[:5])
	}
	o.agent.stall(t)
	for range overloadFlood {
		if err := o.client.UserEvent(t.Context(), "flood", make([]byte, 400), false); err != nil {
			t.Error(err)
			break
		}
	}
	eventually(t, "the events are delivered", func() error {
		if waiting := figure(t, o.client, "serf", "event_queue"); waiting > 0 {
			return fmt.Errorf("%d events are queued", waiting)
		}
		return nil
	})
}

// freeAddress returns an unused address on the host of addr.
func freeAddress(t *testing.T, addr string) string {
	t.Helper()
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		t.Fatal(err)
	}
	list, err := process.FreeAddresses(host, 1)
	if err != nil {
		t.Fatal(err)
	}
	return list[0]
}

// httpClients holds many connections that send nothing or only part of a request. The agent must
// keep few of them, close these after a while, and serve HTTP clients again.
func (o *overload) httpClients(t *testing.T) {
	before := o.agent.descriptors(t)
	for i := range overloadHTTP {
		nc, err := net.Dial("tcp", o.http)
		if err != nil {
			t.Fatalf("connection %d: %v", i, err)
		}
		defer nc.Close()
		if i%2 == 0 {
			_, _ = nc.Write([]byte("GET /v1/members HTTP/1.1\r\nHost:")) // fails above the limit
		}
	}
	if more := o.agent.descriptors(t) - before; more > overloadHTTPMax+overloadSpare {
		t.Errorf("%d more open files with %d idle HTTP clients, want at most %d", more, overloadHTTP, overloadHTTPMax)
	}
	eventually(t, "HTTP clients are served again", func() error {
		client := http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
		response, err := client.Get("http://" + o.http + "/v1/members")
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("status %s", response.Status)
		}
		return nil
	})
	if n := figure(t, o.client, "http", "requests_overloaded"); n < overloadHTTP/2 {
		t.Errorf("%d HTTP connections found the listener full, want at least %d", n, overloadHTTP/2)
	}
}

// descriptors returns the number of open files of a.
func (a *agent) descriptors(t *testing.T) int {
	t.Helper()
	list, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", a.PID()))
	if err != nil {
		t.Fatal(err)
	}
	return len(list)
}

// burst sends events as fast as a peer delivers them. The peer must deliver each once and in order.
func (o *overload) burst(t *testing.T) {
	stream, err := dialAgent(t, o.peers[0]).Stream(t.Context(), "user:burst")
	if err != nil {
		t.Fatal(err)
	}
	unread, stop := make(chan struct{}, overloadUnread), make(chan struct{})
	var sender sync.WaitGroup
	defer sender.Wait()
	defer close(stop)
	sender.Go(func() {
		for i := range overloadEvents {
			select {
			case unread <- struct{}{}:
			case <-stop:
				return
			}
			if err := o.client.UserEvent(t.Context(), "burst", []byte(strconv.Itoa(i)), false); err != nil {
				t.Errorf("event %d: %v", i, err)
				return
			}
		}
	})
	for i := range overloadEvents {
		ctx, cancel := context.WithTimeout(t.Context(), convergeTimeout)
		e, err := stream.Next(ctx)
		cancel()
		if err != nil || e.Dropped > 0 || string(e.Payload) != strconv.Itoa(i) {
			t.Errorf("event %d: got %q, %d dropped, %v; trouble of the peer: %v", i, e.Payload, e.Dropped, err, o.trouble(o.peers[0]))
			return
		}
		<-unread
	}
}

// trouble returns the error counters of a.
func (o *overload) trouble(a *agent) map[string]string {
	stats, err := dialAgent(o.t, a).Stats(o.t.Context())
	if err != nil {
		o.t.Error(err)
	}
	return stats["trouble"]
}

// cpuTime returns the CPU time that a has used since from.
func (a *agent) cpuTime(t *testing.T, from time.Duration) time.Duration {
	t.Helper()
	used, err := a.CPUTime()
	if err != nil {
		t.Fatal(err)
	}
	return used - from
}
