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
func (f family) interfaces(name string) ([]net.Interface, error) {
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
	var list []net.Interface
	for _, on := range all {
		if len(list) < interfacesMax && on.Flags&net.FlagMulticast != 0 && on.Flags&net.FlagLoopback == 0 && f.usable(on) {
			list = append(list, on)
		}
	}
	if len(list) == 0 {
		return nil, fmt.Errorf("no interface with an %s address can multicast", f.name)
	}
	return list, nil
}

// usable reports whether an interface is up, has an address of the family, and any address that an
// agent can announce. The host side of container interfaces often has only link-local addresses.
func (f family) usable(on net.Interface) bool {
	addrs, err := on.Addrs()
	if err != nil || on.Flags&net.FlagUp == 0 {
		return false
	}
	ofFamily, announced := false, false
	for _, a := range addrs {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			ofFamily = ofFamily || p.Addr().Is4() == f.group.Addr().Is4()
			announced = announced || !p.Addr().IsLinkLocalUnicast()
		}
	}
	return ofFamily && announced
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
