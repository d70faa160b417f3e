package advertise

import (
	"context"
	"net/netip"
	"sync"
)

// firstChoice collects the evidence for and against the address that the agent has chosen at its
// start. It is safe for concurrent use.
//
// During a boot, a bridge for containers can get its address before the DHCP lease arrives. The
// agent then announces an address that leads to no other host. But a VPN can also change what a
// start would choose, and then the agent must keep the address that its members use.
type firstChoice struct {
	host    host
	doubts  chan chan struct{} // the follower closes each value after a call of correction
	newAddr chan struct{}      // see Checker.NewAddr

	mu      sync.Mutex
	isFinal bool   // the address is configured, has been reached, or has been replaced
	working []Path // on which acks arrive only at the source address; at most reachTestsMax
}

// isOpen reports whether the address may still be corrected.
func (f *firstChoice) isOpen() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.isFinal
}

// close ends all corrections.
func (f *firstChoice) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.isFinal, f.working = true, nil
}

// noteReached records that a member at the address peer has reached the advertised address.
func (f *firstChoice) noteReached(peer netip.Addr) {
	// A second agent on this host reaches all of its addresses.
	if f.isOpen() && !f.host.has(peer) {
		f.close()
	}
}

// noteUnreached records that acks on p arrive only at the source address. It returns when the
// follower has announced a correction, or found none.
func (f *firstChoice) noteUnreached(ctx context.Context, p Path) {
	f.mu.Lock()
	if !f.isFinal {
		f.working = append(f.working, p)
	}
	f.mu.Unlock()
	done := make(chan struct{})
	select {
	case f.doubts <- done:
		<-done
	case <-ctx.Done():
	}
}

// compareChoice returns the address that a new start would choose. It puts a token into newAddr if
// that differs from the last result.
func (f *firstChoice) compareChoice(last netip.Addr) netip.Addr {
	if !f.isOpen() {
		return last
	}
	chosen := f.host.choose()
	if chosen != last {
		select {
		case f.newAddr <- struct{}{}:
		default:
		}
	}
	return chosen
}

// correction returns the address that a new start would choose, if acks have arrived there but
// never at the advertised one. peer has sent them.
func (f *firstChoice) correction() (addr, peer netip.AddrPort, isFound bool) {
	f.mu.Lock()
	working := f.working
	f.mu.Unlock()
	if len(working) == 0 {
		return addr, peer, false
	}
	chosen := f.host.choose()
	for _, p := range working {
		if f.host.permanent(p.local) == chosen && p.advertised.Addr() != chosen {
			return netip.AddrPortFrom(chosen, p.advertised.Port()), p.peer, true
		}
	}
	return addr, peer, false
}
