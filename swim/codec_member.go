package swim

import "serf/swim/msgpack"

var aliveFields = []string{"Incarnation", "Node", "Addr", "Port", "Meta", "Vsn"}

// AppendAlive appends m, starting with its type byte:
//
//	04  map of 6  "Addr" bytes  "Incarnation" u32  "Meta" bytes  "Node" str  "Port" u16
//	              "Vsn" bytes
func AppendAlive(dst []byte, m *AliveMessage) []byte {
	dst = append(dst, byte(TypeAlive), 0x86)
	dst = append(dst, "\xa4Addr"...)
	dst = appendAddr(dst, m.Addr.Addr())
	dst = append(dst, "\xabIncarnation"...)
	dst = msgpack.AppendUint(dst, uint64(m.Incarnation))
	dst = append(dst, "\xa4Meta"...)
	dst = msgpack.AppendBytes(dst, m.Meta)
	dst = append(dst, "\xa4Node"...)
	dst = msgpack.AppendRawBytes(dst, m.Node)
	dst = append(dst, "\xa4Port"...)
	dst = msgpack.AppendUint(dst, uint64(m.Addr.Port()))
	dst = append(dst, "\xa3Vsn"...)
	return msgpack.AppendBytes(dst, m.Versions)
}

// DecodeAlive decodes b, starting with its type byte. Errors are of type *DecodeError.
func DecodeAlive(b []byte) (AliveMessage, error) {
	var m AliveMessage
	d := openMessage(b, TypeAlive, aliveFields)
	for d.More() {
		switch d.Name() {
		case "Incarnation":
			m.Incarnation = d.Uint32()
		case "Node":
			m.Node = d.Bytes()
		case "Addr":
			m.Addr = withAddr(m.Addr, d.addr())
		case "Port":
			m.Addr = withPort(m.Addr, d.Uint16())
		case "Meta":
			m.Meta = d.Bytes()
		case "Vsn":
			m.Versions = d.Bytes()
		}
	}
	return m, d.Err()
}

var suspectFields = []string{"Incarnation", "Node", "From"}

// AppendSuspect appends m, starting with its type byte:
//
//	03  map of 3  "From" str  "Incarnation" u32  "Node" str
func AppendSuspect(dst []byte, m *SuspectMessage) []byte {
	return appendFailureReport(dst, TypeSuspect, m)
}

// AppendDead appends m, starting with its type byte 05. The body has the format of SuspectMessage.
func AppendDead(dst []byte, m *DeadMessage) []byte {
	return appendFailureReport(dst, TypeDead, (*SuspectMessage)(m))
}

// DecodeSuspect decodes b, starting with its type byte. Errors are of type *DecodeError.
func DecodeSuspect(b []byte) (SuspectMessage, error) { return decodeFailureReport(b, TypeSuspect) }

// DecodeDead decodes b, starting with its type byte. Errors are of type *DecodeError.
func DecodeDead(b []byte) (DeadMessage, error) {
	m, err := decodeFailureReport(b, TypeDead)
	return DeadMessage(m), err
}

func appendFailureReport(dst []byte, kind MessageType, m *SuspectMessage) []byte {
	dst = append(dst, byte(kind), 0x83)
	dst = append(dst, "\xa4From"...)
	dst = msgpack.AppendRawBytes(dst, m.From)
	dst = append(dst, "\xabIncarnation"...)
	dst = msgpack.AppendUint(dst, uint64(m.Incarnation))
	dst = append(dst, "\xa4Node"...)
	return msgpack.AppendRawBytes(dst, m.Node)
}

func decodeFailureReport(b []byte, kind MessageType) (SuspectMessage, error) {
	var m SuspectMessage
	d := openMessage(b, kind, suspectFields)
	for d.More() {
		switch d.Name() {
		case "Incarnation":
			m.Incarnation = d.Uint32()
		case "Node":
			m.Node = d.Bytes()
		case "From":
			m.From = d.Bytes()
		}
	}
	return m, d.Err()
}
