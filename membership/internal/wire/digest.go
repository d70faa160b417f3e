package wire

import "encoding/binary"

// Digest describes the state of a member in a few bytes. The ack of each probe contains one, so
// that members notice within seconds when they differ, whatever the cause.
type Digest struct {
	Members uint64 // hash of the members that have not departed, with their last intents
	// Failed is a hash of the failed members. It may differ for good: HashiCorp Serf does not hand
	// over the failures from before a join.
	Failed   uint32
	Events   uint64 // hash of the user events in the range
	From, To uint64 // range of their Lamport times, without To
	Clocks   Clocks // zero before the first push/pull
	Intent   uint64 // Lamport time of the latest intent that was gossiped
	Plain    uint64 // acks for which the cluster counts as having members that cannot repair
	Stamps   uint64 // hash of the stamps of the events in the range, or 0 if there are none
	Values   uint64 // sum of the shared values, or 0 if there are none
}

// Clocks are the Lamport times of the next intent, user event and query.
type Clocks struct{ Member, Event, Query uint64 }

// AppendDigestRequest appends the range of events to compare, as two varints: from, to − from.
func AppendDigestRequest(dst []byte, from, to uint64) []byte {
	return appendVarints(dst, from, to-from)
}

// DecodeDigestRequest returns false if b is empty or malformed.
func DecodeDigestRequest(b []byte) (from, to uint64, ok bool) {
	ok = readVarints(b, &from, &to) == 2
	return from, from + to, ok
}

// AppendDigest appends
//
//	members:8  failed:4  events:8                                        big endian
//	from  to − from  member clock  event clock  query clock  intent  plain    varints
//	[stamps  [values]]                                                   varints
func AppendDigest(dst []byte, d *Digest) []byte {
	dst = binary.BigEndian.AppendUint64(dst, d.Members)
	dst = binary.BigEndian.AppendUint32(dst, d.Failed)
	dst = binary.BigEndian.AppendUint64(dst, d.Events)
	dst = appendVarints(dst, d.From, d.To-d.From, d.Clocks.Member, d.Clocks.Event, d.Clocks.Query, d.Intent, d.Plain)
	if d.Stamps != 0 || d.Values != 0 {
		dst = appendVarints(dst, d.Stamps)
	}
	if d.Values != 0 {
		dst = appendVarints(dst, d.Values)
	}
	return dst
}

// DecodeDigest returns false if b is empty or malformed. It ignores additional bytes.
func DecodeDigest(b []byte) (d Digest, ok bool) {
	if len(b) < 20 {
		return d, false
	}
	d.Members, d.Failed, d.Events = binary.BigEndian.Uint64(b), binary.BigEndian.Uint32(b[8:]), binary.BigEndian.Uint64(b[12:])
	const required = 6 // up to intent
	ok = readVarints(b[20:], &d.From, &d.To, &d.Clocks.Member, &d.Clocks.Event, &d.Clocks.Query, &d.Intent, &d.Plain, &d.Stamps, &d.Values) >= required
	d.To += d.From
	return d, ok
}

func appendVarints(dst []byte, values ...uint64) []byte {
	for _, v := range values {
		dst = binary.AppendUvarint(dst, v)
	}
	return dst
}

// readVarints returns the number of values that it has read.
func readVarints(b []byte, values ...*uint64) int {
	for i, v := range values {
		var n int
		*v, n = binary.Uvarint(b)
		if n <= 0 {
			return i
		}
		b = b[n:]
	}
	return len(values)
}
