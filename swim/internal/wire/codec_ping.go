package wire

import (
	"encoding/binary"
	"net/netip"
	"slices"

	"serf/swim/msgpack"
)

// The lists of names are part of the wire format, because a peer may send a message as an array in
// this order. New fields go after the empty name: see msgpack.Fields.Begin.
var pingFields = []string{"SeqNo", "Node", "SourceAddr", "SourcePort", "SourceNode", "", "Digest"}

// AppendPing appends m, starting with its type byte:
//
//	00  map  ["Digest" bytes]  "Node" str  "SeqNo" u32
//	    ["SourceAddr" bytes]  ["SourceNode" str]  ["SourcePort" u16]
//
// Fields in brackets are omitted if they are empty or zero.
func AppendPing(dst []byte, m *Ping) []byte {
	dst = append(dst, byte(TypePing))
	dst = appendHead(dst, 2+sourceFields(m.Source, m.SourceNode), m.Digest)
	dst = append(dst, "\xa4Node"...)
	dst = msgpack.AppendRawBytes(dst, m.Node)
	dst = append(dst, "\xa5SeqNo"...)
	dst = msgpack.AppendUint(dst, uint64(m.Sequence))
	return appendSource(dst, m.Source, m.SourceNode)
}

// appendHead appends the header of a map with the given number of fields. Unless digest is empty,
// it is added as the first field.
func appendHead(dst []byte, fields int, digest []byte) []byte {
	if len(digest) == 0 {
		return msgpack.AppendMap(dst, fields)
	}
	return msgpack.AppendRawBytes(append(msgpack.AppendMap(dst, fields+1), digestKey...), digest)
}

const digestKey = "\xa6Digest"

// cutHead is the reverse of appendHead, for a message of the given type. rest is nil for any other
// form.
func cutHead(b []byte, t MessageType, fields byte) (digest, rest []byte) {
	const start = 2 + len(digestKey)
	switch {
	case len(b) <= start || b[0] != byte(t):
		return nil, nil
	case b[1] == 0x80|fields:
		return nil, b[2:]
	case b[1] == 0x80|(fields+1) && string(b[2:start]) == digestKey:
		return cutRaw(b[start:])
	}
	return nil, nil
}

// DecodePing decodes b, starting with its type byte. Errors are of type *DecodeError.
func DecodePing(b []byte) (m Ping, err error) {
	if readFastPing(b, &m) {
		return m, nil
	}
	return decodeAnyPing(b)
}

func decodeAnyPing(b []byte) (Ping, error) {
	var m Ping
	d := openMessage(b, TypePing, pingFields)
	for d.More() {
		switch d.Name() {
		case "SeqNo":
			m.Sequence = d.Uint32()
		case "Node":
			m.Node = d.Bytes()
		case "SourceAddr":
			m.Source = withAddr(m.Source, d.addr())
		case "SourcePort":
			m.Source = withPort(m.Source, d.Uint16())
		case "SourceNode":
			m.SourceNode = d.Bytes()
		case "Digest":
			m.Digest = d.Bytes()
		}
	}
	return m, d.Err()
}

var indirectPingFields = []string{
	"SeqNo", "Target", "Port", "Node", "Nack", "SourceAddr", "SourcePort", "SourceNode",
}

// AppendIndirectPing appends m, starting with its type byte:
//
//	01  map  "Nack" bool  "Node" str  "Port" u16  "SeqNo" u32
//	    ["SourceAddr" bytes]  ["SourceNode" str]  ["SourcePort" u16]  "Target" bytes
//
// Fields in brackets are omitted if they are empty or zero.
func AppendIndirectPing(dst []byte, m *IndirectPing) []byte {
	dst = append(dst, byte(TypeIndirectPing))
	dst = msgpack.AppendMap(dst, 5+sourceFields(m.Source, m.SourceNode))
	dst = append(dst, "\xa4Nack"...)
	dst = msgpack.AppendBool(dst, m.WantNack)
	dst = append(dst, "\xa4Node"...)
	dst = msgpack.AppendRawBytes(dst, m.Node)
	dst = append(dst, "\xa4Port"...)
	dst = msgpack.AppendUint(dst, uint64(m.Target.Port()))
	dst = append(dst, "\xa5SeqNo"...)
	dst = msgpack.AppendUint(dst, uint64(m.Sequence))
	dst = appendSource(dst, m.Source, m.SourceNode)
	dst = append(dst, "\xa6Target"...)
	return appendAddr(dst, m.Target.Addr())
}

// DecodeIndirectPing decodes b, starting with its type byte. Errors are of type *DecodeError.
func DecodeIndirectPing(b []byte) (IndirectPing, error) {
	var m IndirectPing
	d := openMessage(b, TypeIndirectPing, indirectPingFields)
	for d.More() {
		switch d.Name() {
		case "SeqNo":
			m.Sequence = d.Uint32()
		case "Target":
			m.Target = withAddr(m.Target, d.addr())
		case "Port":
			m.Target = withPort(m.Target, d.Uint16())
		case "Node":
			m.Node = d.Bytes()
		case "Nack":
			m.WantNack = d.Bool()
		case "SourceAddr":
			m.Source = withAddr(m.Source, d.addr())
		case "SourcePort":
			m.Source = withPort(m.Source, d.Uint16())
		case "SourceNode":
			m.SourceNode = d.Bytes()
		}
	}
	return m, d.Err()
}

// sourceFields returns how many of the optional source fields of a ping or indirect ping are
// encoded.
func sourceFields(addr netip.AddrPort, node []byte) int {
	n := 0
	if addr.Addr().IsValid() {
		n++
	}
	if addr.Port() != 0 {
		n++
	}
	if len(node) > 0 {
		n++
	}
	return n
}

