package agent

import (
	"bytes"
	"compress/lzw"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"serf/agent/internal/link"
	"serf/agent/journal"
	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
	"serf/swim"
	"serf/transport"
	"serf/transport/envelope"
	"serf/transport/memnet"
)

func TestJoinErrorNamesUnreachableAddress(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.start(1, func(c *Config) { c.Resolver = testutil.FixedNames{} })
		_, err := a.Join(t.Context(), []string{"10.0.0.9:1", "nope.example"}, false)
		var failed *JoinError
		if !errors.As(err, &failed) || len(failed.Failures) != 2 {
			t.Fatalf("Join: %v", err)
		}
		for _, part := range []string{
			"2 errors occurred:\n",
			"\t* failed to resolve nope.example: lookup nope.example: no such host\n",
			"\t* failed to join 10.0.0.9:1: dial tcp 10.0.0.9:1: connect: connection refused\n\n",
		} {
			if !strings.Contains(err.Error(), part) {
				t.Errorf("%q is not in %q", part, err)
			}
		}
		w.wantLine(a, "[WARN] agent: error joining: 2 errors occurred:")
		b := w.start(2)
		n, err := b.Join(t.Context(), []string{"10.0.0.9:1", addr(1).String()}, false)
		if n != 1 || err != nil {
			t.Errorf("Join with one reachable address: %d, %v", n, err)
		}
		w.wantLine(b, "[WARN] agent: failed to join 10.0.0.9:1: dial tcp")
		w.checkWorks(a, 3)
	})
}

// deadAddrs returns n addresses that refuse connections.
func deadAddrs(n int) (addrs []string) {
	for port := range n {
		addrs = append(addrs, fmt.Sprintf("10.0.0.9:%d", port+1))
	}
	return addrs
}

func TestJoinLogsALimitedNumberOfAddresses(t *testing.T) {
	for _, dead := range []int{loggedAddrsMax - 1, loggedAddrsMax, 500} {
		withWorld(t, func(t *testing.T, w *world) {
			w.start(1)
			succeeds, fails := w.start(2), w.start(3)
			n, failures, err := succeeds.JoinEach(t.Context(), append(deadAddrs(dead), addr(1).String()), false)
			if n != 1 || len(failures) != dead || err != nil {
				t.Fatalf("got %d, %d failures, %v", n, len(failures), err)
			}
			_, err = fails.JoinRetry(t.Context(), deadAddrs(dead), time.Second, RetryAttempts(2))
			testutil.Want(t, "failures in the error", strings.Count(fmt.Sprint(err), "failed to join"), dead)

			// Two attempts log "error joining", and the first one also logs "Join failed".
			for a, times := range map[*Agent]int{succeeds: 1, fails: 3} {
				log := strings.Join(lines(a.log), "\n")
				testutil.Want(t, "logged failures", strings.Count(log, "failed to join"), times*min(dead, loggedAddrsMax))
				if dead <= loggedAddrsMax {
					testutil.Want(t, "counts", strings.Count(log, "suppressed"), 0)
				} else {
					testutil.Want(t, "counts", strings.Count(log, "further join failures suppressed: 468"), times)
				}
			}
			w.wantLine(fails, fmt.Sprintf("Join failed: %d errors occurred: ", dead))
			w.wantLine(succeeds, map[int]string{
				loggedAddrsMax - 1: " 10.0.0.9:31 10.0.0.1:7946] replay: false",
				loggedAddrsMax:     " 10.0.0.9:32 and 1 more] replay: false",
				500:                " 10.0.0.9:32 and 469 more] replay: false",
			}[dead])
		})
	}
}

func TestDeadAddressesDoNotHideARejectionInTheLog(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		w.start(1, func(c *Config) { c.Keyring = testKeyring(t, 'a') })
		a := w.start(2)
		_, _ = a.Join(t.Context(), append(deadAddrs(100), addr(1).String()), false)
		w.wantLine(a, "failed to join 10.0.0.1:7946: ")
	})
}

