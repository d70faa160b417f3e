package wire

import (
	"serf/eventbus"
	"serf/swim/msgpack"
)

// TypeCompare is the request with a hash of each range of members. Only members with digests
// receive it.
const TypeCompare eventbus.MessageType = 65

// RangesMax is the maximum number of ranges. Their hashes need 2 KiB, and one range of 10,000
// members about 8 KiB before compression.
const RangesMax = 256

// CompareRequest is the message of TypeCompare.
type CompareRequest struct {
	From   string // the sender, if the peer should compare in turn
	Node   string // the expected receiver
	Intent uint64 // see Digest.Intent
	Sums   []byte // 8 bytes for each range
}

var compareFields = []string{"From", "Intent", "Node", "Sums"}

// AppendCompare appends q with its type byte:
//
//	41  map of 4  "From" str  "Intent" u64  "Node" str  "Sums" bytes
func AppendCompare(dst []byte, q *CompareRequest) []byte {
	dst = msgpack.AppendMap(append(dst, byte(TypeCompare)), 4)
	dst = msgpack.AppendRawString(msgpack.AppendRawString(dst, "From"), q.From)
	dst = msgpack.AppendUint(msgpack.AppendRawString(dst, "Intent"), q.Intent)
	dst = msgpack.AppendRawString(msgpack.AppendRawString(dst, "Node"), q.Node)
	return msgpack.AppendRawBytes(msgpack.AppendRawString(dst, "Sums"), q.Sums)
}

// DecodeCompare decodes a request, including its type byte.
func DecodeCompare(b []byte) (q CompareRequest, err error) {
	d := NewDecoder("compare", TypeCompare, b, compareFields)
	for d.More() {
		switch d.Name() {
		case "From":
			q.From = d.SharedText()
		case "Intent":
			q.Intent = d.Uint64()
		case "Node":
			q.Node = d.SharedText()
		case "Sums":
			q.Sums = d.Bytes()
			if len(q.Sums) > 8*RangesMax {
				d.Fail(eventbus.ErrElements)
			}
		}
	}
	return q, d.Err()
}
