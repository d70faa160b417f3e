package rpc

import (
	"math"
	"time"

	"serf/eventbus"
	"serf/swim/msgpack"
)

// QueryParams describes a query. MembersOnly has no effect here.
type QueryParams = eventbus.QueryParams

type queryRequest struct {
	QueryParams
	// NoDelay is set by clients that drop no records, and need neither doneDelay nor batchDelay.
	NoDelay bool
}

// appendQuery appends the body of query. HashiCorp Serf ignores WaitFull and NoDelay, which are
// omitted if false.
func appendQuery(dst []byte, p queryRequest) []byte {
	n := 7
	if p.WaitFull {
		n++
	}
	if p.NoDelay {
		n++
	}
	dst = appendTexts(msgpack.AppendStr8String(msgpack.AppendMap(dst, n), "FilterNodes"), p.Nodes)
	dst = appendTextMapOrNil(msgpack.AppendStr8String(dst, "FilterTags"), p.Tags)
	dst = msgpack.AppendStr8String(msgpack.AppendStr8String(dst, "Name"), p.Name)
	dst = msgpack.AppendBin(msgpack.AppendStr8String(dst, "Payload"), p.Payload)
	dst = msgpack.AppendUint(msgpack.AppendStr8String(dst, "RelayFactor"), uint64(p.RelayFactor))
	dst = msgpack.AppendBool(msgpack.AppendStr8String(dst, "RequestAck"), p.Ack)
	dst = msgpack.AppendInt(msgpack.AppendStr8String(dst, "Timeout"), int64(p.Timeout))
	if p.WaitFull {
		dst = msgpack.AppendBool(msgpack.AppendStr8String(dst, "WaitFull"), true)
	}
	if p.NoDelay {
		dst = msgpack.AppendBool(msgpack.AppendStr8String(dst, "NoDelay"), true)
	}
	return dst
}

func decodeQuery(b []byte) (p queryRequest, err error) {
	err = decodeMap("query", b, func(key string, r *msgpack.Reader) error {
		switch key {
		case "FilterNodes":
			return decodeTexts(r, &p.Nodes)
		case "FilterTags":
			return decodeTextMap(r, &p.Tags)
		case "Name":
			return decodeText(r, &p.Name)
		case "Payload":
			return decodeBytes(r, &p.Payload)
		case "RelayFactor":
			return decodeUint8(r, &p.RelayFactor)
		case "RequestAck":
			return decodeBool(r, &p.Ack)
		case "Timeout":
			ns, err := r.Int()
			p.Timeout = time.Duration(ns)
			return err
		case "WaitFull":
			return decodeBool(r, &p.WaitFull)
		case "NoDelay":
			return decodeBool(r, &p.NoDelay)
		}
		return r.Skip()
	})
	return p, err
}

// answerDone is the type of the last record. The other types are those of agent.ReplyKind.
const answerDone = "done"

// answerRecord is a record of a query.
type answerRecord struct {
	From    string
	Payload []byte
	Type    string
}

func appendAnswer(dst []byte, a answerRecord) []byte {
	dst = msgpack.AppendStr8String(msgpack.AppendStr8String(msgpack.AppendMap(dst, 3), "From"), a.From)
	dst = msgpack.AppendBin(msgpack.AppendStr8String(dst, "Payload"), a.Payload)
	return msgpack.AppendStr8String(msgpack.AppendStr8String(dst, "Type"), a.Type)
}

type respondRequest struct {
	ID      uint64
	Payload []byte
}

func appendRespond(dst []byte, q respondRequest) []byte {
	dst = msgpack.AppendUint(msgpack.AppendStr8String(msgpack.AppendMap(dst, 2), "ID"), q.ID)
	return msgpack.AppendBin(msgpack.AppendStr8String(dst, "Payload"), q.Payload)
}

func decodeRespond(b []byte) (q respondRequest, err error) {
	err = decodeMap("respond", b, func(key string, r *msgpack.Reader) (err error) {
		switch key {
		case "ID":
			q.ID, err = r.Uint(math.MaxUint64)
			return err
		case "Payload":
			return decodeBytes(r, &q.Payload)
		}
		return r.Skip()
	})
	return q, err
}
