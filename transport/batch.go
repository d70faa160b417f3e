package transport

import (
	"net/netip"
	"time"
)

const (
	// PacketBytesMax is the largest payload of a UDP datagram over IPv4: 65535 bytes without the
	// headers of IP (20) and UDP (8).
	PacketBytesMax = 65507

	// BatchLen is the maximum number of packets in one system call. Larger batches are hardly
	// faster, and delay the timers of the reader.
	BatchLen = 32

	// slotBytes is the size of the buffer for one packet. By default, members send at most 1400
	// bytes. Longer packets go to Batch.overflow.
	slotBytes = 2048

	// overflowBytes is the minimum size of Batch.overflow, which is enough for any packet.
	overflowBytes = 1 << 16
)

// Packet is a received datagram.
type Packet struct {
	From netip.AddrPort // IPv4 addresses are in 4-byte form
	At   time.Time      // when the system call that read it returned
	Data []byte         // 1 to 65535 bytes, in a buffer of the Batch

	// Waited is the time in the socket before At, or 0 if it is not known. It includes any step of
	// the wall clock.
	Waited time.Duration
}

// Batch is a list of received packets with the buffers for their data.
//
// ReadBatch fills a Batch and does not keep a reference to it. The reader can therefore pass it to
// another goroutine without copying. The data is valid until the Batch is passed to ReadBatch
// again. To read ahead, use several batches, and a channel that returns the used ones.
//
// The zero Batch has buffers for BatchLen packets after its first use. The system provides their
// memory when they are written to, so a Batch with few packets uses one or two pages.
type Batch struct {
	Packets []Packet // the owner of the Batch may modify the slice

	all      []Packet // the array of Packets, with its full length
	slots    []byte   // slotBytes for each packet in all
	overflow []byte   // the data of packets that are longer than slotBytes, concatenated
}

// NewBatch returns an empty Batch for n packets. If n is not positive, it uses BatchLen.
func NewBatch(n int) *Batch {
	if n <= 0 {
		n = BatchLen
	}
	return &Batch{all: make([]Packet, n), slots: make([]byte, n*slotBytes)}
}

// Reset removes all packets, and releases their buffers for new ones.
func (b *Batch) Reset() {
	if len(b.all) == 0 {
		*b = *NewBatch(0)
	}
	b.Packets = b.all[:0]
	b.overflow = b.overflow[:0]
}

// Full reports whether b has no buffer for another packet.
func (b *Batch) Full() bool { return len(b.Packets) == len(b.all) }

// Add adds a packet with a copy of data, and returns false if b is full. It is for transports that
// do not read directly into a Batch. Call Reset before the first Add.
func (b *Batch) Add(from netip.AddrPort, at time.Time, data []byte) bool {
	if b.Full() {
		return false
	}
	slot := b.slot(len(b.Packets))
	n := copy(slot, data)
	b.commit(from, at, slot[:n:n], data[n:])
	return true
}

// slot returns the buffer of packet i.
func (b *Batch) slot(i int) []byte { return b.slots[i*slotBytes : (i+1)*slotBytes] }

// commit adds a packet. Its data is head, which is in a slot of b, followed by rest, which is not.
func (b *Batch) commit(from netip.AddrPort, at time.Time, head, rest []byte) {
	if len(rest) > 0 {
		head = b.join(head, rest)
	}
	b.Packets = append(b.Packets, Packet{From: from, At: at, Data: head})
}

// join returns a copy of head and rest in overflow. If overflow is too small, join replaces it, and
// the earlier packets keep the old one.
func (b *Batch) join(head, rest []byte) []byte {
	n := len(head) + len(rest)
	if cap(b.overflow)-len(b.overflow) < n {
		b.overflow = make([]byte, 0, max(n, overflowBytes))
	}
	start := len(b.overflow)
	b.overflow = append(append(b.overflow, head...), rest...)
	return b.overflow[start:len(b.overflow):len(b.overflow)]
}
