package values_test

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"

	"serf/agent"
	"serf/transport"
)

// wire is the network card of a host. It records what the host sends, and can block its streams.
type wire struct {
	agent.Transport
	isBlocked atomic.Bool

	mu      sync.Mutex
	packets []byte
	streams []byte // both directions of the streams that the host has opened
}

// attach is a change for site.start. It switches compression off, which would hide sizes and texts.
func (w *wire) attach(c *agent.Config) {
	w.Transport = c.Transport
	c.Transport = w
	c.Envelope.Compression = false
}

// take returns what was recorded since the last call.
func (w *wire) take() (packets, streams []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	packets, streams = w.packets, w.streams
	w.packets, w.streams = nil, nil
	return packets, streams
}

// mentionsValues reports whether a request or an offer was sent since the last call of take.
func (w *wire) mentionsValues() bool {
	packets, streams := w.take()
	all := append(packets, streams...)
	return bytes.Contains(all, []byte("_serf_values")) || bytes.Contains(all, []byte("ValueSum"))
}

func (w *wire) record(to *[]byte, b []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	*to = append(*to, b...)
}

func (w *wire) WriteBatch(out []transport.Outgoing) (int, error) {
	for _, p := range out {
		w.record(&w.packets, p.Data)
	}
	return w.Transport.WriteBatch(out)
}

func (w *wire) Dial(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	if w.isBlocked.Load() {
		return nil, errors.New("blocked by the firewall")
	}
	conn, err := w.Transport.Dial(ctx, to)
	if err != nil {
		return nil, err
	}
	return recordedConn{conn, w}, nil
}

func (w *wire) Accept() (net.Conn, error) {
	for {
		conn, err := w.Transport.Accept()
		if err != nil || !w.isBlocked.Load() {
			return conn, err
		}
		_ = conn.Close()
	}
}

type recordedConn struct {
	net.Conn
	wire *wire
}

func (c recordedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.wire.record(&c.wire.streams, p[:n])
	return n, err
}

func (c recordedConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.wire.record(&c.wire.streams, p[:n])
	return n, err
}
