package control

import (
	"net"
	"net/netip"
	"sync"
	"time"

	"serf/agent/auth"
)

const (
	// idleMin is how long a connection may be without a request before it is closed for another
	// one. A client that has just connected has not sent its request yet.
	idleMin = time.Second
	// roomInterval is the time between two searches for room while all connections are busy.
	roomInterval = 10 * time.Millisecond
)

// Conns limits the open connections of a listener. At a limit, idle connections make room for new
// ones. Set the exported fields before the first use.
type Conns struct {
	// Max limits all connections. SourceMax limits those of each other host.
	Max, SourceMax int
	// OnFull, if set, is called for each connection that finds all slots taken. It must not block.
	OnFull func()

	mu    sync.Mutex
	slots map[*Slot]struct{}
}

// Slot is the place of one connection.
type Slot struct {
	// Excess is set if the source has more than SourceMax connections. The listener should reject
	// the request in its protocol, and close the connection.
	Excess bool

	conns     *Conns
	conn      net.Conn
	source    string    // empty for this host
	idleSince time.Time // zero during a request
}

// Admit returns the slot of a new connection, which is idle. It waits while all slots are busy, so
// that further clients wait in the backlog of the socket. It returns nil if the source has twice as
// many connections as it may have, or if closed is closed first.
func (c *Conns) Admit(conn net.Conn, closed <-chan struct{}) *Slot {
	c.mu.Lock()
	full := len(c.slots) >= c.Max
	c.mu.Unlock()
	if full && c.OnFull != nil {
		c.OnFull()
	}
	for {
		slot, full := c.add(conn)
		if !full {
			return slot
		}
		select {
		case <-closed:
			return nil
		case <-time.After(roomInterval):
		}
	}
}

func (c *Conns) add(conn net.Conn) (slot *Slot, full bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	slot = &Slot{conns: c, conn: conn, source: sourceOf(conn), idleSince: time.Now()}
	ofSource := func(s *Slot) bool { return slot.source != "" && s.source == slot.source }
	n := 0
	for s := range c.slots {
		if ofSource(s) {
			n++
		}
	}
	if n >= c.SourceMax {
		evicted := c.evict(ofSource)
		if !evicted {
			if n >= 2*c.SourceMax {
				return nil, false
			}
			slot.Excess = true
		}
	}
	if len(c.slots) >= c.Max {
		evicted := c.evict(func(*Slot) bool { return true })
		if !evicted {
			return nil, true
		}
	}
	if c.slots == nil {
		c.slots = make(map[*Slot]struct{})
	}
	c.slots[slot] = struct{}{}
	return slot, false
}

// evict closes the selected connection that has been idle longest, and reports whether there was
// one.
func (c *Conns) evict(selected func(*Slot) bool) bool {
	var oldest *Slot
	for s := range c.slots {
		if selected(s) && !s.idleSince.IsZero() && (oldest == nil || s.idleSince.Before(oldest.idleSince)) {
			oldest = s
		}
	}
	if oldest == nil || time.Since(oldest.idleSince) < idleMin {
		return false
	}
	delete(c.slots, oldest)
	_ = oldest.conn.Close()
	return true
}

// SetIdle notes whether the connection waits for a request.
func (s *Slot) SetIdle(idle bool) {
	s.conns.mu.Lock()
	defer s.conns.mu.Unlock()
	s.idleSince = time.Time{}
	if idle {
		s.idleSince = time.Now()
	}
}

// Release frees the slot. It can be called more than once.
func (s *Slot) Release() {
	s.conns.mu.Lock()
	defer s.conns.mu.Unlock()
	delete(s.conns.slots, s)
}

func sourceOf(conn net.Conn) string {
	from, err := netip.ParseAddrPort(conn.RemoteAddr().String())
	if err != nil {
		return ""
	}
	to, _ := netip.ParseAddrPort(conn.LocalAddr().String())
	return Source(from.Addr(), to.Addr())
}

// Source returns the key for the limits of a client that has sent from one address to another. It
// is empty for this host, whose address stands for many clients and cannot be the victim of forged
// requests.
func Source(from, to netip.Addr) string {
	from = from.Unmap().WithZone("")
	if from.IsLoopback() || from == to.Unmap().WithZone("") {
		return ""
	}
	return auth.Source(from)
}
