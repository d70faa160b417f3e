package telemetry

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"serf/agent"
	"serf/agent/journal"
)

const (
	// queueBytesMax limits the queue of a sink. An idle agent produces a few KiB in 10 s.
	queueBytesMax = 256 << 10
	// datagramBytesMax limits a datagram, so that it fits an Ethernet frame.
	datagramBytesMax = 1400
	dialTimeout      = 5 * time.Second
	writeTimeout     = 5 * time.Second
	backoffMin       = time.Second
	backoffMax       = time.Minute
	// nameDialTimeout replaces dialTimeout for host names. A resolver needs 5 s for each search
	// domain if its first name server is down.
	nameDialTimeout = 2 * time.Minute
	// refusalWait is the time of sending without an error after which a server counts as available.
	// The refusal of another host needs a round trip, and Linux sends only about one a second.
	refusalWait = 10 * time.Second
	// unrefusedBatchesMin is the number of batches that must also have caused no error. An idle
	// agent may send only one within refusalWait, and its refusal can be lost.
	unrefusedBatchesMin = 4
)

// checkAddr fails if addr is not host:port. An empty host is this one.
func checkAddr(addr string) error {
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		return err
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return fmt.Errorf("address %s: port %q is not a number from 1 to 65535", addr, port)
	}
	return nil
}

// sink sends lines to one server.
type sink struct {
	name, network, addr string
	log                 *journal.Journal
	dial                func(ctx context.Context, network, addr string) (net.Conn, error)
	dropped             atomic.Uint64 // lines

	backoff     time.Duration // before the next attempt to connect; used only by run
	errorLogged bool          // the failure was logged; used only by run
	dialFailed  bool          // in the last attempt; used only by run

	ready  chan struct{} // holds a token if the queue may not be empty
	ending chan struct{} // closed by finish: send the queue, without retries
	ended  chan struct{} // closed when run has returned

	mu    sync.Mutex
	queue [][]byte // batches of whole lines
	bytes int      // in queue
}

func newSink(name, network, addr string, log *journal.Journal) *sink {
	return &sink{name: name, network: network, addr: addr, log: log, dial: agent.Dial,
		ready: make(chan struct{}, 1), ending: make(chan struct{}), ended: make(chan struct{})}
}

// put queues a batch and drops the oldest ones if the queue is full. It does not block.
func (s *sink) put(batch []byte) {
	s.mu.Lock()
	s.queue = append(s.queue, batch)
	s.bytes += len(batch)
	for s.bytes > queueBytesMax {
		s.drop(s.queue[0])
		s.bytes -= len(s.queue[0])
		s.queue = s.queue[1:]
	}
	s.mu.Unlock()
	select {
	case s.ready <- struct{}{}:
	default:
	}
}

func (s *sink) drop(batch []byte) { s.dropped.Add(uint64(bytes.Count(batch, []byte{'\n'}))) }

// take removes and returns the oldest batch, or nil.
func (s *sink) take() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.queue) == 0 {
		return nil
	}
	batch := s.queue[0]
	s.queue = s.queue[1:]
	s.bytes -= len(batch)
	return batch
}

// requeue puts back a batch of which nothing was sent.
func (s *sink) requeue(batch []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queue = append([][]byte{batch}, s.queue...)
	s.bytes += len(batch)
}

// finish makes run return when the queue is empty, or at the first error.
func (s *sink) finish() { close(s.ending) }

// run sends queued batches until ctx ends.
func (s *sink) run(ctx context.Context) {
	defer close(s.ended)
	s.backoff = backoffMin
	for {
		err := s.serve(ctx)
		if ctx.Err() != nil || err == nil {
			return
		}
		if !s.errorLogged {
			s.log.Printf(journal.Warn, "agent", "%s sink %s failed, retrying: %v", s.name, s.addr, err)
			s.errorLogged = true
		}
		select {
		case <-time.After(s.backoff):
		case <-s.ending:
			return
		case <-ctx.Done():
			return
		}
		s.backoff = min(2*s.backoff, backoffMax)
	}
}

// serve connects and sends until an error. It returns nil if ctx has ended or finish was called.
func (s *sink) serve(ctx context.Context) error {
	timeout := dialTimeout
	if _, err := netip.ParseAddrPort(s.addr); err != nil {
		timeout = nameDialTimeout
	}
	dialing, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn, err := s.dial(dialing, s.network, s.addr)
	// A connection proves a recovery only if connecting has failed before. UDP always connects, and
	// so does a proxy whose server is down.
	isProven := s.network == "tcp" && s.dialFailed
	s.dialFailed = err != nil
	if err != nil {
		return err
	}
	// Only closing conn ends the goroutine of watch, so that precedes the wait for it.
	gone := make(chan struct{})
	defer func() {
		_ = conn.Close()
		<-gone
	}()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	lost := make(chan error, 1)
	go func() { // detects a closed connection before the next batch
		defer close(gone)
		lost <- watch(conn)
	}()
	var firstSent time.Time
	for sent := 0; ; {
		if batch := s.take(); batch != nil {
			firstSent = cmp.Or(firstSent, time.Now())
			// Without a proof, the server is available only after a time without a refusal.
			connected := isProven || (sent >= unrefusedBatchesMin && time.Since(firstSent) > refusalWait)
			if err := s.send(conn, batch, connected); err != nil {
				return err
			}
			sent++
			continue
		}
		select {
		case <-s.ready:
		case err := <-lost:
			return err
		case <-s.ending:
			return nil
		case <-ctx.Done():
			return nil
		}
	}
}

// send writes a batch. It requeues the batch only if nothing was sent: a counter that is sent twice
// would be wrong.
//
// connected reports that a successful write proves the recovery of the server.
func (s *sink) send(conn net.Conn, batch []byte, connected bool) error {
	n, err := s.write(conn, batch)
	switch {
	case err != nil && n == 0:
		s.requeue(batch)
	case err != nil:
		s.drop(batch[n:])
	case s.errorLogged && connected:
		s.log.Printf(journal.Info, "agent", "%s sink %s is available again", s.name, s.addr)
		s.errorLogged = false
		fallthrough
	default:
		s.backoff = backoffMin
	}
	return err
}

// watch waits until the connection ends and returns the reason. Data from the sink is ignored.
func watch(conn net.Conn) error {
	_, err := io.Copy(io.Discard, conn)
	if err == nil {
		return errors.New("connection closed by peer")
	}
	return err
}

// write sends a batch, over UDP in datagrams of whole lines. It returns how many bytes were sent.
func (s *sink) write(conn net.Conn, batch []byte) (sent int, err error) {
	_ = conn.SetWriteDeadline(time.Now().Add(writeTimeout))
	if s.network == "tcp" {
		return conn.Write(batch)
	}
	for sent < len(batch) {
		end := datagramEnd(batch[sent:])
		if _, err := conn.Write(batch[sent : sent+end]); err != nil {
			return sent, err
		}
		sent += end
	}
	return sent, nil
}

// datagramEnd returns the length of the first datagram: as many whole lines as fit, at least one.
func datagramEnd(lines []byte) int {
	if len(lines) <= datagramBytesMax {
		return len(lines)
	}
	if end := bytes.LastIndexByte(lines[:datagramBytesMax], '\n'); end >= 0 {
		return end + 1
	}
	return bytes.IndexByte(lines, '\n') + 1
}
