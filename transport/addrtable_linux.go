package transport

import (
	"encoding/binary"
	"net"
	"net/netip"
	"os"
	"syscall"
)

// readAddrTable reads the addresses of all interfaces with one request. net.Interface.Addrs reads
// those of the whole host for each interface, which takes seconds on a Kubernetes node.
func readAddrTable([]net.Interface) (addrTable, error) {
	dump, err := syscall.NetlinkRIB(syscall.RTM_GETADDR, syscall.AF_UNSPEC)
	if err != nil {
		return addrTable{}, os.NewSyscallError("netlinkrib", err)
	}
	messages, err := syscall.ParseNetlinkMessage(dump)
	if err != nil {
		return addrTable{}, os.NewSyscallError("parsenetlinkmessage", err)
	}
	table := addrTable{addrs: make(map[int][]net.Addr), lifetimes: make(map[netip.Addr]lifetime)}
	for _, m := range messages {
		if m.Header.Type != syscall.RTM_NEWADDR || len(m.Data) < syscall.SizeofIfAddrmsg {
			continue
		}
		// These are fields of struct ifaddrmsg.
		bits, flags, index := int(m.Data[1]), m.Data[2], int(binary.NativeEndian.Uint32(m.Data[4:]))
		addr := localAddrOf(&m)
		table.addrs[index] = append(table.addrs[index],
			&net.IPNet{IP: addr.AsSlice(), Mask: net.CIDRMask(bits, addr.BitLen())})
		switch {
		case !addr.Is6():
			// For IPv4, the bit of IFA_F_TEMPORARY marks the second address in a network.
		case flags&(syscall.IFA_F_DEPRECATED|syscall.IFA_F_DADFAILED) != 0:
			table.lifetimes[addr] = deprecated
		case flags&syscall.IFA_F_TEMPORARY != 0:
			table.lifetimes[addr] = temporary
		}
	}
	return table, nil
}

// localAddrOf returns the address that m describes. On a point-to-point link, IFA_ADDRESS is that
// of the other end.
func localAddrOf(m *syscall.NetlinkMessage) (addr netip.Addr) {
	attributes, _ := syscall.ParseNetlinkRouteAttr(m)
	for _, a := range attributes {
		isFallback := a.Attr.Type == syscall.IFA_ADDRESS && !addr.IsValid()
		if a.Attr.Type == syscall.IFA_LOCAL || isFallback {
			addr, _ = netip.AddrFromSlice(a.Value)
		}
	}
	return addr
}
