//go:build real

package conform

import (
	"fmt"
	"strings"
	"testing"
)

// This file has the rules on which the checks of other rules rely, and the steps that test them.

// rule is a statement of the manual.
type rule struct {
	section   section
	statement string
}

var (
	membersAreProbed   = rule{inDetection, "The agent keeps probing each member, and each probe has a new SeqNo."}
	streamPingFollows  = rule{inDetection, "If a probe gets no ack, the agent repeats its ping over a stream."}
	helpersAreAsked    = rule{inDetection, "If a probe gets no ack, another member gets an indirect ping with the address of the target."}
	silenceIsSuspected = rule{inDetection, "If a probe gets no ack on any path, the agent gossips a suspect message."}
	ackGoesToSource    = rule{inPings, "If a ping has SourceAddr and SourcePort, its ack is sent there."}
	helperPassesAck    = rule{inIndirect, "A helper pings the Target and Port of an indirect ping, and passes the ack on."}
	helperSendsNack    = rule{inIndirect, "Without an ack from the target, a helper sends a requested nack to the source fields of the indirect ping."}
	aliveAddsMember    = rule{inStates, "An alive message with a new name adds an alive member."}
	updatesAreGossiped = rule{inStates, "An alive, suspect or dead message that changes the table is gossiped on."}
	newIsGossiped      = rule{inSerfMessages, "A new intent, user event or query is gossiped on to the members."}
	intentIsStored     = rule{inUserState, "StatusLTimes has the time of the last intent about each member."}
	eventIsStored      = rule{inUserState, "The user state has each received event, with its name and its payload byte for byte."}
	eventsAreMerged    = rule{inUserState, "The agent stores the events in the user state of a peer."}
	clocksAreMerged    = rule{inUserState, "The agent moves its clocks up to those in the user state of a peer."}
	stateEndsPushPull  = rule{inUserState, "The reply to a push/pull ends with a user state, which is Serf message 2."}
	eventMovesClock    = rule{inClocks, "A user event with the Lamport time t moves a lower clock for events to t + 1."}
	queryIsAcked       = rule{inQueries, "A new query with flag 1 gets an ack at its Addr and Port."}
	relayIsPassedOn    = rule{inRelays, "The reply in a relay message begins where the header ends, whose length depends on its values, and is sent to DestAddr."}
	voteIsAnswered     = rule{inInternal, "The response to _serf_conflict is Serf message 6 with the named member."}
	keysAreListed      = rule{inInternal, "The response to _serf_list-keys is Serf message 8."}
	primaryKeyIsListed = rule{inInternal, "The response to _serf_list-keys has the primary key as PrimaryKey."}
)

// relyOn runs a step that tests another rule than the statement of the check. If the step fails,
// the report names that rule. An agent whose list of keys lacks PrimaryKey would otherwise be told
// that its key changes are wrong.
func (t *trial) relyOn(r rule, run func()) {
	outer := t.reliedOn
	t.reliedOn = r
	run()
	t.reliedOn = outer
}

// joinFirst is join as a preparation.
func (p *peer) joinFirst(a *agentProc) {
	p.t.prepare(p.name+" joins "+a.Node, func() { p.join(a) })
}

// add announces a new member, and waits until the agent lists it.
func (p *peer) add(a *agentProc, x alive) {
	p.send(a, message(typeAlive, x))
	p.t.relyOn(aliveAddsMember, func() { a.awaitStatus(x.Node, "alive") })
}

// store sends a user event, and waits until the user state has it.
func (p *peer) store(a *agentProc, e userEvent) {
	p.send(a, user(serfUserEvent, e))
	p.t.relyOn(eventIsStored, func() { a.awaitStored(e.Name) })
}

// sendJoinIntent sends a join intent for a member, and waits until the user state has its time.
func (p *peer) sendJoinIntent(a *agentProc, name string, ltime uint64) {
	p.send(a, user(serfJoin, joinIntent{ltime, name}))
	p.t.relyOn(intentIsStored, func() { a.awaitIntent(name, ltime) })
}

// awaitBy is await for a message that another rule than the statement of the check demands.
func (p *peer) awaitBy(r rule, expected string, accept func(received) bool) (m received) {
	p.t.relyOn(r, func() { m = p.await(expected, accept) })
	return m
}

// askForAck sends a query that is not the subject of the check, and waits for its ack.
func (p *peer) askForAck(a *agentProc, q query) {
	p.t.relyOn(queryIsAcked, func() { p.ask(a, q, fmt.Sprintf("an ack for the query %q", q.Name), isAckOf) })
}

func TestFailureNamesTheRuleOfItsStep(t *testing.T) {
	c := packetChecks[0]
	fail := func(t *trial) { t.failf("no reply") }
	for _, tt := range []struct {
		name string
		run  func(*trial)
		want rule
	}{
		{"in the step", func(t *trial) { t.relyOn(queryIsAcked, func() { fail(t) }) }, queryIsAcked},
		{"after the step", func(t *trial) { t.relyOn(queryIsAcked, func() {}); fail(t) }, rule{c.section, c.statement}},
		{"in an inner step", func(t *trial) {
			t.relyOn(eventIsStored, func() { t.relyOn(stateEndsPushPull, func() { fail(t) }) })
		}, stateEndsPushPull},
		{"after an inner step", func(t *trial) {
			t.relyOn(eventIsStored, func() { t.relyOn(stateEndsPushPull, func() {}); fail(t) })
		}, eventIsStored},
		{"in a preparation", func(t *trial) {
			t.prepare("x joins", func() { t.relyOn(aliveAddsMember, func() { fail(t) }) })
		}, aliveAddsMember},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tr := newTrial("name", "")
			tr.attempt(tt.run)
			v := judge(c, tr)
			wantTexts(t, v.text, "rule:     "+tt.want.statement+"\n", "source:   "+tt.want.section.link()+"\n")
			if v.headline() != tt.want.statement {
				t.Errorf("the headline is %q", v.headline())
			}
			if namesCheck := strings.Contains(v.text, "check:    "+c.statement); namesCheck == (tt.want.statement == c.statement) {
				t.Errorf("want the statement of the check exactly once:\n%s", v.text)
			}
		})
	}
}

// The peer changes its key, so that the agent's later packets look wrongly encrypted.
func TestUnreadablePacketsAreBlamedOnTheEncryption(t *testing.T) {
	needOurAgent(t)
	t.Parallel()
	tr := newTrial("name", t.TempDir())
	tr.portsOnly = true
	defer tr.finish()
	tr.attempt(func(t *trial) {
		a, p := t.encryptedCluster()
		target := t.peer("p2", p.wrapping)
		target.follow(script{onMessage: func(m received) {
			if m.kind == typePing {
				target.useKeys(key2)
			}
		}})
		t.expectReached(a, p, target)
	})
	if tr.failure == "" || tr.reliedOn != (rule{}) {
		t.Errorf("the failure %q is blamed on the rule %q", tr.failure, tr.reliedOn.statement)
	}
}
