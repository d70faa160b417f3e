package eventbus

import (
	"bytes"
	"fmt"

	"serf/broadcast"
)

// Limits of a Pacer.
const (
	// InFlightMax is the number of events of the local member that are gossiped concurrently and
	// have not been sent to any member yet. Members with HashiCorp Serf ignore events that are 512
	// Lamport times old. With more events in flight, they would ignore the first ones of a burst if
	// the last ones arrive earlier.
	InFlightMax = 128
	// PendingEventsMax is the number of events that wait for those in flight.
	PendingEventsMax = 32768
	// PendingBytesMax is the total length of the names and payloads of waiting events: 8 MiB.
	PendingBytesMax = 8 << 20
)

// PendingEvent is a user event of the local member that does not have a Lamport time yet.
type PendingEvent struct {
	Name     string
	Payload  []byte
	Coalesce bool // receivers may drop it if there is a newer event with its name

	stamp    uint64 // see UserEvents.Stamp
	accepted span
}

func (e *PendingEvent) message(ltime uint64) *UserMessage {
	return &UserMessage{LTime: ltime, Name: []byte(e.Name), Payload: e.Payload, Coalesce: e.Coalesce}
}

func (e *PendingEvent) size() int { return len(e.Name) + len(e.Payload) }

// Pacer limits how many user events of the local member are gossiped concurrently. The others wait
// in the order in which they were sent. An event gets its Lamport time when it leaves the Pacer.
// The clock therefore never runs far ahead of the gossiped events, and no member ignores them as
// too old.
//
// The zero Pacer is empty and ready to use. It is not safe for concurrent use.
type Pacer struct {
	pending broadcast.FIFO[PendingEvent]
	bytes   int // total size of pending
}

// Len returns the number of waiting events.
func (p *Pacer) Len() int { return p.pending.Len() }

// Push adds a copy of e. It returns ErrQueueFull if PendingEventsMax or PendingBytesMax is reached.
func (p *Pacer) Push(e PendingEvent) error {
	if p.Len() >= PendingEventsMax || p.bytes+e.size() > PendingBytesMax {
		return fmt.Errorf("eventbus: %w (%d waiting); send them more slowly", ErrQueueFull, p.Len())
	}
	e.Payload = bytes.Clone(e.Payload)
	p.pending.Push(e)
	p.bytes += e.size()
	return nil
}

// Next removes and returns the next event to gossip. inFlight is the number of events that are
// being gossiped. Next returns false if it has reached InFlightMax, or if no event is waiting.
func (p *Pacer) Next(inFlight int) (PendingEvent, bool) {
	if inFlight >= InFlightMax {
		return PendingEvent{}, false
	}
	e, ok := p.pending.Next()
	p.bytes -= e.size()
	return e, ok
}

// Clear removes all waiting events and returns their number.
func (p *Pacer) Clear() int {
	n := p.Len()
	*p = Pacer{}
	return n
}
