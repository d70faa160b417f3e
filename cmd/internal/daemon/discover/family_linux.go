package discover

import (
	"net"
	"os"

	"golang.org/x/sys/unix"
)

// bindsToGroup reports that a socket of bind gets only multicast packets, which no router forwards.
const bindsToGroup = true

// bind opens a socket on the address of the group. Package net would bind it to all addresses, and
// the system gives each unicast packet to only one socket of the port: other programs, such as
// Avahi, would lose theirs.
func (f family) bind(on *net.Interface) (*net.UDPConn, error) {
	domain := unix.AF_INET
	var addr unix.Sockaddr
	if f.group.Addr().Is4() {
		addr = &unix.SockaddrInet4{Port: port, Addr: f.group.Addr().As4()}
	} else {
		domain = unix.AF_INET6
		addr = &unix.SockaddrInet6{Port: port, Addr: f.group.Addr().As16(), ZoneId: uint32(on.Index)}
	}
	fd, err := unix.Socket(domain, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, os.NewSyscallError("socket", err)
	}
	file := os.NewFile(uintptr(fd), f.group.String())
	defer file.Close()
	if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1); err != nil {
		return nil, os.NewSyscallError("setsockopt", err)
	}
	if domain == unix.AF_INET { // else it gets what is sent to the group on other interfaces, too
		if err := unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_MULTICAST_ALL, 0); err != nil {
			return nil, os.NewSyscallError("setsockopt", err)
		}
	}
	if err := unix.Bind(fd, addr); err != nil {
		return nil, os.NewSyscallError("bind", err)
	}
	c, err := net.FilePacketConn(file)
	if err != nil {
		return nil, err
	}
	return c.(*net.UDPConn), nil
}
