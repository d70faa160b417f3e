package memnet

import (
	"bytes"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"
)

const (
	// InboxMax is the maximum number of packets in flight to one endpoint. More are dropped and
	// counted, as with a full socket buffer.
	InboxMax = 4096

	// BacklogMax is the maximum number of streams that wait for Accept. More are rejected.
	BacklogMax = 128

	// StreamWindow is the maximum number of unread bytes in one direction of a stream.
	StreamWindow = 1 << 20

	firstFreePort = 49152 // first port that Listen selects for port 0
)

// Config configures the faults of a Network. Each function may be nil. The Network calls them one
// at a time, with packets in the order in which they are sent. They must not call the Network.
type Config struct {
	// Latency returns the latency from one endpoint to another. The two directions may differ.
	Latency func(from, to netip.AddrPort) time.Duration

	// Lose reports whether to drop this packet. Streams do not lose data.
	Lose func(from, to netip.AddrPort) bool

	// Cut reports whether the two endpoints are partitioned. Packets are dropped, and dialing waits
	// until its timeout. Data written to a stream during a partition, and all data after it, never
	// arrives.
	Cut func(from, to netip.AddrPort) bool

	// StreamTimeout is the initial deadline of streams. Default: 10 s.
	StreamTimeout time.Duration
}

// Stats holds the packet counters of a Network.
type Stats struct {
	Delivered uint64 // added to an inbox
	Lost      uint64 // dropped by Config.Lose
	Cut       uint64 // dropped by Config.Cut
	Overflown uint64 // dropped because the inbox was full
	Nowhere   uint64 // dropped because there is no endpoint at the address
}

// Network connects endpoints. It is safe for concurrent use.
type Network struct {
	cfg Config

	mu        sync.Mutex
	endpoints map[netip.AddrPort]*Endpoint
	stats     Stats
}

// New returns a network without endpoints.
func New(cfg Config) *Network {
	if cfg.Latency == nil {
		cfg.Latency = func(from, to netip.AddrPort) time.Duration { return 0 }
	}
	never := func(from, to netip.AddrPort) bool { return false }
	if cfg.Lose == nil {
		cfg.Lose = never
	}
	if cfg.Cut == nil {
		cfg.Cut = never
	}
	if cfg.StreamTimeout <= 0 {
		cfg.StreamTimeout = 10 * time.Second
	}
	return &Network{cfg: cfg, endpoints: make(map[netip.AddrPort]*Endpoint)}
}

// Stats returns the current counters.
func (n *Network) Stats() Stats {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.stats
}

// Listen returns an Endpoint for addr. It selects a free port for port 0, and returns an error if
// addr is in use. The unspecified address is an address like any other, and does not receive
// packets to others.
func (n *Network) Listen(addr netip.AddrPort) (*Endpoint, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	addr = unmap(addr)
	if !addr.IsValid() {
		return nil, fmt.Errorf("memnet: listen %v: missing address", addr)
	}
	for port := uint16(firstFreePort); addr.Port() == 0; port++ {
		if port == 0 {
			return nil, fmt.Errorf("memnet: listen %v: no free port", addr)
		}
		if free := netip.AddrPortFrom(addr.Addr(), port); n.endpoints[free] == nil {
			addr = free
		}
	}
	if n.endpoints[addr] != nil {
		return nil, fmt.Errorf("memnet: listen %v: %w", addr, syscall.EADDRINUSE)
	}
	e := newEndpoint(n, addr)
	n.endpoints[addr] = e
	return e, nil
}

func (n *Network) remove(e *Endpoint) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.endpoints[e.addr] == e {
		delete(n.endpoints, e.addr)
	}
}

// lookup returns the endpoint at addr, or nil.
func (n *Network) lookup(addr netip.AddrPort) *Endpoint {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.endpoints[addr]
}

// send adds a packet to the inbox of its receiver, or drops it. It always calls all functions of
// Config, so that each of them uses the same random numbers whatever the others return.
func (n *Network) send(from, to netip.AddrPort, data []byte) {
	n.mu.Lock()
	defer n.mu.Unlock()
	lost, cut, latency := n.cfg.Lose(from, to), n.cfg.Cut(from, to), n.cfg.Latency(from, to)
	e := n.endpoints[to]
	switch {
	case cut:
		n.stats.Cut++
	case lost:
		n.stats.Lost++
	case e == nil:
		n.stats.Nowhere++
	default:
		p := packet{at: time.Now().Add(latency), from: from, data: bytes.Clone(data)}
		queued := e.inbox.put(p)
		if queued {
			n.stats.Delivered++
		} else {
			n.stats.Overflown++
		}
	}
}

// path returns the latency from one endpoint to another, and whether they are partitioned.
func (n *Network) path(from, to netip.AddrPort) (latency time.Duration, cut bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cfg.Latency(from, to), n.cfg.Cut(from, to)
}

// opError returns an error in the form of package net.
func opError(op string, to netip.AddrPort, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Addr: net.TCPAddrFromAddrPort(to), Err: err}
}
