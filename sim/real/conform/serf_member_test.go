//go:build real

package conform

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"
)

func serfChecks() []check {
	return slices.Concat(tagChecks, intentChecks, leaveChecks, exchangeChecks, eventChecks, queryChecks, memoryChecks, filterChecks(),
		relayChecks, malformedChecks(), keyQueryChecks, conflictChecks, coordinateChecks, repairChecks, serfLogChecks())
}

// metadata returns the metadata that the agent announces.
func (p *peer) metadata(a *agentProc) []byte {
	n, ok := p.entry(a, a.Node)
	p.t.expect(ok, "an entry of the agent", nil)
	return n.Meta
}

// addMember announces a member with metadata and waits until the agent lists it.
func (p *peer) addMember(a *agentProc, name string, meta []byte) rpcMember {
	x := p.silentMember(name, 1)
	x.Meta = meta
	p.send(a, message(typeAlive, x))
	a.awaitStatus(name, "alive")
	m, _ := a.member(name)
	return m
}

// addFailed announces a member and its failure, and waits until the agent lists it as failed.
func (p *peer) addFailed(a *agentProc, name string) {
	p.t.prepare(name+" joins and fails", func() {
		p.addMember(a, name, tags(nil))
		p.send(a, message(typeDead, failureReport{1, name, p.name}))
		a.awaitStatus(name, "failed")
	})
}

// expectFailure reports a silent member as dead, and checks that it counts as failed, not as left.
func (p *peer) expectFailure(a *agentProc, name string, incarnation uint32) {
	p.send(a, message(typeDead, failureReport{incarnation, name, p.name}))
	a.awaitStatus(name, "failed")
	a.awaitNotLeft(name)
}

func isJoinIntent(name string) func(received) bool {
	return serfIs(serfJoin, func(i joinIntent) bool { return i.Node == name })
}

func isLeaveIntent(name string) func(received) bool {
	return serfIs(serfLeave, func(i leaveIntent) bool { return i.Node == name })
}

var tagChecks = []check{
	{"4.1", "tags-are-a-map-behind-ff", wire, inTags,
		"The Meta of an agent with a tag is the byte ff and a map of strings.", func(t *trial) {
			a, p := t.agent("-tag", "role=web"), t.peer("p1")
			meta := p.metadata(a)
			t.expect(len(meta) > 0 && meta[0] == 0xff, "metadata that begins with ff", meta)
			t.hasFields(meta[1:], map[string]string{"role": "web"})
		}},
	{"4.1", "no-tags-are-an-empty-map", wire, inTags,
		"The Meta of an agent without tags is the byte ff and an empty map.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			meta := p.metadata(a)
			t.expect(len(meta) > 0 && meta[0] == 0xff, "metadata that begins with ff", meta)
			t.hasFields(meta[1:], map[string]string{})
		}},
	{"4.1", "several-tags", wire, inTags,
		"The Meta of an agent has all its tags, also those with an empty value, and 20 that are not ASCII.", func(t *trial) {
			a, p := t.agent("-tag", "a=1", "-tag", "b=2", "-tag", "c="), t.peer("p1")
			t.equal("tags", decodeAs[map[string]string](p.metadata(a)[1:]), map[string]string{"a": "1", "b": "2", "c": ""})
			// These have 504 bytes if each string has the long header, which is also valid.
			want := map[string]string{}
			var args []string
			for i := range 20 {
				key, value := fmt.Sprintf("k%02d", i), strings.Repeat("v", 14)+"é"
				want[key], args = value, append(args, "-tag", key+"="+value)
			}
			t.equal("tags", decodeAs[map[string]string](p.metadata(t.agent(args...))[1:]), want)
		}},
	{"4.1", "protocol-2-sends-the-bare-role", dropIn, inTags,
		"With -protocol=2, the Meta of an agent is only the value of its tag role.", func(t *trial) {
			a, p := t.agent("-protocol=2", "-tag", "role=web"), t.peer("p1")
			t.equal("metadata", string(p.metadata(a)), "web")
		}},
	{"4.2", "tags-of-a-peer-are-shown", dropIn, inTags,
		"The list of members shows the tags in the Meta of another member.", func(t *trial) {
			a, p := t.cluster()
			t.equal("tags", p.addMember(a, "x", tags(map[string]string{"role": "db", "k": "v"})).Tags, map[string]string{"role": "db", "k": "v"})
		}},
	{"4.2", "bare-metadata-is-the-role", dropIn, inTags,
		"A Meta that does not begin with ff is listed as the tag role.", func(t *trial) {
			a, p := t.cluster()
			t.equal("tags", p.addMember(a, "x", []byte("db")).Tags, map[string]string{"role": "db"})
		}},
	{"4.2", "empty-metadata-is-an-empty-role", dropIn, inTags,
		"An empty Meta is listed as an empty tag role.", func(t *trial) {
			a, p := t.cluster()
			t.equal("tags", p.addMember(a, "x", nil).Tags, map[string]string{"role": ""})
		}},
	{"4.2", "set-tags-raises-the-incarnation", dropIn, inTags,
		"After serf tags, the agent has a new Meta and a higher incarnation, and logs a member-update.", func(t *trial) {
			a, p := t.cluster()
			t.equal("status of tags", a.cli("tags", "-set", "k=v").status, 0)
			n := p.awaitEntry(a, a.Node, "has incarnation 2", func(n nodeState) bool { return n.Incarnation == 2 })
			t.equal("metadata", n.Meta, tags(map[string]string{"k": "v"}))
			a.awaitOutput("EventMemberUpdate: n1")
		}},
	{"1", "pmax-is-5", wire, inMessages,
		"The highest version of the gossip protocol in the agent's Vsn is 5.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			n, _ := p.entry(a, a.Node)
			t.equal("PMax", n.Vsn[1], byte(5))
		}},
	{"1", "empty-user-message-is-ignored", hardening, inSerfMessages,
		"After an empty user message from a member, the agent still handles gossip.", func(t *trial) {
			a, p := t.cluster()
			p.send(a, []byte{typeUser})
			p.addMember(a, "y", tags(nil))
		}},
}