func TestJoinErrorExplainsKeyMismatch(t *testing.T) {
	key := func(b byte) func(c *Config) {
		return func(c *Config) {
			if b != 0 {
				c.Keyring = testKeyring(t, b)
			}
		}
	}
	for _, tt := range []struct {
		name           string
		member, joiner byte
		want, line     string
	}{
		{"two keys", 'a', 'b', "no installed keys could decrypt the message", "no installed keys could decrypt the message"},
		{"plain joiner", 'a', 0, "remote state is encrypted and encryption is not configured", "encryption is configured but remote state is not encrypted"},
		{"plain member", 0, 'b', "encryption is configured but remote state is not encrypted", "remote state is encrypted and encryption is not configured"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withWorld(t, func(t *testing.T, w *world) {
				member, joiner := w.start(1, key(tt.member)), w.start(2, key(tt.joiner))
				_, err := joiner.Join(t.Context(), []string{addr(1).String()}, false)
				if err == nil || !strings.HasPrefix(err.Error(), "1 error occurred:\n\t* failed to join 10.0.0.1:7946: ") || !strings.Contains(err.Error(), tt.want) {
					t.Errorf("Join: %v, want %q", err, tt.want)
				}
				w.wantLine(member, tt.line)
				for range 20 {
					_, _ = joiner.Join(t.Context(), []string{addr(1).String()}, false)
				}
				w.wantLine(member, tt.line)
				w.checkWorks(member, 3)
			})
		})
	}
}

func TestPacketsWithAnotherKeyAreCountedAndLogged(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.start(1, func(c *Config) { c.Keyring = testKeyring(t, 'a') })
		evil := w.endpoint(9)
		sealer := link.NewSealer(envelope.Config{})
		sealed, err := sealer.SealPacket(nil, testKeyring(t, 'b'), []byte{8, 1, 2}, []uint16{3}, false)
		if err != nil {
			t.Fatal(err)
		}
		for range 1000 {
			w.packet(evil, 1, sealed)
		}
		w.pass(time.Second)
		w.wantLine(a, "[ERR] memberlist: Decrypt packet failed: no installed keys could decrypt the message from=10.0.0.9:7946 (key mismatch?)")
		if got := a.Stats()["trouble"]["packets_wrong_key"]; got != "1000" {
			t.Errorf("packets_wrong_key = %q, want 1000", got)
		}
		w.pass(afterLimitInterval)
		w.packet(evil, 1, sealed)
		w.pass(time.Second)
		w.wantLine(a, "(999 similar lines suppressed)")
		w.checkWorks(a, 2)
	})
}

// Two hosts with a wrong key send packets and open streams.
func TestEachPeerWithTheSameFaultIsLogged(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.start(1, func(c *Config) { c.Keyring = testKeyring(t, 'a') })
		sealed, err := link.NewSealer(envelope.Config{}).SealPacket(nil, testKeyring(t, 'b'), []byte{8, 1, 2}, []uint16{3}, false)
		if err != nil {
			t.Fatal(err)
		}
		hosts := []*memnet.Endpoint{w.endpoint(8), w.endpoint(9)}
		for range 20 {
			for _, host := range hosts {
				w.packet(host, 1, sealed)
				c := w.dial(host, 1)
				_, _ = c.Write([]byte("GET / HTTP/1.1\r\n\r\n"))
				_ = c.Close()
			}
		}
		w.pass(time.Second)
		for _, from := range []string{"from=10.0.0.8:", "from=10.0.0.9:"} {
			for _, text := range []string{"[ERR] memberlist: Decrypt packet failed: ", "[ERR] memberlist: failed to receive: "} {
				n := 0
				for _, l := range lines(a.log) {
					if strings.HasPrefix(l, text) && strings.Contains(l, from) {
						n++
					}
				}
				if n != 1 {
					t.Errorf("%d lines %q with %s, want 1", n, text, from)
				}
			}
		}
	})
}

// Hosts behind a NAT device share an address.
func TestStreamsWithDifferentFaultsAreAllLogged(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.start(1, func(c *Config) { c.Keyring = testKeyring(t, 'a') })
		sealed, err := link.NewSealer(envelope.Config{}).SealStream(nil, testKeyring(t, 'b'), []byte{8, 1, 2}, true)
		if err != nil {
			t.Fatal(err)
		}
		host := w.endpoint(9)
		for range 20 {
			for _, content := range [][]byte{[]byte("GET / HTTP/1.1\r\n\r\n"), sealed} {
				c := w.dial(host, 1)
				_, _ = c.Write(content)
				_ = c.Close()
			}
		}
		w.pass(time.Second)
		w.wantLine(a, "encryption is configured but remote state is not encrypted")
		w.wantLine(a, "no installed keys could decrypt the message")
	})
}

// afterLimitInterval is longer than the interval in which log lines with the same key are
// suppressed.
const afterLimitInterval = 11 * time.Second

