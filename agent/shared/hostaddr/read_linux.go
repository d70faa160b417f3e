package hostaddr

import (
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"syscall"
)

// readAddrs returns the addresses of interfaces with one request. net.Interface.Addrs reads those
// of the whole host for each interface, which takes seconds on a Kubernetes node.
func readAddrs(interfaces []net.Interface) (list List, err error) {
	var messages []syscall.NetlinkMessage
	dump, err := syscall.NetlinkRIB(syscall.RTM_GETADDR, syscall.AF_UNSPEC)
	if err == nil {
		messages, err = syscall.ParseNetlinkMessage(dump)
	}
	if err != nil {
		return nil, fmt.Errorf("read this host's addresses: %w", err)
	}
	byIndex := make(map[int]*net.Interface, len(interfaces))
	for i := range interfaces {
		byIndex[interfaces[i].Index] = &interfaces[i]
	}
	for _, m := range messages {
		// An interface is unknown if it was added after the list of interfaces was read.
		if a, index := parseAddr(&m); a.Prefix.IsValid() && byIndex[index] != nil {
			a.Interface = byIndex[index]
			list = append(list, a)
		}
	}
	return list, nil
}

// parseAddr returns the address that m describes, and the index of its interface. For other
// messages, the address is not valid.
func parseAddr(m *syscall.NetlinkMessage) (a Addr, index int) {
	var header syscall.IfAddrmsg
	if _, err := binary.Decode(m.Data, binary.NativeEndian, &header); err != nil || m.Header.Type != syscall.RTM_NEWADDR {
		return a, 0
	}
	attributes, _ := syscall.ParseNetlinkRouteAttr(m)
	var local, remote []byte // remote differs only on a point-to-point link
	for _, attribute := range attributes {
		switch attribute.Attr.Type {
		case syscall.IFA_LOCAL:
			local = attribute.Value
		case syscall.IFA_ADDRESS:
			remote = attribute.Value
		}
	}
	if local == nil {
		local = remote
	}
	ip, _ := netip.AddrFromSlice(local)
	a.Prefix = netip.PrefixFrom(ip, int(header.Prefixlen))
	if ip.Is6() { // for IPv4, the bits have other meanings
		a.Lifetime = lifetimeOf(header.Flags)
	}
	return a, int(header.Index)
}

func lifetimeOf(flags uint8) Lifetime {
	switch {
	case flags&(syscall.IFA_F_DEPRECATED|syscall.IFA_F_DADFAILED) != 0:
		return Deprecated
	case flags&syscall.IFA_F_TEMPORARY != 0:
		return Temporary
	}
	return Permanent
}
