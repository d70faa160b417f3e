package transport

import (
	"net"
	"os"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// restBytes is the size of the buffer that follows a slot when the largest datagram is received.
const restBytes = 1<<16 - slotBytes

// receiver reads packets into the slots of a Batch. The remainder of packets that are longer than a
// slot goes to rest.
//
// rest has 2 MiB of address space outside the Go heap, so the garbage collector does not visit it.
// The system provides its memory when a long packet arrives.
//
// msgs[i] points to iovs[i], names[i] and times[i], so a receiver must not be copied after init. mu
// guards all fields after it. read holds mu while it waits for a packet, so the socket must be
// closed before free is called.
type receiver struct {
	raw   syscall.RawConn
	stats *Counters
	call  func(fd uintptr) bool // recv; each use of the method value would allocate

	mu    sync.Mutex
	msgs  [BatchLen]mmsghdr
	iovs  [BatchLen][2]unix.Iovec
	names [BatchLen]unix.RawSockaddrInet6 // also used for IPv4
	times [BatchLen]timestamp
	rest  []byte // restBytes for each message; nil after free
	dirty bool   // the last batch had a long packet, so rest uses memory
	zones zones

	// Argument and results of call.
	vlen  int
	got   int
	errno syscall.Errno
}

// timestamp is the control message of SO_TIMESTAMP: when the kernel has received a packet.
type timestamp struct {
	unix.Cmsghdr
	at unix.Timeval
}

// waited returns the time from the arrival of packet i until now, or 0 if it is not known.
func (r *receiver) waited(i int, now time.Time) time.Duration {
	t := &r.times[i]
	if r.msgs[i].hdr.Controllen == 0 || t.Level != unix.SOL_SOCKET || t.Type != unix.SCM_TIMESTAMP {
		return 0
	}
	return max(0, now.Sub(time.Unix(t.at.Unix())))
}

func (r *receiver) init(raw syscall.RawConn, stats *Counters) (err error) {
	r.raw, r.zones.raw, r.stats, r.call = raw, raw, stats, r.recv
	r.rest, err = unix.Mmap(-1, 0, BatchLen*restBytes,
		unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE|unix.MAP_NORESERVE)
	if err != nil {
		return err
	}
	// With huge pages, one long packet would use 2 MiB. Kernels without huge pages return an error.
	_ = unix.Madvise(r.rest, unix.MADV_NOHUGEPAGE)
	_ = raw.Control(func(fd uintptr) { // after an error, packets have no time
		_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_TIMESTAMP, 1)
	})
	for i := range r.msgs {
		iov := &r.iovs[i]
		iov[1].Base = &r.rest[i*restBytes]
		iov[1].SetLen(restBytes)
		hdr := &r.msgs[i].hdr
		hdr.Name = (*byte)(unsafe.Pointer(&r.names[i]))
		hdr.Control = (*byte)(unsafe.Pointer(&r.times[i]))
		hdr.Iov = &iov[0]
		hdr.SetIovlen(len(iov))
	}
	return nil
}

func (r *receiver) free() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.rest != nil {
		_ = unix.Munmap(r.rest)
		r.rest = nil
	}
}

func (r *receiver) read(b *Batch) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.rest == nil {
		return net.ErrClosed
	}
	r.vlen = min(len(b.all), BatchLen)
	for i := range r.vlen {
		iov := &r.iovs[i][0]
		iov.Base = &b.slots[i*slotBytes]
		iov.SetLen(slotBytes)
		// The kernel overwrites both lengths, so they are set again for each call.
		r.msgs[i].hdr.Namelen = unix.SizeofSockaddrInet6
		r.msgs[i].hdr.SetControllen(int(unsafe.Sizeof(r.times[i])))
	}
	if err := r.raw.Read(r.call); err != nil {
		return err
	}
	at := time.Now()
	if r.errno != 0 {
		return &net.OpError{Op: "read", Net: "udp", Err: os.NewSyscallError("recvmmsg", r.errno)}
	}
	r.deliver(b, at)
	return nil
}

// recv runs the system call. It returns false if no packet is available.
func (r *receiver) recv(fd uintptr) bool {
	for {
		n, _, errno := unix.RawSyscall6(unix.SYS_RECVMMSG, fd,
			uintptr(unsafe.Pointer(&r.msgs[0])), uintptr(r.vlen), unix.MSG_DONTWAIT, 0, 0)
		if errno == unix.EINTR {
			continue
		}
		r.got, r.errno = int(n), errno
		return errno != unix.EAGAIN
	}
}

// deliver adds the received packets to b.
func (r *receiver) deliver(b *Batch, at time.Time) {
	large := false
	for i := range r.got {
		n := int(r.msgs[i].len)
		if n == 0 {
			r.stats.Add(&r.stats.PacketsEmpty, 1)
			continue
		}
		head := b.slot(i)[:min(n, slotBytes):min(n, slotBytes)]
		var rest []byte
		if n > slotBytes {
			rest = r.rest[i*restBytes:][:n-slotBytes]
			r.stats.Add(&r.stats.PacketsLarge, 1)
			large = true
		}
		b.commit(r.zones.addrPort(&r.names[i]), at, head, rest)
		b.Packets[len(b.Packets)-1].Waited = r.waited(i, at)
	}
	r.releaseUnused(large)
}

// releaseUnused releases the memory of rest after the first batch without long packets.
func (r *receiver) releaseUnused(large bool) {
	if r.dirty && !large {
		_ = unix.Madvise(r.rest, unix.MADV_DONTNEED) // after an error, the memory stays in use
	}
	r.dirty = large
}
