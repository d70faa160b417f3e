// Package hostaddr lists the addresses of this host, and finds the one that the host has in a
// network.
//
// Start with Read. Only Read, Choose and List.WithGuestBridges do I/O. The other methods of List
// are pure, so that a table of host layouts can test them.
//
// The choice without a network is transport.AdvertiseAddr. That package reads the addresses itself,
// because it could share its list only by exporting it.
//
// Its API is not stable.
package hostaddr

import (
	"net"
	"net/netip"
	"slices"
)

// Lifetime says how long an IPv6 address will stay on its interface. Lower values are better. Only
// Linux reveals it.
type Lifetime uint8

// The lifetimes of addresses.
const (
	Permanent  Lifetime = iota // including all IPv4 addresses
	Temporary                  // a privacy address, which is replaced every day
	Deprecated                 // about to expire, or used by another host
)

// Addr is an address of an interface.
type Addr struct {
	// Prefix is the address with the length of its network, as in 10.0.0.5/24.
	Prefix    netip.Prefix
	Interface *net.Interface
	Lifetime  Lifetime
	// IsSource reports that the address is on a loopback interface, and that the default route
	// sends from it. It then belongs to this host, unlike the shared address of a load balancer.
	IsSource bool
	// HasOnlyGuests reports that the interface is a bridge without ports other than those of
	// containers and virtual machines. Only List.WithGuestBridges sets it.
	HasOnlyGuests bool
}

// IP returns the address without the length of its network.
func (a Addr) IP() netip.Addr { return a.Prefix.Addr() }

// IsFloating reports whether a is of a kind that often moves between hosts, or that several hosts
// share. keepalived adds its address with /32, and the servers behind a load balancer can have its
// address on their loopback interface.
func (a Addr) IsFloating() bool { return a.onLoopback() || a.Prefix.IsSingleIP() }

// String returns a text such as "10.0.0.5/24 on eth0".
func (a Addr) String() string {
	text := a.Prefix.String() + " on " + a.Interface.Name
	if !a.isUp() {
		text += " (down)"
	}
	return text
}

func (a Addr) onLoopback() bool { return a.Interface.Flags&net.FlagLoopback != 0 }
func (a Addr) isUp() bool       { return a.Interface.Flags&net.FlagUp != 0 }

// List holds addresses of a host. Those of one interface are in the order of the system.
type List []Addr

// Read returns the addresses of all interfaces of this host, including interfaces that are down.
func Read() (List, error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	list, err := readAddrs(interfaces)
	if err != nil {
		return nil, err
	}
	isShareable := func(a Addr) bool { return a.onLoopback() && a.IP().IsGlobalUnicast() }
	if slices.ContainsFunc(list, isShareable) {
		sources := defaultSources()
		for i, a := range list {
			list[i].IsSource = isShareable(a) && slices.Contains(sources, a.IP())
		}
	}
	return list, nil
}

// defaultSources returns the source addresses of the default routes. It sends nothing: connecting a
// UDP socket only looks up the route. The remote addresses are reserved for documentation.
func defaultSources() (sources []netip.Addr) {
	for _, remote := range []string{"198.51.100.1:9", "[2001:db8::1]:9"} {
		if conn, err := net.Dial("udp", remote); err == nil {
			sources = append(sources, conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap())
			_ = conn.Close()
		}
	}
	return sources
}

// Has reports whether any interface has the address ip.
func (l List) Has(ip netip.Addr) bool {
	return slices.ContainsFunc(l, func(a Addr) bool { return a.IP() == ip.Unmap() })
}

// WithoutLoopback returns the addresses that are not on a loopback interface.
func (l List) WithoutLoopback() List { return l.without(Addr.onLoopback) }

func (l List) without(isOmitted func(Addr) bool) List {
	return slices.DeleteFunc(slices.Clone(l), isOmitted)
}
