package sim

import "time"

const (
	// uplinkQueueMax is the longest time that a packet waits for the link of its host. Further
	// packets are lost.
	uplinkQueueMax = int64(200 * time.Millisecond)
	// uplinkBacklogMax is the longest time that a large message of a stream waits. Its exchange has
	// timed out by then, so that it uses no bandwidth.
	uplinkBacklogMax = int64(30 * time.Second)
	// segmentBytes is the size up to which a message of a stream is queued like a packet.
	segmentBytes = 1400
)

// uplink is the outgoing link of a host whose bandwidth is limited. Packets overtake large messages
// of streams, as with fair queueing.
type uplink struct {
	packetsUntil int64 // all queued packets have been sent by then
	allUntil     int64 // the same for packets and streams
}

// transmitTime returns the nanoseconds that a link needs for so many bytes.
func transmitTime(bytes int, bitsPerSecond float64) int64 {
	return int64(8e9 * float64(bytes) / bitsPerSecond)
}

// packet returns the time until a packet has been sent. It returns false if the queue is full.
func (u *uplink) packet(now int64, bytes int, bitsPerSecond float64) (time.Duration, bool) {
	if u.packetsUntil-now > uplinkQueueMax {
		return 0, false
	}
	took := transmitTime(bytes, bitsPerSecond)
	u.packetsUntil, u.allUntil = max(u.packetsUntil, now)+took, max(u.allUntil, now)+took
	return time.Duration(u.packetsUntil - now), true
}

// stream returns the time until a message of a stream has been sent.
func (u *uplink) stream(now int64, bytes int, bitsPerSecond float64) time.Duration {
	if bytes <= segmentBytes {
		if wait, ok := u.packet(now, bytes, bitsPerSecond); ok {
			return wait
		}
	}
	until := max(u.allUntil, now) + transmitTime(bytes, bitsPerSecond)
	if u.allUntil-now <= uplinkBacklogMax {
		u.allUntil = until
	}
	return time.Duration(until - now)
}

// meterPacket counts the bytes of a packet on the wire, and applies the bandwidth to its fate.
func (h *host) meterPacket(bytes int, f *fate) {
	w := h.world
	if rate := w.Network.Bandwidth; rate > 0 {
		wait, ok := h.uplink.packet(w.clock.now, bytes, rate)
		if !ok {
			f.lost = true
			return
		}
		f.delay, f.again = f.delay+wait, f.again+wait
	}
	w.counts.WireBytes += uint64(bytes)
}

// meterStream counts the bytes of a message on a stream. It returns how long the bandwidth delays
// the message.
func (h *host) meterStream(plain int, encode func() []byte) time.Duration {
	w := h.world
	bytes := w.meter.stream(plain, encode)
	w.counts.WireStreamBytes += uint64(bytes)
	if w.Network.Bandwidth == 0 {
		return 0
	}
	return h.uplink.stream(w.clock.now, bytes, w.Network.Bandwidth)
}