func TestGarbagePacketsAreBoundedInTheLog(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		agents := w.cluster(2)
		good := capture(w)
		evil := w.endpoint(9)
		rng := rand.New(rand.NewPCG(7, 7))
		for _, p := range hostilePackets(rng, good) {
			w.packet(evil, 1, p)
			w.pass(time.Millisecond)
		}
		w.pass(time.Minute)
		noise := 0
		for _, l := range lines(agents[0].log) {
			if strings.Contains(l, "10.0.0.9") {
				noise++
			}
		}
		if noise == 0 || noise > 60 {
			t.Errorf("%d lines about 3000 bad packets, want some and at most one per kind and 10 s", noise)
		}
		if got := status(agents[0], "n2"); got != eventbus.StatusAlive {
			t.Errorf("n2 is %v", got)
		}
		w.checkWorks(agents[0], 3)
	})
}

// capture returns valid packets of members.
func capture(w *world) [][]byte {
	sealer := link.NewSealer(envelope.Config{Compression: true})
	alive := func(i int) []byte {
		return swim.AppendAlive(nil, &swim.AliveMessage{
			Incarnation: 1, Node: []byte(name(i)), Addr: addr(i), Meta: bytes.Repeat([]byte("meta"), 50),
			Versions: []byte{1, 5, 2, 2, 5, 5},
		})
	}
	one := alive(20)
	two := alive(21)
	var packets [][]byte
	for _, checksum := range []bool{false, true} {
		for _, n := range []int{1, 2} {
			body, sizes := bytes.Clone(one), []uint16{uint16(len(one))}
			if n == 2 {
				body, sizes = append(body, two...), append(sizes, uint16(len(two)))
			}
			p, err := sealer.SealPacket(nil, nil, body, sizes, checksum)
			if err != nil {
				w.t.Fatal(err)
			}
			packets = append(packets, p)
		}
	}
	return packets
}

// hostilePackets returns truncated, mutated and random packets.
func hostilePackets(rng *rand.Rand, good [][]byte) [][]byte {
	var all [][]byte
	for len(all) < 1000 {
		p := good[rng.IntN(len(good))]
		all = append(all, p[:rng.IntN(len(p))+1])
	}
	for len(all) < 2000 {
		p := bytes.Clone(good[rng.IntN(len(good))])
		for range 1 + rng.IntN(4) {
			p[rng.IntN(len(p))] = byte(rng.Uint32())
		}
		all = append(all, p)
	}
	for len(all) < 3000 {
		p := make([]byte, 1+rng.IntN(1400))
		for i := range p {
			p[i] = byte(rng.Uint32())
		}
		all = append(all, p)
	}
	return all
}

func TestGarbageStreamIsLoggedOnce(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.start(1)
		evil := w.endpoint(9)
		for _, request := range [][]byte{
			{6}, {6, 0xc1}, {6, 0x83}, {77}, {0xf4, 3, 'x'}, {0xf4, 0}, {10, 0xff, 0xff, 0xff, 0xff}, {9, 0x82, 0xc1}, {8, 0x81},
			{0}, {0, 0xc1}, {13}, {5, 0x80}, bytes.Repeat([]byte{0x93}, 5000), []byte("GET / HTTP/1.1\r\n\r\n"), {},
		} {
			c := w.dial(evil, 1)
			if _, err := c.Write(request); err != nil && len(request) > 0 {
				t.Fatal(err)
			}
			_ = c.(interface{ CloseWrite() error }).CloseWrite()
			answer, err := io.ReadAll(c)
			if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
				t.Logf("%x: %v", request[:min(8, len(request))], err)
			}
			if len(answer) > 0 && answer[0] != byte(swim.TypeError) {
				t.Errorf("%x was answered with %x", request[:min(8, len(request))], answer)
			}
			_ = c.Close()
		}
		if got := countLines(a.log, "10.0.0.9"); got == 0 {
			t.Error("no log line about the invalid stream")
		}
		if got := countLines(a.log, "[ERR] memberlist: failed to receive:"); got != 1 {
			t.Errorf("%d lines about invalid streams, want 1", got)
		}
		w.checkWorks(a, 2)
	})
}

