package eventbus

import (
	"errors"
	"hash/crc32"
	"math"
	"math/rand/v2"
)

// Messages between applications are encoded as queries that no member matches. Members that do not
// know them, such as those of HashiCorp Serf, forward them like other queries and ignore them
// silently.

// queryApplication is the name of such a query.
const queryApplication = "_serf_application"

// queryDatagram is the name of a query that carries a datagram for one member.
const queryDatagram = "_serf_datagram"

// noMember is a filter for a member with an empty name, which does not exist.
var noMember = [][]byte{appendNodeFilter(nil, []string{""})}

const (
	// MessageBytesMax is the maximum length of an application's message to one member.
	MessageBytesMax = 1 << 20
	// BroadcastBytesMax is the maximum length of an application's message to all members. It leaves
	// enough space in a packet for the longest usual name and for encryption.
	BroadcastBytesMax = 1 << 10
)

// ErrNotApplication is returned by DecodeDirect for other queries.
var ErrNotApplication = errors.New("not an application message")

// ErrOtherReceiver is returned by Queries.ReceiveAfter for a datagram meant for another member.
var ErrOtherReceiver = errors.New("message is for a former member at this address")

// ReceiverID returns the ID of messages for the named member. It is a hash, so that the room in a
// packet does not depend on the name.
//
// A new member may have the address of a former one, and must not get the messages for that member.
func ReceiverID(name string) uint32 { return max(1, crc32.ChecksumIEEE([]byte(name))) }

// AppendDirectTo appends a message of the local application for the member with a ReceiverID. It
// must be sent over a stream. It returns ErrTooLarge if payload is longer than MessageBytesMax.
func (q *Queries) AppendDirectTo(dst []byte, to uint32, payload []byte) ([]byte, error) {
	if n := len(payload); n > MessageBytesMax {
		return dst, tooLarge(n, MessageBytesMax, "message of %d bytes exceeds limit of %d bytes", n, MessageBytesMax)
	}
	return q.appendUnicast(dst, queryApplication, to, payload), nil
}

func (q *Queries) appendUnicast(dst []byte, name string, to uint32, payload []byte) []byte {
	// The latest Lamport time is neither new nor too old for any member.
	m := q.applicationMessage(payload, q.clock.Time()-1)
	m.Name, m.Flags, m.ID = []byte(name), FlagNoBroadcast, to
	return AppendQuery(dst, &m)
}

// DatagramTo returns a message with payload for the member with a ReceiverID, which the caller must
// send in a packet. It is valid until the next query. It returns ErrTooLarge if the message does
// not fit into a packet.
func (q *Queries) DatagramTo(to uint32, payload []byte) ([]byte, error) {
	q.queryBuffer = q.appendUnicast(q.queryBuffer[:0], queryDatagram, to, payload)
	return q.queryBuffer, checkGossip(TypeQuery, len(q.queryBuffer), q.cfg.GossipBytesMax)
}

// DatagramBytesMax returns the length up to which DatagramTo accepts a payload at any Lamport time.
func (q *Queries) DatagramBytesMax() int {
	const growth = 8 + 2 // of the Lamport time and the length of the payload
	return q.cfg.GossipBytesMax - len(q.appendUnicast(nil, queryDatagram, math.MaxUint32, nil)) - growth
}

func (q *Queries) applicationMessage(payload []byte, ltime uint64) QueryMessage {
	return QueryMessage{
		LTime: ltime, Addr: q.cfg.Source.Addr().AsSlice(), Port: q.cfg.Source.Port(), SourceNode: []byte(q.cfg.Name),
		Filters: noMember, Name: []byte(queryApplication), Payload: payload,
	}
}

// DecodeDirect decodes a message that was created by AppendDirectTo and received over a stream. The
// payload is a part of b. It returns ErrNotApplication for other queries, and a *DecodeError.
func DecodeDirect(b []byte) (from string, payload []byte, err error) {
	m, err := DecodeQuery(b)
	switch {
	case err != nil:
		return "", nil, err
	case !m.isApplication():
		return "", nil, ErrNotApplication
	}
	return string(m.SourceNode), m.Payload, nil
}

func (m *QueryMessage) isApplication() bool { return string(m.Name) == queryApplication }

// Broadcast returns a message of the local application for all other members, which the caller must
// gossip. It is valid until the next query. It returns ErrTooLarge if payload is longer than
// BroadcastBytesMax, or if the message does not fit into a packet because of a long name or label.
func (q *Queries) Broadcast(payload []byte, rng *rand.Rand) ([]byte, error) {
	if n := len(payload); n > BroadcastBytesMax {
		return nil, tooLarge(n, BroadcastBytesMax, "broadcast of %d bytes exceeds limit of %d bytes", n, BroadcastBytesMax)
	}
	m := q.applicationMessage(payload, q.clock.Time())
	m.ID = q.newID(m.LTime, rng)
	q.queryBuffer = AppendQuery(q.queryBuffer[:0], &m)
	if err := checkGossip(TypeQuery, len(q.queryBuffer), q.cfg.GossipBytesMax); err != nil {
		return nil, err
	}
	// When other members gossip it, it is a duplicate.
	if _, err := q.accept(&m); err != nil {
		return nil, err
	}
	return q.queryBuffer, nil
}
