package telemetry

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/journal"
	"serf/sim/testutil"
)

// patience is the timeout of conditions that a correct program fulfils much earlier.
const patience = testutil.HangTimeout

func TestStatsdLines(t *testing.T) {
	server, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	tel := newTelemetry(Config{StatsdAddr: server.LocalAddr().String(), Read: sampleMetrics})
	tel.gaugePrefix = "serf-agent.web 1."
	tel.rotate() // before the timer can send anything
	tel.start()
	defer tel.Close()
	want := "serf-agent.web 1.g:2.500000|g\nserf-agent.c:3.000000|c\nserf-agent.bytes:1266.000000|c\nserf-agent.s:1.648000|ms\n"
	if got := datagram(t, server); got != want {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

// Sinks have other aggregation intervals. An event must not be counted in two of them.
func TestCountersAreSentWithinASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failures atomic.Uint64
		tel := newTelemetry(Config{StatsdAddr: "127.0.0.1:1", Read: func(_ context.Context, r *Collector) {
			r.Count("serf.member.failed", failures.Load())
			r.Gauge("members", 3)
		}})
		s := tel.sinks[0]
		s.network = "none" // nothing can be sent, so all batches stay in the queue
		tel.start()
		defer tel.Close()
		pass(3300 * time.Millisecond)
		for i := range 10 {
			failures.Add(1)
			pass(time.Second)
			var text strings.Builder
			for batch := s.take(); batch != nil; batch = s.take() {
				text.Write(batch)
			}
			if got := strings.Count(text.String(), "serf-agent.serf.member.failed:1.000000|c\n"); got != 1 {
				t.Errorf("failure %d: got %d counts of one within a second, want 1, in %q", i, got, text.String())
			}
			if got := strings.Count(text.String(), ".members:"); got != min(i, 1) {
				t.Errorf("got %d gauges in 10 s, want %d", got, min(i, 1))
			}
			pass(9 * time.Second)
		}
	})
}

// A host boots with local time in its hardware clock, and NTP then sets the clock back by an hour.
func TestGaugesAreSentAfterClockIsSetBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tel := newTelemetry(Config{StatsdAddr: "127.0.0.1:1", Read: sampleMetrics})
		tel.running = newInterval(time.Now().Add(time.Hour))
		s := tel.sinks[0]
		s.network = "none" // nothing can be sent, so all batches stay in the queue
		tel.start()
		defer tel.Close()
		pass(65 * time.Second)
		got := 0
		for batch := s.take(); batch != nil; batch = s.take() {
			got += strings.Count(string(batch), "|g\n")
		}
		if got != 6 {
			t.Errorf("got %d gauges in 65 s, want 6", got)
		}
		if text := dump(t, tel); !strings.Contains(text, "["+time.Now().Truncate(intervalLength).Format(stamp)+"]") {
			t.Errorf("the intervals do not follow the clock:\n%s", text)
		}
	})
}

func sampleMetrics(_ context.Context, r *Collector) {
	r.Gauge("g", 2.5)
	r.Count("c", 3)
	r.Count("zero", 0)
	r.CountBytes("bytes", 1266)
	r.Sample("s", 1.648)
}

func TestStatsdDatagramsContainWholeLines(t *testing.T) {
	server, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	const names = 200
	tel := Start(Config{StatsdAddr: server.LocalAddr().String(), Read: func(_ context.Context, r *Collector) {
		for i := range names {
			r.Count(fmt.Sprintf("name-%03d", i), 1)
		}
	}})
	defer tel.Close()
	tel.rotate()
	lines := 0
	for lines < names {
		d := datagram(t, server)
		if len(d) > datagramBytesMax || !strings.HasSuffix(d, "|c\n") || !strings.HasPrefix(d, "serf-agent.name-") {
			t.Fatalf("a datagram of %d bytes: %q", len(d), d)
		}
		lines += strings.Count(d, "\n")
	}
}

func TestStatsiteReceivesQueuedLinesAfterRestart(t *testing.T) {
	testutil.NeedLinuxLoopback(t)
	server, err := net.Listen("tcp", "127.0.7.43:0") // other tests do not use this address
	if err != nil {
		t.Fatal(err)
	}
	addr := server.Addr().String()
	_ = server.Close()
	log := journal.New(journal.Options{})
	tel := Start(Config{StatsiteAddr: addr, Read: sampleMetrics, Log: log})
	defer tel.Close()
	tel.rotate()
	testutil.Eventually(t, "the refusal is logged", func() bool { return logs(log, "[WARN] agent: statsite sink "+addr+" failed, retrying: dial tcp "+addr) })
	server, err = net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	conn, err := server.Accept()
	if err != nil {
		t.Fatal(err)
	}
	expectLines(t, conn, "serf-agent.c:3.000000|c")
	testutil.Eventually(t, "the end of trouble is logged", func() bool { return logs(log, "statsite sink "+addr+" is available again") })

	// After the server restarts, the queued metrics arrive.
	_ = conn.Close()
	testutil.Eventually(t, "the loss is logged", func() bool { return logs(log, "failed, retrying: connection closed by peer") })
	tel.Sample("late", 7)
	tel.rotate()
	conn, err = server.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	expectLines(t, conn, "serf-agent.late:7.000000|ms")
	if got := tel.sinks[0].dropped.Load(); got != 0 {
		t.Errorf("%d lines dropped", got)
	}
}

