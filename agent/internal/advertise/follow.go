// Package advertise watches the address that an agent announces. It follows changes of the host's
// addresses, and corrects the address or warns if members cannot reach it. Its state is the paths
// that were tested. It sends nothing itself, and does not know the event loop.
package advertise

import (
	"context"
	"net/netip"
	"time"

	"serf/agent/internal/addrwatch"
	"serf/agent/journal"
	"serf/transport"
)

const (
	// addrCheckInterval is the time between checks of the advertised address. Other members need
	// about as long to notice that this agent is unreachable.
	addrCheckInterval = 10 * time.Second
	// addrSettleTime is the time between a reported change and the check. Several addresses often
	// change together.
	addrSettleTime = 500 * time.Millisecond
)

// advertisedAddr tracks the address at which other members reach this agent. It is implemented by
// *transport.AdvertisedAddr.
type advertisedAddr interface {
	Addr() netip.AddrPort
	Lost() bool
	Reselect() bool
}

// fixedAddr is an advertisedAddr whose loss is not followed.
type fixedAddr netip.AddrPort

func (a fixedAddr) Addr() netip.AddrPort { return netip.AddrPort(a) }
func (fixedAddr) Lost() bool             { return false }
func (fixedAddr) Reselect() bool         { return false }

// Follow calls announce with a new address when the host has lost the old one, or when the tests
// show that the agent has chosen its address too early. It returns when ctx ends, or immediately if
// the address cannot change.
func (c *Checker) Follow(ctx context.Context, announce func(netip.AddrPort)) {
	if !c.cfg.Enabled || c.cfg.Configured {
		return
	}
	f := follower{first: &c.first, log: c.cfg.Log, announce: announce}
	f.current = c.first.host.track(c.cfg.Views.Latest().Local.Addr)
	if _, isFixed := f.current.(fixedAddr); isFixed && !c.first.isOpen() {
		return
	}
	var changed <-chan struct{}
	if w, err := addrwatch.New(); err == nil {
		defer w.Close()
		changed = w.C
	}
	f.run(ctx, changed)
}

// follower owns the advertised address.
type follower struct {
	current   advertisedAddr
	isMissing bool // the loss of current has been logged
	first     *firstChoice
	log       *journal.Journal
	announce  func(netip.AddrPort)
}

// run implements Follow. changed receives a value when the addresses of the host have changed,
// and is nil if the system does not report that. If a whole network is renumbered, each agent must
// announce its new address before the other hosts change theirs, or the members lose each other.
func (f *follower) run(ctx context.Context, changed <-chan struct{}) {
	ticker := time.NewTicker(addrCheckInterval)
	defer ticker.Stop()
	for chosen := f.current.Addr().Addr(); ; {
		select {
		case <-ticker.C:
		case c := <-f.first.corrections:
			f.correct(c.Path)
			close(c.done)
			continue
		case <-changed:
			select {
			case <-time.After(addrSettleTime):
			case <-ctx.Done():
				return
			}
		case <-ctx.Done():
			return
		}
		chosen = f.first.compareChoice(chosen)
		f.replaceLost()
	}
}

// correct replaces the address of the start by the source address of p, if that is allowed.
func (f *follower) correct(p Path) {
	addr, isFound := f.first.replacement(p)
	if !isFound {
		return
	}
	f.first.close()
	f.log.Printf(journal.Warn, "agent", "advertised address changed to %v (was %v, which is not reachable from %v), announcing it to the cluster",
		addr.Addr(), f.current.Addr().Addr(), p.peer.Addr())
	f.current, f.isMissing = f.first.host.track(addr), false
	f.announce(addr)
}

// replaceLost replaces an address that the host no longer has.
func (f *follower) replaceLost() {
	old := f.current.Addr()
	lost := f.current.Lost()
	replaced := false
	if lost {
		replaced = f.current.Reselect()
	}
	switch {
	case !lost && f.isMissing:
		f.log.Printf(journal.Info, "agent", "host address %v is available again", old.Addr())
		f.isMissing = false
	case replaced:
		addr := f.current.Addr()
		f.first.close()
		f.log.Printf(journal.Warn, "agent",
			"host address changed to %v (was %v), announcing it to the cluster", addr.Addr(), old.Addr())
		f.announce(addr)
		f.isMissing = false
	case lost && !f.isMissing:
		f.log.Printf(journal.Warn, "agent", "host no longer has the advertised address %v", old.Addr())
		f.isMissing = true
	}
}

// WarnPublic warns if hosts outside the local network may reach this agent. configured reports
// whether the operator has chosen the advertised address.
func WarnPublic(log *journal.Journal, bound, advertised netip.Addr, configured, encrypted bool) {
	if bound == netip.IPv4Unspecified() && !configured && isPublic(advertised) {
		log.Printf(journal.Warn, "agent", "this host has only public addresses: members reach this agent at %v "+
			"(-advertise or -bind chooses another address)", advertised)
	}
	if bound.IsUnspecified() {
		bound = advertised
	}
	if isPublic(bound) && !encrypted {
		log.Printf(journal.Warn, "memberlist", "Binding to public address without encryption!")
	}
}

func isPublic(addr netip.Addr) bool {
	return addr.IsGlobalUnicast() && !transport.IsPrivate(addr.Unmap())
}
