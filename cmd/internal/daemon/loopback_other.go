//go:build !linux

package daemon

import (
	"net"
	"net/netip"
)

// isRouteSource reports whether ip is the source address of the default route. These systems take
// that from the route's interface, unless the route names another one.
func isRouteSource(ip netip.Addr) bool {
	remote := "198.51.100.1:9" // reserved for documentation
	if ip.Is6() {
		remote = "[2001:db8::1]:9"
	}
	conn, err := net.Dial("udp", remote) // only looks up the route, and sends nothing
	if err != nil {
		return false
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap() == ip
}
