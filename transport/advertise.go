package transport

import (
	"cmp"
	"errors"
	"net"
	"net/netip"
	"slices"
	"time"
)

// privateNets are the networks of RFC 6890 that are forwarded by routers, but not reachable from
// the internet.
var privateNets = []netip.Prefix{
	netip.MustParsePrefix("10.0.0.0/8"),
	netip.MustParsePrefix("100.64.0.0/10"),
	netip.MustParsePrefix("172.16.0.0/12"),
	netip.MustParsePrefix("192.168.0.0/16"),
	netip.MustParsePrefix("198.18.0.0/15"),
	netip.MustParsePrefix("fc00::/7"),
}

// Errors of AdvertiseAddr if no interface has an address that other members can reach.
var (
	ErrNoAdvertise     = errors.New("no private IP address found, and explicit IP not provided")
	ErrNoAdvertiseIPv6 = errors.New("no usable IPv6 address found, and explicit IP not provided")
)

// AdvertiseAddr returns the address that other members should use to reach a transport bound to
// bound. If bound is unspecified, this is the best address of all interfaces that are up, with the
// port of bound: private addresses are preferred to public ones, then those on the interface of the
// default route, then IPv4, then permanent IPv6 addresses, then those in the largest network.
//
// In a routed network, a host may have its address on a loopback interface. But load balancers also
// put addresses there that several hosts share. Such an address is therefore chosen only if there
// is no other, and the host has a route to other hosts.
//
// If there is no address, the error is ErrNoAdvertise for 0.0.0.0, and ErrNoAdvertiseIPv6 for ::,
// which needs an IPv6 address.
//
// HashiCorp Serf also prefers the largest network. An address in a network of its own is often a
// virtual one, which moves between hosts.
func AdvertiseAddr(bound netip.AddrPort) (netip.AddrPort, error) {
	addr := bound.Addr().Unmap()
	if !addr.IsUnspecified() {
		return netip.AddrPortFrom(addr, bound.Port()), nil
	}
	candidates, err := interfaceAddrs()
	if err != nil {
		return netip.AddrPort{}, err
	}
	addr, err = choose(addr, candidates)
	if err != nil {
		return netip.AddrPort{}, err
	}
	return netip.AddrPortFrom(addr, bound.Port()), nil
}

// candidate is an address of an interface.
type candidate struct {
	addr         netip.Addr
	iface        string
	bits         int  // prefix length of its network
	defaultRoute bool // its interface has a default route
	lifetime     lifetime
	onLoopback   bool // its interface is a loopback interface
}

func (c candidate) private() bool { return IsPrivate(c.addr) }

// IsPrivate reports whether addr belongs to a private network, which is not reachable from the
// internet.
func IsPrivate(addr netip.Addr) bool {
	return slices.ContainsFunc(privateNets, func(p netip.Prefix) bool { return p.Contains(addr) })
}

// choose returns the best candidate for a socket bound to the unspecified address.
func choose(unspecified netip.Addr, candidates []candidate) (netip.Addr, error) {
	only6, errNone := unspecified.Is6(), ErrNoAdvertise
	if only6 {
		errNone = ErrNoAdvertiseIPv6
	}
	list := slices.DeleteFunc(slices.Clone(candidates), func(c candidate) bool {
		return !c.addr.IsGlobalUnicast() || (only6 && c.addr.Is4())
	})
	if len(list) == 0 {
		return netip.Addr{}, errNone
	}
	// agent/shared/hostaddr has the same order for the addresses of one interface.
	best := slices.MinFunc(list, func(a, b candidate) int {
		return cmp.Or(
			before(!a.onLoopback, !b.onLoopback),
			// The source of the default route belongs to this host. Other addresses of a loopback
			// interface may be shared, even if they are private.
			before(a.onLoopback && a.defaultRoute, b.onLoopback && b.defaultRoute),
			before(a.private(), b.private()),
			before(a.defaultRoute, b.defaultRoute),
			before(a.addr.Is4(), b.addr.Is4()),
			cmp.Compare(a.lifetime, b.lifetime),
			cmp.Compare(a.bits, b.bits),
		)
	})
	return best.addr, nil
}

// before sorts true before false.
func before(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	default:
		return 1
	}
}

// addrTable holds the addresses of this host.
type addrTable struct {
	addrs     map[int][]net.Addr      // by the index of their interface
	lifetimes map[netip.Addr]lifetime // of those that are not permanent
}

// interfaceAddrs returns the addresses of all interfaces that are up, in the order of the system,
// without loopback and link-local addresses.
func interfaceAddrs() ([]candidate, error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	table, err := readAddrTable(interfaces)
	if err != nil {
		return nil, err
	}
	outbound := []netip.Addr{outboundAddr("198.51.100.1:9"), outboundAddr("[2001:db8::1]:9")}
	var list []candidate
	for _, ifi := range interfaces {
		if ifi.Flags&net.FlagUp == 0 {
			continue
		}
		if addrs := table.addrs[ifi.Index]; ifi.Flags&net.FlagLoopback == 0 {
			list = append(list, candidatesOf(ifi.Name, addrs, outbound)...)
		} else {
			list = append(list, loopbackCandidates(ifi.Name, addrs, outbound)...)
		}
	}
	for i := range list {
		list[i].lifetime = table.lifetimes[list[i].addr]
	}
	return list, nil
}

