//go:build real

package conform

import (
	"fmt"

	"github.com/ugorji/go/codec"
)

// Message types of the gossip layer, by first byte.
const (
	typePing = iota
	typeIndirectPing
	typeAck
	typeSuspect
	typeAlive
	typeDead
	typePushPull
	typeCompound
	typeUser
	typeCompress
	typeEncrypt
	typeNack
	typeCRC
	typeErr
	typeLabel = 244
)

// Member states in a push/pull.
const (
	stateAlive = iota
	stateSuspect
	stateDead
	stateLeft
)

// Message bodies, with the field names of the protocol. They are independent of the codec of the
// agent. The encoder sorts the keys.
type (
	ping struct {
		SeqNo      uint32
		Node       string
		SourceAddr []byte `codec:",omitempty"`
		SourcePort uint16 `codec:",omitempty"`
		SourceNode string `codec:",omitempty"`
		Digest     []byte `codec:",omitempty"` // an extension of this project
	}
	indirectPing struct {
		SeqNo      uint32
		Target     []byte
		Port       uint16
		Node       string
		Nack       bool
		SourceAddr []byte `codec:",omitempty"`
		SourcePort uint16 `codec:",omitempty"`
		SourceNode string `codec:",omitempty"`
	}
	ack struct {
		SeqNo   uint32
		Payload []byte
		Digest  []byte `codec:",omitempty"` // an extension of this project
	}
	nack          struct{ SeqNo uint32 }
	failureReport struct { // of suspect and dead messages
		Incarnation uint32
		Node, From  string
	}
	alive struct {
		Incarnation uint32
		Node        string
		Addr        []byte
		Port        uint16
		Meta, Vsn   []byte
	}
	pushPullHeader struct {
		Nodes, UserStateLen int
		Join                bool
	}
	nodeState struct {
		Name        string
		Addr        []byte
		Port        uint16
		Meta        []byte
		Incarnation uint32
		State       int
		Vsn         []byte
	}
	userHeader struct{ UserMsgLen int }
	errorReply struct{ Error string }
	compressed struct {
		Algo uint8
		Buf  []byte
	}
)

// alive returns the alive message for an entry.
func (n nodeState) alive() alive { return alive{n.Incarnation, n.Name, n.Addr, n.Port, n.Meta, n.Vsn} }

// entry returns the entry of a push/pull for an alive message.
func (m alive) entry(state int) nodeState {
	return nodeState{m.Node, m.Addr, m.Port, m.Meta, m.Incarnation, state, m.Vsn}
}

// versions has the protocol versions that a node announces by default.
var versions = []byte{1, 5, 2, 2, 5, 5}

// oldProfile is the old MessagePack profile: raw strings, no bin or ext, sorted keys.
var oldProfile = func() *codec.MsgpackHandle {
	h := &codec.MsgpackHandle{}
	h.Canonical = true
	h.RawToString = true
	return h
}()

// body encodes a value.
func body(v any) []byte {
	var b []byte
	if err := codec.NewEncoderBytes(&b, oldProfile).Encode(v); err != nil {
		panic(fmt.Sprintf("%T does not encode: %v", v, err))
	}
	return b
}

// message returns the type byte and the encoded value.
func message(kind byte, v any) []byte { return append([]byte{kind}, body(v)...) }

// decode decodes the value at the start of b and returns its length.
func decode(b []byte, v any) (int, error) {
	d := codec.NewDecoderBytes(b, oldProfile)
	err := d.Decode(v)
	return d.NumBytesRead(), err
}

// decodeAs decodes b as a T. It returns the zero value if that fails.
func decodeAs[T any](b []byte) T {
	var v T
	if _, err := decode(b, &v); err != nil {
		return *new(T)
	}
	return v
}
