package transport

import (
	"encoding/binary"
	"encoding/hex"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
)

// hasRoute reports whether the host has a route to other hosts for the family of ip. outbound are
// the source addresses of its default routes. Other routes are found only on Linux.
func hasRoute(ip netip.Addr, outbound []netip.Addr) bool {
	if slices.ContainsFunc(outbound, func(source netip.Addr) bool { return source.BitLen() == ip.BitLen() }) {
		return true
	}
	path, destination, iface := "/proc/net/route", 1, 0 // columns
	if ip.Is6() {
		path, destination, iface = "/proc/net/ipv6_route", 0, 9
	}
	table, _ := os.ReadFile(path) // without the table, no route is known
	for line := range strings.Lines(string(table)) {
		fields := strings.Fields(line)
		if len(fields) <= max(destination, iface) {
			continue
		}
		leavesHost := fields[iface] != "lo" && fields[iface] != "*" // "*" discards packets
		// Link-local and multicast routes exist before the network is configured.
		if leavesHost && parseDestination(fields[destination]).IsGlobalUnicast() {
			return true
		}
	}
	return false
}

// parseDestination parses an address in a routing table of Linux. For other text, such as the
// heading, the result is not valid.
func parseDestination(text string) netip.Addr {
	raw, _ := hex.DecodeString(text)
	if len(raw) == net.IPv4len {
		binary.NativeEndian.PutUint32(raw, binary.BigEndian.Uint32(raw))
	}
	addr, _ := netip.AddrFromSlice(raw)
	return addr
}