// candidatesOf returns the candidates of one interface. It has a default route if one of its
// addresses is in outbound.
func candidatesOf(iface string, addrs []net.Addr, outbound []netip.Addr) []candidate {
	var list []candidate
	defaultRoute := false
	for _, a := range addrs {
		ipnet, ok := a.(*net.IPNet)
		if !ok {
			continue
		}
		addr, _ := netip.AddrFromSlice(ipnet.IP)
		addr = addr.Unmap()
		defaultRoute = defaultRoute || slices.Contains(outbound, addr)
		if bits, _ := ipnet.Mask.Size(); addr.IsValid() && !addr.IsLoopback() && !addr.IsLinkLocalUnicast() {
			list = append(list, candidate{addr: addr, iface: iface, bits: bits})
		}
	}
	for i := range list {
		list[i].defaultRoute = defaultRoute
	}
	return list
}

// loopbackCandidates is candidatesOf for a loopback interface.
func loopbackCandidates(iface string, addrs []net.Addr, outbound []netip.Addr) []candidate {
	var list []candidate
	isRouted := make(map[int]bool) // by address family, so that each routing table is read once
	for _, c := range candidatesOf(iface, addrs, nil) {
		family := c.addr.BitLen()
		if _, isKnown := isRouted[family]; !isKnown {
			isRouted[family] = hasRoute(c.addr, outbound)
		}
		// While DHCP is down, a server behind a load balancer has only the shared address, and no
		// route. Its start must fail and be repeated, or the agent would keep that address.
		if isRouted[family] {
			c.onLoopback, c.defaultRoute = true, slices.Contains(outbound, c.addr)
			list = append(list, c)
		}
	}
	return list
}

// outboundAddr returns the source address of packets to remote, or the zero Addr if there is no
// route. It sends nothing: connecting a UDP socket only looks up the route. Callers use remote
// addresses that are reserved for documentation.
func outboundAddr(remote string) netip.Addr {
	conn, err := net.Dial("udp", remote)
	if err != nil {
		return netip.Addr{}
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
}

// AdvertisedAddr is the address of a network interface at which other members reach this host. The
// host can lose it, for example when a DHCP lease ends.
type AdvertisedAddr struct {
	addr   netip.AddrPort
	bound  netip.AddrPort
	iface  string    // the interface with addr
	lostAt time.Time // when Lost first reported the loss; zero if the host has addr
}

// otherInterfaceDelay is how long an address must be lost before one of another interface replaces
// it. When a host restarts its network, the address is often missing for some seconds.
const otherInterfaceDelay = 5 * time.Second

// FindAdvertisedAddr returns the AdvertisedAddr addr of a transport that is bound to bound. It
// returns ErrNoAdvertise if no interface that is up has this address. Loopback interfaces do not
// count.
func FindAdvertisedAddr(bound, addr netip.AddrPort) (*AdvertisedAddr, error) {
	candidates, err := interfaceAddrs()
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(candidates, func(c candidate) bool { return c.addr == addr.Addr().Unmap() && !c.onLoopback })
	if i < 0 {
		return nil, ErrNoAdvertise
	}
	return &AdvertisedAddr{addr: addr, bound: bound, iface: candidates[i].iface}, nil
}

// Addr returns the current address.
func (a *AdvertisedAddr) Addr() netip.AddrPort { return a.addr }

// Lost reports whether the host no longer has the address. It does not try to bind to the address,
// because this always succeeds with the Linux setting ip_nonlocal_bind.
func (a *AdvertisedAddr) Lost() bool {
	addrs, err := net.InterfaceAddrs()
	lost := err == nil && !slices.ContainsFunc(addrs, func(addr net.Addr) bool {
		ipnet, ok := addr.(*net.IPNet)
		return ok && ipnet.IP.Equal(a.addr.Addr().AsSlice())
	})
	switch {
	case !lost:
		a.lostAt = time.Time{}
	case a.lostAt.IsZero():
		a.lostAt = time.Now()
	}
	return lost
}

// Reselect selects another address in the same way as AdvertiseAddr, and reports whether there is
// one. A transport that is bound to a specific address has no other.
//
// The new address must have the same family, and be on the same interface or, after some seconds,
// on one with a default route. Otherwise, between two DHCP leases, the agent might announce an
// internal network of this host. A private address is not replaced by a public IPv4 address.
// Addresses of loopback interfaces are never selected, because other hosts may have them too.
func (a *AdvertisedAddr) Reselect() bool {
	if !a.bound.Addr().IsUnspecified() {
		return false
	}
	candidates, err := interfaceAddrs()
	if err != nil {
		return false
	}
	candidates = slices.DeleteFunc(candidates, func(c candidate) bool { return c.onLoopback })
	addr, err := choose(a.bound.Addr(), a.replacements(candidates))
	if err != nil {
		return false
	}
	a.iface = candidates[slices.IndexFunc(candidates, func(c candidate) bool { return c.addr == addr })].iface
	a.addr, a.lostAt = netip.AddrPortFrom(addr, a.addr.Port()), time.Time{}
	return true
}

// replacements returns the candidates that Reselect may select.
func (a *AdvertisedAddr) replacements(candidates []candidate) []candidate {
	waiting := !a.lostAt.IsZero() && time.Since(a.lostAt) < otherInterfaceDelay
	return slices.DeleteFunc(slices.Clone(candidates), func(c candidate) bool {
		exposed := c.addr.Is4() && IsPrivate(a.addr.Addr()) && !c.private()
		otherFamily := c.addr.Is4() != a.addr.Addr().Is4()
		mayChangeInterface := c.defaultRoute && !waiting
		return exposed || otherFamily || (c.iface != a.iface && !mayChangeInterface)
	})
}