// awaitLTime waits until a Lamport clock of the agent has reached a value.
func (a *agentProc) awaitLTime(clock string, want uint64) {
	a.t.eventually(fmt.Sprintf("%s of %s is %d", clock, a.Node, want), func() (any, bool) {
		if !a.t.portsOnly {
			got := a.stats()["serf"][clock]
			return got, got == fmt.Sprint(want)
		}
		s := a.userState()
		got := map[string]uint64{"member_time": s.LTime, "event_time": s.EventLTime, "query_time": s.QueryLTime}[clock]
		return got, got == want
	})
}

// sendLeaveIntent sends a leave intent for a member.
func (p *peer) sendLeaveIntent(a *agentProc, name string, ltime uint64) {
	p.send(a, user(serfLeave, leaveIntent{LTime: ltime, Node: name}))
	if p.t.portsOnly { // a push/pull does not show that a member is leaving
		a.awaitIntent(name, ltime)
	} else {
		a.awaitStatus(name, "leaving")
	}
}

var intentChecks = []check{
	{"6.5", "leave-intent-makes-leaving", dropIn, inIntents,
		"A leave intent lists an alive member as leaving, and causes no member-leave yet.", func(t *trial) {
			a, p := t.cluster()
			p.addMember(a, "x", tags(nil))
			p.sendLeaveIntent(a, "x", 10)
			t.containsNot("log", a.stdout.String(), "EventMemberLeave")
		}},
	{"6.5", "leave-intent-is-passed-on", wire, inSerfMessages,
		"A new leave intent is gossiped on byte for byte, but a repeated one is not.", func(t *trial) {
			a, p := t.cluster()
			p.send(a, message(typeAlive, p.liveMember("x", 1)))
			a.awaitStatus("x", "alive")
			intent := append(user(serfLeave, leaveIntent{LTime: 10, Node: "x"}), "trailing"...)
			p.send(a, intent)
			m := p.await("the intent", isSerf(serfLeave))
			t.equal("bytes", m.body, intent[1:])
			p.expectGossipToEnd(a, "the intent", intent, isLeaveIntent("x"))
		}},
	{"6.5", "leave-intent-without-prune", wire, inEncoding,
		"A leave intent without the field Prune is accepted.", func(t *trial) {
			a, p := t.cluster()
			p.addMember(a, "x", tags(nil))
			p.send(a, user(serfLeave, map[string]any{"LTime": 10, "Node": "x"}))
			a.awaitIntent("x", 10)
		}},
	{"6.3", "leaving-then-dead-is-left", wire, inLeaving,
		"After a leave intent and a dead message from a member itself, that member has left, until it is alive again; the old intent does not make its later failure a leave.", func(t *trial) {
			a, p := t.cluster()
			x := p.silentMember("x", 1)
			p.send(a, message(typeAlive, x))
			a.awaitStatus("x", "alive")
			p.sendLeaveIntent(a, "x", 10)
			p.send(a, message(typeDead, failureReport{1, "x", "x"}))
			a.awaitLeft("x")
			x.Incarnation = 2
			p.send(a, message(typeAlive, x))
			a.awaitStatus("x", "alive")
			a.awaitNotLeft("x")
			p.send(a, user(serfLeave, leaveIntent{LTime: 10, Node: "x"}))
			p.awaitHandled(a, 5, 1)
			p.send(a, user(serfJoin, joinIntent{11, "x"}))
			a.awaitIntent("x", 11)
			p.expectFailure(a, "x", 2)
		}},
	{"6.3", "dead-without-intent-is-failed", dropIn, inLeaving,
		"After a dead message from a member itself, without a leave intent, that member is listed and logged as left or as failed.", func(t *trial) {
			a, p := t.cluster()
			p.addMember(a, "x", tags(nil))
			p.send(a, message(typeDead, failureReport{1, "x", "x"}))
			var m rpcMember
			t.eventually("x has left or failed", func() (any, bool) {
				m, _ = a.member("x")
				return m.Status, m.Status == "left" || m.Status == "failed"
			})
			a.awaitOutput(either(m.Status == "left", "EventMemberLeave: x ", "EventMemberFailed: x "))
		}},
	{"6.5", "late-leave-intent-turns-failed-into-left", wire, inIntents,
		"A leave intent makes a failed member left.", func(t *trial) {
			a, p := t.cluster()
			p.addFailed(a, "x")
			p.send(a, user(serfLeave, leaveIntent{LTime: 10, Node: "x"}))
			a.awaitLeft("x")
		}},
	{"6.6", "join-intent-ends-leaving", dropIn, inIntents,
		"A newer join intent lists a leaving member as alive again, and causes no member-join.", func(t *trial) {
			a, p := t.cluster()
			p.addMember(a, "x", tags(nil))
			p.sendLeaveIntent(a, "x", 10)
			p.send(a, user(serfJoin, joinIntent{11, "x"}))
			a.awaitStatus("x", "alive")
			t.equal("joins of x in the log", strings.Count(a.stdout.String(), "EventMemberJoin: x "), 1)
		}},
	{"6.6", "old-join-intent-is-stale", wire, inIntents,
		"A join intent that is not newer than the member's last intent is not gossiped on.", func(t *trial) {
			a, p := t.cluster()
			p.addMember(a, "x", tags(nil))
			p.sendLeaveIntent(a, "x", 10)
			p.send(a, user(serfJoin, joinIntent{10, "x"}))
			p.addMember(a, "y", tags(nil))
			p.send(a, user(serfLeave, leaveIntent{LTime: 11, Node: "y"}))
			p.await("a later intent", isLeaveIntent("y"))
			p.never("no rebroadcast of a stale intent", isJoinIntent("x"))
		}},
	{"6.6", "old-join-intent-does-not-end-leaving", dropIn, inIntents,
		"After a join intent that is not newer than its leave intent, a member is still listed as leaving.", func(t *trial) {
			a, p := t.cluster("-profile=wan") // the silent member must not fail meanwhile
			p.addMember(a, "x", tags(nil))
			p.sendLeaveIntent(a, "x", 10)
			p.send(a, user(serfJoin, joinIntent{10, "x"}))
			p.awaitHandled(a, 5, 1)
			m, _ := a.member("x")
			t.equal("status", m.Status, "leaving")
		}},
	{"6.5", "old-leave-intent-is-stale", wire, inIntents,
		"A leave intent that is not newer than the member's last intent is not gossiped on, and does not make its failure a leave.", func(t *trial) {
			a, p := t.cluster()
			p.addMember(a, "x", tags(nil))
			p.send(a, user(serfJoin, joinIntent{20, "x"}))
			a.awaitIntent("x", 20)
			p.send(a, user(serfLeave, leaveIntent{LTime: 20, Node: "x"}))
			p.awaitHandled(a, 5, 1)
			p.expectFailure(a, "x", 1)
			p.never("no gossip of the stale intent", isLeaveIntent("x"))
		}},
	{"6.5", "intents-are-ordered-by-member", wire, inIntents,
		"Only the last intent about the same member makes an intent stale: one far behind the clock is applied and gossiped, and the latest decides between left and failed.", func(t *trial) {
			a, p := t.cluster(wanProfile)
			t.timed(func() { // after a late ack, a member that does not refute fails
				p.send(a, user(serfJoin, joinIntent{20000, p.name}))
				a.awaitIntent(p.name, 20000)
				for _, name := range []string{"stays", "leaves"} {
					p.send(a, message(typeAlive, p.liveMember(name, 1)))
					a.awaitStatus(name, "alive")
				}
				p.expectGossip(a, user(serfLeave, leaveIntent{LTime: 10, Node: "stays"}), user(serfJoin, joinIntent{10, "leaves"}))
				p.expectGossip(a, user(serfJoin, joinIntent{11, "stays"}), user(serfLeave, leaveIntent{LTime: 11, Node: "leaves"}))
				p.expectNoGossip(a, "older intents", user(serfLeave, leaveIntent{LTime: 9, Node: "stays"}), user(serfJoin, joinIntent{9, "leaves"}))
				a.awaitIntent("stays", 11)
				a.awaitIntent("leaves", 11)
				m, _ := a.member("leaves")
				t.equal("status of a member that has only announced its leave", m.Status, "alive")
				p.stopAckingOthers()
				p.send(a, message(typeDead, failureReport{1, "leaves", p.name}))
				p.expectFailure(a, "stays", 1)
				a.awaitLeft("leaves")
			})
		}},
	{"6.5", "older-intents-leave-the-departed-alone", wire, inIntents,
		"A failed member stays failed after an older leave intent, even with Prune, and a left member stays left after an older join intent.", func(t *trial) {
			a, p := t.cluster()
			p.addFailed(a, "failed")
			p.addFailed(a, "left")
			p.expectGossip(a, user(serfJoin, joinIntent{20, "failed"}), user(serfLeave, leaveIntent{LTime: 20, Node: "left"}))
			a.awaitLeft("left")
			p.send(a, user(serfLeave, leaveIntent{LTime: 19, Node: "failed"}), user(serfLeave, leaveIntent{LTime: 18, Node: "failed", Prune: true}),
				user(serfJoin, joinIntent{19, "left"}))
			p.awaitHandled(a, 5, 1)
			s := a.userState()
			t.equal("LeftMembers", s.LeftMembers, []string{"left"})
			t.equal("time of the failed member", s.StatusLTimes["failed"], uint64(20))
		}},
	{"6.5", "intents-outlast-changes", wire, inIntents,
		"A member keeps the time of its last intent when its tags change, and when it returns after a failure, a leave or a move: an older intent is then neither applied nor gossiped.", func(t *trial) {
			a, p := t.cluster(wanProfile)
			states := map[string]int{"updated": stateAlive, "refuted": stateSuspect, "failed": stateDead, "left": stateLeft, "moved": stateLeft}
			var older [][]byte
			for i, name := range sortedKeys(states) {
				x := p.silentMember(name, 1)
				p.addInState(a, states[name], x)
				p.send(a, user(serfJoin, joinIntent{100 * uint64(i+1), name}))
				a.awaitIntent(name, 100*uint64(i+1))
				if name == "moved" {
					x = p.silentMember(name, 1)
				}
				x.Incarnation, x.Meta = 2, tags(map[string]string{"k": "new"})
				p.send(a, message(typeAlive, x))
				p.awaitEntry(a, name, "has incarnation 2", func(n nodeState) bool { return n.Incarnation == 2 })
				older = append(older, user(serfLeave, leaveIntent{LTime: 5, Node: name}), user(serfJoin, joinIntent{6, name}))
			}
			p.expectNoGossip(a, "older intents", older...)
			times := a.userState().StatusLTimes
			for i, name := range sortedKeys(states) {
				t.expect(times[name] >= 100*uint64(i+1), "the time of the last intent for "+name, times)
			}
		}},
	{"6.6", "join-intent-does-not-revive", wire, inIntents,
		"A join intent does not make a failed member alive.", func(t *trial) {
			a, p := t.cluster()
			p.addFailed(a, "x")
			p.send(a, user(serfJoin, joinIntent{30, "x"}))
			p.await("the join intent", isSerf(serfJoin))
			m, _ := a.member("x")
			t.equal("status", m.Status, "failed")
		}},
	{"6.5", "intent-about-the-unknown-is-passed-on", wire, inIntents,
		"A leave intent about an unknown member is gossiped on, but a repeated one is not, and it is applied when the member appears.", func(t *trial) {
			a, p := t.cluster()
			intent := user(serfLeave, leaveIntent{LTime: 10, Node: "later"})
			p.send(a, intent)
			m := p.await("the intent", isSerf(serfLeave))
			t.equal("bytes", m.body, intent[1:])
			p.expectGossipToEnd(a, "the intent", intent, isLeaveIntent("later"))
			p.addMember(a, "later", tags(nil))
			a.awaitIntent("later", 10)
		}},
	{"6.5", "latest-early-intent-is-kept", wire, inIntents,
		"For each of 150 unknown members, the agent keeps the latest intent, in whichever order they arrive, and applies it when a push/pull brings the member.", func(t *trial) {
			a, p := t.cluster(wanProfile)
			t.timed(func() { // after a late ack, a member that does not refute fails
				var first, second [][]byte
				for i := range 150 {
					name := fmt.Sprint("m", i)
					older, newer := user(serfJoin, joinIntent{10, name}), user(serfLeave, leaveIntent{LTime: 20, Node: name})
					if i%4 >= 2 {
						older, newer = user(serfLeave, leaveIntent{LTime: 10, Node: name}), user(serfJoin, joinIntent{20, name})
					}
					first, second = append(first, either(i%2 == 0, older, newer)), append(second, either(i%2 == 0, newer, older))
				}
				for i, intents := range [][][]byte{first, second} {
					p.sendAll(a, intents...)
					p.awaitHandled(a, uint64(5+2*i), uint32(1+2*i))
				}
				p.mergeCrowd(a, 150)
				t.eventually("the time 20 in StatusLTimes for each of these members", func() (any, bool) {
					others := a.userState().StatusLTimes
					n := len(others)
					maps.DeleteFunc(others, func(_ string, ltime uint64) bool { return ltime == 20 })
					return others, n-len(others) == 150
				})
				p.stopAckingOthers()
				p.send(a, message(typeDead, failureReport{1, "m1", p.name}))
				p.expectFailure(a, "m3", 1)
				a.awaitLeft("m1")
			})
		}},
	{"6.6", "join-intent-is-passed-on", wire, inSerfMessages,
		"A new join intent is gossiped on byte for byte, but a repeated one is not, even if its member is unknown.", func(t *trial) {
			a, p := t.cluster()
			for _, name := range []string{p.name, "unknown"} {
				intent := append(user(serfJoin, joinIntent{10, name}), "trailing"...)
				p.send(a, intent)
				t.equal("bytes", p.await("the intent about "+name, isJoinIntent(name)).body, intent[1:])
				p.expectGossipToEnd(a, "the intent about "+name, intent, isJoinIntent(name))
			}
		}},
	{"6.2", "buffered-leave-intent-is-applied", dropIn, inIntents,
		"A member whose leave intent arrived before its alive message joins as leaving.", func(t *trial) {
			a, p := t.cluster()
			p.send(a, user(serfLeave, leaveIntent{LTime: 10, Node: "x"}))
			p.await("the intent", isSerf(serfLeave))
			p.send(a, message(typeAlive, p.silentMember("x", 1)))
			a.awaitStatus("x", "leaving")
			a.awaitOutput("EventMemberJoin: x ")
		}},
	{"6.5", "leave-about-self-is-denied", wire, inIntents,
		"An agent that stays answers each new leave intent about itself with a newer join intent, even one with Prune or in a user state, and does not gossip it.", func(t *trial) {
			a, p := t.cluster()
			awaitDenial := func(ltime uint64) uint64 {
				m := p.await(fmt.Sprint("a join intent of the agent after the time ", ltime), serfIs(serfJoin, func(i joinIntent) bool {
					return i.Node == a.Node && i.LTime > ltime
				}))
				return decodeAs[joinIntent](m.body[1:]).LTime
			}
			p.send(a, user(serfLeave, leaveIntent{LTime: 40, Node: a.Node}))
			awaitDenial(40)
			p.send(a, user(serfLeave, leaveIntent{LTime: 50, Node: a.Node, Prune: true}))
			awaitDenial(50)
			s := serfStateFields{LTime: 61, StatusLTimes: map[string]uint64{a.Node: 60}, LeftMembers: []string{a.Node}}
			p.pushPull(a, false, serfState(s), p.self(1))
			latest := awaitDenial(61)
			a.awaitIntent(a.Node, latest)
			// A copy that is still circulating must not cause another join intent.
			p.send(a, user(serfLeave, leaveIntent{LTime: 40, Node: a.Node}))
			p.awaitHandled(a, 5, 1)
			p.letRun(a, 500*time.Millisecond)
			t.equal("own time in StatusLTimes", a.userState().StatusLTimes[a.Node], latest)
			m, _ := a.member(a.Node)
			t.equal("own status", m.Status, "alive")
			p.never("no rebroadcast of the leave", isSerf(serfLeave))
		}},
	{"5", "intents-move-the-clock", wire, inClocks,
		"An intent with Lamport time 100 moves the clock for intents to 101, and an earlier one does not move it back.", func(t *trial) {
			a, p := t.cluster()
			p.send(a, user(serfJoin, joinIntent{100, "unknown"}))
			a.awaitLTime("member_time", 101)
			p.send(a, user(serfJoin, joinIntent{90, p.name}), user(serfLeave, leaveIntent{LTime: 80, Node: "other"}))
			p.awaitHandled(a, 5, 1)
			a.awaitLTime("member_time", 101)
			p.send(a, user(serfLeave, leaveIntent{LTime: 101, Node: "unknown"}))
			a.awaitLTime("member_time", 102)
		}},
	{"5", "stale-messages-move-the-clock-too", wire, inClocks,
		"A second leave intent about a leaving member still moves the clock for intents.", func(t *trial) {
			a, p := t.cluster()
			p.addMember(a, "x", tags(nil))
			p.sendLeaveIntent(a, "x", 50)
			p.send(a, user(serfLeave, leaveIntent{LTime: 60, Node: "x"}))
			a.awaitLTime("member_time", 61)
		}},
	{"5", "clocks-start-at-1", dropIn, inClocks,
		"In the stats of a new agent, member_time, event_time and query_time are 1.", func(t *trial) {
			s := t.agent().stats()["serf"]
			t.equal("clocks", []string{s["member_time"], s["event_time"], s["query_time"]}, []string{"1", "1", "1"})
		}},
	{"5", "events-move-the-event-clock", wire, inClocks,
		"A user event with Lamport time 77 moves the clock for events to 78, and an earlier one does not move it back.", func(t *trial) {
			a, p := t.cluster()
			p.send(a, user(serfUserEvent, userEvent{LTime: 77, Name: "x"}))
			a.awaitLTime("event_time", 78)
			p.send(a, user(serfUserEvent, userEvent{LTime: 70, Name: "earlier"}))
			p.awaitHandled(a, 5, 1)
			a.awaitLTime("event_time", 78)
		}},
	{"5", "queries-move-the-query-clock", wire, inClocks,
		"A query with Lamport time 66 moves the clock for queries to 67, even if it selects another member, and an earlier one does not move it back.", func(t *trial) {
			a, p := t.cluster()
			q := p.query(66, 1, "x")
			q.Filters = [][]byte{message(0, []string{p.name})}
			p.send(a, user(serfQuery, q))
			a.awaitLTime("query_time", 67)
			p.awaitHandled(a, 5, 2)
			a.awaitLTime("query_time", 67)
			p.awaitHandled(a, 67, 4)
			a.awaitLTime("query_time", 69)
		}},
	{"5", "clocks-have-64-bits", wire, inClocks,
		"The three clocks are independent, and events, queries and intents keep their Lamport times beyond 16, 31 and 32 bits.", func(t *trial) {
			a, p := t.cluster()
			for i, ltime := range []uint64{1<<16 + 1, 1<<31 + 1, 1<<32 + 1} {
				// Each message is far behind the clock that the previous one has moved.
				p.expectGossip(a, user(serfJoin, joinIntent{ltime + 40000, p.name}))
				p.expectGossip(a, event(ltime+20000, "e", nil))
				p.ask(a, p.query(ltime, uint32(i+1), "up"), fmt.Sprint("an ack with the LTime ", ltime), isAckOf)
				s := a.userState()
				t.equal("LTime, EventLTime and QueryLTime", []uint64{s.LTime, s.EventLTime, s.QueryLTime}, []uint64{ltime + 40001, ltime + 20001, ltime + 1})
				t.equal("time of p1 in StatusLTimes", s.StatusLTimes[p.name], ltime+40000)
			}
		}},
}

