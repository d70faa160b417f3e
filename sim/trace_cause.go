package sim

import (
	"serf/membership"
	"serf/swim"
)

// A member checks some messages before it applies them. The change then follows an input that is
// not its cause, such as a timer or a refused stream. The tracer therefore remembers the message.

// claim is the first report that a member is alive, or dead, with the highest incarnation so far.
type claim struct {
	there       bool
	input       Cause
	incarnation uint32
}

// grounds is what an observer has received or found out about a member.
type grounds struct {
	alive, dead claim
	refused     bool          // the current input has completed a series of refused connections
	verdict     *swim.Verdict // of the current input, if it reports the member as failed
}

// message notes a message that a host is about to handle.
func (t *tracer) message(observer int, message []byte) {
	t.subject = -1
	name, incarnation := subjectOf(message)
	member, known := t.world.byName[string(name)]
	if !known {
		return
	}
	t.subject = member
	e, input := t.entry(observer, member), t.world.watch.cause
	switch swim.MessageType(message[0]) {
	case swim.TypeAlive:
		e.noteAlive(input, incarnation)
	case swim.TypeDead:
		e.dead.note(input, incarnation)
	}
}

// state notes the alive members in the state of a push/pull that a host is about to handle.
func (t *tracer) state(observer int, s *swim.State) {
	for i := range s.Members {
		m := &s.Members[i]
		if member, known := t.world.byName[m.Info.Name]; known && m.Status == swim.Alive {
			t.entry(observer, member).noteAlive(t.world.watch.cause, m.Incarnation)
		}
	}
}

// noteAlive notes a report that the member is alive, unless the observer knows that already.
func (e *tableEntry) noteAlive(input Cause, incarnation uint32) {
	if known := e.detector; !known.There || known.Status > swim.Suspect || incarnation > known.Incarnation {
		e.alive.note(input, incarnation)
	}
}

// subjectOf returns the member of an alive, suspect or dead message. For other and malformed
// messages, the name is empty.
func subjectOf(message []byte) (name []byte, incarnation uint32) {
	switch messageCause(-1, message).Message {
	case swim.TypeAlive:
		m, _ := swim.DecodeAlive(message)
		return m.Node, m.Incarnation
	case swim.TypeSuspect:
		m, _ := swim.DecodeSuspect(message)
		return m.Node, m.Incarnation
	case swim.TypeDead:
		m, _ := swim.DecodeDead(message)
		return m.Node, m.Incarnation
	}
	return nil, 0
}

func (c *claim) note(input Cause, incarnation uint32) {
	if !c.there || incarnation > c.incarnation {
		*c = claim{true, input, incarnation}
	}
}

// concerns reports whether the message can have led to a state with this incarnation.
func (c *claim) concerns(incarnation uint32) bool { return c.there && c.incarnation == incarnation }

// verified is tracer.cause for a change that the claim has caused after a check.
func (c *claim) verified() (text string, from int) {
	return c.input.String() + ", verified", c.input.From
}

// notice notes the grounds on which a host reports a member as failed.
func (t *tracer) notice(observer int, n *membership.Notice) {
	switch {
	case n.Kind == membership.NoticeMember && n.Verdict != nil:
		t.entry(observer, t.world.byName[n.Member.Name]).verdict = n.Verdict
	case n.Kind == membership.NoticeSwim && n.Swim.Kind == swim.EventRefused:
		t.entry(observer, t.world.byName[n.Swim.Info.Name]).refused = true
	}
}

// explains reports whether the last input itself has information about the member.
func (t *tracer) explains(member int) bool {
	switch c := t.last.Cause; c.Kind {
	case CauseTimer, CauseStream:
		return false
	case CauseMessage:
		return c.Message == swim.TypeUser || t.subject == member
	}
	return true
}

// causeDeparted is the cause of a departure that only the table of a peer had shown.
const causeDeparted = "reported as departed, and no reply to a ping"

// cause returns why an entry has changed to the state is, and the host from which the information
// came, or -1.
func (t *tracer) cause(key entryKey, e *tableEntry, is string) (text string, from int) {
	input, incarnation := t.last.Cause, e.detector.Incarnation
	switch {
	case e.refused:
		return "connection refused", -1
	case t.explains(key.member) || key.observer == key.member:
		return input.String(), input.From
	case is == stateSuspect:
		return "probe failed", -1
	case is == stateUnknown && input.Kind == CauseTimer:
		return "removed after its timeout", -1
	case is == stateAlive && e.alive.concerns(incarnation):
		return e.alive.verified()
	case is == stateLeft && e.dead.concerns(incarnation):
		return e.dead.verified()
	case e.verdict != nil:
		return e.failureCause()
	case is == stateLeft:
		return causeDeparted, -1
	}
	return input.String(), input.From
}

// failureCause is tracer.cause for a member that the observer has marked as failed after a wait.
func (e *tableEntry) failureCause() (text string, from int) {
	switch reported := e.verdict.Reporter != "" && e.dead.there; {
	case reported && e.verdict.Checked:
		return e.dead.verified()
	case reported:
		return "dead message, not refuted", e.dead.input.From
	case e.shown == stateSuspect:
		return "suspicion expired", -1
	}
	return causeDeparted, -1
}
