package advertise

import (
	"net/netip"
	"sync"

	"serf/agent/internal/diag"
)

// shared makes the decider available to the follower and to the tests of the Checker, which run in
// different goroutines.
type shared struct {
	mu      sync.Mutex
	decider decider
	changed chan struct{} // see nextChange; nil if it has no reader
}

// get returns a copy of the decider, for questions. An input to that copy would be lost: use
// decide.
func (s *shared) get() *decider {
	s.mu.Lock()
	defer s.mu.Unlock()
	return new(s.decider)
}

// decide passes an input to the decider.
func (s *shared) decide(input func(*decider) decision) decision {
	s.mu.Lock()
	defer s.mu.Unlock()
	wasProvisional := s.decider.isProvisional
	result := input(&s.decider)
	if wasProvisional && !s.decider.isProvisional {
		s.wakeReaders()
	}
	return result
}

// nextChange returns a channel that is closed when the choice of a new start changes, or when the
// address is no longer provisional.
func (s *shared) nextChange() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.changed == nil {
		s.changed = make(chan struct{})
	}
	return s.changed
}

// noteNewChoice is called when a new start would choose another address than before.
func (s *shared) noteNewChoice() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wakeReaders()
}

// wakeReaders requires s.mu.
func (s *shared) wakeReaders() {
	if s.changed != nil {
		close(s.changed)
		s.changed = nil
	}
}

// AddTo adds what is known about the advertised address to the facts for a doctor.
func (c *Checker) AddTo(f *diag.Facts) {
	d := c.shared.get()
	f.AdvertiseNetwork, f.RestartAddr, f.ListedAddr = d.network, d.restartAddr, d.listedAddr
	c.mu.Lock()
	route := c.routeAddr
	c.mu.Unlock()
	if route.IsValid() && route != d.addr.Addr() {
		f.BetterAdvertise = netip.AddrPortFrom(route, c.cfg.Bound.Port()).String() + localAddrs(c.host).OrNetwork(route, c.cfg.Within)
	}
	if d.restartAddr.IsValid() {
		f.KeepAdvertise = keepingValue(localAddrs(c.host), d.addr, c.cfg.Bound)
	}
}
