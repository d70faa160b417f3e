package memnet

import (
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
)

// conn is one end of a stream. It implements net.Conn and CloseWrite.
type conn struct {
	in, out       *direction
	local, remote netip.AddrPort
	once          sync.Once
	onClose       func() // may be nil; set before Accept returns the stream
}

var _ net.Conn = (*conn)(nil)

// newPair returns the two ends of a stream between the endpoints from and to. source is the local
// address of the dialed end.
func newPair(n *Network, source, from, to netip.AddrPort) (dialed, accepted *conn) {
	there := newDirection(func() (time.Duration, bool) { return n.path(from, to) })
	back := newDirection(func() (time.Duration, bool) { return n.path(to, from) })
	dialed = &conn{in: back, out: there, local: source, remote: to}
	accepted = &conn{in: there, out: back, local: to, remote: source}
	return dialed, accepted
}

func (c *conn) Read(p []byte) (int, error) {
	n, err := c.in.read(p)
	if err != nil && err != io.EOF {
		err = opError("read", c.remote, err)
	}
	return n, err
}

func (c *conn) Write(p []byte) (int, error) {
	n, err := c.out.write(p)
	if err != nil {
		err = opError("write", c.remote, err)
	}
	return n, err
}

// CloseWrite ends the stream in this direction.
func (c *conn) CloseWrite() error {
	c.out.finish()
	return nil
}

// Close closes both directions. The peer can still read the data in flight. As with TCP, its next
// write succeeds, but the data is lost. Writes fail after the reset for it has arrived.
func (c *conn) Close() error {
	c.once.Do(func() {
		c.out.finish()
		c.out.closeWriter()
		c.in.closeReader()
		if c.onClose != nil {
			c.onClose()
		}
	})
	return nil
}

func (c *conn) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(c.local) }
func (c *conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.remote) }

func (c *conn) SetDeadline(t time.Time) error {
	c.in.readDeadline.set(t)
	c.out.writeDeadline.set(t)
	return nil
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.readDeadline.set(t)
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.out.writeDeadline.set(t)
	return nil
}

// chunk is the data of one write. An empty chunk is the end of the stream.
type chunk struct {
	at   time.Time
	data []byte
}

// direction is one direction of a stream.
type direction struct {
	path                        func() (latency time.Duration, cut bool)
	readDeadline, writeDeadline *deadline
	wakeReader, wakeWriter      chan struct{}

	mu           sync.Mutex
	chunks       []chunk
	bytes        int       // written and not read yet
	last         time.Time // arrival of the last chunk; later ones must not overtake it
	stalled      bool      // data was lost in a partition, so nothing arrives any more
	finished     bool      // the end has been written
	readerClosed bool
	reset        bool      // the closed reader has replied to a write with a reset
	resetAt      time.Time // when the reset arrives at the writer
	writerClosed bool
}

func newDirection(path func() (time.Duration, bool)) *direction {
	return &direction{
		path:          path,
		readDeadline:  newDeadline(),
		writeDeadline: newDeadline(),
		wakeReader:    make(chan struct{}, 1),
		wakeWriter:    make(chan struct{}, 1),
	}
}

func (d *direction) read(p []byte) (int, error) {
	for {
		left, changed := d.readDeadline.left()
		n, next, err := d.tryRead(p, left == 0)
		if n > 0 || err != nil || len(p) == 0 {
			return n, err
		}
		wait(d.wakeReader, changed, sooner(next, left))
	}
}

// tryRead reads the data that has arrived. It also returns the time until the next data arrives, or
// a negative time if there is none.
func (d *direction) tryRead(p []byte, expired bool) (n int, next time.Duration, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.readerClosed:
		notify(d.wakeReader) // for other readers
		return 0, 0, net.ErrClosed
	case expired:
		return 0, 0, os.ErrDeadlineExceeded
	}
	for len(d.chunks) > 0 && n < len(p) {
		c := &d.chunks[0]
		if left := time.Until(c.at); left > 0 {
			return n, left, nil
		}
		if len(c.data) == 0 {
			if n == 0 {
				err = io.EOF
			}
			return n, -1, err
		}
		k := copy(p[n:], c.data)
		n += k
		c.data = c.data[k:]
		if len(c.data) == 0 {
			d.chunks = d.chunks[1:]
		}
		d.bytes -= k
		notify(d.wakeWriter)
	}
	return n, -1, nil
}

func (d *direction) write(p []byte) (n int, err error) {
	for {
		left, changed := d.writeDeadline.left()
		k, err := d.tryWrite(p[n:], left == 0)
		n += k
		if err != nil || n == len(p) {
			return n, err
		}
		wait(d.wakeWriter, changed, left)
	}
}

// tryWrite writes as much of p as fits into the window.
func (d *direction) tryWrite(p []byte, expired bool) (int, error) {
	latency, cut := d.path()
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.writerClosed:
		notify(d.wakeWriter)
		return 0, net.ErrClosed
	case expired:
		return 0, os.ErrDeadlineExceeded
	case d.finished:
		return 0, syscall.EPIPE
	case d.reset && !time.Now().Before(d.resetAt):
		notify(d.wakeWriter)
		return 0, syscall.ECONNRESET
	case d.readerClosed:
		if !d.reset && !cut {
			d.reset, d.resetAt = true, time.Now().Add(2*latency)
		}
		return len(p), nil
	}
	k := min(len(p), StreamWindow-d.bytes)
	if k > 0 {
		d.bytes += k
		d.append(latency, cut, append([]byte(nil), p[:k]...))
	}
	return k, nil
}

// finish writes the end of the stream.
func (d *direction) finish() {
	latency, cut := d.path()
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.finished {
		d.finished = true
		d.append(latency, cut, nil)
	}
}

// append adds a chunk after the others.
func (d *direction) append(latency time.Duration, cut bool, data []byte) {
	d.stalled = d.stalled || cut
	if d.stalled {
		return // d.bytes includes the data, so the window fills up as with a hung peer
	}
	at := time.Now().Add(latency)
	if at.Before(d.last) {
		at = d.last
	}
	d.last = at
	d.chunks = append(d.chunks, chunk{at: at, data: data})
	notify(d.wakeReader)
}

func (d *direction) closeReader() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.readerClosed = true
	d.chunks = nil
	notify(d.wakeReader)
	notify(d.wakeWriter)
}

func (d *direction) closeWriter() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.writerClosed = true
	notify(d.wakeWriter)
}

// deadline is a deadline that can change while a goroutine waits for it.
type deadline struct {
	mu      sync.Mutex
	at      time.Time     // zero means no deadline
	changed chan struct{} // closed when at changes
}

func newDeadline() *deadline { return &deadline{changed: make(chan struct{})} }

// set changes the deadline to t. The zero time removes it.
func (d *deadline) set(t time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.at = t
	close(d.changed)
	d.changed = make(chan struct{})
}

// left returns the time until the deadline, which is 0 after it has passed and negative if there is
// none. It also returns a channel that is closed when the deadline changes.
func (d *deadline) left() (time.Duration, <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.at.IsZero() {
		return -1, d.changed
	}
	return max(time.Until(d.at), 0), d.changed
}

// sooner returns the shorter of two timeouts. A negative one means no timeout.
func sooner(a, b time.Duration) time.Duration {
	if a < 0 || (b >= 0 && b < a) {
		return b
	}
	return a
}
