package effect

import (
	"fmt"
	"net/netip"
	"time"

	"serf/swim/internal/table"
	"serf/swim/internal/wire"
)

// Outbox is the list of effects of the last input. The memory of effects and their bytes is reused.
type Outbox struct {
	*effects       // nil between inputs if the memory is shared
	head     int   // index of the next effect to return
	pool     *Pool // nil: no sharing
}

// Pool is free memory for the effects of nodes that run in one goroutine.
type Pool struct{ free *effects }

// Share lets o take its memory from p, until Release.
func (o *Outbox) Share(p *Pool) { o.pool = p }

// effects is the memory of a list of effects. Each has an Event at the same index, used or not.
type effects struct {
	list   []Effect
	events []Event
}

// keepMax is the number of effects above which a node releases the memory after an input. More
// than this are rare.
const keepMax = 64

// bodyKeepBytes is the capacity of Effect.Body above which its memory is released. Messages of
// applications over streams can have a megabyte.
const bodyKeepBytes = 64 << 10

// Begin starts a new list of effects, unless some have not been returned yet.
func (o *Outbox) Begin() {
	switch {
	case o.effects == nil:
		o.acquire()
	case o.head < len(o.list):
		return
	}
	if Invariants {
		o.scribble()
	}
	if cap(o.list) > keepMax && o.pool == nil {
		*o.effects = effects{}
	}
	o.list, o.head = o.list[:0], 0
}

// acquire gets memory for the effects.
func (o *Outbox) acquire() {
	if o.pool != nil {
		o.effects, o.pool.free = o.pool.free, nil
	}
	if o.effects == nil {
		o.effects = new(effects)
	}
}

// Add appends an effect. The pointer is valid until the next add.
func (o *Outbox) Add(kind Kind) *Effect {
	i := len(o.list)
	if i == cap(o.list) {
		o.list = append(o.list, Effect{})
	} else {
		o.list = o.list[:i+1]
	}
	e := &o.list[i]
	e.reset(kind)
	return e
}

// reset sets e to Effect{Kind: kind}, but keeps the memory of its bytes.
func (e *Effect) reset(kind Kind) {
	e.Kind, e.Checksum, e.WantReply, e.Probe, e.Exchange = kind, false, false, 0, 0
	e.To, e.State, e.Deadline, e.Event = netip.AddrPort{}, nil, time.Time{}, nil
	e.Batch.Reset()
	if e.Body = e.Body[:0]; cap(e.Body) > bodyKeepBytes {
		e.Body = nil
	}
}

// Packet appends an empty packet to an address.
func (o *Outbox) Packet(to netip.AddrPort) *Effect {
	e := o.Add(Packet)
	e.To = wire.Unmap(to)
	return e
}

// Release returns the memory to the pool, if there is one.
func (o *Outbox) Release() {
	if o.pool != nil && o.effects != nil && o.head == len(o.list) {
		o.pool.free, o.effects, o.head = o.effects, nil, 0
	}
}

// Drop removes the last effect.
func (o *Outbox) Drop() { o.list = o.list[:len(o.list)-1] }

// Event appends an event.
func (o *Outbox) Event(ev Event) { *o.newEvent() = ev }

// newEvent appends an event that still has the values of an earlier one. The pointer is valid until
// the next input.
func (o *Outbox) newEvent() *Event {
	e := o.Add(Deliver)
	if i := len(o.list); i > len(o.events) {
		o.events = make([]Event, cap(o.list)) // earlier effects still refer to the old ones
	}
	e.Event = &o.events[len(o.list)-1]
	return e.Event
}

// Payload appends an event with a copy of b.
func (o *Outbox) Payload(kind EventKind, b []byte) *Event {
	is := o.newEvent()
	e := &o.list[len(o.list)-1]
	e.Body = append(e.Body, b...)
	*is = Event{Kind: kind, Payload: e.Body}
	return is
}

// Next returns the next effect, or nil if there is none.
func (o *Outbox) Next() *Effect {
	if o.effects == nil || o.head == len(o.list) {
		return nil
	}
	o.head++
	return &o.list[o.head-1]
}

// scribble overwrites the bytes of returned effects, so that tests detect drivers that keep them.
func (o *Outbox) scribble() {
	for i := range o.list {
		e := &o.list[i]
		for _, b := range [][]byte{e.Batch.Body[:cap(e.Batch.Body)], e.Body[:cap(e.Body)]} {
			for k := range b {
				b[k] = 0xdb
			}
		}
	}
	clear(o.events)
}

// PacketTo adds an empty packet for a member.
func (o *Outbox) PacketTo(info *table.Info) *Effect {
	e := o.Packet(info.Addr)
	e.Checksum = wire.WantsChecksum(info)
	return e
}

// ReportRejected reports that a message about the named member was rejected.
func (o *Outbox) ReportRejected(why error, message, name string) {
	err := fmt.Errorf("swim: %s: %w (%q)", message, why, name)
	o.Event(Event{Kind: EventRejected, FromName: name, Err: err})
}

// EndMessage ends the message that was appended to the body of a packet.
func (e *Effect) EndMessage() {
	b := &e.Batch
	size := len(b.Body)
	for _, before := range b.Sizes {
		size -= int(before)
	}
	b.Sizes = append(b.Sizes, uint16(size))
}
