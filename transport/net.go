package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"
)

// Defaults and limits of a Net.
const (
	// StreamTimeout is the default deadline of a stream. HashiCorp Serf uses the same.
	StreamTimeout = 10 * time.Second

	// StreamsMax is the default maximum number of accepted streams that are open concurrently.
	// Streams usually last milliseconds, and HashiCorp Serf serves at most 127 state exchanges
	// concurrently. 512 streams use 512 file descriptors, and at most 64 KiB each until they have
	// sent something valid.
	StreamsMax = 512

	// StreamsPerSourceMax is the default maximum for one IPv4 address or one IPv6 /64 network. It
	// allows many members behind one address, with NAT or on one host. As it is a quarter of
	// StreamsMax, a single hostile host cannot block the others.
	StreamsPerSourceMax = 128

	// ReceiveBufferBytes is the default size of the socket receive buffer. It stores a burst of
	// 1,400 packets while the reader is busy.
	ReceiveBufferBytes = 2 << 20

	// sendBufferBytes is the requested size of the socket send buffer. Linux limits it to 416 KiB
	// by default. Packets to an unreachable host of the same network fill at most half of that.
	sendBufferBytes = 1 << 20

	// bindAttempts is the maximum number of attempts to find a port that is free for both TCP and
	// UDP.
	bindAttempts = 10
)

// Config configures Listen. All fields except Bind have a default, which is the constant with the
// same name.
type Config struct {
	// Bind is the address of both sockets. With port 0, the system selects a port that is free for
	// both. An unspecified address listens on all interfaces, for IPv4 and IPv6 if the system
	// supports it.
	Bind netip.AddrPort

	StreamTimeout       time.Duration // initial deadline of each stream
	StreamsMax          int           // maximum number of accepted streams that are open
	StreamsPerSourceMax int           // maximum for each source address; see SetTrusted
	ReceiveBufferBytes  int           // requested size of the socket receive buffer

	// Report, if not nil, is called with temporary errors, after which ReadBatch and Accept retry.
	// It must not block, and should limit the rate of log lines.
	Report func(err error)
}

func (c Config) withDefaults() Config {
	setDefault(&c.StreamTimeout, StreamTimeout)
	setDefault(&c.StreamsMax, StreamsMax)
	setDefault(&c.StreamsPerSourceMax, StreamsPerSourceMax)
	setDefault(&c.ReceiveBufferBytes, ReceiveBufferBytes)
	if c.Report == nil {
		c.Report = func(error) {}
	}
	return c
}

func setDefault[T int | time.Duration](p *T, value T) {
	if *p <= 0 {
		*p = value
	}
}

// Net is a Transport that uses sockets. It is safe for concurrent use.
type Net struct {
	cfg      Config
	local    netip.AddrPort
	packets  packetConn
	listener *net.TCPListener
	dialer   net.Dialer
	limit    limiter
	trusted  func(netip.Addr) bool // see SetTrusted; may be nil
	reserve  reserveFD
	stats    Counters
	buffer   uint64 // Stats.ReceiveBufferBytes

	rejectTimeout time.Duration // the constant, except in tests

	closeOnce sync.Once
	closed    chan struct{}
}

var _ Transport = (*Net)(nil)

// Listen opens a UDP and a TCP socket. The text of its error is the same as in HashiCorp Serf.
func Listen(cfg Config) (*Net, error) {
	n := &Net{cfg: cfg.withDefaults(), rejectTimeout: rejectTimeout, closed: make(chan struct{})}
	n.dialer.KeepAlive = -1
	n.limit = newLimiter(n.cfg.StreamsMax, n.cfg.StreamsPerSourceMax)
	if err := n.bind(); err != nil {
		return nil, fmt.Errorf("could not set up network transport: failed to obtain an address: %w", err)
	}
	n.reserve.open()
	return n, nil
}

// bind opens both sockets. If the system selects the port, bind retries when the port is not free
// for both.
func (n *Net) bind() error {
	if !n.cfg.Bind.IsValid() {
		return errors.New("no bind address")
	}
	attempts := 1
	if n.cfg.Bind.Port() == 0 {
		attempts = bindAttempts
	}
	var err error
	for range attempts {
		if err = n.bindOnce(); err == nil {
			return nil
		}
	}
	return err
}

// bindOnce opens the listener, and the packet socket on the same port.
func (n *Net) bindOnce() error {
	// The network is "tcp" and not "tcp4", because its name is part of the error text.
	addr := n.cfg.Bind.Addr().Unmap()
	lc := net.ListenConfig{KeepAlive: -1}
	lc.SetMultipathTCP(false)
	l, err := lc.Listen(context.Background(), "tcp", netip.AddrPortFrom(addr, n.cfg.Bind.Port()).String())
	if err != nil {
		return fmt.Errorf("failed to start TCP listener on %q port %d: %w", addr.String(), n.cfg.Bind.Port(), err)
	}
	listener := l.(*net.TCPListener)
	local := netip.AddrPortFrom(addr, listener.Addr().(*net.TCPAddr).AddrPort().Port())
	if err := n.bindPackets(local); err != nil {
		listener.Close()
		return fmt.Errorf("failed to start UDP listener on %q port %d: %w", addr.String(), local.Port(), err)
	}
	n.listener, n.local = listener, local
	return nil
}

func (n *Net) bindPackets(local netip.AddrPort) error {
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(local))
	if err != nil {
		return err
	}
	growBuffer(conn.SetReadBuffer, n.cfg.ReceiveBufferBytes)
	growBuffer(conn.SetWriteBuffer, sendBufferBytes)
	n.packets, err = newPacketConn(conn, &n.stats)
	if err != nil {
		conn.Close()
		return err
	}
	n.buffer = receiveBuffer(conn)
	return nil
}

// growBuffer requests a buffer of size bytes, and half of that after each failure.
func growBuffer(set func(bytes int) error, size int) {
	for ; size > 0; size /= 2 {
		if set(size) == nil {
			return
		}
	}
}

// LocalAddr implements Transport.
func (n *Net) LocalAddr() netip.AddrPort { return n.local }

// Stats implements Transport.
func (n *Net) Stats() Stats {
	s := n.stats.Snapshot()
	s.StreamsOpen = n.limit.open()
	s.ReceiveBufferBytes = n.buffer
	s.PacketsDropped = n.packets.dropped()
	return s
}

// Close implements Transport. It closes n.closed first, so that ReadBatch and Accept return instead
// of retrying.
func (n *Net) Close() error {
	var err error
	n.closeOnce.Do(func() {
		close(n.closed)
		err = errors.Join(n.listener.Close(), n.packets.close())
		n.reserve.close()
	})
	return err
}

// errClosed returns the error of ReadBatch and Accept after Close.
func errClosed(op string) error { return fmt.Errorf("transport: %s: %w", op, net.ErrClosed) }

func (n *Net) isClosed() bool {
	select {
	case <-n.closed:
		return true
	default:
		return false
	}
}

// Delays after a failed accept or read. They double with each consecutive failure, so that a
// permanent one does not use the CPU.
const (
	backoffMin = 5 * time.Millisecond
	backoffMax = time.Second
)

// backoff is the delay after consecutive failures. The zero backoff is ready to use.
type backoff struct{ last time.Duration }

// next returns the next delay.
func (b *backoff) next() time.Duration {
	b.last = min(max(2*b.last, backoffMin), backoffMax)
	return b.last
}

// wait waits for the next delay, or until done is closed.
func (b *backoff) wait(done <-chan struct{}) {
	select {
	case <-time.After(b.next()):
	case <-done:
	}
}
