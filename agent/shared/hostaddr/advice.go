package hostaddr

import (
	"fmt"
	"net/netip"
)

// defaultPort is the port that "advertise" means if it names an address without one.
const defaultPort = 7946

// NetworkOf returns the network of the address ip, if "advertise" with that network selects ip on
// this host. It does not if ip is an alias of another address. An address with /32 or /128 does not
// show which network the other hosts are in.
func (l List) NetworkOf(ip netip.Addr) (network netip.Prefix, isFound bool) {
	for _, a := range l {
		if a.IP() != ip.Unmap() || a.Prefix.IsSingleIP() || !a.IP().IsGlobalUnicast() {
			continue
		}
		if match, err := l.InNetwork(a.Prefix.Masked()); err == nil && match.IP() == a.IP() {
			return a.Prefix.Masked(), true
		}
	}
	return netip.Prefix{}, false
}

// OrNetwork returns the text that follows the advice "-advertise=ADDRESS" for the address ip. It is
// empty if no network can select ip, for example because ip belongs to a NAT device. present is
// the network that "advertise" names now, if any. The text never offers that network again.
func (l List) OrNetwork(ip netip.Addr, present netip.Prefix) string {
	if network, isFound := l.NetworkOf(ip); isFound && network != present {
		return fmt.Sprintf(" (or -advertise=%v, which works for every host in that network)", network)
	}
	if present.Contains(ip.Unmap()) {
		return ""
	}
	// WireGuard and some clouds give each host an address with /32. Only the operator knows the
	// network.
	for _, a := range l {
		if a.IP() == ip.Unmap() && a.Prefix.IsSingleIP() && a.IP().IsGlobalUnicast() && !l.hasNeighbour(a) {
			return " (or -advertise with a network that contains this address and the other hosts' addresses, " +
				"but no other address on this host)"
		}
	}
	return ""
}

// hasNeighbour reports whether a lies in the network of another address that is not floating. That
// address would win in any network that also contains the other hosts.
func (l List) hasNeighbour(a Addr) bool {
	for _, other := range l {
		if !other.IsFloating() && other.Prefix.Contains(a.IP()) {
			return true
		}
	}
	return false
}

// Value returns the value of "advertise" with which an agent announces addr, whose port it has
// bound: the network of addr if there is one, and otherwise addr itself.
func (l List) Value(addr netip.AddrPort) string {
	ip := addr.Addr().Unmap()
	if network, isFound := l.NetworkOf(ip); isFound {
		return network.String()
	}
	if ip.Is4() && addr.Port() == defaultPort {
		return ip.String()
	}
	return netip.AddrPortFrom(ip, addr.Port()).String()
}

// Spare returns the address that a start would choose in network, if a hint may offer it in place
// of a lost one. Other hosts usually reach neither a bridge for containers nor a loopback
// interface.
func (l List) Spare(network netip.Prefix) (spare Addr, isFound bool) {
	match, err := l.InNetwork(network)
	if err != nil || match.onLoopback() || match.IsOnGuestBridge() {
		return Addr{}, false
	}
	return match, true
}
