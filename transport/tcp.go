package transport

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Dial implements Transport. The texts of its errors are the same as in HashiCorp Serf. Refused and
// Unreachable report their causes.
func (n *Net) Dial(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(n.cfg.StreamTimeout)
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline)
		defer cancel()
	}
	to = netip.AddrPortFrom(n.packets.scoped(to.Addr().Unmap()), to.Port())
	dialer, finish := withICMP(n.dialer)
	conn, err := dialer.DialContext(ctx, "tcp", to.String())
	if err = finish(err); err == nil {
		if err = conn.SetDeadline(deadline); err == nil {
			n.stats.Add(&n.stats.StreamsDialed, 1)
			return conn, nil
		}
		conn.Close()
	}
	n.stats.Add(&n.stats.DialErrors, 1)
	return nil, err
}

// Accept implements Transport.
func (n *Net) Accept() (net.Conn, error) {
	var pause backoff
	for {
		conn, err := n.listener.AcceptTCP()
		switch {
		case err == nil:
			if s := n.admit(conn); s != nil {
				return s, nil
			}
		case n.isClosed():
			return nil, errClosed("accept")
		case errors.Is(err, os.ErrDeadlineExceeded): // set by rejectWaiting in another goroutine
		default:
			n.stats.Add(&n.stats.AcceptErrors, 1)
			n.cfg.Report(err)
			if errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) {
				n.rejectWaiting()
			}
			pause.wait(n.closed)
		}
	}
}

// SetTrusted sets a function that reports whether an address belongs to a member.
// StreamsPerSourceMax then applies to the IPv6 address of each member separately, so that another
// host in the same /64 network cannot use up its limit. Call SetTrusted before Accept.
func (n *Net) SetTrusted(trusted func(netip.Addr) bool) { n.trusted = trusted }

// source returns the key under which the limiter counts streams from addr.
func (n *Net) source(addr netip.Addr) netip.Prefix {
	if addr.Is6() && n.trusted != nil && n.trusted(addr) {
		return netip.PrefixFrom(addr.WithZone(""), addr.BitLen())
	}
	return network(addr)
}

// admit returns conn as a stream that the limiter counts. If a limit is reached, it closes conn and
// returns nil.
func (n *Net) admit(conn *net.TCPConn) *stream {
	source := n.source(RemoteAddr(conn).Addr())
	switch n.limit.admit(source) {
	case totalLimit:
		n.stats.Add(&n.stats.StreamsRefused, 1)
	case sourceLimit:
		n.stats.Add(&n.stats.StreamsRefusedSource, 1)
	default:
		s := &stream{TCPConn: conn, limit: &n.limit, source: source}
		if s.SetDeadline(time.Now().Add(n.cfg.StreamTimeout)) == nil {
			n.stats.Add(&n.stats.StreamsAccepted, 1)
			return s
		}
		s.Close()
		return nil
	}
	conn.Close()
	return nil
}

// RemoteAddr returns the address of the peer, with IPv4 addresses in 4-byte form. It returns the
// zero AddrPort if conn is not a TCP connection.
func RemoteAddr(conn net.Conn) netip.AddrPort {
	addr, ok := conn.RemoteAddr().(*net.TCPAddr)
	if !ok {
		return netip.AddrPort{}
	}
	ap := addr.AddrPort()
	return netip.AddrPortFrom(ap.Addr().Unmap(), ap.Port())
}

// stream is an accepted connection that the limiter counts until Close.
type stream struct {
	*net.TCPConn
	limit  *limiter
	source netip.Prefix
	closed atomic.Bool
}

func (s *stream) Close() error {
	err := s.TCPConn.Close()
	if !s.closed.Swap(true) {
		s.limit.release(s.source)
	}
	return err
}

const (
	// rejectMax is the maximum number of connections that rejectWaiting closes: the default length
	// of the system's accept queue.
	rejectMax = 128
	// rejectTimeout is how long rejectWaiting waits for the next connection. An accept of a queued
	// connection takes much less.
	rejectTimeout = 10 * time.Millisecond
)

// rejectWaiting closes the connections in the accept queue when no file descriptor is left, so that
// the peers do not wait until their timeout. It uses the reserved file descriptor to accept them.
func (n *Net) rejectWaiting() {
	defer n.reserve.open()
	wasHeld := n.reserve.release()
	if !wasHeld {
		return
	}
	defer n.listener.SetDeadline(time.Time{})
	for range rejectMax {
		n.listener.SetDeadline(time.Now().Add(n.rejectTimeout))
		conn, err := n.listener.AcceptTCP()
		if err != nil {
			return
		}
		conn.Close()
		n.stats.Add(&n.stats.StreamsRefused, 1)
	}
}

// reserveFD is a file descriptor that is kept open for rejectWaiting.
type reserveFD struct {
	mu     sync.Mutex
	file   *os.File
	closed bool
}

func (r *reserveFD) open() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.file == nil && !r.closed {
		r.file, _ = os.Open(os.DevNull) // after an error, rejectWaiting does nothing
	}
}

// release closes the file descriptor and reports whether it was open.
func (r *reserveFD) release() (held bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	held = r.file != nil
	if held {
		r.file.Close()
		r.file = nil
	}
	return held
}

func (r *reserveFD) close() {
	r.mu.Lock()
	r.closed = true
	r.mu.Unlock()
	r.release()
}