var leaveChecks = []check{
	{"7.1", "join-is-followed-by-a-join-intent", wire, inIntents,
		"After it has joined with -join, the agent gossips a join intent that is not behind the clock in the reply.", func(t *trial) {
			p := t.peer("p1")
			p.answerWith(pushPull(true, serfState(serfStateFields{LTime: 50}), p.self(1)))
			a := t.agent(longStreamTimeout, "-join="+p.ip+":7946")
			p.await("the agent's join intent with a time of at least 50", serfIs(serfJoin, func(i joinIntent) bool {
				return i.Node == a.Node && i.LTime >= 50
			}))
		}},
	{"7.2", "leave-begins-with-an-intent", wire, inLeaving,
		"An agent that leaves after SIGINT gossips a leave intent with the time of its clock and without Prune, and then a dead message.", func(t *trial) {
			a, p := t.cluster()
			p.send(a, user(serfJoin, joinIntent{30, p.name}))
			a.awaitIntent(p.name, 30)
			p.interrupt(a)
			m := p.await("the agent's leave intent", isLeaveIntent(a.Node))
			i := decodeAs[leaveIntent](m.body[1:])
			t.expect(i.LTime > 30, "a time after that of the last intent, 30", m)
			t.equal("Prune", i.Prune, false)
			dead := p.await("its death by itself", isAbout(typeDead, a.Node))
			inOrder := m.at.Before(dead.at) || slices.Equal(m.packet, dead.packet)
			t.expect(inOrder, "the intent before the dead message", plain("the dead message first"))
		}},
	{"7.2", "own-leave-is-not-refuted", wire, inLeaving,
		"An agent that leaves keeps running for a second, and refutes neither its leave intent nor its dead message when they come back, nor a suspicion.", func(t *trial) {
			a, p := t.cluster()
			p.awaitPings(2) // so that interrupt does not wait
			start := time.Now()
			p.interrupt(a)
			intent := p.await("the agent's leave intent", isLeaveIntent(a.Node))
			p.send(a, append([]byte{typeUser}, intent.body...))
			dead := p.await("its death by itself", isAbout(typeDead, a.Node))
			p.send(a, dead.whole(), message(typeSuspect, failureReport{1, a.Node, p.name}))
			_, _ = a.Process.Wait(2 * time.Second) // fails for an agent that takes longer
			took := time.Since(start)
			t.expect(took > 900*time.Millisecond, "an exit after a second at the earliest", took)
			ltime := decodeAs[leaveIntent](intent.body[1:]).LTime
			p.never("no later join intent", serfIs(serfJoin, func(i joinIntent) bool { return i.Node == a.Node && i.LTime > ltime }))
			p.never("no refutation", isAliveAt(a.Node, decodeAs[failureReport](dead.body).Incarnation+1))
		}},
	{"7.2", "leave-spreads-in-a-busy-cluster", wire, inLeaving,
		"Among 100 members and with other gossip queued, an agent that leaves sends both its intent and its dead message several times.", func(t *trial) {
			a, p := t.cluster()
			p.awaitPings(2)
			p.addCrowd(a, 98)
			t.timed(func() {
				p.interrupt(a)
				p.await("the agent's leave intent", isLeaveIntent(a.Node))
				for what, isCopy := range map[string]func(received) bool{"intent": isLeaveIntent(a.Node), "dead message": isAbout(typeDead, a.Node)} {
					t.eventually("four of the six transmissions of the "+what, func() (any, bool) {
						n := len(p.matching(0, isCopy))
						return n, n >= 4
					})
				}
			})
		}},
	{"7.2", "leave-takes-the-propagate-delay", dropIn, inLeaving,
		"In a cluster, serf leave takes at least a second.", func(t *trial) {
			a, _ := t.cluster()
			start := time.Now()
			a.cli("leave")
			took := time.Since(start)
			t.expect(took > 900*time.Millisecond, "at least the delay of 1 s", took)
		}},
	{"7.2", "own-leave-is-an-event", dropIn, inLog,
		"An agent that leaves logs EventMemberLeave with its own name and address.", func(t *trial) {
			a, _ := t.cluster()
			a.cli("leave")
			a.status()
			t.contains("log", a.stdout.String(), "EventMemberLeave: n1 "+a.ip)
		}},
	{"7.3", "force-leave-is-gossiped", dropIn, inLeaving,
		"The command serf force-leave gossips a leave intent for the named member.", func(t *trial) {
			a, p := t.cluster()
			p.addFailed(a, "x")
			a.cli("force-leave", "x")
			m := p.await("the intent", serfIs(serfLeave, func(i leaveIntent) bool { return i.Node == "x" }))
			t.equal("bytes", m.body, message(serfLeave, leaveIntent{LTime: decodeAs[leaveIntent](m.body[1:]).LTime, Node: "x"}))
		}},
	{"7.3", "prune-is-gossiped", dropIn, inLeaving,
		"The command serf force-leave -prune gossips a leave intent with Prune.", func(t *trial) {
			a, p := t.cluster()
			p.addFailed(a, "x")
			a.cli("force-leave", "-prune", "x")
			p.await("the intent", serfIs(serfLeave, func(i leaveIntent) bool { return i.Node == "x" && i.Prune }))
		}},
	{"7.4", "prune-of-a-failed-member-erases", dropIn, inLeaving,
		"A leave intent with Prune removes a failed member from the list, and logs EventMemberReap.", func(t *trial) {
			a, p := t.cluster()
			p.addFailed(a, "x")
			p.send(a, user(serfLeave, leaveIntent{LTime: 10, Node: "x", Prune: true}))
			a.awaitStatus("x", "")
			a.awaitOutput("EventMemberReap (forced): x ")
		}},
	{"7.4", "pruned-members-are-not-passed-on", wire, inLeaving,
		"The agent does not ignore Prune: it gossips such a leave intent for a while, and its user state no longer has the failed or left member, until that returns.", func(t *trial) {
			a, p := t.cluster()
			p.addFailed(a, "x")
			x, _ := a.table().node("x")
			p.addFailed(a, "y")
			p.send(a, user(serfLeave, leaveIntent{LTime: 5, Node: "y"}))
			t.prepare("y leaves", func() { a.awaitLeft("y") })
			for _, name := range []string{"x", "y"} {
				prune := user(serfLeave, leaveIntent{LTime: 10, Node: name, Prune: true})
				p.expectGossip(a, prune)
				t.eventually("neither StatusLTimes nor LeftMembers has "+name, func() (any, bool) {
					s := a.userState()
					_, listed := s.StatusLTimes[name]
					return plain(fmt.Sprintf("StatusLTimes %v, LeftMembers %v", s.StatusLTimes, s.LeftMembers)), !listed && !slices.Contains(s.LeftMembers, name)
				})
				p.expectGossipToEnd(a, "the intent", prune, isCopyOf(prune))
			}
			x.Incarnation++
			p.send(a, message(typeAlive, x.alive()), user(serfJoin, joinIntent{11, "x"}))
			a.awaitIntent("x", 11)
		}},
	{"7.6", "failed-members-get-a-join", wire, inReconnecting,
		"The agent reconnects: every 30 s, its only failed member gets a push/pull with Join true, also after a failed attempt, and the reply is merged.", func(t *trial) {
			a, p := t.cluster()
			p.setSilent(true, true)
			a.awaitStatus(p.name, "failed")
			// Any stream is the first attempt, because an agent may begin it with a ping.
			p.letPass(a, time.Now().Add(17*time.Second)) // until the member has left the table
			before := len(p.streamsSince(0))
			t.eventuallyIn(30*time.Second+replyTimeout, "a stream from the agent", func() (any, bool) {
				return plain(noMatch), len(p.streamsSince(before)) > 0
			})
			p.letRun(a, 2*time.Second)
			before = len(p.streamsSince(0))
			p.follow(script{onStream: func(r streamRequest, conn net.Conn) bool {
				if isPushPull(true)(r) {
					// The agent may have hung up.
					_ = p.write(conn, a.Node, pushPull(true, serfState(serfStateFields{}), p.self(100)))
				}
				return isPushPull(true)(r)
			}})
			p.setSilent(false, false)
			t.eventuallyIn(30*time.Second+replyTimeout, "a push/pull from the agent with Join true", func() (any, bool) {
				return plain(noMatch), slices.ContainsFunc(p.streamsSince(before), isPushPull(true))
			})
			t.timed(func() { a.awaitStatus(p.name, "alive") })
		}},
	{"7.6", "left-members-get-no-join", wire, inReconnecting,
		"The agent does not reconnect to a member that has left, also if the member had failed before.", func(t *trial) {
			a, p, direct := t.agent(wanProfile), t.peer("p1"), t.peer("direct")
			t.timed(func() { // a late stream of a probe looks like a reconnect
				left := append(t.addFailedPeers(a, 1), direct)
				direct.setSilent(true, true)
				p.addInState(a, stateAlive, direct.alive(1))
				for _, x := range left {
					p.send(a, user(serfLeave, leaveIntent{LTime: 10, Node: x.name}), reportOf(x.alive(1), stateLeft, x.name))
					t.prepare(x.name+" leaves", func() { a.awaitLeft(x.name) })
				}
				p.letPass(a, time.Now().Add(5*time.Second)) // probes in progress end
				marks := streamMarks(left)
				p.letPass(a, time.Now().Add(32*time.Second))
				t.equal("members that have left and get a stream", countContacted(left, marks, anyStream), 0)
			})
		}},
	{"7.6", "reconnects-go-to-random-members", wire, inReconnecting,
		"With 40 failed members, the agent does not try the same one in each reconnect.", func(t *trial) {
			t.expectReconnects(t.agent(wanProfile), 40, 2)
		}},
	{"7.6", "reconnects-have-a-probability", wire, inReconnecting,
		"The agent also reconnects while fewer members are failed than alive: with 40 and 41, nearly every 30 s.", func(t *trial) {
			a, p := t.cluster(wanProfile)
			p.addCrowd(a, 39)
			t.expectReconnects(a, 40, 1)
		}},
	{"7.6", "failed-members-are-contacted", dropIn, inReconnecting,
		"After reconnect_interval, the agent logs an attempt to reconnect, and sends a failed member a push/pull.", func(t *trial) {
			a := t.start(setup{config: `{"reconnect_interval": "1s"}`})
			p := t.peer("p1")
			p.join(a)
			p.setSilent(true, true)
			a.awaitStatus(p.name, "failed")
			p.setSilent(false, false)
			a.awaitOutput("attempting reconnect to p1 " + p.ip + ":7946")
			p.awaitStream("a push/pull", isStream(typePushPull))
		}},
	{"7.5", "failed-members-are-reaped", dropIn, inReconnecting,
		"A failed member is removed from the list after reconnect_timeout.", func(t *trial) {
			a := t.start(setup{config: `{"reconnect_timeout": "1s"}`})
			p := t.peer("p1")
			p.join(a)
			p.addFailed(a, "x")
			a.awaitReap("x")
		}},
	{"7.5", "left-members-are-reaped", dropIn, inReconnecting,
		"A member that has left is removed from the list after tombstone_timeout.", func(t *trial) {
			a := t.start(setup{config: `{"tombstone_timeout": "1s"}`})
			p := t.peer("p1")
			p.join(a)
			p.addMember(a, "x", tags(nil))
			p.sendLeaveIntent(a, "x", 10)
			p.send(a, message(typeDead, failureReport{1, "x", "x"}))
			a.awaitStatus("x", "left")
			a.awaitReap("x")
		}},
}

