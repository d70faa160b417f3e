//go:build !linux

package discover

import "net"

// bind opens a socket on all addresses: not every system can send from one that is bound to a
// group.
func (f family) bind(on *net.Interface) (*net.UDPConn, error) {
	return net.ListenMulticastUDP(f.network, on, net.UDPAddrFromAddrPort(f.group))
}

// listenUnicast returns nil, because the socket of bind also receives unicast packets.
func (family) listenUnicast(*net.Interface) *net.UDPConn { return nil }
