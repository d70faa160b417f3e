package sim

import "time"

// readTime is the time that a host needs to read one packet from its socket.
const readTime = int64(2 * time.Microsecond)

// socket is the receive buffer of a host, which holds inboxMax packets. Each of them is a scheduled
// event, so that the buffer needs no memory, and no event while it is empty.
type socket struct {
	emptyAt int64 // when the host will have read all packets
}

// admit adds a packet. It returns when the host reads it, or false if the buffer is full.
func (s *socket) admit(now int64) (readAt int64, ok bool) {
	readAt = max(now, s.emptyAt)
	if readAt-now > inboxMax*readTime {
		return 0, false
	}
	s.emptyAt = readAt + readTime
	return readAt, true
}

// buffer calls read when the host has read the earlier packets. It returns false if the packet is
// dropped instead.
func (h *host) buffer(read func()) bool {
	if !h.up {
		return false
	}
	w := h.world
	switch at, ok := h.socket.admit(w.clock.now); {
	case !ok:
		w.counts.InboxFull++
		return false
	case at == w.clock.now:
		read()
	default:
		w.clock.add(event{at: at, run: read})
	}
	return true
}
