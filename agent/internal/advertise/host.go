package advertise

import (
	"net"
	"net/netip"
	"slices"

	"serf/transport"
)

// host answers questions about the addresses and routes of this host. It sends nothing.
type host interface {
	// choose returns the address that a new start would advertise. It is invalid if there is none.
	choose() netip.Addr
	// track returns the advertisedAddr for addr.
	track(addr netip.AddrPort) advertisedAddr
	// has reports whether ip is an address of this host.
	has(ip netip.Addr) bool
	// source returns the source address of packets to ip. It is invalid without a route.
	source(ip netip.Addr) netip.Addr
	// permanent returns ip, or the permanent address for a temporary IPv6 address.
	permanent(ip netip.Addr) netip.Addr
}

// realHost is the host of a transport with real sockets.
type realHost struct{ bound netip.AddrPort }

func (h realHost) choose() netip.Addr {
	addr, _ := transport.AdvertiseAddr(h.bound) // invalid after an error
	return addr.Addr()
}

func (h realHost) track(addr netip.AddrPort) advertisedAddr {
	tracked, err := transport.FindAdvertisedAddr(h.bound, addr)
	if err != nil {
		return fixedAddr(addr) // it is on a loopback interface
	}
	return tracked
}

func (realHost) has(ip netip.Addr) bool {
	addrs, _ := net.InterfaceAddrs() // if they are unknown, a peer counts as another host
	return ip.IsLoopback() || slices.ContainsFunc(addrs, func(addr net.Addr) bool {
		network, isIP := addr.(*net.IPNet)
		return isIP && network.IP.Equal(ip.AsSlice())
	})
}

func (realHost) source(ip netip.Addr) netip.Addr {
	// Connecting a UDP socket only looks up the route, so any port will do.
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(ip, 9)))
	if err != nil {
		return netip.Addr{}
	}
	defer conn.Close()
	return transport.PermanentAddr(conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap())
}

func (realHost) permanent(ip netip.Addr) netip.Addr { return transport.PermanentAddr(ip) }
