package discover

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"time"

	"serf/agent/journal"
)

const (
	// answersPerSecondMax limits the responses that queries can cause. A network of 10,000 agents
	// sends 170 queries per second.
	answersPerSecondMax = 500
	// readRetryDelay is the delay after a failed read.
	readRetryDelay = 100 * time.Millisecond
	// answerDelayMin and answerDelayMax limit the random delay of a response, so that not all
	// agents of a network respond at the same time. RFC 6762 §6.
	answerDelayMin = 20 * time.Millisecond
	answerDelayMax = 120 * time.Millisecond
	// multicastInterval is the minimum time between two equal multicast responses. RFC 6762 §6.
	multicastInterval = time.Second
)

// listener receives the queries of one address family.
type listener struct {
	family family
	failed bool // the last attempt to use the family failed; used only by the poller

	mu     sync.Mutex
	conns  map[int]*net.UDPConn // by the index of the interface
	closed bool
}

// refresh opens a socket on each of the interfaces, or joins the group again with an open one, and
// closes those of other interfaces. It fails if no socket is open afterwards.
func (d *Discovery) refresh(l *listener, interfaces []net.Interface) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return net.ErrClosed
	}
	conns := make(map[int]*net.UDPConn, len(interfaces))
	var errs []error
	for i := range interfaces {
		on := &interfaces[i]
		c := l.conns[on.Index]
		// rejoin fails after an interface was replaced often: a socket can join only 20 groups.
		if c == nil || l.family.rejoin(c, on) != nil {
			fresh, err := l.family.listen(on)
			if err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", on.Name, err))
				continue
			}
			c = fresh
			d.wg.Go(func() { d.respond(fresh, l.family) })
		}
		conns[on.Index] = c
	}
	for index, c := range l.conns {
		if conns[index] != c {
			_ = c.Close()
		}
	}
	l.conns = conns
	if len(conns) == 0 {
		return errors.Join(errs...)
	}
	return nil
}

// close sends goodbye and closes the sockets.
func (l *listener) close(goodbye []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	for _, c := range l.conns {
		_, _ = c.WriteToUDPAddrPort(goodbye, l.family.group) // if it is lost, the record expires
		_ = c.Close()
	}
}

// respond responds to the queries on c until it is closed.
func (d *Discovery) respond(c *net.UDPConn, f family) {
	buf := make([]byte, messageBytesMax)
	var last []byte // multicast response
	var lastAt time.Time
	for {
		n, from, err := c.ReadFromUDPAddrPort(buf)
		now := time.Now()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			d.log.PrintfLimited("mdns read", journal.Warn, component, "Failed to read a query: %v", err)
			d.pause(readRetryDelay)
			continue
		}
		answer, toAll := d.announced().answer(buf[:n], from.Port())
		isRepeated := toAll && bytes.Equal(answer, last) && now.Sub(lastAt) < multicastInterval
		if answer == nil || isRepeated {
			continue
		}
		allowed := d.limit.allow(now)
		if !allowed {
			d.count(&d.stats.AnswersLimit, 1)
			continue
		}
		d.count(&d.stats.Answered, 1)
		if toAll {
			last, lastAt, from = answer, now, f.group
		}
		d.wg.Go(func() { d.send(c, answer, from) })
	}
}

// send sends a response after a random delay, unless d is closed before.
func (d *Discovery) send(c *net.UDPConn, answer []byte, to netip.AddrPort) {
	d.pause(answerDelayMin + rand.N(answerDelayMax-answerDelayMin))
	if d.ctx.Err() != nil {
		return
	}
	if _, err := c.WriteToUDPAddrPort(answer, to); err != nil {
		d.count(&d.stats.AnswersLost, 1)
		d.log.PrintfLimited("mdns write", journal.Debug, component, "answering %v: %v", to, err)
	}
}

func (d *Discovery) pause(wait time.Duration) {
	select {
	case <-time.After(wait):
	case <-d.ctx.Done():
	}
}

// limiter allows answersPerSecondMax responses per second. It is safe for concurrent use.
type limiter struct {
	mu     sync.Mutex
	second int64
	given  int
}

func (l *limiter) allow(now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if second := now.Unix(); second != l.second {
		l.second, l.given = second, 0
	}
	l.given++
	return l.given <= answersPerSecondMax
}
