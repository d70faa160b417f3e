//go:build real

package conform

import (
	"fmt"
	"slices"
	"time"
)

// expectRefutation waits until the agent refutes a suspect or dead message with a higher
// incarnation.
func (p *peer) expectRefutation(a *agentProc, kind byte, incarnation, want uint32) {
	p.send(a, message(kind, failureReport{incarnation, a.Node, p.name}))
	m := p.await(fmt.Sprintf("alive about %s with incarnation %d", a.Node, want), isAliveAt(a.Node, want))
	p.t.relyOn(rule{inStates, "A refutation has the agent's own port."}, func() {
		p.t.equal("port of the refutation", decodeAs[alive](m.body).Port, uint16(7946))
	})
}

var failureReportChecks = []check{
	{"12.3", "suspect-self-is-refuted", wire, inStates,
		"The agent refutes a suspect message about itself by an alive message with the next incarnation, and otherwise the values of its own entry.", func(t *trial) {
			a, p := t.cluster("-tag", "role=web")
			own, _ := a.table().node(a.Node)
			p.expectRefutation(a, typeSuspect, 1, 2)
			// HashiCorp Serf ignores a refutation whose address has the other form.
			own.Incarnation = 2
			t.hasFields(p.await("the refutation", isAliveAt(a.Node, 2)).body, own.alive())
		}},
	{"12.4", "dead-self-is-refuted", wire, inStates,
		"The agent refutes a dead message about itself by an alive message with the next incarnation, even the leave of a previous run.", func(t *trial) {
			a, p := t.cluster()
			p.expectRefutation(a, typeDead, 1, 2)
			p.send(a, message(typeDead, failureReport{2, a.Node, a.Node}))
			p.await("alive about n1 with incarnation 3", isAliveAt(a.Node, 3))
			n, _ := a.table().node(a.Node)
			t.expect(n.State == stateAlive && n.Incarnation == 3, "an own entry that is alive with incarnation 3", n)
		}},
	{"12.5", "refutation-exceeds-the-accusation", wire, inStates,
		"The agent refutes a suspect message about itself that has incarnation 50 with incarnation 51.", func(t *trial) {
			a, p := t.cluster()
			p.expectRefutation(a, typeSuspect, 50, 51)
		}},
	{"12.5", "each-refutation-raises-the-incarnation", wire, inStates,
		"Each of many refutations increases the agent's incarnation by one.", func(t *trial) {
			a, p := t.cluster()
			p.expectRefutation(a, typeSuspect, 1, 2)
			p.expectRefutation(a, typeSuspect, 2, 3)
			p.expectRefutation(a, typeDead, 3, 4)
			for i := uint32(4); i < 20; i++ {
				p.expectRefutation(a, typeSuspect, i, i+1)
			}
		}},
	{"12.3", "old-suspicion-of-self-is-ignored", wire, inStates,
		"The agent does not refute a suspect or dead message about itself with an older incarnation.", func(t *trial) {
			a, p := t.cluster()
			t.prepare("the agent refutes a suspicion", func() { p.expectRefutation(a, typeSuspect, 1, 2) })
			p.send(a, message(typeSuspect, failureReport{1, a.Node, p.name}))
			p.send(a, message(typeDead, failureReport{1, a.Node, p.name}))
			p.addMember(a, "y", tags(nil))
			n, _ := p.entry(a, a.Node)
			t.equal("own incarnation", n.Incarnation, uint32(2))
		}},
	{"12.5", "refutation-costs-health", dropIn, inDetection,
		"After several refutations, the health score in the stats is above 0.", func(t *trial) {
			a, p := t.cluster()
			p.expectRefutation(a, typeSuspect, 1, 2)
			p.expectRefutation(a, typeSuspect, 2, 3)
			p.expectRefutation(a, typeSuspect, 3, 4)
			score := a.stats()["serf"]["health_score"]
			t.expect(score != "0" && score != "", "a health score above 0", score)
		}},
	{"12.3", "suspicion-is-gossiped-unchanged", wire, inStates,
		"A suspect message about an alive member is gossiped on with the same From, but a repeated one is not.", func(t *trial) {
			a, p, x := t.relayCluster()
			x.setSilent(false, false) // it acks, but does not refute
			report := failureReport{x.incarnation(), x.name, "reporter"}
			p.send(a, message(typeSuspect, report))
			t.eventually("a suspect message from the reporter", func() (any, bool) {
				messages := slices.Concat(p.since(0), x.since(0))
				i := slices.IndexFunc(messages, isSuspectFrom("reporter"))
				if i >= 0 {
					t.hasFields(messages[i].body, report)
				}
				return plain(noMatch), i >= 0
			})
			// Only the suspect may get the message again, with each ping.
			p.expectGossipToEnd(a, "the suspect message", message(typeSuspect, report), isSuspectFrom("reporter"))
		}},
	{"12.3", "suspect-shows-as-suspect", wire, inStates,
		"A suspect message with a newer incarnation makes an alive member suspect, with that incarnation.", func(t *trial) {
			a, p := t.cluster(wanProfile)
			p.add(a, p.silentMember("x", 5))
			p.send(a, message(typeSuspect, failureReport{6, "x", "reporter"}))
			p.awaitEntry(a, "x", "is suspect with incarnation 6", func(n nodeState) bool { return n.State == stateSuspect && n.Incarnation == 6 })
			m, _ := a.member("x")
			t.equal("status of x", m.Status, "alive")
		}},
	{"12.2", "suspects-need-a-newer-incarnation", wire, inStates,
		"An alive message with the known incarnation does not end the suspicion of a silent member.", func(t *trial) {
			a, p := t.cluster(wanProfile)
			x := p.silentMember("x", 5)
			p.add(a, x)
			p.suspect(a, "x", 5, "reporter")
			p.send(a, message(typeAlive, x))
			p.addMember(a, "y", tags(nil))
			n, _ := p.entry(a, "x")
			t.equal("state of x in the table", n.State, stateSuspect)
		}},
	{"12.3", "old-suspicion-is-ignored", wire, inStates,
		"A suspect message with an older incarnation of another member is not gossiped on.", func(t *trial) {
			a, p := t.cluster()
			p.add(a, p.silentMember("x", 5))
			p.send(a, message(typeSuspect, failureReport{4, "x", "reporter"}))
			p.send(a, message(typeAlive, p.silentMember("y", 1)))
			p.awaitBy(updatesAreGossiped, "alive about y", isAbout(typeAlive, "y"))
			p.never("no suspicion of x by the reporter", func(m received) bool {
				return isAbout(typeSuspect, "x")(m) && decodeAs[failureReport](m.body).From == "reporter"
			})
		}},
	{"12.3", "suspicion-of-the-unknown-is-ignored", wire, inStates,
		"A suspect or dead message about an unknown member is ignored.", func(t *trial) {
			a, p := t.cluster()
			p.send(a, message(typeSuspect, failureReport{4, "unknown", "reporter"}))
			p.send(a, message(typeDead, failureReport{4, "unknown", "reporter"}))
			p.add(a, p.silentMember("y", 1))
			t.equal("members", len(a.members()), 3)
			p.never("no message about the unknown member", func(m received) bool { return subject(m) == "unknown" })
		}},
	{"12.2", "alive-ends-a-suspicion-without-event", dropIn, inStates,
		"A suspect that refutes with the same tags causes neither member-failed nor member-update.", func(t *trial) {
			a, p := t.cluster()
			x := p.silentMember("x", 5)
			p.add(a, x)
			p.send(a, message(typeSuspect, failureReport{5, "x", "reporter"}))
			p.awaitEntry(a, "x", "is suspect", func(n nodeState) bool { return n.State == stateSuspect })
			x.Incarnation = 6
			p.send(a, message(typeAlive, x))
			p.awaitEntry(a, "x", "is alive", func(n nodeState) bool { return n.State == stateAlive && n.Incarnation == 6 })
			t.containsNot("log", a.stdout.String(), "EventMemberFailed")
			t.containsNot("log", a.stdout.String(), "EventMemberUpdate")
		}},
	{"12.4", "dead-is-believed", wire, inStates,
		"A dead message about a silent member marks it dead, and is gossiped on, but a repeated one is not.", func(t *trial) {
			a, p := t.cluster()
			p.add(a, p.silentMember("x", 5))
			p.send(a, message(typeDead, failureReport{5, "x", "reporter"}))
			a.awaitStatus("x", "failed")
			n, _ := p.entry(a, "x")
			t.equal("state of x in the table", n.State, stateDead)
			m := p.await("dead about x", isAbout(typeDead, "x"))
			report := failureReport{5, "x", "reporter"}
			t.hasFields(m.body, report)
			p.expectGossipToEnd(a, "the dead message", message(typeDead, report), func(m received) bool {
				return m.kind == typeDead && m.to != "x" && decodeAs[failureReport](m.body) == report
			})
		}},
	{"12.4", "dead-by-itself-has-left", wire, inStates,
		"A dead message whose From equals its Node marks that member left.", func(t *trial) {
			a, p := t.cluster()
			p.add(a, p.silentMember("x", 5))
			p.send(a, message(typeDead, failureReport{5, "x", "x"}))
			p.awaitEntry(a, "x", "has left", func(n nodeState) bool { return n.State == stateLeft })
		}},
	{"12.4", "old-death-is-ignored", wire, inStates,
		"A dead message with an older incarnation is ignored.", func(t *trial) {
			a, p := t.cluster()
			p.add(a, p.silentMember("x", 5))
			p.send(a, message(typeDead, failureReport{4, "x", "reporter"}))
			p.add(a, p.silentMember("y", 1))
			m, _ := a.member("x")
			t.equal("status of x", m.Status, "alive")
		}},
	{"12.4", "a-later-leave-does-not-turn-dead-into-left", wire, inStates,
		"A dead message about a member that is already dead is ignored, even if that member sent it.", func(t *trial) {
			a, p := t.cluster()
			p.add(a, p.silentMember("x", 5))
			p.send(a, message(typeDead, failureReport{5, "x", "reporter"}))
			t.prepare("x fails", func() { a.awaitStatus("x", "failed") })
			p.send(a, message(typeDead, failureReport{6, "x", "x"}))
			p.add(a, p.silentMember("y", 1))
			n, _ := p.entry(a, "x")
			t.equal("state of x in the table", n.State, stateDead)
		}},
	// Debian's serf keeps members that have left.
	{"12.4", "the-dead-are-removed", wire, inStates,
		"With the local profile, a dead member is removed from the table after 15 to 45 s, and can then join again with its first incarnation.", func(t *trial) {
			a, p := t.cluster()
			x := t.peer("x")
			x.setSilent(true, true)
			// The time counts from the death, not from the start.
			p.letPass(a, time.Now().Add(5*time.Second))
			start := time.Now()
			p.addInState(a, stateDead, x.alive(1))
			t.eventuallyIn(3*15*time.Second, "a table without x", func() (any, bool) {
				n, listed := a.table().node("x")
				return n, !listed
			})
			took := time.Since(start)
			t.expect(took > 14*time.Second, "a table with x for 15 s", took)
			x.resume()
			x.join(a)
			x.awaitPingsSince(x.mark(), 2)
		}},
	{"12.2", "the-dead-come-back", wire, inStates,
		"An alive message with a newer incarnation makes a dead or left member alive: it is not removed later, is probed again, and can fail again.", func(t *trial) {
			a, p := t.cluster()
			var returned []*peer
			for _, state := range []int{stateDead, stateLeft} {
				x := t.peer(stateNames[state])
				x.setSilent(true, true)
				p.addInState(a, state, x.alive(1))
				p.letPass(a, time.Now().Add(4*time.Second)) // a probe round passes without x
				x.resume()
				x.announce(a)
				a.awaitStatus(x.name, "alive")
				returned = append(returned, x)
			}
			t.timed(func() {
				for range 22 { // beyond the time for which the dead stay, and a probe round
					p.letRun(a, time.Second)
					for _, x := range returned {
						m, _ := a.member(x.name)
						t.equal("status of the member that was "+x.name, m.Status, "alive")
					}
				}
			})
			for _, x := range returned {
				x.awaitPingsSince(x.mark(), 1)
			}
			x := returned[0]
			x.setSilent(true, true)
			for _, from := range []string{"first", "second"} {
				p.send(a, message(typeSuspect, failureReport{x.incarnation(), x.name, from}))
			}
			a.awaitStatus(x.name, "failed")
		}},
	{"12.2", "the-dead-need-a-newer-incarnation", wire, inStates,
		"An alive message with the known incarnation does not make a silent dead member alive.", func(t *trial) {
			a, p := t.cluster()
			x := p.silentMember("x", 5)
			p.add(a, x)
			p.send(a, message(typeDead, failureReport{5, "x", "reporter"}))
			t.prepare("x fails", func() { a.awaitStatus("x", "failed") })
			p.send(a, message(typeAlive, x))
			p.add(a, p.silentMember("y", 1))
			m, _ := a.member("x")
			t.equal("status of x", m.Status, "failed")
		}},
	{"13.5", "suspicion-lasts-three-intervals", wire, inSuspicion,
		"With the local profile and two members, a suspicion lasts at least 3 s, also soon after a refuted one.", func(t *trial) {
			a, p := t.cluster()
			p.send(a, message(typeSuspect, failureReport{1, p.name, "reporter"}))
			t.prepare("p1 refutes a suspicion", func() {
				p.awaitEntry(a, p.name, "has refuted", func(n nodeState) bool { return n.Incarnation > 1 })
			})
			p.letRun(a, 1500*time.Millisecond)
			p.setSilent(true, true)
			start := time.Now()
			p.announce(a) // ends a suspicion that a late ack has caused
			p.send(a, message(typeSuspect, failureReport{p.incarnation(), p.name, "reporter"}))
			a.awaitStatus(p.name, "failed")
			took := time.Since(start)
			t.expect(took > 2700*time.Millisecond, "3 s of suspicion", took)
		}},
	{"13.5", "timeout-is-dead-from-self", wire, inSuspicion,
		"When a suspicion ends, the agent gossips a dead message with the suspect's incarnation, and its own name as From.", func(t *trial) {
			a, p := t.cluster()
			p.raiseIncarnation(a)
			p.setSilent(true, true)
			m := p.await("dead about itself", p.isAccused(typeDead))
			t.hasFields(m.body, failureReport{p.incarnation(), p.name, a.Node})
		}},
	{"13.5", "a-confirmation-shortens", wire, inSuspicion,
		"With the local profile and three members, one confirmation shortens a suspicion from 18 s, but not below 3 s.", func(t *trial) {
			a, p := t.cluster()
			start := time.Now() // the agent's own probe can begin the suspicion
			p.add(a, p.silentMember("x", 5))
			p.send(a, message(typeSuspect, failureReport{5, "x", "first"}))
			p.send(a, message(typeSuspect, failureReport{5, "x", "second"}))
			a.awaitStatus("x", "failed")
			took := time.Since(start)
			t.expect(took > 2700*time.Millisecond, "3 s of suspicion", took)
		}},
	{"13.5", "the-accuser-does-not-confirm", wire, inSuspicion,
		"Further suspect messages with the same From neither shorten nor prolong a suspicion, which lasts 18 s with the local profile and three members.", func(t *trial) {
			a, p := t.cluster()
			start, x := time.Now(), p.silentMember("x", 1)
			p.send(a, message(typeAlive, x))
			t.prepare("the agent suspects x", func() { p.await("the agent's suspicion of x", isAbout(typeSuspect, "x")) })
			t.eventuallyIn(18*time.Second+replyTimeout, "a dead message about x", func() (any, bool) {
				// A suspect entry counts as a message from the agent, too.
				p.send(a, message(typeSuspect, failureReport{1, "x", a.Node}))
				p.pushPull(a, false, nil, x.entry(stateSuspect))
				p.letRun(a, time.Second)
				return plain(noMatch), slices.ContainsFunc(p.since(0), isAbout(typeDead, "x"))
			})
			p.never("no dead message about x within the 18 s of an unconfirmed suspicion", func(m received) bool {
				return isAbout(typeDead, "x")(m) && m.at.Sub(start) < 17*time.Second
			})
		}},
	{"13.5", "confirmations-are-gossiped", wire, inStates,
		"A suspect message that confirms a suspicion is gossiped on.", func(t *trial) {
			a, p := t.cluster(wanProfile)
			// Seven members expect four confirmations. They ack, because a confirmation by the
			// agent itself would replace the awaited message in its gossip queue.
			for _, name := range []string{"v", "w", "x", "y", "z"} {
				p.add(a, p.liveMember(name, 5))
			}
			p.send(a, message(typeSuspect, failureReport{5, "x", "first"}))
			p.awaitBy(updatesAreGossiped, "the first suspicion", isSuspectFrom("first"))
			p.send(a, message(typeSuspect, failureReport{5, "x", "second"}))
			p.await("the confirmation", isSuspectFrom("second"))
		}},
}

func isSuspectFrom(name string) func(received) bool {
	return func(m received) bool { return m.kind == typeSuspect && decodeAs[failureReport](m.body).From == name }
}

// raiseIncarnation gives the peer an incarnation that differs from the agent's and from the first.
func (p *peer) raiseIncarnation(a *agentProc) {
	p.mu.Lock()
	p.own.Incarnation += 5
	p.mu.Unlock()
	p.announce(a)
	p.t.prepare(p.name+" announces a newer incarnation", func() {
		p.awaitEntry(a, p.name, "has that incarnation", func(n nodeState) bool { return n.Incarnation == p.incarnation() })
	})
}
