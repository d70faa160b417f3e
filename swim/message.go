package swim

import (
	"serf/swim/internal/wire"
	"serf/swim/msgpack"
)

// The messages of the protocol. [serf/swim/internal/wire] describes them and their encoding.
type (
	MessageType    = wire.MessageType
	State          = wire.State
	Ping           = wire.Ping
	IndirectPing   = wire.IndirectPing
	Ack            = wire.Ack
	Nack           = wire.Nack
	SuspectMessage = wire.SuspectMessage
	DeadMessage    = wire.DeadMessage
	AliveMessage   = wire.AliveMessage
	DecodeError    = msgpack.DecodeError[MessageType]
)

// The types of messages, and the limits of their contents.
const (
	TypePing         = wire.TypePing
	TypeIndirectPing = wire.TypeIndirectPing
	TypeAck          = wire.TypeAck
	TypeSuspect      = wire.TypeSuspect
	TypeAlive        = wire.TypeAlive
	TypeDead         = wire.TypeDead
	TypePushPull     = wire.TypePushPull
	TypeUser         = wire.TypeUser
	TypeNack         = wire.TypeNack
	TypeError        = wire.TypeError
	MetaBytesMax     = wire.MetaBytesMax
	StateMembersMax  = wire.StateMembersMax
	UserBytesMax     = wire.UserBytesMax
)

// These functions append a message, starting with its type byte, or a part of one.

func AppendAlive(dst []byte, m *AliveMessage) []byte        { return wire.AppendAlive(dst, m) }
func AppendSuspect(dst []byte, m *SuspectMessage) []byte    { return wire.AppendSuspect(dst, m) }
func AppendDead(dst []byte, m *DeadMessage) []byte          { return wire.AppendDead(dst, m) }
func AppendPing(dst []byte, m *Ping) []byte                 { return wire.AppendPing(dst, m) }
func AppendIndirectPing(dst []byte, m *IndirectPing) []byte { return wire.AppendIndirectPing(dst, m) }
func AppendAck(dst []byte, m *Ack) []byte                   { return wire.AppendAck(dst, m) }
func AppendNack(dst []byte, m *Nack) []byte                 { return wire.AppendNack(dst, m) }
func AppendState(dst []byte, s *State) []byte               { return wire.AppendState(dst, s) }
func AppendStateHead(dst []byte, s *State) []byte           { return wire.AppendStateHead(dst, s) }
func AppendStateMembers(dst []byte, members []MemberState) []byte {
	return wire.AppendStateMembers(dst, members)
}
func AppendErrorMessage(dst []byte, text string) []byte { return wire.AppendErrorMessage(dst, text) }
func AppendUserStream(dst, payload []byte) []byte       { return wire.AppendUserStream(dst, payload) }

// These functions decode what the ones above append. Errors are of type *DecodeError.

func DecodeAlive(b []byte) (AliveMessage, error)        { return wire.DecodeAlive(b) }
func DecodeSuspect(b []byte) (SuspectMessage, error)    { return wire.DecodeSuspect(b) }
func DecodeDead(b []byte) (DeadMessage, error)          { return wire.DecodeDead(b) }
func DecodePing(b []byte) (Ping, error)                 { return wire.DecodePing(b) }
func DecodeIndirectPing(b []byte) (IndirectPing, error) { return wire.DecodeIndirectPing(b) }
func DecodeAck(b []byte) (Ack, error)                   { return wire.DecodeAck(b) }
func DecodeNack(b []byte) (Nack, error)                 { return wire.DecodeNack(b) }
func DecodeState(b []byte) (*State, error)              { return wire.DecodeState(b) }
func DecodeStateSharing(b []byte, known *View) (*State, error) {
	return wire.DecodeStateSharing(b, known)
}
func DecodeErrorMessage(b []byte) (string, error) { return wire.DecodeErrorMessage(b) }
func DecodeUserStream(b []byte) ([]byte, error)   { return wire.DecodeUserStream(b) }
func ParseVersions(b []byte) Versions             { return wire.ParseVersions(b) }
