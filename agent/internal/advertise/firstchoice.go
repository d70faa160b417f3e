package advertise

import (
	"net/netip"
	"sync"
)

// firstChoice tracks whether the address that the agent has chosen at its start may be corrected.
// It is safe for concurrent use.
//
// During a boot, a bridge for containers can get its address before the DHCP lease arrives. The
// agent then announces an address that leads to no other host. But a VPN can also change what a
// start would choose, and then the agent must keep the address that its members use.
type firstChoice struct {
	host        host
	corrections chan correction // to the follower
	newAddr     chan struct{}   // see Checker.NewAddr

	mu      sync.Mutex
	isFinal bool          // the address is configured, has been reached, or has been replaced
	changed chan struct{} // see nextChange; nil if it has no reader
}

// correction is a path on which acks have just arrived only at the source address.
type correction struct {
	Path
	done chan struct{} // closed when the follower has announced that address, or declined to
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
	f.isFinal = true
	f.wakeReaders()
}

// nextChange returns a channel that is closed when the choice of a new start changes, or when the
// address becomes final.
func (f *firstChoice) nextChange() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.changed == nil {
		f.changed = make(chan struct{})
	}
	return f.changed
}

// wakeReaders requires f.mu.
func (f *firstChoice) wakeReaders() {
	if f.changed != nil {
		close(f.changed)
		f.changed = nil
	}
}

// noteReached records that a member at the address peer has reached the advertised address.
func (f *firstChoice) noteReached(peer netip.Addr) {
	// A second agent on this host reaches all of its addresses.
	if f.isOpen() && !f.host.has(peer) {
		f.close()
	}
}

// replacement returns the source address of p, if a new start would choose it instead of the
// advertised one, and that may still be corrected.
func (f *firstChoice) replacement(p Path) (addr netip.AddrPort, isFound bool) {
	if !f.isOpen() {
		return addr, false
	}
	source := f.host.permanent(p.local)
	return netip.AddrPortFrom(source, p.advertised.Port()), source != p.advertised.Addr() && source == f.host.choose()
}

// compareChoice returns the address that a new start would choose, and reports a difference from
// the last result to the readers of newAddr and nextChange.
func (f *firstChoice) compareChoice(last netip.Addr) netip.Addr {
	if !f.isOpen() {
		return last
	}
	chosen := f.host.choose()
	if chosen == last {
		return last
	}
	select {
	case f.newAddr <- struct{}{}:
	default:
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.wakeReaders()
	return chosen
}
