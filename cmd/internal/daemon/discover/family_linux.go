package discover

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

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

// listenUnicast opens a socket on an address of the interface and the port of multicast DNS. It
// returns nil if that fails, as it does if a program such as Avahi has the port. That program would
// lose its unicast packets otherwise.
func (f family) listenUnicast(on *net.Interface) *net.UDPConn {
	addrs := interfaceAddrs(*on)
	i := slices.IndexFunc(addrs, func(ip netip.Addr) bool { return ip.Is4() == f.group.Addr().Is4() })
	if i < 0 {
		return nil
	}
	c, err := net.ListenUDP(f.network, net.UDPAddrFromAddrPort(netip.AddrPortFrom(addrs[i].WithZone(on.Name), port)))
	if err != nil {
		return nil
	}
	// Set after the bind, this option only lets such a program start while the socket is open.
	if errors.Join(allowReuse(c), f.sendOn(c, on)) != nil {
		_ = c.Close()
		return nil
	}
	return c
}

func allowReuse(c *net.UDPConn) error {
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	controlErr := raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEADDR, 1) })
	return errors.Join(controlErr, err)
}
