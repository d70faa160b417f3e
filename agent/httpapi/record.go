package httpapi

import (
	"strings"
	"sync"
	"time"
	"unicode/utf8"
	"weak"

	"serf/eventbus"
)

// userEventBytes is the memory of a userEvent without its payload.
const userEventBytes = 80

// record is one event in the history.
type record struct {
	number  uint64
	kind    string   // one of recordKinds
	name    string   // of a user event, query or run
	values  []string // the names that a change of values has changed
	members []string // of the other kinds
	text    []byte   // JSON; nil if event is set
	event   *userEvent
}

// userEvent is a user event that is encoded only when it is sent. JSON makes a payload up to six
// times as long, so the history would otherwise hold only a sixth of such events.
type userEvent struct {
	at       time.Time
	ltime    uint64
	payload  []byte // shared with the agent's other subscribers
	coalesce bool

	mu sync.Mutex
	// text is the JSON until the next garbage collection. Streams that keep up send an event at
	// the same time, and would need twice the processor time if each of them encoded it.
	text weak.Pointer[[]byte]
}

// eventRecord returns the record of a user event, query or run that has arrived at the given time.
func eventRecord(e eventbus.Event, at time.Time) record {
	// The name of a small event shares its memory with a second copy of the payload.
	r := record{kind: e.Type.String(), name: strings.Clone(e.Name)}
	for name := range e.Changes {
		r.values = append(r.values, name)
	}
	if e.Type == eventbus.User {
		r.event = &userEvent{at: at, ltime: e.LTime, payload: e.Payload, coalesce: e.Coalesce}
	} else {
		r.text = eventJSON(e, at)
	}
	return r
}

// size returns how many bytes r counts towards the limits of the history.
func (r record) size() int {
	if r.event == nil {
		return len(r.text)
	}
	return userEventBytes + len(r.name) + len(r.event.payload)
}

// json returns r as clients receive it. The caller must not change the result.
func (r record) json() []byte {
	e := r.event
	if e == nil {
		return r.text
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if text := e.text.Value(); text != nil {
		return *text
	}
	text := eventJSON(eventbus.Event{
		Type: eventbus.User, Name: r.name, LTime: e.ltime, Payload: e.payload, Coalesce: e.coalesce,
	}, e.at)
	e.text = weak.Make(&text)
	return text
}

// payloadJSON is a payload as text, or in base64 if it is not UTF-8.
type payloadJSON struct {
	Payload *string `json:"payload,omitempty"`
	Base64  []byte  `json:"payload_base64,omitempty"`
}

func payloadOf(b []byte) payloadJSON {
	if text := string(b); utf8.ValidString(text) {
		return payloadJSON{Payload: &text}
	}
	return payloadJSON{Base64: b}
}

func eventJSON(e eventbus.Event, at time.Time) []byte {
	type query struct {
		ID       uint32    `json:"id"`
		From     string    `json:"from,omitempty"`
		Deadline time.Time `json:"deadline,omitzero"`
	}
	v := struct {
		Event    string    `json:"event"`
		Time     time.Time `json:"time"`
		Name     string    `json:"name"`
		LTime    *uint64   `json:"ltime,omitempty"`
		Run      string    `json:"run,omitempty"`
		Coalesce *bool     `json:"coalesce,omitempty"`
		*query
		payloadJSON
		Changes map[string]eventbus.ValueChange `json:"changes,omitempty"`
	}{Event: e.Type.String(), Time: at.UTC(), Name: validUTF8(e.Name), LTime: &e.LTime, payloadJSON: payloadOf(e.Payload)}
	switch e.Type {
	case eventbus.User:
		v.Coalesce = &e.Coalesce
	case eventbus.ValueChanged:
		v.LTime = nil
		v.Changes = e.Changes
	case eventbus.RunSent:
		v.Run, v.LTime, v.payloadJSON = string(e.Payload), nil, payloadJSON{}
	default:
		v.query = &query{e.ID, validUTF8(e.From), e.Deadline.UTC()}
	}
	return encode(v)
}

func membersRecord(kind string, members []eventMember, now time.Time) record {
	r := record{kind: kind, members: make([]string, len(members))}
	for i, m := range members {
		r.members[i] = m.Name
	}
	r.text = encode(struct {
		Event   string        `json:"event"`
		Time    time.Time     `json:"time"`
		Members []eventMember `json:"members"`
	}{kind, now.UTC(), members})
	return r
}

type eventMember struct {
	memberCore
	Previous *previousJSON `json:"previous,omitempty"`
	Failure  *failureJSON  `json:"last_failure,omitempty"`
}

func newEventMember(m *eventbus.Member) eventMember { return eventMember{memberCore: coreOf(m)} }

// change returns the member of e in an event. before is nil for a new member.
func (e *entry) change(kind string, before *eventbus.Member) eventMember {
	m := newEventMember(e.member)
	m.Previous = previousOf(before, e.member)
	if kind == "member-failed" {
		m.Failure = e.failure
	}
	return m
}
