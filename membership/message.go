package membership

import (
	"serf/eventbus"
	"serf/swim/msgpack"
)

// Types of messages about members. Package eventbus defines the others.
const (
	typeLeave    eventbus.MessageType = 0
	typeJoin     eventbus.MessageType = 1
	typePushPull eventbus.MessageType = 2
)

var (
	leaveFields = []string{"LTime", "Node", "Prune"}
	joinFields  = []string{"LTime", "Node"}
)

// leaveIntent announces that Node leaves, or that an operator has forced it to leave.
type leaveIntent struct {
	LTime uint64
	Node  string
	Prune bool // remove the member
}

// joinIntent announces that Node has joined and wants to stay.
type joinIntent struct {
	LTime uint64
	Node  string
}

// appendLeave appends
//
//	[0] {LTime uint, Node string, Prune bool}
func appendLeave(dst []byte, m leaveIntent) []byte {
	dst = msgpack.AppendMap(append(dst, byte(typeLeave)), 3)
	dst = msgpack.AppendUint(msgpack.AppendRawString(dst, "LTime"), m.LTime)
	dst = msgpack.AppendRawString(msgpack.AppendRawString(dst, "Node"), m.Node)
	return msgpack.AppendBool(msgpack.AppendRawString(dst, "Prune"), m.Prune)
}

// appendJoin appends
//
//	[1] {LTime uint, Node string}
func appendJoin(dst []byte, m joinIntent) []byte {
	dst = msgpack.AppendMap(append(dst, byte(typeJoin)), 2)
	dst = msgpack.AppendUint(msgpack.AppendRawString(dst, "LTime"), m.LTime)
	return msgpack.AppendRawString(msgpack.AppendRawString(dst, "Node"), m.Node)
}

// decodeLeave decodes a leave intent, including its type byte. Old versions do not send Prune.
func decodeLeave(b []byte) (m leaveIntent, err error) {
	d := newDecoder("leave", typeLeave, b, leaveFields)
	for d.More() {
		switch d.Name() {
		case "LTime":
			m.LTime = d.Uint64()
		case "Node":
			m.Node = d.Text()
		case "Prune":
			m.Prune = d.Bool()
		}
	}
	return m, d.err()
}

// decodeJoin decodes a join intent, including its type byte.
func decodeJoin(b []byte) (m joinIntent, err error) {
	d := newDecoder("join", typeJoin, b, joinFields)
	for d.More() {
		switch d.Name() {
		case "LTime":
			m.LTime = d.Uint64()
		case "Node":
			m.Node = d.Text()
		}
	}
	return m, d.err()
}