func TestHugeDeclaredStateAllocatesLittle(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.start(1)
		evil := w.endpoint(9)
		for _, nodes := range []uint32{1 << 31, 1<<31 - 1, 1 << 20} {
			request := []byte{6, 0x83}
			request = append(request, "\xa4Join\xc3\xa5Nodes\xce"...)
			request = binary.BigEndian.AppendUint32(request, nodes)
			request = append(request, "\xacUserStateLen\x00"...)
			before := heap()
			conns := make([]net.Conn, 20)
			for i := range conns {
				conns[i] = w.dial(evil, 1)
				if _, err := conns[i].Write(request); err != nil {
					t.Fatal(err)
				}
			}
			w.pass(time.Second)
			if grown := int64(heap()) - int64(before); grown > 8<<20 {
				t.Errorf("%d nodes declared in 20 streams: %d bytes in use", nodes, grown)
			}
			for _, c := range conns {
				_ = c.Close()
			}
		}
		w.pass(time.Second)
		w.wantLine(a, "[ERR] memberlist: failed to receive:")
		w.checkWorks(a, 2)
	})
}

// heap returns the size of the live heap in bytes.
func heap() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// compressedZeros returns a compress message with n zero bytes.
func compressedZeros(t *testing.T, n int) []byte {
	t.Helper()
	var packed bytes.Buffer
	w := lzw.NewWriter(&packed, lzw.LSB, 8)
	if _, err := w.Write(make([]byte, n)); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	message := append([]byte{9, 0x82}, "\xa4Algo\x00\xa3Buf\xdb"...)
	message = binary.BigEndian.AppendUint32(message, uint32(packed.Len()))
	return append(message, packed.Bytes()...)
}

func TestCompressionBombsAreBounded(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.start(1)
		evil := w.endpoint(9)
		packet := compressedZeros(t, 1<<20)
		if len(packet) > 65507 {
			t.Fatalf("the compressed message of %d bytes does not fit into a datagram", len(packet))
		}
		before := heap()
		for range 100 {
			w.packet(evil, 1, packet)
		}
		w.pass(time.Second)
		w.wantLine(a, "[WARN] memberlist: dropped packet:")
		stream := compressedZeros(t, 60<<20)
		for range 10 {
			c := w.dial(evil, 1)
			go func() {
				_, _ = c.Write(stream)
				_, _ = io.Copy(io.Discard, c)
			}()
		}
		w.pass(5 * time.Second)
		if grown := int64(heap()) - int64(before); grown > 16<<20 {
			t.Errorf("%d bytes in use after 110 compressed messages", grown)
		}
		w.wantLine(a, "[ERR] memberlist: failed to receive:")
		w.checkWorks(a, 2)
	})
}

func TestIdleStreamsAreClosed(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.start(1)
		evil := w.endpoint(9)
		before := heap()
		var conns []net.Conn
		for range 500 {
			conns = append(conns, w.dial(evil, 1))
			w.pass(time.Millisecond)
		}
		if grown := int64(heap()) - int64(before); grown > 500*(64<<10) {
			t.Errorf("500 idle streams use %d bytes", grown)
		}
		w.checkWorks(a, 2) // with many idle streams
		w.pass(a.link.StreamTimeout())
		if got := a.transport.Stats().StreamsOpen; got != 0 {
			t.Errorf("%d streams are still open after %v", got, a.link.StreamTimeout())
		}
		for _, c := range conns {
			if _, err := c.Read(make([]byte, 1)); err == nil {
				t.Fatal("an idle stream got data")
			}
		}
		w.wantLine(a, "[WARN] memberlist: closed stream: no complete message within 10s from=10.0.0.9:")
		if got := a.Stats()["trouble"]["streams_idle"]; got != "500" {
			t.Errorf("streams_idle = %q, want 500", got)
		}
	})
}

// failingEndpoint cannot send packets while failing is set. stall delays the next write.
type failingEndpoint struct {
	*memnet.Endpoint
	failing atomic.Bool
	stall   atomic.Int64
}

func (m *failingEndpoint) WriteBatch(out []transport.Outgoing) (int, error) {
	if d := m.stall.Swap(0); d > 0 {
		<-time.After(time.Duration(d))
	}
	if !m.failing.Load() {
		return m.Endpoint.WriteBatch(out)
	}
	for i := range out {
		out[i].Err = syscall.ENETUNREACH
	}
	return len(out), syscall.ENETUNREACH
}

