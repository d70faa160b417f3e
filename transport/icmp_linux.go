package transport

import (
	"net"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// withICMP returns a dialer for one connection. finish must be called with the error of the dialer.
// If a firewall or router refused the connection with an ICMP message, and not the host itself with
// a TCP reset, finish wraps the error in a rejectedError.
//
// Only the error queue of the socket shows the difference. The dialer closes its descriptor after
// an error, so finish reads the queue through a duplicate.
func withICMP(d net.Dialer) (dialer *net.Dialer, finish func(error) error) {
	socket := -1
	d.FallbackDelay = -1 // otherwise the two attempts for the address :: could overlap
	d.Control = func(network, _ string, c syscall.RawConn) error {
		if socket >= 0 {
			// The dialer tries again with a new socket, for example after EADDRNOTAVAIL.
			unix.Close(socket)
			socket = -1
		}
		return c.Control(func(fd uintptr) {
			if setReceiveErrors(int(fd), 1) == nil {
				// The result is -1 if no descriptor is left.
				socket, _ = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0)
			}
		})
	}
	return &d, func(err error) error {
		if socket < 0 {
			return err
		}
		defer unix.Close(socket)
		if err == nil {
			// On an open connection, this option turns temporary errors into permanent ones.
			_ = setReceiveErrors(socket, 0)
			return nil
		}
		control := make([]byte, 256)
		if _, n, _, _, queue := unix.Recvmsg(socket, nil, control, unix.MSG_ERRQUEUE|unix.MSG_DONTWAIT); queue == nil {
			return &rejectedError{err, isProhibition(control[:n])}
		}
		return err
	}
}

// isProhibition reports whether the control messages of an error queue contain an ICMP message
// "destination unreachable" with one of the codes that firewalls send.
func isProhibition(control []byte) bool {
	messages, _ := unix.ParseSocketControlMessage(control)
	return slices.ContainsFunc(messages, func(m unix.SocketControlMessage) bool {
		isError4 := m.Header.Level == unix.IPPROTO_IP && m.Header.Type == unix.IP_RECVERR
		isError6 := m.Header.Level == unix.IPPROTO_IPV6 && m.Header.Type == unix.IPV6_RECVERR
		isError := isError4 || isError6
		if !isError || len(m.Data) < 7 {
			return false
		}
		origin, kind, code := m.Data[4], m.Data[5], m.Data[6] // of struct sock_extended_err
		unreachable4 := origin == unix.SO_EE_ORIGIN_ICMP && kind == 3
		unreachable6 := origin == unix.SO_EE_ORIGIN_ICMP6 && kind == 1
		return (unreachable4 && slices.Contains([]byte{2, 3, 9, 10, 13}, code)) ||
			(unreachable6 && slices.Contains([]byte{1, 4, 5, 6}, code))
	})
}

// setReceiveErrors sets the option that stores ICMP errors in the error queue of a socket.
func setReceiveErrors(fd, on int) error {
	if unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_RECVERR, on) == nil {
		return nil
	}
	return unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_RECVERR, on)
}
