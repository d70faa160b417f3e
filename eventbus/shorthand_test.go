package eventbus

import "math"

// Check is like CheckLimit, but also rejects an event that does not fit into a gossip packet at the
// highest Lamport time.
func (u *UserEvents) Check(e PendingEvent) error {
	if err := u.CheckLimit(e); err != nil {
		return err
	}
	u.buffer = AppendUser(u.buffer[:0], e.message(math.MaxUint64))
	return checkGossip(TypeUser, len(u.buffer), u.cfg.GossipBytesMax)
}

// Send is SendAfter for an event that names no predecessor.
func (u *UserEvents) Send(p PendingEvent) (message []byte, e Event, err error) {
	return u.SendAfter(p, false)
}

// Receive is like Arrive, but returns only the event and whether it is new.
func (u *UserEvents) Receive(message []byte) (e Event, isNew bool, err error) {
	a, err := u.Arrive(message, Transit{})
	return a.Event, a.Deliver, err
}

// Merge is MergeMessage for an event without an age.
func (u *UserEvents) Merge(
	ltime uint64, name string, payload []byte, coalesce bool,
) (e Event, isNew bool, err error) {
	return u.MergeMessage(&UserMessage{LTime: ltime, Name: []byte(name), Payload: payload, Coalesce: coalesce})
}

// Outstanding returns the members whose replies a running query still expects.
func (q *Queries) Outstanding(id QueryID) []*Member {
	c := q.running.byID[id]
	if c == nil {
		return nil
	}
	members := make([]*Member, 0, c.outstanding)
	for i, mark := range c.marks {
		if mark&markOutstanding != 0 {
			members = append(members, c.members[i])
		}
	}
	return members
}

// MergeMessage is ArriveInState with the results that most tests compare.
func (u *UserEvents) MergeMessage(m *UserMessage) (e Event, isNew bool, err error) {
	a, err := u.ArriveInState(m, Transit{})
	return a.Event, a.Deliver, err
}
