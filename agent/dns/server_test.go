package dns

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"serf/agent"
	"serf/agent/internal/control"
	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
)

// start starts a server on a free port of host.
func start(t *testing.T, host string, view func() *membership.View) *Server {
	t.Helper()
	return startWith(t, host, Config{RatedView: trusted(view)})
}

// trusted rates each result of view as free of doubt.
func trusted(view func() *membership.View) func() agent.RatedView {
	return func() agent.RatedView { return agent.RatedView{View: view()} }
}

func startWith(t *testing.T, host string, cfg Config) (s *Server) {
	t.Helper()
	cfg.Addr, cfg.Domain, cfg.TTL = net.JoinHostPort(host, "0"), "Serf.internal", time.Second
	testutil.Eventually(t, "a port is free for both UDP and TCP", func() bool {
		var err error
		s, err = Listen(cfg)
		return err == nil
	})
	t.Cleanup(s.Close)
	return s
}

// viewOf returns a function that returns a view of members.
func viewOf(generation uint64, members ...*eventbus.Member) func() *membership.View {
	return func() *membership.View {
		return &membership.View{Generation: generation, Local: members[0], Members: members}
	}
}

// lookup asks the server at an address for a name.
func lookup(t *testing.T, network, addr, name string) ([]string, error) {
	t.Helper()
	r := &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, addr)
	}}
	return r.LookupHost(t.Context(), name)
}

func TestResponsesAreCountedByCode(t *testing.T) {
	s := start(t, "127.0.0.1", viewOf(0, testMembers...))
	for _, name := range []string{"web1.node.serf.internal.", "none.node.serf.internal.", "example.com."} {
		_, _ = lookup(t, "tcp", s.Addr().String(), name)
	}
	counts := map[string]uint64{}
	s.EachResponseCode(func(code string, n uint64) { counts[code] = n })
	for code, want := range map[string]bool{
		"noerror": true, "nxdomain": true, "refused": true, "formerr": false, "other": false,
	} {
		if n, known := counts[code]; !known || n > 0 != want {
			t.Errorf("%s: got the counts %v", code, counts)
		}
	}
}

func TestServerFollowsMembers(t *testing.T) {
	var view atomic.Pointer[membership.View]
	view.Store(viewOf(0, testMembers...)())
	addr := start(t, "127.0.0.1", view.Load).Addr().String()
	for _, network := range []string{"udp", "tcp"} {
		for _, members := range [][]*eventbus.Member{testMembers, testMembers[:1]} {
			view.Store(viewOf(view.Load().Generation+1, members...)())
			testutil.Eventually(t, network+": the answer is up to date", func() bool {
				got, err := lookup(t, network, addr, "down.node.serf.internal.")
				if len(members) == 1 {
					var missing *net.DNSError
					return errors.As(err, &missing) && missing.IsNotFound
				}
				return len(got) == 1 && got[0] == "10.0.0.4"
			})
		}
	}
}

func TestManyClientsPipelineRequestsOverTCP(t *testing.T) {
	const clients, requests = 20, 150
	s := start(t, "127.0.0.1", viewOf(0, testMembers...))
	question := message(t, "web1.node.serf.internal.", dnsmessage.TypeA, nil)
	question = append(binary.BigEndian.AppendUint16(nil, uint16(len(question))), question...)
	var conns []net.Conn
	for range clients {
		conn, err := net.Dial("tcp", s.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := conn.Write(bytes.Repeat(question, requests)); err != nil {
			t.Fatal(err)
		}
		conns = append(conns, conn)
	}
	for i, conn := range conns {
		for n := range requests {
			var size uint16
			err := binary.Read(conn, binary.BigEndian, &size)
			if _, rest := io.CopyN(io.Discard, conn, int64(size)); err != nil || rest != nil {
				t.Fatalf("client %d, response %d: %v, %v", i, n, err, rest)
			}
		}
	}
}

func TestRequestsAreLimited(t *testing.T) {
	l := limiter{sourceMax: rateLimitDefault}
	now := time.Unix(1, 0)
	count := func(from string, n int) (verdicts [3]int) {
		for range n {
			verdicts[l.take(now, control.Source(netip.MustParseAddr(from), netip.MustParseAddr("192.0.2.9")))]++
		}
		return verdicts
	}
	for _, c := range []struct {
		from string
		want [3]int
	}{
		{"192.0.2.1", [3]int{200, 5000, 14800}},
		{"192.0.2.2", [3]int{200, 0, 19800}},
		{"127.0.0.1", [3]int{20000, 0, 0}},
		{"192.0.2.9", [3]int{20000, 0, 0}}, // the address of this host
	} {
		if got := count(c.from, 20000); got != c.want {
			t.Errorf("requests of %s: got %v, want %v", c.from, got, c.want)
		}
	}
	now = now.Add(time.Second)
	if got, want := count("192.0.2.1", 100), [3]int{100, 0, 0}; got != want {
		t.Errorf("requests in the next second: got %v, want %v", got, want)
	}
}

func TestInvalidSettingsAreReported(t *testing.T) {
	for _, c := range []Config{
		{Addr: ":0", Domain: ""}, {Addr: ":0", Domain: "a b"}, {Addr: ":0", Domain: strings.Repeat("a.", 101) + "b"},
		{Addr: ":0", Domain: "serf.internal", TTL: -1}, {Addr: ":0", Domain: "serf.internal", TTL: 2 * time.Hour},
		{Addr: "7353:7353", Domain: "serf.internal"}, {Addr: ":0", Domain: "serf.internal", RateLimit: -1},
		{Addr: "127.0.0.1", Domain: "serf.internal"}, {Addr: "127.0.0.1:dns", Domain: "serf.internal"},
	} {
		if c.Check() == nil {
			t.Errorf("%+v: got no error", c)
		}
	}
	if err := (Config{Addr: "127.0.0.1:7353", Domain: "serf.internal."}).Check(); err != nil {
		t.Error(err)
	}
}
