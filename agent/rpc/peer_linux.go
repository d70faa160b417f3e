package rpc

import (
	"encoding/binary"
	"net"
	"syscall"
)

// Parts of sock_diag(7).
const (
	diagByFamily     = 20 // SOCK_DIAG_BY_FAMILY
	diagRequestBytes = 56 // inet_diag_req_v2
	diagReplyBytes   = 72 // inet_diag_msg
	diagListening    = 10 // TCP_LISTEN
)

// processOfTCP asks the kernel for the user that owns the other end of a TCP connection. The user
// is not known if that end is on another host or in another network namespace.
func processOfTCP(nc net.Conn) process {
	s, found := findSocket(nc.RemoteAddr(), nc.LocalAddr())
	return process{known: found && !s.isClosed && !s.isListener, uid: s.uid}
}

// revealsUsers reports whether the kernel tells who owns the TCP listener at addr. gVisor and
// kernels without the module tcp_diag do not.
func revealsUsers(addr net.Addr) bool {
	_, found := findSocket(addr, addr)
	return found
}

// socket is what the kernel reveals about a TCP socket.
type socket struct {
	uid        int
	isClosed   bool // it then seems to belong to root
	isListener bool // without a connection, the kernel reports a listener on that port
}

// findSocket returns the socket of this host that connects from one address to another.
func findSocket(from, to net.Addr) (s socket, found bool) {
	source, _ := from.(*net.TCPAddr)
	destination, _ := to.(*net.TCPAddr)
	if source == nil || destination == nil {
		return s, false
	}
	fd, err := syscall.Socket(syscall.AF_NETLINK, syscall.SOCK_DGRAM|syscall.SOCK_CLOEXEC, syscall.NETLINK_INET_DIAG)
	if err != nil {
		return s, false
	}
	defer syscall.Close(fd)
	if syscall.Sendto(fd, diagRequest(source, destination), 0, &syscall.SockaddrNetlink{Family: syscall.AF_NETLINK}) != nil {
		return s, false
	}
	reply := make([]byte, 1024)
	// The kernel has replied during Sendto.
	n, _, err := syscall.Recvfrom(fd, reply, syscall.MSG_DONTWAIT)
	if err != nil || n < syscall.NLMSG_HDRLEN+diagReplyBytes || binary.NativeEndian.Uint16(reply[4:]) != diagByFamily {
		return s, false
	}
	message := reply[syscall.NLMSG_HDRLEN:]
	state, uid, inode := message[1], binary.NativeEndian.Uint32(message[64:]), binary.NativeEndian.Uint32(message[68:])
	return socket{uid: int(uid), isClosed: inode == 0, isListener: state == diagListening}, true
}

// diagRequest returns the request for the socket that connects from one address to another.
func diagRequest(from, to *net.TCPAddr) []byte {
	message := make([]byte, syscall.NLMSG_HDRLEN+diagRequestBytes)
	binary.NativeEndian.PutUint32(message, uint32(len(message)))
	binary.NativeEndian.PutUint16(message[4:], diagByFamily)
	binary.NativeEndian.PutUint16(message[6:], syscall.NLM_F_REQUEST)
	request := message[syscall.NLMSG_HDRLEN:]
	family, source, destination := byte(syscall.AF_INET), from.IP.To4(), to.IP.To4()
	if source == nil {
		family, source, destination = syscall.AF_INET6, from.IP, to.IP
	}
	request[0], request[1] = family, syscall.IPPROTO_TCP
	binary.NativeEndian.PutUint32(request[4:], ^uint32(0)) // all states
	binary.BigEndian.PutUint16(request[8:], uint16(from.Port))
	binary.BigEndian.PutUint16(request[10:], uint16(to.Port))
	copy(request[12:28], source)
	copy(request[28:44], destination)
	binary.NativeEndian.PutUint64(request[48:], ^uint64(0)) // any cookie
	return message
}
