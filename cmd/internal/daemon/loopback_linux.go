package daemon

import (
	"encoding/binary"
	"net"
	"net/netip"
	"slices"
	"syscall"
)

// isRouteSource reports whether a route to other hosts names ip as its source, as in
// "ip route add default via 10.0.0.1 src IP". The source of packets does not show that: without
// such a route, the kernel takes any address of the host.
func isRouteSource(ip netip.Addr) bool {
	// Without the table, no route is known.
	table, _ := syscall.NetlinkRIB(syscall.RTM_GETROUTE, syscall.AF_UNSPEC)
	messages, _ := syscall.ParseNetlinkMessage(table)
	return slices.ContainsFunc(messages, func(m syscall.NetlinkMessage) bool {
		source, device := parseRoute(&m)
		return source == ip && !isLoopback(device)
	})
}

func isLoopback(device int) bool {
	iface, err := net.InterfaceByIndex(device)
	return err == nil && iface.Flags&net.FlagLoopback != 0
}

// parseRoute returns the source address that the unicast route m names, and the index of its
// interface. A route with several paths has no such index.
func parseRoute(m *syscall.NetlinkMessage) (source netip.Addr, device int) {
	const typeOffset = 7 // in struct rtmsg
	isRoute := m.Header.Type == syscall.RTM_NEWROUTE && len(m.Data) >= syscall.SizeofRtMsg
	if !isRoute || m.Data[typeOffset] != syscall.RTN_UNICAST {
		return netip.Addr{}, 0
	}
	attributes, _ := syscall.ParseNetlinkRouteAttr(m)
	for _, a := range attributes {
		switch {
		case a.Attr.Type == syscall.RTA_PREFSRC:
			source, _ = netip.AddrFromSlice(a.Value)
		case a.Attr.Type == syscall.RTA_OIF && len(a.Value) == 4:
			device = int(binary.NativeEndian.Uint32(a.Value))
		}
	}
	return source, device
}
