package updates

import (
	"encoding/binary"
	"errors"
	"time"
)

// Kinds of datagrams. The kind is the first byte.
const (
	// KindSingle is followed by one message of the application. This package does not handle it.
	KindSingle = 0
	// KindBatch is for [Receiver.Receive].
	KindBatch = 1
	// KindAck is for [Sender.HandleAck].
	KindAck = 2
)

const (
	batchHeaderBytesMax = 1 + 6*binary.MaxVarintLen64
	entryHeaderBytesMax = binary.MaxVarintLen64 + binary.MaxVarintLen16
)

// ErrMalformed is returned for datagrams that cannot be decoded.
var ErrMalformed = errors.New("malformed application datagram")

// batch is the header of a packet with the updates from from to to, without to and without those
// that were replaced. Each follows as its number minus from, its length, and its bytes. A batch
// with an empty range is a greeting, which starts the transfer.
type batch struct {
	session  uint64 // chosen at random by each Sender
	floor    uint64 // earlier updates will not be sent again
	from, to uint64
	sentAt   time.Duration
	last     bool // of its flight, which requests an ack
	// lostAge is the age of the latest update before floor that the receiver did not get, or never.
	// Only greetings have it.
	lostAge time.Duration
}

// lostAgeOffset is added to the lostAge of a greeting, which is sent in place of last. There,
// 0 and 1 mean false and true.
//
// A member that is new to the sender does not receive older updates. This is harmless if the member
// has just started, but it may have been running on the other side of a partition.
const lostAgeOffset = 2

func (b *batch) append(dst []byte) []byte {
	var last uint64
	switch {
	case b.last && b.from == b.to:
		last = lostAgeOffset + uint64(b.lostAge)
	case b.last:
		last = 1
	}
	return appendVarints(append(dst, KindBatch), b.session, b.floor, b.from, b.to, uint64(b.sentAt), last)
}

// update is a decoded entry of a batch. Its payload is a part of the packet.
type update struct {
	number  uint64
	payload []byte
}

func decodeBatch(packet []byte) (b batch, updates []update, err error) {
	var sentAt, last uint64
	rest, ok := cutVarints(packet[1:], &b.session, &b.floor, &b.from, &b.to, &sentAt, &last)
	if !ok || b.floor > b.from || b.from > b.to {
		return b, nil, ErrMalformed
	}
	b.sentAt, b.last = time.Duration(sentAt), last != 0
	b.lostAge = b.sentAt // no update is older than its Sender
	if last >= lostAgeOffset {
		b.lostAge = time.Duration(min(last-lostAgeOffset, uint64(never)))
	}
	for len(rest) > 0 {
		var offset, length uint64
		rest, ok = cutVarints(rest, &offset, &length)
		if !ok || offset >= b.to-b.from || length > uint64(len(rest)) {
			return b, nil, ErrMalformed
		}
		updates, rest = append(updates, update{b.from + offset, rest[:length]}), rest[length:]
	}
	return b, updates, nil
}

// status is the state of a receiver's application.
type status uint64

const (
	statusReady  status = iota
	statusBusy          // it had no room for a batch
	statusAbsent        // the member does not receive messages
	statusNew           // it has restarted since the greeting
)

// ack is the reply to the last batch of a flight.
type ack struct {
	session uint64
	next    uint64        // number of the first update that the receiver lacks
	sentAt  time.Duration // of the batch
	status  status
}

func (a *ack) append(dst []byte) []byte {
	return appendVarints(append(dst, KindAck), a.session, a.next, uint64(a.sentAt), uint64(a.status))
}

func decodeAck(packet []byte) (a ack, err error) {
	var sentAt uint64
	if _, ok := cutVarints(packet[1:], &a.session, &a.next, &sentAt, (*uint64)(&a.status)); !ok {
		return a, ErrMalformed
	}
	a.sentAt = time.Duration(sentAt)
	return a, nil
}

func appendVarints(dst []byte, values ...uint64) []byte {
	for _, v := range values {
		dst = binary.AppendUvarint(dst, v)
	}
	return dst
}

func cutVarints(b []byte, values ...*uint64) (rest []byte, ok bool) {
	for _, v := range values {
		var n int
		*v, n = binary.Uvarint(b)
		if n <= 0 {
			return nil, false
		}
		b = b[n:]
	}
	return b, true
}
