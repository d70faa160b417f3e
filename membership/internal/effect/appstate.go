package effect

import (
	"bytes"
	"slices"

	"serf/membership/snapshot"
	"serf/swim"
	"serf/swim/msgpack"
)

// stateErrorBytesMax is the length to which ApplicationState.Error of a peer is truncated.
const stateErrorBytesMax = 256

// ApplicationState is the part of a push/pull that belongs to the application.
type ApplicationState struct {
	From  string
	State []byte
	// Error is the reason why the sender cannot provide its state.
	Error string
	// Sum is a hash of a large state, or 0. The sender may then omit State.
	Sum uint64
	// Merged is the Sum of the receiver's state that the sender of a request has merged last.
	Merged uint64

	// The other fields are not sent.

	// Join reports that one of the two members joins the other.
	Join bool
	// Joins are the Join commands in progress.
	Joins []Token
	// Target is set if the state is the response to one of them, which is Dialer.
	Dialer Token
	Target snapshot.JoinTarget
}

// The state of an application is an additional field of the user state. It comes first, so that a
// receiver can remove it without copying it. HashiCorp Serf ignores unknown fields.
//
// A member replies with its own state only if the request includes this field. An empty State
// requests the state of the peer without sending any. Except in joins, a reply omits a large state
// if its hash equals the Sum or Merged of the request, because the requester already has it.
const (
	// The counts follow from the six fields that package roster encodes. With another count, AddTo
	// would silently add nothing.
	stateHeadWith    = "\x02\x87\xa3App" // type, map of 7, name of the first field
	stateHeadWithout = "\x02\x86"
)

var applicationFields = []string{"Node", "State", "Error", "Sum", "Merged"}

// AddTo returns a copy of s that includes a. Its user state is stored in *buf.
// The field is:
//
//	"App" {Error string, Merged uint, Node string, State bytes, Sum uint}
func (a *ApplicationState) AddTo(s *swim.State, buf *[]byte) *swim.State {
	_, user := CutApplicationState(s.User) // an empty one, which only requests that of the peer
	rest, ok := bytes.CutPrefix(user, []byte(stateHeadWithout))
	if !ok {
		return s
	}
	b := append(slices.Grow((*buf)[:0], len(a.State)+len(a.From)+len(a.Error)+len(rest)+96), stateHeadWith...)
	b = msgpack.AppendMap(b, len(applicationFields))
	b = msgpack.AppendRawString(msgpack.AppendRawString(b, "Error"), a.Error)
	b = msgpack.AppendUint(msgpack.AppendRawString(b, "Merged"), a.Merged)
	b = msgpack.AppendRawString(msgpack.AppendRawString(b, "Node"), a.From)
	b = msgpack.AppendRawBytes(msgpack.AppendRawString(b, "State"), a.State)
	b = msgpack.AppendUint(msgpack.AppendRawString(b, "Sum"), a.Sum)
	with := *s
	*buf = append(b, rest...)
	with.User = *buf
	return &with
}

// StateRequest returns the fields Sum and Merged of the application state in the request s. It
// returns nil if there is none, or if s is nil.
func StateRequest(s *swim.State) *ApplicationState {
	if s == nil {
		return nil
	}
	a, _ := decodeApplicationState(s.User)
	if a == nil {
		return nil
	}
	return &ApplicationState{Sum: a.Sum, Merged: a.Merged}
}

// CutApplicationState removes the state of an application from the user state b. It returns nil if
// there is none. A malformed one stays in b, where the decoder reports it or ignores it.
func CutApplicationState(b []byte) (*ApplicationState, []byte) {
	s, rest := decodeApplicationState(b)
	if s == nil {
		return nil, b
	}
	return s, append([]byte(stateHeadWithout), rest...)
}

// decodeApplicationState returns the first field of the user state b and the other fields, or nil.
func decodeApplicationState(b []byte) (*ApplicationState, []byte) {
	value, ok := bytes.CutPrefix(b, []byte(stateHeadWith))
	if !ok {
		return nil, nil
	}
	var s ApplicationState
	d := msgpack.NewFields(value)
	d.Begin(applicationFields)
	for d.More() {
		switch d.Name() {
		case "Node":
			s.From = string(d.Bytes())
		case "State":
			s.State = d.Bytes()
		case "Error":
			text := d.Bytes()
			s.Error = string(text[:min(len(text), stateErrorBytesMax)])
		case "Sum":
			s.Sum = d.Uint64()
		case "Merged":
			s.Merged = d.Uint64()
		}
	}
	if d.Fault() != nil {
		return nil, nil
	}
	return &s, d.R.Rest()
}