// appendSource appends these fields: ["SourceAddr" bytes] ["SourceNode" str] ["SourcePort" u16].
func appendSource(dst []byte, addr netip.AddrPort, node []byte) []byte {
	if addr.Addr().IsValid() {
		dst = append(dst, "\xaaSourceAddr"...)
		dst = appendAddr(dst, addr.Addr())
	}
	if len(node) > 0 {
		dst = append(dst, "\xaaSourceNode"...)
		dst = msgpack.AppendRawBytes(dst, node)
	}
	if addr.Port() != 0 {
		dst = append(dst, "\xaaSourcePort"...)
		dst = msgpack.AppendUint(dst, uint64(addr.Port()))
	}
	return dst
}

var (
	ackFields  = []string{"SeqNo", "Payload", "", "Digest", "Busy"}
	nackFields = []string{"SeqNo"}
)

// AppendAck appends m, starting with its type byte:
//
//	02  map  ["Busy" true]  ["Digest" bytes]  "Payload" bytes  "SeqNo" u32
func AppendAck(dst []byte, m *Ack) []byte {
	header := len(dst) + 1
	dst = appendHead(append(dst, byte(TypeAck)), 2, m.Digest)
	// The header is one byte, whose low bits count the fields. Busy is inserted as the first.
	if m.Busy {
		dst[header]++
		dst = slices.Insert(dst, header+1, []byte("\xa4Busy\xc3")...)
	}
	dst = append(dst, "\xa7Payload"...)
	dst = msgpack.AppendBytes(dst, m.Payload)
	dst = append(dst, "\xa5SeqNo"...)
	return msgpack.AppendUint(dst, uint64(m.Sequence))
}

// DecodeAck decodes b, starting with its type byte. Errors are of type *DecodeError.
func DecodeAck(b []byte) (Ack, error) {
	if m, ok := readFastAck(b); ok {
		return m, nil
	}
	return decodeAnyAck(b)
}

func decodeAnyAck(b []byte) (Ack, error) {
	var m Ack
	d := openMessage(b, TypeAck, ackFields)
	for d.More() {
		switch d.Name() {
		case "SeqNo":
			m.Sequence = d.Uint32()
		case "Payload":
			m.Payload = d.Bytes()
		case "Busy":
			m.Busy = d.Bool()
		case "Digest":
			m.Digest = d.Bytes()
		}
	}
	return m, d.Err()
}

// AppendNack appends m, starting with its type byte:
//
//	0b  map of 1  "SeqNo" u32
func AppendNack(dst []byte, m *Nack) []byte {
	dst = append(dst, byte(TypeNack), 0x81)
	dst = append(dst, "\xa5SeqNo"...)
	return msgpack.AppendUint(dst, uint64(m.Sequence))
}

// DecodeNack decodes b, starting with its type byte. Errors are of type *DecodeError.
func DecodeNack(b []byte) (Nack, error) {
	var m Nack
	d := openMessage(b, TypeNack, nackFields)
	for d.More() {
		m.Sequence = d.Uint32()
	}
	return m, d.Err()
}

// readFastPing decodes the usual form of a ping into m, and returns false for any other form.
//
// Most messages are pings and acks, and nearly all of them have this form: as written by
// AppendPing, AppendAck and memberlist, with an IPv4 address and a sequence number above 65535.
// They are decoded in a single step.
//
// readFastPing and readFastAck must give the same result as the general decoders, or return false.
// Their offsets and numbers of fields mirror AppendPing and AppendAck. A message in another form is
// still decoded, but more slowly.
func readFastPing(b []byte, m *Ping) bool {
	m.Digest, b = cutHead(b, TypePing, 5)
	if len(b) < 6 || string(b[:5]) != "\xa4Node" {
		return false
	}
	m.Node, b = cutRaw(b[5:])
	if len(b) < 39 || string(b[:7]) != "\xa5SeqNo\xce" ||
		string(b[11:23]) != "\xaaSourceAddr\xa4" || string(b[27:38]) != "\xaaSourceNode" {
		return false
	}
	m.Sequence = binary.BigEndian.Uint32(b[7:])
	addr := netip.AddrFrom4([4]byte(b[23:27]))
	m.SourceNode, b = cutRaw(b[38:])
	if len(b) < 14 || string(b[:12]) != "\xaaSourcePort\xcd" {
		return false
	}
	m.Source = netip.AddrPortFrom(addr, binary.BigEndian.Uint16(b[12:]))
	return true
}

// readFastAck decodes the usual form of an ack, and returns false for any other form.
func readFastAck(b []byte) (m Ack, ok bool) {
	m.Digest, b = cutHead(b, TypeAck, 2)
	if len(b) < 9 || string(b[:8]) != "\xa7Payload" {
		return Ack{}, false
	}
	m.Payload, b = cutRaw(b[8:])
	if len(b) < 11 || string(b[:7]) != "\xa5SeqNo\xce" {
		return Ack{}, false
	}
	m.Sequence = binary.BigEndian.Uint32(b[7:])
	return m, true
}

// cutRaw splits a byte string off the start of b, which must not be empty. It returns nil if there
// is none or it is longer than b.
func cutRaw(b []byte) (value, rest []byte) {
	start, n := 1, int(b[0]&0x1f)
	switch {
	case b[0]&0xe0 == 0xa0:
		// A short string has its length in the first byte, so start and n are already right.
	case b[0] == 0xda && len(b) >= 3:
		start, n = 3, int(binary.BigEndian.Uint16(b[1:]))
	default:
		return nil, nil
	}
	if n > len(b)-start {
		return nil, nil
	}
	return b[start : start+n : start+n], b[start+n:]
}
