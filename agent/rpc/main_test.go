package rpc

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"serf/eventbus"
	"serf/sim/testutil"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// startServer serves backend on a loopback port until the test ends.
func startServer(t testing.TB, backend Backend, cfg ServerConfig) (s *Server, addr string) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return serve(t, ln, backend, cfg), ln.Addr().String()
}

// serve serves backend to the clients of ln until the test ends.
func serve(t testing.TB, ln net.Listener, backend Backend, cfg ServerConfig) *Server {
	t.Helper()
	for _, timeout := range []*time.Duration{&cfg.LoginTimeout, &cfg.RequestTimeout, &cfg.WriteTimeout} {
		setDefault(timeout, hangTimeout)
	}
	s := NewServer(backend, cfg)
	served := make(chan error, 1)
	go func() { served <- s.Serve(ln) }()
	t.Cleanup(func() {
		_ = s.Close()
		if err := <-served; err != nil {
			t.Errorf("Serve after Close: got %v, want nil", err)
		}
	})
	return s
}

// hangTimeout ends tests that wait for something that never arrives. No other test reaches it, even
// on a busy machine.
const hangTimeout = testutil.HangTimeout

func dialRaw(t testing.TB, addr string) *net.TCPConn {
	t.Helper()
	nc, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nc.Close() })
	_ = nc.SetDeadline(time.Now().Add(hangTimeout))
	return nc.(*net.TCPConn)
}

func dialClient(t testing.TB, addr, key string) *Client {
	t.Helper()
	c, err := Dial(t.Context(), Options{Addr: addr, AuthKey: key, Timeout: hangTimeout})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// manyMembers returns n members with typical names and tags.
func manyMembers(n int) []*eventbus.Member {
	members := make([]*eventbus.Member, n)
	for i := range members {
		ip := netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)})
		members[i] = &eventbus.Member{
			Name:     "node-" + ip.String(),
			Addr:     netip.AddrPortFrom(ip, 7946),
			Tags:     map[string]string{"role": "web", "dc": "east", "build": "1.2.3"},
			Status:   eventbus.StatusAlive,
			Versions: eventbus.Versions{1, 5, 2, 2, 5, 5},
		}
	}
	return members
}

// pipeListener is a listener whose Accept can fail.
type pipeListener struct {
	*testutil.PipeListener
	failed atomic.Int32 // number of calls of Accept that still fail
}

func newPipeListener() *pipeListener { return &pipeListener{PipeListener: testutil.NewPipeListener()} }

var errAccept = errors.New("too many open files")

func (l *pipeListener) Accept() (net.Conn, error) {
	if l.failed.Add(-1) >= 0 {
		return nil, errAccept
	}
	return l.PipeListener.Accept()
}

// readAll reads until the peer closes.
func readAll(t testing.TB, r io.Reader) []byte {
	t.Helper()
	b, err := io.ReadAll(r)
	if err != nil {
		t.Fatalf("reading until the server closes: %v", err)
	}
	return b
}
