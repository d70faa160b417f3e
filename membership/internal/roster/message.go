package roster

import (
	"math"

	"serf/membership/internal/wire"
	"serf/swim/msgpack"
)

var pushPullFields = []string{"LTime", "StatusLTimes", "LeftMembers", "EventLTime", "Events", "QueryLTime"}

// PushPull is the decoded user state of a received push/pull.
type PushPull struct {
	// LTime, EventLTime and QueryLTime are the peer's Lamport clocks.
	LTime uint64
	// StatusLTimes contains the peer's members in all statuses.
	StatusLTimes []StatusLTime
	// Same reports that StatusLTimes equals the receiver's cachedStatuses. It is empty then.
	Same bool
	// Stale is the number of members that were omitted from StatusLTimes because their times are
	// not newer than the receiver's.
	Stale int
	// LeftMembers contains the names of the members that have left.
	LeftMembers []string
	EventLTime  uint64
	// Events contains the peer's latest user events.
	Events     []*wire.EventSlot
	QueryLTime uint64
	// Offer and Handover follow the user state, where other programs ignore them: see splitRest.
	Offer, Handover []byte
}

// StatusLTime is the Lamport time of the last intent about a member.
type StatusLTime struct {
	Name   string
	LTime  uint64
	number uint32 // in the receiver's nameTable plus 1; 0 if unknown
}

// userState contains everything that the encoded user state of an outgoing push/pull depends on.
type userState struct {
	statuses             *statusList
	ltime, events, query uint64 // the Lamport clocks
	replay               []byte // the latest user events, encoded
	encoded              []byte // the result of encode; only used by Shared
}

// encode returns the encoded user state:
//
//	[2] {EventLTime uint,
//	     Events list of (nil | {Events list of {Name string, Payload bytes}, LTime uint}),
//	     LTime uint, LeftMembers list of string, QueryLTime uint,
//	     StatusLTimes map of string to uint}
//
// effect.ApplicationState.AddTo recognises the first two bytes, which include the number of fields.
// A further field also needs new values for stateHeadWith and stateHeadWithout there.
func (p *userState) encode() []byte {
	size := 128 + len(p.replay) + len(p.statuses.encoded)
	for _, name := range p.statuses.left {
		size += len(name) + 3
	}
	b := append(make([]byte, 0, size), byte(wire.TypePushPull))
	b = msgpack.AppendMap(b, 6)
	b = msgpack.AppendUint(msgpack.AppendRawString(b, "EventLTime"), p.events)
	b = append(msgpack.AppendRawString(b, "Events"), p.replay...)
	b = msgpack.AppendUint(msgpack.AppendRawString(b, "LTime"), p.ltime)
	b = appendNames(msgpack.AppendRawString(b, "LeftMembers"), p.statuses.left)
	b = msgpack.AppendUint(msgpack.AppendRawString(b, "QueryLTime"), p.query)
	return append(msgpack.AppendRawString(b, "StatusLTimes"), p.statuses.encoded...)
}

func appendNames(dst []byte, names []string) []byte {
	if names == nil {
		return append(dst, 0xc0)
	}
	dst = msgpack.AppendArray(dst, len(names))
	for _, name := range names {
		dst = msgpack.AppendRawString(dst, name)
	}
	return dst
}

// DecodePushPull decodes a user state, including its type byte. Old versions of HashiCorp Serf do
// not send QueryLTime. Payloads are slices of b. known is the receiver's, or nil. It provides the
// names that it contains, and is compared with StatusLTimes: see PushPull.Same and PushPull.Stale.
func DecodePushPull(b []byte, known *Syncer) (*PushPull, error) {
	d := decoder{wire.NewDecoder("push/pull", wire.TypePushPull, b, pushPullFields)}
	s, cached := new(PushPull), known.cachedStatuses()
	for d.More() {
		switch d.Name() {
		case "LTime":
			s.LTime = d.Uint64()
		case "StatusLTimes":
			s.Same = cached != nil && d.R.Pass(cached)
			if !s.Same {
				s.StatusLTimes, s.Stale = d.statusLTimes(known, s.LeftMembers)
			}
		case "LeftMembers":
			s.LeftMembers = msgpack.ListOf(&d.Fields, d.ListLen(), d.SharedText)
		case "EventLTime":
			s.EventLTime = d.Uint64()
		case "Events":
			s.Events = d.Slots()
		case "QueryLTime":
			s.QueryLTime = d.Uint64()
		}
	}
	if err := d.Err(); err != nil {
		return nil, err
	}
	s.Offer, s.Handover = splitRest(d.R.Rest())
	return s, nil
}

// splitRest divides the bytes that follow a user state. A part that is absent is nil.
//
//	[offer of values, see wire.AppendValuesOffer]  [handover, see handoverMark]
func splitRest(rest []byte) (offer, handover []byte) {
	if len(rest) > 0 && rest[0] == byte(wire.TypeJoin) {
		after := restOf(rest)
		offer, rest = rest[:len(rest)-len(after)], after
	}
	if len(rest) > 0 {
		handover = rest
	}
	return offer, handover
}

// restOf returns the bytes after the message at the start of b.
func restOf(b []byte) []byte {
	if len(b) == 0 {
		return nil
	}
	r := msgpack.NewReader(b[1:])
	if r.Skip() != nil {
		return nil
	}
	return r.Rest()
}

// decoder adds the member statuses to a wire.Decoder.
type decoder struct{ wire.Decoder }

// statusLTimes decodes the field StatusLTimes. If no member has departed here or at the peer,
// members with stale times are only counted.
func (d *decoder) statusLTimes(known *Syncer, left []string) (statuses []StatusLTime, stale int) {
	if d.R.IsNil() {
		return nil, 0
	}
	n, err := d.R.Map()
	d.Fail(err)
	d.Reserve(n)
	if d.Fault() != nil {
		return nil, 0
	}
	// left is nil if LeftMembers has not been decoded yet. It may then follow, and Merge needs the
	// times of the members that it names, even if they are stale.
	compare := left != nil && len(left) == 0 && known != nil && len(known.t.departures) == 0
	statuses, cursor := known.statusBuffer(n), known.nameCursor()
	for range n {
		s, err := d.statusLTime(&cursor)
		if err != nil {
			d.Fail(err)
			return nil, 0
		}
		if compare && known.isStale(&s) {
			stale++
		} else {
			statuses = append(statuses, s)
		}
	}
	return statuses, stale
}

func (d *decoder) statusLTime(cursor *nameCursor) (s StatusLTime, err error) {
	name, err := d.R.Bytes()
	if err != nil {
		return s, err
	}
	s.Name, s.number = cursor.find(name)
	if s.number == 0 {
		s.Name = d.Substring(name)
	}
	s.LTime, err = d.R.Uint(math.MaxUint64)
	return s, err
}
