package rpc

import (
	"encoding/binary"
	"fmt"
	"net"
	"os"
	"strconv"
	"syscall"

	"serf/agent/internal/control"
)

// Parts of sock_diag(7).
const (
	diagByFamily     = 20 // SOCK_DIAG_BY_FAMILY
	diagRequestBytes = 56 // inet_diag_req_v2
	diagReplyBytes   = 72 // inet_diag_msg
	diagListening    = 10 // TCP_LISTEN
)

// loopbackIndex is the index of the loopback interface in each network namespace.
const loopbackIndex = 1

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
	// Without an interface, the kernel would not find a socket that is bound to one. Any user can do
	// that, and would then pass for a server behind NAT.
	binary.NativeEndian.PutUint32(request[44:], loopbackIndex)
	binary.NativeEndian.PutUint64(request[48:], ^uint64(0)) // any cookie
	return message
}

// The directories of the installed service. The first belongs to its user, also while it is stopped.
// A unit that has replaced the one of Debian's serf maintains only the second.
const stateDirectory, runtimeDirectory = "/var/lib/serf", "/run/serf"

// checkOwner returns an error if the server at the other end of nc cannot be the agent of this
// host. The server must have accepted the connection, because only then its socket has an owner.
func checkOwner(nc net.Conn) error {
	switch s, found := findSocket(nc.RemoteAddr(), nc.LocalAddr()); {
	case found && s.isClosed:
		return ErrClosed
	case found && !mayRunAgent(s.uid, stateDirectory) && !owns(s.uid, runtimeDirectory):
		return fmt.Errorf("%v: %w (ID %d); if that user runs your agent or tunnel, "+
			"set -rpc-addr or SERF_RPC_ADDR to %[1]v", nc.RemoteAddr(), ErrOtherUser, s.uid)
	}
	return nil
}

// mayRunAgent reports whether a process of uid may stand for the agent of this host. Without the
// state directory, the agent may have any service account, but not the login of another person.
func mayRunAgent(uid int, stateDirectory string) bool {
	const loginMin, dynamicMin, dynamicMax = 1000, 61184, 65535 // the last range is for systemd and images
	if control.IsOwner(uid) || strconv.Itoa(uid) == os.Getenv("SUDO_UID") {
		return true
	}
	if _, err := os.Stat(stateDirectory); err == nil {
		return owns(uid, stateDirectory)
	}
	return (0 < uid && uid < loginMin) || (dynamicMin <= uid && uid <= dynamicMax)
}

func owns(uid int, path string) bool {
	var info syscall.Stat_t
	return syscall.Stat(path, &info) == nil && uid == int(info.Uid)
}
