//go:build real

package conform

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

func serfChecks() []check {
	return slices.Concat(tagChecks, intentChecks, intentTransitionChecks(), leaveChecks, exchangeChecks, eventChecks, queryChecks,
		memoryChecks, filterChecks(), relayChecks, malformedChecks(), keyQueryChecks, conflictChecks, coordinateChecks, repairChecks,
		handoverChecks, valueChecks, serfLogChecks())
}

// metadata returns the metadata that the agent announces.
func (p *peer) metadata(a *agentProc) []byte {
	n, ok := p.entry(a, a.Node)
	p.t.relyOn(rule{inJoins, "The reply to a push/pull lists the agent itself."}, func() { p.t.expect(ok, "an entry of the agent", nil) })
	return n.Meta
}

// addMember announces a member with metadata and waits until the agent lists it.
func (p *peer) addMember(a *agentProc, name string, meta []byte) rpcMember {
	x := p.silentMember(name, 1)
	x.Meta = meta
	p.add(a, x)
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

// awaitLTime waits until a Lamport clock of the agent has reached a value. clock is its name in the
// stats.
func (a *agentProc) awaitLTime(clock string, want uint64) {
	name := clock
	if a.t.portsOnly { // such an agent need not have stats
		name = map[string]string{"member_time": "LTime", "event_time": "EventLTime", "query_time": "QueryLTime"}[clock] + " in the user state"
	}
	a.t.eventually(fmt.Sprintf("%s of %s is %d", name, a.Node, want), func() (any, bool) {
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
		p.t.relyOn(intentIsStored, func() { a.awaitIntent(name, ltime) })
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
			p.add(a, p.liveMember("x", 1))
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
			p.add(a, x)
			p.sendLeaveIntent(a, "x", 10)
			p.send(a, message(typeDead, failureReport{1, "x", "x"}))
			a.awaitLeft("x")
			x.Incarnation = 2
			p.send(a, message(typeAlive, x))
			a.awaitStatus("x", "alive")
			a.awaitNotLeft("x")
			p.send(a, user(serfLeave, leaveIntent{LTime: 10, Node: "x"}))
			p.awaitHandled(a, 5, 1)
			p.sendJoinIntent(a, "x", 11)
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
			p.awaitBy(newIsGossiped, "a later intent", isLeaveIntent("y"))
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
			p.sendJoinIntent(a, "x", 20)
			p.send(a, user(serfLeave, leaveIntent{LTime: 20, Node: "x"}))
			p.awaitHandled(a, 5, 1)
			p.expectFailure(a, "x", 1)
			p.never("no gossip of the stale intent", isLeaveIntent("x"))
		}},
	{"6.5", "intents-are-ordered-by-member", wire, inIntents,
		"Only the last intent about the same member makes an intent stale: one far behind the clock is applied and gossiped, and the latest decides between left and failed.", func(t *trial) {
			a, p := t.cluster(wanProfile)
			t.timed(func() { // after a late ack, a member that does not refute fails
				p.sendJoinIntent(a, p.name, 20000)
				for _, name := range []string{"stays", "leaves"} {
					p.add(a, p.liveMember(name, 1))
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
			t.prepare("the members get intents", func() {
				p.expectGossip(a, user(serfJoin, joinIntent{20, "failed"}), user(serfLeave, leaveIntent{LTime: 20, Node: "left"}))
				a.awaitLeft("left")
			})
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
				p.sendJoinIntent(a, name, 100*uint64(i+1))
				if name == "moved" {
					x = p.silentMember(name, 1)
				}
				x.Incarnation, x.Meta = 2, tags(map[string]string{"k": "new"})
				p.send(a, message(typeAlive, x))
				t.prepare("the member announces a change", func() {
					p.awaitEntry(a, name, "has incarnation 2", func(n nodeState) bool { return n.Incarnation == 2 })
				})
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
			p.awaitBy(newIsGossiped, "the join intent", isSerf(serfJoin))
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
		"An intent with Lamport time 100 moves the clock for intents to 101, an earlier one does not move it back, and one with the time of the clock, 101, moves it to 102.", func(t *trial) {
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
		"A query with Lamport time 66 moves the clock for queries to 67, even if it selects another member; an earlier one does not move it back, and one with the time of the clock moves it on by 1.", func(t *trial) {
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
