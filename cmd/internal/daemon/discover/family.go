package discover

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
)

const (
	// port is the port of multicast DNS.
	port = 5353
	// hopsMax is the TTL of all packets. RFC 6762 §11.
	hopsMax = 255
	// interfacesMax limits the interfaces, unless one is configured. Hosts with many containers can
	// have hundreds.
	interfacesMax = 16
)

// family is one of the two address families.
type family struct {
	name    string
	network string
	group   netip.AddrPort // multicast address of mDNS
	any     netip.AddrPort // all addresses of this host, with any port
	// join joins the group on an interface.
	join func(c net.PacketConn, on *net.Interface, group net.Addr) error
	// sendOn selects the interface for packets to the group. Programs on this host receive them,
	// too.
	sendOn func(c net.PacketConn, on *net.Interface) error
}

// families has IPv4 first and IPv6 second. Start relies on this order.
var families = []family{
	{
		name: "IPv4", network: "udp4",
		group: netip.AddrPortFrom(netip.AddrFrom4([4]byte{224, 0, 0, 251}), port),
		any:   netip.AddrPortFrom(netip.IPv4Unspecified(), 0),
		join: func(c net.PacketConn, on *net.Interface, group net.Addr) error {
			return ipv4.NewPacketConn(c).JoinGroup(on, group)
		},
		sendOn: func(c net.PacketConn, on *net.Interface) error {
			p := ipv4.NewPacketConn(c)
			return errors.Join(p.SetMulticastInterface(on), p.SetMulticastLoopback(true), p.SetMulticastTTL(hopsMax), p.SetTTL(hopsMax))
		},
	},
	{
		name: "IPv6", network: "udp6",
		group: netip.AddrPortFrom(netip.AddrFrom16([16]byte{0: 0xff, 1: 2, 15: 0xfb}), port),
		any:   netip.AddrPortFrom(netip.IPv6Unspecified(), 0),
		join: func(c net.PacketConn, on *net.Interface, group net.Addr) error {
			return ipv6.NewPacketConn(c).JoinGroup(on, group)
		},
		sendOn: func(c net.PacketConn, on *net.Interface) error {
			p := ipv6.NewPacketConn(c)
			return errors.Join(p.SetMulticastInterface(on), p.SetMulticastLoopback(true), p.SetMulticastHopLimit(hopsMax), p.SetHopLimit(hopsMax))
		},
	},
}

// listen opens a socket that receives packets to the group on an interface. Other programs can do
// the same.
func (f family) listen(on *net.Interface) (*net.UDPConn, error) {
	c, err := f.bind(on)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(f.rejoin(c, on), f.sendOn(c, on)); err != nil {
		_ = c.Close()
		return nil, err
	}
	return c, nil
}

// rejoin joins the group again, because an interface that was removed and added again has left it.
func (f family) rejoin(c *net.UDPConn, on *net.Interface) error {
	err := f.join(c, on, net.UDPAddrFromAddrPort(f.group))
	if err != nil && alreadyJoined(err) {
		return nil
	}
	return err
}

// ask opens a socket that can send queries to the group.
func (f family) ask(on *net.Interface) (*net.UDPConn, error) {
	c, err := net.ListenUDP(f.network, net.UDPAddrFromAddrPort(f.any))
	if err != nil {
		return nil, err
	}
	if err := f.sendOn(c, on); err != nil {
		_ = c.Close()
		return nil, err
	}
	return c, nil
}

// checkInterface fails if the interface does not exist. An empty name is valid.
func checkInterface(name string) error {
	if name == "" {
		return nil
	}
	if _, err := net.InterfaceByName(name); err != nil {
		return fmt.Errorf("interface %s: %w", name, err)
	}
	return nil
}

// interfaces returns the interface with the given name, or all that agents of the family can use.
// announced is the address of the agent.
func (f family) interfaces(name string, announced netip.Addr) ([]net.Interface, error) {
	if name != "" {
		on, err := net.InterfaceByName(name)
		if err != nil {
			return nil, err
		}
		return []net.Interface{*on}, nil
	}
	all, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	list := f.choose(all, interfaceAddrs, announced)
	if len(list) == 0 {
		return nil, fmt.Errorf("no interface with an %s address supports multicast", f.name)
	}
	return list, nil
}

// choose returns the interfaces that are up, can multicast, and have an address of the family.
//
// Two filters keep out the host side of containers: an interface needs an address that is not
// link-local, and only interfacesMax of them count. The first interface with the announced address
// is exempt from both, because the other agents are there, as on a switch without DHCP.
func (f family) choose(all []net.Interface, addrsOf func(net.Interface) []netip.Addr, announced netip.Addr) (list []net.Interface) {
	isOfFamily := func(ip netip.Addr) bool { return ip.Is4() == f.group.Addr().Is4() }
	isRoutable := func(ip netip.Addr) bool { return !ip.IsLinkLocalUnicast() }
	room, hasAnnounced := interfacesMax, false
	for _, on := range all {
		if room == 0 && hasAnnounced {
			break // addrsOf reads all addresses of the host each time
		}
		if on.Flags&(net.FlagUp|net.FlagMulticast|net.FlagLoopback) != net.FlagUp|net.FlagMulticast {
			continue
		}
		addrs := addrsOf(on)
		if !slices.ContainsFunc(addrs, isOfFamily) {
			continue
		}
		isExempt := !hasAnnounced && slices.Contains(addrs, announced.Unmap().WithZone(""))
		hasAnnounced = hasAnnounced || isExempt
		if room > 0 && slices.ContainsFunc(addrs, isRoutable) {
			room--
		} else if !isExempt {
			continue
		}
		list = append(list, on)
	}
	return list
}

// interfaceAddrs returns the addresses of an interface, or none after an error.
func interfaceAddrs(on net.Interface) (ips []netip.Addr) {
	addrs, _ := on.Addrs()
	for _, a := range addrs {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			ips = append(ips, p.Addr())
		}
	}
	return ips
}

// isOwn reports whether ip is an address of this host.
func isOwn(ip netip.Addr) bool {
	if ip.IsLoopback() {
		return true
	}
	list, _ := net.InterfaceAddrs() // none after an error
	return slices.ContainsFunc(list, func(a net.Addr) bool {
		p, err := netip.ParsePrefix(a.String())
		return err == nil && p.Addr().Unmap() == ip.WithZone("")
	})
}
