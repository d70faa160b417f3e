package transport

import (
	"net/netip"
	"sync"
)

// admission is the decision of a limiter on a new stream.
type admission uint8

const (
	admitted admission = iota
	totalLimit
	sourceLimit
)

// limiter counts open streams, in total and for each source.
//
// Invariants: total is the sum of bySource; no count in bySource is 0; total ≤ max and each count
// ≤ maxBySource.
type limiter struct {
	max, maxBySource int

	mu       sync.Mutex
	total    int
	bySource map[netip.Prefix]int
}

func newLimiter(max, maxBySource int) limiter {
	return limiter{max: max, maxBySource: maxBySource, bySource: make(map[netip.Prefix]int)}
}

// network returns the source of a stream from addr: the IPv4 address, or the IPv6 /64 network,
// because a single host can use all addresses of it.
func network(addr netip.Addr) netip.Prefix {
	bits := addr.BitLen()
	if addr.Is6() {
		bits = 64
	}
	p, _ := addr.Prefix(bits) // fails only for the zero address
	return p
}

// admit counts a stream from source if this exceeds no limit.
func (l *limiter) admit(source netip.Prefix) admission {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.bySource[source] >= l.maxBySource:
		return sourceLimit
	case l.total >= l.max:
		return totalLimit
	}
	l.total++
	l.bySource[source]++
	return admitted
}

// release removes an admitted stream from the counts.
func (l *limiter) release(source netip.Prefix) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.total--
	l.bySource[source]--
	if l.bySource[source] <= 0 {
		delete(l.bySource, source)
	}
}

func (l *limiter) open() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return uint64(l.total)
}
