package sim

import (
	"serf/membership"
	"serf/swim"
)

// A member checks some messages before it applies them. The change then follows an input that is
// not its cause, such as a timer or a refused stream. The tracer therefore remembers the message.

// source is the cause of a change, and the host from which the information came, or -1.
type source struct {
	text string
	from int
}

func sourceOf(input Cause) source { return source{input.String(), input.From} }

// Causes that are not inputs.
const (
	causeComparison  = "comparison"
	causeProbeFailed = "probe failed"
	causeExpired     = "suspicion expired"
	causeRefused     = "connection refused"
	causeDeparted    = "reported as departed, and no reply to a ping"
	causeClaimed     = "name claimed by another address, and no reply to a ping"
	causeReaped      = "removed after its timeout"
)

// findings are the causes that a member finds itself, by the event that reports them.
var findings = map[swim.EventKind]string{
	swim.EventProbeFailed: causeProbeFailed, swim.EventSuspicionExpired: causeExpired, swim.EventRefused: causeRefused,
}

// claim is the first report of a state with the highest incarnation so far.
type claim struct {
	there       bool
	input       source
	incarnation uint32
}

// grounds is what an observer has received or found out about a member.
type grounds struct {
	alive    claim
	dead     claim         // a dead message, or a table of a peer in which the member has left
	listed   claim         // a table of a peer in which the member has failed
	conflict claim         // another address uses the name
	finding  string        // of the current input; see findings
	verdict  *swim.Verdict // of the current input, if it reports the member as failed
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
	e, input := t.entry(observer, member), sourceOf(t.world.watch.cause)
	switch swim.MessageType(message[0]) {
	case swim.TypeAlive:
		e.noteAlive(input, incarnation)
	case swim.TypeDead:
		e.dead.note(input, incarnation)
	}
}

// state notes the members in the table of a peer that a host is about to merge.
func (t *tracer) state(observer int, input source, s *swim.State) {
	for i := range s.Members {
		m := &s.Members[i]
		member, known := t.world.byName[m.Info.Name]
		if !known {
			continue
		}
		switch e := t.entry(observer, member); m.Status {
		case swim.Alive:
			e.noteAlive(input, m.Incarnation)
		case swim.Left:
			e.dead.note(input, m.Incarnation)
		case swim.Dead:
			e.listed.note(input, m.Incarnation)
		}
	}
}

// reply notes the reply to a comparison, and ignores others. The host merges it at its next
// deadline.
func (t *tracer) reply(observer, from int, body []byte) {
	ack, err := swim.DecodeAck(body)
	if err != nil {
		return
	}
	if s, err := swim.DecodeState(ack.Payload); err == nil {
		t.compared[observer] = source{causeComparison, from}
		t.state(observer, t.compared[observer], s)
	}
}

// deadline notes that a host is about to handle its deadline.
func (t *tracer) deadline(observer int) {
	t.merging, t.compared[observer] = t.compared[observer], source{}
}

// noteAlive notes a report that the member is alive, unless the observer knows that already.
func (e *tableEntry) noteAlive(input source, incarnation uint32) {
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

func (c *claim) note(input source, incarnation uint32) {
	if !c.there || incarnation > c.incarnation {
		*c = claim{true, input, incarnation}
	}
}

// concerns reports whether the message can have led to a state with this incarnation.
func (c *claim) concerns(incarnation uint32) bool { return c.there && c.incarnation == incarnation }

// verified returns the source of a change that the claim has caused after a check.
func (c *claim) verified() source { return source{c.input.text + ", verified", c.input.from} }

// notice notes what a host has found out about a member.
func (t *tracer) notice(observer int, n *membership.Notice) {
	if n.Kind == membership.NoticeMember && n.Verdict != nil {
		t.found(observer, n.Member.Name).verdict = n.Verdict
	}
	if n.Kind != membership.NoticeSwim {
		return
	}
	if text := findings[n.Swim.Kind]; text != "" {
		t.found(observer, n.Swim.Info.Name).finding = text
	} else if n.Swim.Kind == swim.EventConflict {
		e := t.entry(observer, t.world.byName[n.Swim.Info.Name])
		e.conflict.note(source{causeClaimed, -1}, e.detector.Incarnation)
	}
}

// found returns the entry of a member, for grounds that count only during the current input.
func (t *tracer) found(observer int, name string) *tableEntry {
	e := t.entry(observer, t.world.byName[name])
	t.withFindings = append(t.withFindings, e)
	return e
}

// endInput forgets the grounds that count only during an input.
func (t *tracer) endInput() {
	for _, e := range t.withFindings {
		e.finding, e.verdict = "", nil
	}
	t.withFindings = t.withFindings[:0]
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

// cause returns why an entry has changed to the state is.
func (t *tracer) cause(key entryKey, e *tableEntry, is string) source {
	input := t.last.Cause
	byTimer := input.Kind == CauseTimer
	// Several cases can apply, and their order is the rule: first what the observer has found out in
	// this input, then what the input says, then the work of a timer, and last an earlier message.
	switch {
	case e.finding == causeExpired && e.reported():
		// A dead message has contributed to the verdict, and says more than the expiry.
		return e.failureCause()
	case e.finding != "":
		return source{e.finding, -1}
	case t.explains(key.member):
		return sourceOf(input)
	case key.observer == key.member && is == stateLeft: // the last step of a leave
		return sourceOf(Cause{Kind: CauseCommand, From: -1})
	case byTimer && t.merging.text != "":
		// The observer merges the reply to a comparison at its next deadline.
		return t.merging
	case byTimer && is == stateUnknown:
		return source{causeReaped, -1}
	}
	if s, found := e.checkedCause(is); found && key.observer != key.member {
		return s
	}
	return sourceOf(input)
}

// checkedCause returns why the observer began the check whose end has led to the state is.
func (e *tableEntry) checkedCause(is string) (s source, found bool) {
	// The order is the rule. A verdict of the current input counts before the remembered claims,
	// and a dead message counts before a peer's table or a name conflict.
	switch incarnation := e.detector.Incarnation; {
	case is == stateAlive:
		return e.alive.verified(), e.alive.concerns(incarnation)
	case e.verdict != nil:
		return e.failureCause(), true
	case is != stateSuspect && is != stateLeft:
		return s, false
	case e.dead.concerns(incarnation):
		return e.dead.verified(), true
	case is == stateLeft:
		return e.unreportedCause(), true
	case e.conflict.concerns(incarnation):
		return e.conflict.input, true
	}
	return source{causeProbeFailed, -1}, true // the additional probe of a witness
}

// reported reports whether a dead message has contributed to the verdict of the current input.
func (e *tableEntry) reported() bool {
	return e.verdict != nil && e.verdict.Reporter != "" && e.dead.there
}

// failureCause returns why the observer has marked the member as failed after a wait.
func (e *tableEntry) failureCause() source {
	switch {
	case !e.reported():
		return e.unreportedCause()
	case e.verdict.Checked:
		return e.dead.verified()
	}
	return source{"dead message, not refuted", e.dead.input.from}
}

// unreportedCause returns the cause of a departure that only the table of a peer had shown.
func (e *tableEntry) unreportedCause() source {
	if e.listed.concerns(e.detector.Incarnation) {
		return e.listed.verified()
	}
	return source{causeDeparted, -1}
}
