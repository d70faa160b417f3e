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
	client, isTCP := nc.RemoteAddr().(*net.TCPAddr)
	server, _ := nc.LocalAddr().(*net.TCPAddr)
	if !isTCP || server == nil {
		return process{}
	}
	fd, err := syscall.Socket(syscall.AF_NETLINK, syscall.SOCK_DGRAM|syscall.SOCK_CLOEXEC, syscall.NETLINK_INET_DIAG)
	if err != nil {
		return process{}
	}
	defer syscall.Close(fd)
	if syscall.Sendto(fd, diagRequest(client, server), 0, &syscall.SockaddrNetlink{Family: syscall.AF_NETLINK}) != nil {
		return process{}
	}
	reply := make([]byte, 1024)
	// The kernel has replied during Sendto.
	n, _, err := syscall.Recvfrom(fd, reply, syscall.MSG_DONTWAIT)
	if err != nil || n < syscall.NLMSG_HDRLEN+diagReplyBytes || binary.NativeEndian.Uint16(reply[4:]) != diagByFamily {
		return process{}
	}
	socket := reply[syscall.NLMSG_HDRLEN:]
	state, uid, inode := socket[1], binary.NativeEndian.Uint32(socket[64:]), binary.NativeEndian.Uint32(socket[68:])
	// A socket that was closed has no inode, and seems to belong to root. Without a connection, the
	// kernel reports a listener on the client's port.
	return process{known: inode != 0 && state != diagListening, uid: int(uid)}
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