func TestUnsentProbesCountAsFailed(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		d := &failingEndpoint{Endpoint: w.endpoint(1)}
		a := w.start(1, func(c *Config) { c.Transport = d })
		b := w.start(2)
		w.join(b, addr(1).String())
		w.pass(5 * time.Second)
		d.failing.Store(true)
		w.pass(5 * time.Second)
		if got := a.Stats()["trouble"]["packets_unsent"]; got == "" {
			t.Error("no unsent packet was counted")
		}
		if m, err := a.Metrics(t.Context()); err != nil || m.Cluster.Swim.ProbesUnsent == 0 {
			t.Errorf("no unsent probe was counted: %v", err)
		}
		w.wantLine(a, "[ERR] memberlist: failed to send a packet: ")
		d.failing.Store(false)
		w.pass(time.Minute)
		if got := status(a, "n2"); got != eventbus.StatusAlive {
			t.Errorf("n2 is %v after the fault", got)
		}
	})
}

func TestStalledProcessSuspectsNoMembers(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		m := &failingEndpoint{Endpoint: w.endpoint(1)}
		a := w.start(1, func(c *Config) { c.Transport = m })
		for i := 2; i <= 5; i++ {
			w.join(w.start(i), addr(1).String())
		}
		w.pass(5 * time.Second)
		m.stall.Store(int64(12 * time.Second))
		w.pass(time.Minute)
		if n := countLines(a.log, "EventMemberFailed"); n != 0 {
			t.Errorf("the suspended member reported %d others as failed, in\n%s", n, strings.Join(lines(a.log), "\n"))
		}
		for i := 2; i <= 5; i++ {
			if got := status(a, name(i)); got != eventbus.StatusAlive {
				t.Errorf("%s is %v", name(i), got)
			}
		}
	})
}

func TestDeadlineIsDeferredOnceAfterStall(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a, l, err := assemble(w.config(1).withDefaults(), w.endpoint(1))
		if err != nil {
			t.Fatal(err)
		}
		defer a.cancel()
		l.endIteration(time.Now()) // without the event loop, the test controls the timer
		w.pass(time.Minute)
		deadline := l.armed
		l.onTimer(time.Now())
		l.endIteration(time.Now())
		if want := time.Now().Add(stallGrace); !l.armed.Equal(want) {
			t.Errorf("the timer is set to %v, want %v", l.armed, want)
		}
		w.wantLine(a, "[WARN] agent: process stalled for ")
		w.pass(time.Minute)
		l.onTimer(time.Now())
		l.endIteration(time.Now())
		if at := l.cluster.NextDeadline(); at.Equal(deadline) || !l.armed.Equal(at) {
			t.Errorf("the deadline of %v is now %v and the timer set to %v", deadline, at, l.armed)
		}
		l.timer.Stop()
	})
}

func TestPortInUseError(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	bind := netip.MustParseAddrPort(taken.Addr().String())
	_, err = Start(Config{Cluster: clusterConfig("n1"), Bind: bind})
	want := "could not set up network transport: failed to obtain an address: failed to start TCP listener on \"127.0.0.1\" port " +
		taken.Addr().String()[len("127.0.0.1:"):] + ": listen tcp " + bind.String() + ": bind: address already in use"
	if err == nil || err.Error() != want {
		t.Errorf("got  %v\nwant %s", err, want)
	}
}

func TestRealSocketsOnLoopback(t *testing.T) {
	log := journal.New(journal.Options{})
	start := func(name string) *Agent {
		a, err := Start(Config{
			Cluster:  clusterConfig(name),
			Bind:     netip.MustParseAddrPort("127.0.0.1:0"),
			Envelope: envelope.Default(),
			Keyring:  testKeyring(t, 'k'),
			Log:      log,
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = a.Shutdown() })
		return a
	}
	a, b := start("n1"), start("n2")
	if n, err := b.Join(t.Context(), []string{"n1/localhost:" + strconv.Itoa(int(a.LocalAddr().Port()))}, false); n != 1 || err != nil {
		t.Fatalf("Join: %d, %v", n, err)
	}
	if got := len(b.Members()); got != 2 {
		t.Errorf("n2 knows %d members, want 2", got)
	}
	_, err := b.Join(t.Context(), []string{"127.0.0.1:1"}, false)
	if want := "1 error occurred:\n\t* failed to join 127.0.0.1:1: dial tcp 127.0.0.1:1: connect: connection refused\n\n"; err == nil || err.Error() != want {
		t.Errorf("got  %q\nwant %q", err, want)
	}
	if got := a.View().State; got != membership.StateAlive {
		t.Errorf("n1 is %v", got)
	}
}
