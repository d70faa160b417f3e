package eventbus

import (
	"net/netip"
	"slices"
	"time"

	"serf/swim/msgpack"
)

// Flags of queries and responses.
const (
	// FlagAck in a query requests acks. In a response, it marks an ack.
	FlagAck uint32 = 1 << 0
	// FlagNoBroadcast in a query tells receivers not to gossip it.
	FlagNoBroadcast uint32 = 1 << 1
	// FlagTooLarge in a query allows a receiver to report that its response is too large. In a
	// response, it marks this report, whose payload is the reason. HashiCorp Serf does not set it.
	FlagTooLarge uint32 = 1 << 2
)

// QueryMessage is the gossip message of a query. Decoded slices are parts of the input.
type QueryMessage struct {
	LTime uint64
	ID    uint32
	// Addr and Port are the address for replies. Valid addresses have 4 or 16 bytes; see Source.
	Addr []byte
	Port uint16
	// SourceNode is the name of the member that sent the query. Old versions of HashiCorp Serf do
	// not send it.
	SourceNode []byte
	// Filters are encoded filters. The query is for members that match all of them. Nil and empty
	// differ on the wire.
	Filters [][]byte
	Flags   uint32
	// RelayFactor is the number of members that relay a copy of each reply. Old versions of
	// HashiCorp Serf do not send it.
	RelayFactor uint8
	// Timeout is how long the sender accepts replies. Receivers count from the time of receipt.
	Timeout time.Duration
	Name    []byte
	Payload []byte
}

// Source returns the address for replies, or the zero AddrPort if Addr is not an address.
func (m *QueryMessage) Source() netip.AddrPort { return addrPort(m.Addr, m.Port) }

// isNamed reports whether m is for members with certain names.
func (m *QueryMessage) isNamed() bool {
	return slices.ContainsFunc(m.Filters, func(f []byte) bool { return len(f) > 0 && f[0] == filterNodes })
}

var queryFields = []string{
	"LTime", "ID", "Addr", "Port", "SourceNode", "Filters", "Flags", "RelayFactor", "Timeout", "Name",
	"Payload",
}

// AppendQuery appends m with its type byte:
//
//	04  map of 11  "Addr" bytes  "Filters" list of bytes  "Flags" u32  "ID" u32  "LTime" u64
//	"Name" str  "Payload" bytes  "Port" u16  "RelayFactor" u8  "SourceNode" str
//	"Timeout" i64 nanoseconds
func AppendQuery(dst []byte, m *QueryMessage) []byte {
	dst = append(dst, byte(TypeQuery), 0x8b)
	dst = append(dst, "\xa4Addr"...)
	dst = msgpack.AppendBytes(dst, m.Addr)
	dst = append(dst, "\xa7Filters"...)
	if m.Filters == nil {
		dst = msgpack.AppendNil(dst)
	} else {
		dst = msgpack.AppendArray(dst, len(m.Filters))
		for _, f := range m.Filters {
			dst = msgpack.AppendBytes(dst, f)
		}
	}
	dst = append(dst, "\xa5Flags"...)
	dst = msgpack.AppendUint(dst, uint64(m.Flags))
	dst = append(dst, "\xa2ID"...)
	dst = msgpack.AppendUint(dst, uint64(m.ID))
	dst = append(dst, "\xa5LTime"...)
	dst = msgpack.AppendUint(dst, m.LTime)
	dst = append(dst, "\xa4Name"...)
	dst = msgpack.AppendRawBytes(dst, m.Name)
	dst = append(dst, "\xa7Payload"...)
	dst = msgpack.AppendBytes(dst, m.Payload)
	dst = append(dst, "\xa4Port"...)
	dst = msgpack.AppendUint(dst, uint64(m.Port))
	dst = append(dst, "\xabRelayFactor"...)
	dst = msgpack.AppendUint(dst, uint64(m.RelayFactor))
	dst = append(dst, "\xaaSourceNode"...)
	dst = msgpack.AppendRawBytes(dst, m.SourceNode)
	dst = append(dst, "\xa7Timeout"...)
	return msgpack.AppendInt(dst, int64(m.Timeout))
}

