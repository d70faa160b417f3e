package agent

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"serf/transport"
)

// slowStreams is a transport on whose streams the first bytes arrive late.
type slowStreams struct {
	transport.Transport
	delay time.Duration
}

func (s slowStreams) Dial(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	return s.wrap(s.Transport.Dial(ctx, to))
}

func (s slowStreams) Accept() (net.Conn, error) { return s.wrap(s.Transport.Accept()) }

func (s slowStreams) wrap(c net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	return slowConn{c, sync.OnceFunc(func() { time.Sleep(s.delay) })}, nil
}

type slowConn struct {
	net.Conn
	wait func()
}

func (c slowConn) Read(p []byte) (int, error) {
	c.wait()
	return c.Conn.Read(p)
}

// The state that contains the event arrives 3 s after its age was calculated.
func TestSlowPushPullMakesNoEventNew(t *testing.T) {
	for _, dials := range []bool{true, false} {
		withWorld(t, func(t *testing.T, w *world) {
			peer := w.start(1)
			send := func(name string) {
				if err := peer.UserEvent(t.Context(), name, nil, false); err != nil {
					t.Fatal(err)
				}
			}
			send("before")
			w.pass(time.Second)
			a := w.start(2, func(c *Config) {
				c.Cluster.IgnoreMissed, c.Transport = true, slowStreams{w.endpoint(2), 3 * time.Second}
			})
			from, to := peer, addr(2)
			if dials {
				from, to = a, addr(1)
			}
			if _, err := from.Join(t.Context(), []string{to.String()}, false); err != nil {
				t.Fatal(err)
			}
			send("after")
			w.pass(20 * time.Second)
			if before, after := countLines(a.log, "user-event: before"), countLines(a.log, "user-event: after"); before != 0 || after != 1 {
				t.Errorf("new agent dials: %v: it ran the earlier event %d times and the later one %d times", dials, before, after)
			}
		})
	}
}
