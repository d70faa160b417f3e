package link

import (
	"errors"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"serf/swim"
	"serf/transport"
	"serf/transport/memnet"
)

// pace describes a slow peer. It writes each message in pieces, one a second.
type pace struct {
	pieces     int
	hangsAfter int // pieces
}

// slowTransport accepts streams that write at a pace.
type slowTransport struct {
	transport.Transport
	pace
}

func (s slowTransport) Accept() (net.Conn, error) {
	c, err := s.Transport.Accept()
	return slowConn{c, s.pace}, err
}

type slowConn struct {
	net.Conn
	pace
}

func (c slowConn) Write(b []byte) (n int, err error) {
	for piece := 1; piece <= c.pieces && err == nil; piece++ {
		if piece > c.hangsAfter {
			time.Sleep(time.Minute)
		}
		time.Sleep(time.Second)
		var written int
		written, err = c.Conn.Write(b[n : len(b)*piece/c.pieces])
		n += written
	}
	return n, err
}

func TestJoinOutlastsTheTimeoutWhileItsReplyArrives(t *testing.T) {
	for _, test := range []struct {
		name     string
		join     bool
		pace     pace
		timesOut bool
		after    time.Duration
	}{
		{"slow join", true, pace{29, 29}, false, 29 * time.Second},
		{"too slow join", true, pace{40, 40}, true, 30 * time.Second},
		{"no reply", true, pace{20, 0}, true, 10 * time.Second},
		{"half a reply", true, pace{8, 4}, true, 14 * time.Second},
		{"periodic push/pull", false, pace{12, 12}, true, 10 * time.Second},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := &pair{t: t, net: memnet.New(memnet.Config{})}
				p.server, p.client = p.newLink(1), p.newLink(2)
				p.server.cfg.Transport = slowTransport{p.server.cfg.Transport, test.pace}
				go p.server.AcceptStreams(func(r *Request) { r.Reply(r.State, nil) })
				start := time.Now()
				err := p.exchange(Dial{State: &swim.State{Join: test.join}})
				if took := time.Since(start); took != test.after || (err != nil) != test.timesOut ||
					(err != nil && !errors.Is(err, os.ErrDeadlineExceeded)) {
					t.Errorf("got %v after %v, want the end after %v, timeout: %v", err, took, test.after, test.timesOut)
				}
				time.Sleep(time.Minute) // until the peer has ended
			})
		})
	}
}
