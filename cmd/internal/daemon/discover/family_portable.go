//go:build !linux

package discover

import "net"

// bindsToGroup is false, because a socket of bind also gets unicast packets from other networks.
const bindsToGroup = false

// bind opens a socket on all addresses: not every system can send from one that is bound to a
// group.
func (f family) bind(on *net.Interface) (*net.UDPConn, error) {
	return net.ListenMulticastUDP(f.network, on, net.UDPAddrFromAddrPort(f.group))
}
