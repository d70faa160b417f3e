package transport

import (
	"net/netip"
	"syscall"
)

// lifetimes returns the IPv6 addresses of this host that are not permanent. It returns none if the
// kernel does not list them.
func lifetimes() map[netip.Addr]lifetime {
	table, _ := syscall.NetlinkRIB(syscall.RTM_GETADDR, syscall.AF_INET6)
	messages, _ := syscall.ParseNetlinkMessage(table)
	found := make(map[netip.Addr]lifetime)
	for _, m := range messages {
		if m.Header.Type != syscall.RTM_NEWADDR || len(m.Data) < syscall.SizeofIfAddrmsg {
			continue
		}
		const flagsOffset = 2 // in struct ifaddrmsg
		switch flags := m.Data[flagsOffset]; {
		case flags&(syscall.IFA_F_DEPRECATED|syscall.IFA_F_DADFAILED) != 0:
			found[localAddrOf(&m)] = deprecated
		case flags&syscall.IFA_F_TEMPORARY != 0:
			found[localAddrOf(&m)] = temporary
		}
	}
	return found
}

// localAddrOf returns the IPv6 address that m describes. On a point-to-point link, IFA_ADDRESS is
// that of the other end.
func localAddrOf(m *syscall.NetlinkMessage) (addr netip.Addr) {
	attributes, _ := syscall.ParseNetlinkRouteAttr(m)
	for _, a := range attributes {
		isFallback := a.Attr.Type == syscall.IFA_ADDRESS && !addr.IsValid()
		if len(a.Value) == 16 && (a.Attr.Type == syscall.IFA_LOCAL || isFallback) {
			addr = netip.AddrFrom16([16]byte(a.Value))
		}
	}
	return addr
}
