// Package netaddr puts addresses into the form in which the agent compares and prints them. It has
// no state, and knows nothing of members.
package netaddr

import (
	"net"
	"net/netip"

	"serf/transport"
)

// reserved is not routed on the internet. Some clusters give its addresses to their containers.
var reserved = netip.MustParsePrefix("240.0.0.0/4")

// IsPublic reports whether addr can be an address on the internet.
func IsPublic(addr netip.Addr) bool {
	addr = addr.Unmap()
	return addr.IsGlobalUnicast() && !transport.IsPrivate(addr) && !reserved.Contains(addr)
}

// Unmap returns addr with an IPv4 address in its short form.
func Unmap(addr netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(addr.Addr().Unmap(), addr.Port())
}

// OfHost returns the addresses of all interfaces with port. After an error there are none.
func OfHost(port uint16) (addrs []netip.AddrPort) {
	list, _ := net.InterfaceAddrs()
	for _, addr := range list {
		if p, err := netip.ParsePrefix(addr.String()); err == nil {
			addrs = append(addrs, netip.AddrPortFrom(p.Addr().Unmap(), port))
		}
	}
	return addrs
}
