package transport

import (
	"errors"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// writeTimeout is how long a write waits for free space in the socket send buffer. Linux keeps
// packets to unreachable hosts of the same network there for seconds, until ARP has failed. The
// writer must not wait that long, because the agent has other packets to send. At 100 Mbit/s, half
// of the buffer is sent within this time.
const writeTimeout = 20 * time.Millisecond

var errSendBufferFull = errors.New("socket send buffer is full")

// sender writes batches of packets.
//
// msgs[i] points to iovs[i] and names[i], so a sender must not be copied after init. from[i]
// belongs to the same message. mu guards all fields after it.
type sender struct {
	conn  net.Conn
	raw   syscall.RawConn // of conn
	inet6 bool            // the socket is an IPv6 socket, which may also serve IPv4
	call  func(fd uintptr) bool

	mu    sync.Mutex
	msgs  [BatchLen]mmsghdr
	iovs  [BatchLen]unix.Iovec
	names [BatchLen]unix.RawSockaddrInet6 // also used for IPv4
	from  [BatchLen]uint8                 // the index in out of each message
	zones zones

	// Arguments of call: send msgs[next:end], and wait for free space in the send buffer.
	next, end int
	wait      bool
	// Results of call.
	sent  int
	errno syscall.Errno

	full bool // the last write timed out, or still found the send buffer full
}

func (s *sender) init(raw syscall.RawConn, conn net.Conn) error {
	s.raw, s.zones.raw, s.conn, s.call = raw, raw, conn, s.send
	for i := range s.msgs {
		hdr := &s.msgs[i].hdr
		hdr.Name = (*byte)(unsafe.Pointer(&s.names[i]))
		hdr.Iov = &s.iovs[i]
		hdr.SetIovlen(1)
	}
	var sa unix.Sockaddr
	var err error
	if e := raw.Control(func(fd uintptr) { sa, err = unix.Getsockname(int(fd)) }); e != nil {
		return e
	}
	_, s.inet6 = sa.(*unix.SockaddrInet6)
	return err
}

func (s *sender) write(out []Outgoing) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for some := range slices.Chunk(out, BatchLen) {
		s.writeSome(some)
	}
}

// writeSome sends at most BatchLen packets.
func (s *sender) writeSome(out []Outgoing) {
	s.next, s.end = 0, 0
	for i := range out {
		if out[i].Err = s.prepare(s.end, &out[i]); out[i].Err == nil {
			s.from[s.end] = uint8(i)
			s.end++
		}
	}
	for s.next < s.end {
		err := s.attempt()
		// full comes first, because a timeout also sets err and errno. Each case must advance next.
		failed := &out[s.from[s.next]]
		switch {
		case s.full:
			failed.Err = writeError(failed.To, "sendmmsg", errSendBufferFull)
			s.next++
		case err != nil:
			failed.Err = err // the socket is closed, and the other packets fail too
			s.next++
		case s.errno != 0: // the error of the first message
			failed.Err = writeError(failed.To, "sendmmsg", s.errno)
			s.next++
		default:
			s.next += s.sent
		}
	}
	for i := range s.end {
		s.iovs[i].Base = nil // for the garbage collector
	}
}

// attempt sends as many of the remaining messages as possible. If the send buffer is full, it waits
// up to writeTimeout. After a timeout, further attempts do not wait until there was free space
// again.
func (s *sender) attempt() error {
	s.wait = false
	err := s.raw.Write(s.call)
	if err == nil && s.errno == unix.EAGAIN && !s.full {
		s.wait = true
		// An error means that the socket is closed, which the write reports too.
		_ = s.conn.SetWriteDeadline(time.Now().Add(writeTimeout))
		err = s.raw.Write(s.call)
		_ = s.conn.SetWriteDeadline(time.Time{})
	}
	s.full = s.errno == unix.EAGAIN && (err == nil || errors.Is(err, os.ErrDeadlineExceeded))
	return err
}

// prepare sets message i to o.
func (s *sender) prepare(i int, o *Outgoing) error {
	if len(o.Data) == 0 {
		return writeError(o.To, "sendmmsg", errEmptyPacket)
	}
	size, err := s.zones.sockaddr(&s.names[i], o.To, s.inet6)
	if err != nil {
		return writeError(o.To, "sendmmsg", err)
	}
	s.msgs[i].hdr.Namelen = size
	s.iovs[i].Base = &o.Data[0]
	s.iovs[i].SetLen(len(o.Data))
	return nil
}

// send runs the system call. It returns false if the send buffer is full and the caller must wait.
func (s *sender) send(fd uintptr) bool {
	for {
		n, _, errno := unix.RawSyscall6(unix.SYS_SENDMMSG, fd,
			uintptr(unsafe.Pointer(&s.msgs[s.next])), uintptr(s.end-s.next), unix.MSG_DONTWAIT, 0, 0)
		if errno == unix.EINTR {
			continue
		}
		s.sent, s.errno = int(n), errno
		return errno != unix.EAGAIN || !s.wait
	}
}