func TestStalledStatsiteDelaysNothing(t *testing.T) {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close() // the system accepts connections, but no data is read
	var total atomic.Uint64
	tel := Start(Config{StatsiteAddr: server.Addr().String(), Read: func(_ context.Context, r *Collector) {
		n := total.Add(1)
		for i := range 500 {
			r.Count(fmt.Sprintf("some-counter-with-a-long-name-%d", i), n)
		}
	}})
	s := tel.sinks[0]
	testutil.Eventually(t, "lines are dropped", func() bool {
		for range 100 {
			tel.rotate()
		}
		s.mu.Lock()
		waiting := s.bytes
		s.mu.Unlock()
		if waiting > queueBytesMax+pendingBytesMax {
			t.Fatalf("%d bytes wait", waiting)
		}
		return strings.Contains(dump(t, tel), "'serf-agent.agent.telemetry.dropped'")
	})
	done := make(chan struct{})
	go func() {
		defer close(done)
		tel.Close()
	}()
	select {
	case <-done:
	case <-time.After(patience):
		t.Error("Close waits for a stalled sink")
		<-done
	}
}

func TestCloseSendsLastMetrics(t *testing.T) {
	server, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	tel := Start(Config{StatsdAddr: server.LocalAddr().String(), Read: sampleMetrics})
	tel.closeTimeout = patience
	tel.Close()
	tel.Close() // does nothing
	if got := datagram(t, server); !strings.Contains(got, "serf-agent.c:3.000000|c\n") {
		t.Errorf("got %q", got)
	}
	(*Telemetry)(nil).Close()
}

func datagram(t *testing.T, server net.PacketConn) string {
	t.Helper()
	if err := server.SetReadDeadline(time.Now().Add(patience)); err != nil {
		t.Fatal(err)
	}
	buf := make([]byte, 1<<16)
	n, _, err := server.ReadFrom(buf)
	if err != nil {
		t.Fatal(err)
	}
	return string(buf[:n])
}

// expectLines reads lines from conn until one equals want.
func expectLines(t *testing.T, conn net.Conn, want string) {
	t.Helper()
	if err := conn.SetReadDeadline(time.Now().Add(patience)); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(conn)
	for lines.Scan() {
		if lines.Text() == want {
			return
		}
	}
	t.Fatalf("no line %q: %v", want, lines.Err())
}

func logs(log *journal.Journal, text string) bool {
	for _, l := range log.Tail() {
		if strings.Contains(l.Text, text) {
			return true
		}
	}
	return false
}

// FuzzCheckSink checks that an accepted address has a port other than 0.
func FuzzCheckSink(f *testing.F) {
	for _, addr := range []string{"", "host:8125", "[::1]:1", "host", ":1", "a:b:c", "host:0", "host:65536", "host:+1", "[a]b:1"} {
		f.Add(addr)
	}
	f.Fuzz(func(t *testing.T, addr string) {
		var err error
		testutil.CheckMemory(t, len(addr), func() { err = CheckStatsd(addr) })
		if other := CheckStatsite(addr); (other == nil) != (err == nil) {
			t.Fatalf("%q: statsd returns %v, statsite %v", addr, err, other)
		}
		if err != nil || addr == "" {
			return
		}
		host, port, err := net.SplitHostPort(addr)
		if n, bad := strconv.Atoi(port); err != nil || bad != nil || n < 1 || n > 65535 {
			t.Errorf("%q was accepted: %q, %q, %v", addr, host, port, err)
		}
	})
}

func TestTextOfAnIntervalIsBounded(t *testing.T) {
	// It is not started, because its timer could send the text at any moment.
	tel := newTelemetry(Config{StatsdAddr: "127.0.0.1:1"})
	defer tel.cancel()
	line := len("serf-agent.x:1.000000|ms\n")
	for range 3 * pendingBytesMax / line {
		tel.Sample("x", 1)
	}
	if pending := tel.pending.Len(); pending > pendingBytesMax+2*line || pending < pendingBytesMax || tel.dropped == 0 {
		t.Errorf("%d bytes wait for the end of the interval, %d lines were dropped", pending, tel.dropped)
	}
}

func TestSinkRetriesWithBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// Every attempt fails, because there is no network with this name.
		s := newSink("statsite", "nothing", "127.0.0.1:1", journal.New(journal.Options{}))
		ctx, cancel := context.WithCancel(t.Context())
		go s.run(ctx)
		<-time.After(time.Hour) // virtual time
		cancel()
		<-s.ended
		if s.backoff != backoffMax {
			t.Errorf("after an hour it waits for %v, want %v", s.backoff, backoffMax)
		}
	})
}

// No server is running. The system reports this only with the next datagram.
func TestMissingStatsdServerIsDetectedByLaterDatagram(t *testing.T) {
	server, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	conn, err := net.Dial("udp", server.LocalAddr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	log := journal.New(journal.Options{})
	s := newSink("statsd", "udp", server.LocalAddr().String(), log)
	s.errorLogged = true
	for _, proven := range []bool{false, true} {
		if err := s.send(conn, []byte("x:1|g\n"), proven); err != nil {
			t.Fatal(err)
		}
		if got := logs(log, "is available again"); got != proven {
			t.Errorf("log line about the recovery: %v, want %v", got, proven)
		}
	}
}
