// Package advertise watches the address that an agent announces. It follows changes of the host's
// addresses, and warns if members cannot reach the address. Its state is the paths that were
// tested. It sends nothing itself, and does not know the event loop.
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

// Follow calls announce with a new address when the host has lost the old one. It returns when ctx
// ends.
func Follow(ctx context.Context, current *transport.AdvertisedAddr, log *journal.Journal, announce func(netip.AddrPort)) {
	var changed <-chan struct{}
	if w, err := addrwatch.New(); err == nil {
		defer w.Close()
		changed = w.C
	}
	follow(ctx, current, changed, log, announce)
}

// follow implements Follow. changed receives a value when the addresses of the host have changed,
// and is nil if the system does not report that. If a whole network is renumbered, each agent must
// announce its new address before the other hosts change theirs, or the members lose each other.
func follow(ctx context.Context, current advertisedAddr, changed <-chan struct{}, log *journal.Journal, announce func(netip.AddrPort)) {
	ticker := time.NewTicker(addrCheckInterval)
	defer ticker.Stop()
	for missing := false; ; {
		select {
		case <-ticker.C:
		case <-changed:
			select {
			case <-time.After(addrSettleTime):
			case <-ctx.Done():
				return
			}
		case <-ctx.Done():
			return
		}
		old := current.Addr()
		lost := current.Lost()
		replaced := false
		if lost {
			replaced = current.Reselect()
		}
		switch {
		case !lost && missing:
			log.Printf(journal.Info, "agent", "host address %v is available again", old.Addr())
			missing = false
		case replaced:
			addr := current.Addr()
			log.Printf(journal.Warn, "agent",
				"host address changed to %v (was %v), announcing it to the cluster", addr.Addr(), old.Addr())
			announce(addr)
			missing = false
		case lost && !missing:
			log.Printf(journal.Warn, "agent", "host no longer has the advertised address %v", old.Addr())
			missing = true
		}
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
