package rpc

import (
	"serf/eventbus"
	"serf/swim/msgpack"
)

// Members, events, responses and log lines are sent in large numbers. They and their headers are
// encoded without the library, which takes over 20 times as long for a record, and allocates.

func appendReplyHeader(dst []byte, h replyHeader) []byte {
	dst = msgpack.AppendMap(dst, 2)
	dst = msgpack.AppendStr8String(msgpack.AppendStr8String(dst, "Error"), h.Error)
	return msgpack.AppendUint(msgpack.AppendStr8String(dst, "Seq"), h.Seq)
}

// appendDropped appends the field Dropped if it is not zero. HashiCorp Serf does not know it.
func appendDropped(dst []byte, lost uint64) []byte {
	if lost == 0 {
		return dst
	}
	return msgpack.AppendUint(msgpack.AppendStr8String(dst, "Dropped"), lost)
}

// fieldCount returns the number of fields of a record that has n fields besides Dropped.
func fieldCount(n int, lost uint64) int {
	if lost > 0 {
		n++
	}
	return n
}

func appendMemberEvent(p *chunkWriter, e *eventbus.Event, lost uint64) {
	p.buf = appendDropped(msgpack.AppendMap(p.buf, fieldCount(2, lost)), lost)
	p.buf = msgpack.AppendStr8String(msgpack.AppendStr8String(p.buf, "Event"), e.Type.String())
	p.buf = msgpack.AppendArray(msgpack.AppendStr8String(p.buf, "Members"), len(e.Members))
	for _, m := range e.Members {
		p.buf = appendMember(p.buf, m)
		p.flushFull()
	}
}

func appendUserEvent(dst []byte, e *eventbus.Event, lost uint64) []byte {
	dst = msgpack.AppendBool(msgpack.AppendStr8String(msgpack.AppendMap(dst, fieldCount(5, lost)), "Coalesce"), e.Coalesce)
	dst = msgpack.AppendStr8String(msgpack.AppendStr8String(appendDropped(dst, lost), "Event"), e.Type.String())
	dst = msgpack.AppendUint(msgpack.AppendStr8String(dst, "LTime"), e.LTime)
	dst = msgpack.AppendStr8String(msgpack.AppendStr8String(dst, "Name"), e.Name)
	return msgpack.AppendBin(msgpack.AppendStr8String(dst, "Payload"), e.Payload)
}

func appendQueryEvent(dst []byte, e *eventbus.Event, id, lost uint64) []byte {
	dst = appendDropped(msgpack.AppendMap(dst, fieldCount(5, lost)), lost)
	dst = msgpack.AppendStr8String(msgpack.AppendStr8String(dst, "Event"), e.Type.String())
	dst = msgpack.AppendUint(msgpack.AppendStr8String(dst, "ID"), id)
	dst = msgpack.AppendUint(msgpack.AppendStr8String(dst, "LTime"), e.LTime)
	dst = msgpack.AppendStr8String(msgpack.AppendStr8String(dst, "Name"), e.Name)
	return msgpack.AppendBin(msgpack.AppendStr8String(dst, "Payload"), e.Payload)
}

func appendAnswer(dst []byte, a answerRecord) []byte {
	dst = msgpack.AppendStr8String(msgpack.AppendStr8String(msgpack.AppendMap(dst, 3), "From"), a.From)
	dst = msgpack.AppendBin(msgpack.AppendStr8String(dst, "Payload"), a.Payload)
	return msgpack.AppendStr8String(msgpack.AppendStr8String(dst, "Type"), a.Type)
}

func appendLog(dst []byte, l logRecord) []byte {
	return msgpack.AppendStr8String(msgpack.AppendStr8String(msgpack.AppendMap(dst, 1), "Log"), l.Log)
}