// addFailedPeers adds silent peers, reports them dead, and waits until the agent's probes of them
// have ended. The agent needs the wan profile, so that its table does not change meanwhile.
func (t *trial) addFailedPeers(a *agentProc, n int) []*peer {
	failed, p := t.peers(n), t.peer("reporter")
	var members []alive
	var deaths [][]byte
	for _, x := range failed {
		x.setSilent(true, true)
		members, deaths = append(members, x.alive(1)), append(deaths, reportOf(x.alive(1), stateDead, p.name))
	}
	p.addInState(a, stateAlive, members...)
	t.prepare("members fail", func() {
		p.sendAll(a, deaths...)
		t.eventuallyIn(3*replyTimeout, "each is dead", func() (any, bool) {
			table := a.table()
			return table, !slices.ContainsFunc(failed, func(x *peer) bool {
				n, isListed := table.node(x.name)
				return isListed && n.State != stateDead
			})
		})
	})
	p.letPass(a, time.Now().Add(5*time.Second))
	return failed
}

// expectReconnects adds failed members, and waits until the agent has tried to reach some of them.
func (t *trial) expectReconnects(a *agentProc, members, tried int) {
	t.timed(func() { // the agent draws at random
		failed := t.addFailedPeers(a, members)
		marks := streamMarks(failed)
		t.eventuallyIn(time.Duration(tried+2)*30*time.Second, fmt.Sprintf("streams for %d of the failed members", tried), func() (any, bool) {
			n := countContacted(failed, marks, anyStream)
			return n, n >= tried
		})
	})
}

// awaitReap waits until the agent, which reaps every 15 s, has removed a member.
func (a *agentProc) awaitReap(name string) {
	a.t.eventuallyIn(15*time.Second+replyTimeout, "the log says EventMemberReap: "+name, func() (any, bool) {
		out := a.stdout.String()
		return out, strings.Contains(out, "EventMemberReap: "+name)
	})
	a.awaitStatus(name, "")
}