// DecodeQuery decodes b, which begins with the type byte. Errors are of type *DecodeError. An
// invalid Addr is not an error, because HashiCorp Serf gossips such queries too.
func DecodeQuery(b []byte) (QueryMessage, error) {
	var m QueryMessage
	d := open(b, TypeQuery, queryFields)
	for d.More() {
		switch d.Name() {
		case "LTime":
			m.LTime = d.Uint64()
		case "ID":
			m.ID = d.Uint32()
		case "Addr":
			m.Addr = d.Bytes()
		case "Port":
			m.Port = d.Uint16()
		case "SourceNode":
			m.SourceNode = d.Bytes()
		case "Filters":
			m.Filters = msgpack.ListOf(&d.Fields, d.list(), d.Bytes)
		case "Flags":
			m.Flags = d.Uint32()
		case "RelayFactor":
			m.RelayFactor = d.Uint8()
		case "Timeout":
			m.Timeout = time.Duration(d.Int())
		case "Name":
			m.Name = d.Bytes()
		case "Payload":
			m.Payload = d.Bytes()
		}
	}
	return m, d.Err()
}

// The first byte of an encoded filter.
const (
	filterNodes byte = 0
	filterTag   byte = 1
)

// appendNodeFilter appends a filter that matches the members with the given names:
//
//	00  list of str
func appendNodeFilter(dst []byte, nodes []string) []byte {
	dst = msgpack.AppendArray(append(dst, filterNodes), len(nodes))
	for _, node := range nodes {
		dst = msgpack.AppendRawString(dst, node)
	}
	return dst
}

var tagFilterFields = []string{"Tag", "Expr"}

// appendTagFilter appends a filter that matches members by a regular expression for one tag:
//
//	01  map of 2  "Expr" str  "Tag" str
func appendTagFilter(dst []byte, tag, pattern string) []byte {
	dst = append(append(dst, filterTag), "\x82\xa4Expr"...)
	dst = msgpack.AppendRawString(dst, pattern)
	dst = append(dst, "\xa3Tag"...)
	return msgpack.AppendRawString(dst, tag)
}

// ResponseMessage is a response to a query, or an ack. Decoded slices are parts of the input.
type ResponseMessage struct {
	LTime   uint64
	ID      uint32
	From    []byte // name of the responding member
	Flags   uint32
	Payload []byte // nil in an ack
}

// Ack reports whether m is an ack.
func (m *ResponseMessage) Ack() bool { return m.Flags&FlagAck != 0 }

var responseFields = []string{"LTime", "ID", "From", "Flags", "Payload"}

// AppendResponse appends m with its type byte:
//
//	05  map of 5  "Flags" u32  "From" str  "ID" u32  "LTime" u64  "Payload" bytes
func AppendResponse(dst []byte, m *ResponseMessage) []byte {
	dst = append(dst, byte(TypeResponse), 0x85)
	dst = append(dst, "\xa5Flags"...)
	dst = msgpack.AppendUint(dst, uint64(m.Flags))
	dst = append(dst, "\xa4From"...)
	dst = msgpack.AppendRawBytes(dst, m.From)
	dst = append(dst, "\xa2ID"...)
	dst = msgpack.AppendUint(dst, uint64(m.ID))
	dst = append(dst, "\xa5LTime"...)
	dst = msgpack.AppendUint(dst, m.LTime)
	dst = append(dst, "\xa7Payload"...)
	return msgpack.AppendBytes(dst, m.Payload)
}

// DecodeResponse decodes b, which begins with the type byte. Errors are of type *DecodeError.
func DecodeResponse(b []byte) (ResponseMessage, error) {
	var m ResponseMessage
	d := open(b, TypeResponse, responseFields)
	for d.More() {
		switch d.Name() {
		case "LTime":
			m.LTime = d.Uint64()
		case "ID":
			m.ID = d.Uint32()
		case "From":
			m.From = d.Bytes()
		case "Flags":
			m.Flags = d.Uint32()
		case "Payload":
			m.Payload = d.Bytes()
		}
	}
	return m, d.Err()
}
