//go:build real

package conform

import (
	"slices"
	"strings"
	"time"
)

var exchangeChecks = []check{
	{"8.1", "state-has-three-clocks", wire, inUserState,
		"In the user state of a new agent, LTime, EventLTime and QueryLTime are 1.", func(t *trial) {
			a := t.agent()
			s := a.userState()
			t.equal("clocks", []uint64{s.LTime, s.EventLTime, s.QueryLTime}, []uint64{1, 1, 1})
		}},
	{"8.1", "state-bytes", dropIn, inEncoding,
		"The keys of a user state are sorted, and its values have the shortest forms.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			s := p.pushPull(a, false, nil, p.self(1))
			var fields serfStateFields
			n, err := decode(s.user[1:], &fields) // other bytes may follow
			t.must(err, "decode the user state")
			t.equal("bytes", s.user[:1+n], serfState(fields))
		}},
	{"8.1", "state-lists-every-member", wire, inUserState,
		"StatusLTimes has an entry for each member, also for a failed one.", func(t *trial) {
			a, p := t.cluster()
			p.addFailed(a, "x")
			t.equal("members", sortedKeys(a.userState().StatusLTimes), []string{"n1", "p1", "x"})
		}},
	{"8.1", "no-left-members-are-an-empty-list", dropIn, inUserState,
		"If no member has left, LeftMembers is an empty list and not nil.", func(t *trial) {
			a := t.agent()
			t.equal("LeftMembers", a.userState().LeftMembers, []string{})
		}},
	{"8.1", "events-have-512-slots", dropIn, inUserState,
		"Events in the user state has 512 slots, also without any event.", func(t *trial) {
			a := t.agent()
			t.equal("slots", len(a.userState().Events), 512)
		}},
	{"8.1", "events-lie-in-their-slots", wire, inUserState,
		"A received user event appears in the user state, with its Lamport time, name and payload.", func(t *trial) {
			a, p := t.cluster()
			p.send(a, event(5, "deploy", []byte("v1")))
			a.awaitStored("deploy")
			s := a.userState()
			i := slices.IndexFunc(s.Events, func(e *eventSlot) bool { return e != nil })
			t.expect(i >= 0, "a slot that is not empty", s.Events)
			t.equal("slot", *s.Events[i], eventSlot{5, []slotEvent{{"deploy", []byte("v1")}}})
		}},
	{"8.2", "clocks-are-taken-over", wire, inUserState,
		"The agent moves its three clocks up to those in the user state of a peer, but not down.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			p.pushPull(a, true, serfState(serfStateFields{LTime: 50, EventLTime: 60, QueryLTime: 70}), p.self(1))
			a.awaitLTime("member_time", 50)
			a.awaitLTime("event_time", 60)
			a.awaitLTime("query_time", 70)
			p.pushPull(a, false, serfState(serfStateFields{LTime: 5, EventLTime: 6, QueryLTime: 80}), p.self(1))
			a.awaitLTime("query_time", 80)
			a.awaitLTime("member_time", 50)
			a.awaitLTime("event_time", 60)
		}},
	{"8.2", "events-are-replayed", dropIn, inUserState,
		"An agent with -replay delivers the events in the user state of a peer.", func(t *trial) {
			a, p := t.agent("-replay"), t.peer("p1")
			events := []*eventSlot{nil, {3, []slotEvent{{"first", nil}, {"second", []byte("x")}}}}
			p.pushPull(a, true, serfState(serfStateFields{EventLTime: 4, Events: events}), p.self(1))
			a.awaitOutput("Received event: user-event: first")
			a.awaitOutput("Received event: user-event: second")
		}},
	{"8.2", "left-members-are-leaves", wire, inUserState,
		"The agent does not ignore LeftMembers: a name there counts as a leave intent, with its time plus 1.", func(t *trial) {
			a, p := t.cluster()
			p.addMember(a, "x", tags(nil))
			p.addFailed(a, "y")
			s := serfStateFields{LTime: 9, StatusLTimes: map[string]uint64{"x": 8, "y": 7}, LeftMembers: []string{"x", "y"}}
			p.pushPull(a, false, serfState(s), p.self(1))
			a.awaitLeft("y")
			a.awaitIntent("x", 9)
			p.send(a, message(typeDead, failureReport{1, "x", p.name}))
			a.awaitLeft("x")
		}},
	{"8.2", "status-times-are-joins", wire, inUserState,
		"An entry of StatusLTimes for a member that has not left counts as a join intent.", func(t *trial) {
			a, p := t.cluster()
			p.addMember(a, "x", tags(nil))
			p.sendLeaveIntent(a, "x", 10)
			p.pushPull(a, false, serfState(serfStateFields{LTime: 20, StatusLTimes: map[string]uint64{"x": 15}}), p.self(1))
			a.awaitIntent("x", 15)
			p.expectFailure(a, "x", 1)
		}},
	{"8.2", "older-states-change-nothing", wire, inUserState,
		"Older times in StatusLTimes and LeftMembers do not undo later intents, and their unknown names do not become members.", func(t *trial) {
			a, p := t.cluster()
			p.addFailed(a, "failed")
			p.addFailed(a, "left")
			t.prepare("the members get intents", func() {
				p.expectGossip(a, user(serfJoin, joinIntent{20, "failed"}), user(serfLeave, leaveIntent{LTime: 20, Node: "left"}), user(serfJoin, joinIntent{20, p.name}))
			})
			s := serfStateFields{
				QueryLTime:   9,
				StatusLTimes: map[string]uint64{"failed": 19, "left": 10, p.name: 0, "unknown": 5, "unknown-left": 5},
				LeftMembers:  []string{"failed", "unknown-left"},
			}
			p.pushPull(a, false, serfState(s), p.self(1))
			t.relyOn(clocksAreMerged, func() { a.awaitLTime("query_time", 9) })
			p.letRun(a, 500*time.Millisecond)
			got := a.userState()
			delete(got.StatusLTimes, a.Node)
			t.equal("StatusLTimes", got.StatusLTimes, map[string]uint64{"failed": 20, "left": 20, p.name: 20})
			t.equal("LeftMembers", got.LeftMembers, []string{"left"})
		}},
	{"8.2", "every-missed-event-is-merged", wire, inUserState,
		"The agent stores each event of a user state: several in one slot, those after empty slots, those behind its clock, those of a time that it knows, and also if a member sends Join true.", func(t *trial) {
			a, p := t.cluster()
			p.store(a, userEvent{LTime: 1100, Name: "known"})
			s := serfStateFields{EventLTime: 1101, Events: make([]*eventSlot, 512)}
			want := [][]byte{event(1100, "known", nil)}
			for ltime := uint64(590); ltime <= 1100; ltime += 3 {
				slot := &eventSlot{ltime, []slotEvent{{"a", []byte("1")}, {"a", []byte("2")}, {"b", noise(450)}}}
				s.Events[ltime%512] = slot
				for _, e := range slot.Events {
					want = append(want, event(ltime, e.Name, e.Payload))
				}
			}
			t.timed(func() { p.pushPull(a, false, serfState(s), p.self(1)) })
			a.awaitAllStored(want...)
			// A reconnect after a partition has Join true.
			s = serfStateFields{EventLTime: 1101, Events: []*eventSlot{{1099, []slotEvent{{"rejoined", nil}}}}}
			p.pushPull(a, true, serfState(s), p.self(1))
			a.awaitStored("rejoined")
		}},
	{"8.2", "large-event-is-merged", wire, inUserState,
		"The agent stores an event of 9,000 bytes from a user state, also if it has ignored an offer of that event.", func(t *trial) {
			a, p := t.cluster()
			e := largeEvent
			p.send(a, user(serfJoin, offer{contentHash(e), e.LTime, 0, p.name}))
			s := serfStateFields{EventLTime: e.LTime + 1, Events: []*eventSlot{{e.LTime, []slotEvent{{e.Name, e.Payload}}}}}
			p.pushPull(a, false, serfState(s), p.self(1))
			a.awaitAllStored(event(e.LTime, e.Name, e.Payload))
		}},
	{"8.2", "what-is-learned-is-not-gossiped", wire, inUserState,
		"An event from the user state of a peer is stored, even with unknown keys, but not gossiped.", func(t *trial) {
			a, p := t.cluster()
			slot := fields{"LTime": 512, "Events": []fields{{"Name": "quiet", "Unknown": 1}}}
			p.pushPull(a, false, message(serfPushPull, fields{"EventLTime": 513, "Events": []fields{slot}, "Unknown": 1}), p.self(1))
			a.awaitStored("quiet")
			p.send(a, user(serfUserEvent, userEvent{LTime: 600, Name: "loud"}))
			p.awaitBy(newIsGossiped, "the other event", isEvent("loud"))
			p.never("no gossip about the event learned", isEvent("quiet"))
		}},
	{"8.2", "other-types-are-ignored", hardening, inUserState,
		"A user state whose first byte is not 2 is ignored, but the members before it are merged.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			p.pushPull(a, true, message(7, serfStateFields{LTime: 50}), p.self(1))
			a.awaitStatus(p.name, "alive")
			t.equal("clock", a.userState().LTime, uint64(1))
		}},
	{"8.2", "undecodable-state-is-ignored", hardening, inUserState,
		"An invalid user state is ignored, but the members before it are merged.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			p.pushPull(a, true, []byte{serfPushPull, 0xc1, 0xc1}, p.self(1))
			a.awaitStatus(p.name, "alive")
			p.fence(a, 1)
		}},
	{"8.3", "join-ignores-old-events", dropIn, inUserState,
		"After serf join, the agent delivers new events, but not those in the peer's user state.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			p.answerWith(pushPull(true, serfState(serfStateFields{EventLTime: 4, Events: []*eventSlot{{3, []slotEvent{{"old", nil}}}}}), p.self(1)))
			t.equal("status of join", a.cli("join", p.ip).status, 0)
			a.awaitStatus(p.name, "alive")
			p.send(a, user(serfUserEvent, userEvent{LTime: 9, Name: "new"}))
			a.awaitOutput("Received event: user-event: new")
			t.containsNot("log", a.stdout.String(), "user-event: old")
		}},
	{"8.3", "join-with-replay-takes-old-events", dropIn, inUserState,
		"After serf join -replay, the agent delivers the events in the peer's user state.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			p.answerWith(pushPull(true, serfState(serfStateFields{EventLTime: 4, Events: []*eventSlot{{3, []slotEvent{{"old", nil}}}}}), p.self(1)))
			t.equal("status of join", a.cli("join", "-replay", p.ip).status, 0)
			a.awaitOutput("Received event: user-event: old")
		}},
}

// deliveries returns the number of deliveries of an event to the handlers.
func (a *agentProc) deliveries(name string) int {
	n := 0
	for line := range strings.SplitSeq(a.stdout.String(), "\n") {
		if strings.HasSuffix(line, "agent: Received event: "+name) {
			n++
		}
	}
	return n
}

func isEvent(name string) func(received) bool {
	return serfIs(serfUserEvent, func(e userEvent) bool { return e.Name == name })
}

var eventChecks = []check{
	{"9.1", "event-bytes", dropIn, inSerfMessages,
		"The command serf event gossips a message with exactly the keys CC, LTime, Name and Payload, and optionally T.", func(t *trial) {
			a, p := t.cluster()
			a.cli("event", "-coalesce=false", "deploy", "v1")
			m := p.await("the event", isSerf(serfUserEvent))
			stamp := decodeAs[userEvent](m.body[1:]).T
			t.equal("bytes", m.body, message(serfUserEvent, userEvent{LTime: 1, Name: "deploy", Payload: []byte("v1"), T: stamp}))
		}},
	{"9.1", "coalesce-is-CC", dropIn, inUserEvents,
		"By default, an event of serf event has CC true.", func(t *trial) {
			a, p := t.cluster()
			a.cli("event", "deploy", "v1")
			m := p.await("the event", isSerf(serfUserEvent))
			t.equal("CC", decodeAs[userEvent](m.body[1:]).CC, true)
		}},
	{"9.1", "each-event-has-its-own-time", dropIn, inClocks,
		"The first two events of an agent have the Lamport times 1 and 2.", func(t *trial) {
			a, p := t.cluster()
			for _, name := range []string{"a", "b"} {
				a.cli("event", "-coalesce=false", name)
			}
			for i, name := range []string{"a", "b"} {
				m := p.await("event "+name, serfIs(serfUserEvent, func(e userEvent) bool { return e.Name == name }))
				t.equal("LTime", decodeAs[userEvent](m.body[1:]).LTime, uint64(i+1))
			}
		}},
	{"9.1", "481-bytes-fit", dropIn, inUserEvents,
		"With a name of one byte, the first event of an agent can have a payload of 481 bytes, but not of 482.", func(t *trial) {
			c := t.agent().client()
			c.ok("event", fields{"Name": "x", "Payload": make([]byte, 481)})
			t.equal("error for 482 bytes", c.call("event", fields{"Name": "x", "Payload": make([]byte, 482)}), "encoded user event exceeds configured limit of 512 bytes after encoding")
		}},
	{"9.2", "events-are-passed-on-unchanged", wire, inSerfMessages,
		"A new user event is gossiped on byte for byte, even with an unknown key, with 512 bytes, or with a name that is empty or not UTF-8.", func(t *trial) {
			a, p := t.cluster()
			sent := append(user(serfUserEvent, fields{"CC": false, "LTime": 5, "Name": "x", "Payload": nil, "Unknown": 1}), "tail"...)
			p.send(a, sent)
			m := p.await("the event", isSerf(serfUserEvent))
			t.equal("bytes", m.body, sent[1:])
			largest := padded(1+512, func(padding []byte) []byte { return event(6, "x", padding) })
			unusual := [][]byte{largest, event(7, "", []byte("x")), event(8, "\xff\x00", nil)}
			p.expectGossip(a, unusual...)
			t.relyOn(eventIsStored, func() { a.awaitAllStored(unusual...) })
		}},
	{"9.2", "events-are-stored-once", wire, inUserEvents,
		"A repeated user event is neither gossiped nor stored again, but one with a different time, name or payload is new.", func(t *trial) {
			a, p := t.cluster()
			event := user(serfUserEvent, userEvent{LTime: 5, Name: "twice", Payload: []byte("x")})
			p.send(a, event)
			p.awaitBy(newIsGossiped, "the event", isEvent("twice"))
			p.expectGossipToEnd(a, "the event", event, isEvent("twice"))
			p.send(a, user(serfUserEvent, userEvent{LTime: 5, Name: "twice", Payload: []byte("y")}))
			p.send(a, user(serfUserEvent, userEvent{LTime: 5, Name: "other", Payload: []byte("x")}))
			p.send(a, user(serfUserEvent, userEvent{LTime: 6, Name: "twice", Payload: []byte("x")}))
			t.eventually("four stored events", func() (any, bool) {
				events := a.awaitStored("twice")
				return len(events), len(events) == 4
			})
			// One event must not displace another of its time.
			both := compound(event, user(serfUserEvent, userEvent{LTime: 5, Name: "other", Payload: []byte("x")}))
			p.expectGossipToEnd(a, "two events of one time", both, isSerf(serfUserEvent))
		}},
	{"9.2", "similar-events-are-all-new", wire, inUserEvents,
		"Each of many events with one time or one name is gossiped and stored once, even with CC, and however little the names and payloads differ.", func(t *trial) {
			a, p := t.cluster()
			long := noise(300)
			events := [][]byte{
				event(5, "ab", []byte("c")), event(5, "a", []byte("bc")), event(5, "AB", []byte("c")), event(5, "abc", nil),
				event(5, "long", append(slices.Clip(long), 1)), event(5, "long", append(slices.Clip(long), 2)),
			}
			for i := range 100 {
				events = append(events, event(5, "many", []byte{byte(i)}))
			}
			stored := slices.Clone(events)
			for _, ltime := range []uint64{8, 6, 7} {
				events = append(events, user(serfUserEvent, userEvent{LTime: ltime, Name: "deploy", CC: true}))
				stored = append(stored, event(ltime, "deploy", nil))
			}
			t.timed(func() { p.expectGossip(a, events...) })
			a.awaitAllStored(stored...)
			p.expectNoGossip(a, "repeated events", events...)
		}},
	{"9.2", "user-state-repeats-no-event", wire, inUserEvents,
		"A user event with CC and an empty payload is not stored again if a user state has it without CC, and with nil as its payload.", func(t *trial) {
			a, p := t.cluster()
			p.store(a, userEvent{LTime: 5, Name: "twice", Payload: []byte{}, CC: true})
			events := []*eventSlot{{5, []slotEvent{{"twice", nil}}}, {6, []slotEvent{{"later", nil}}}}
			p.pushPull(a, false, serfState(serfStateFields{EventLTime: 7, Events: events}), p.self(1))
			t.relyOn(eventsAreMerged, func() { a.awaitStored("later") })
			t.equal("number of stored events", len(a.awaitStored("later")), 2)
		}},
	{"9.2", "late-events-are-gossiped", wire, inUserEvents,
		"A new user event with the earliest of the last 512 Lamport times is gossiped on, and one that is 20,000 behind does not keep circulating.", func(t *trial) {
			a, p := t.cluster()
			p.send(a, user(serfUserEvent, userEvent{LTime: 20000, Name: "new"}))
			t.relyOn(eventMovesClock, func() { a.awaitLTime("event_time", 20001) })
			// An agent that stores that many Lamport times gossips the first copy.
			p.expectGossipToEnd(a, "the ancient event", user(serfUserEvent, userEvent{LTime: 3, Name: "ancient"}), isEvent("ancient"))
			p.send(a, user(serfUserEvent, userEvent{LTime: 20000 - 511, Name: "late"}))
			p.await("the late event", isEvent("late"))
		}},
	{"9.2", "duplicates-are-dropped", dropIn, inUserEvents,
		"A user event that arrives several times is delivered once.", func(t *trial) {
			a, p := t.cluster()
			p.send(a, user(serfUserEvent, userEvent{LTime: 5, Name: "twice", Payload: []byte("x")}))
			a.awaitOutput("Received event: user-event: twice")
			for range 4 {
				p.send(a, user(serfUserEvent, userEvent{LTime: 5, Name: "twice", Payload: []byte("x")}))
			}
			p.send(a, user(serfUserEvent, userEvent{LTime: 6, Name: "after"}))
			a.awaitOutput("Received event: user-event: after")
			t.equal("deliveries", a.deliveries("user-event: twice"), 1)
		}},
	{"9.2", "another-payload-is-another-event", dropIn, inUserEvents,
		"Two user events that differ only in their payload are both delivered.", func(t *trial) {
			a, p := t.cluster()
			for _, payload := range []string{"x", "y"} {
				p.send(a, user(serfUserEvent, userEvent{LTime: 5, Name: "twice", Payload: []byte(payload)}))
			}
			a.awaitCount("Received event: user-event: twice", 2)
		}},
	{"9.2", "nil-and-empty-payloads-are-equal", dropIn, inUserEvents,
		"A user event that arrives with a nil and with an empty payload is delivered once.", func(t *trial) {
			a, p := t.cluster()
			p.send(a, user(serfUserEvent, userEvent{LTime: 5, Name: "twice"}))
			a.awaitOutput("Received event: user-event: twice")
			p.send(a, user(serfUserEvent, userEvent{LTime: 5, Name: "twice", Payload: []byte{}}))
			p.send(a, user(serfUserEvent, userEvent{LTime: 6, Name: "after"}))
			a.awaitOutput("Received event: user-event: after")
			t.equal("deliveries", a.deliveries("user-event: twice"), 1)
		}},
	{"9.2", "CC-is-not-part-of-the-identity", dropIn, inUserEvents,
		"A user event that arrives with and without CC is delivered once.", func(t *trial) {
			a, p := t.cluster()
			p.send(a, user(serfUserEvent, userEvent{LTime: 5, Name: "twice"}))
			a.awaitOutput("Received event: user-event: twice")
			p.send(a, user(serfUserEvent, userEvent{LTime: 5, Name: "twice", CC: true}))
			p.send(a, user(serfUserEvent, userEvent{LTime: 6, Name: "after", CC: true}))
			// A second "twice" would have been printed before this event.
			a.awaitOutput("Received event: user-event: after")
			p.send(a, user(serfUserEvent, userEvent{LTime: 7, Name: "last"}))
			a.awaitOutput("Received event: user-event: last")
			t.equal("deliveries", a.deliveries("user-event: twice"), 1)
		}},
	{"9.2", "older-events-within-the-ring-are-delivered", dropIn, inUserEvents,
		"A user event that is 291 Lamport times behind the clock is delivered.", func(t *trial) {
			a, p := t.cluster()
			p.send(a, user(serfUserEvent, userEvent{LTime: 300, Name: "new"}))
			a.awaitLTime("event_time", 301)
			p.send(a, user(serfUserEvent, userEvent{LTime: 10, Name: "older"}))
			a.awaitOutput("Received event: user-event: older")
		}},
	{"9.2", "too-old-events-are-dropped", dropIn, inUserEvents,
		"A user event that is about 20,000 Lamport times behind the clock is not delivered.", func(t *trial) {
			a, p := t.cluster()
			p.send(a, user(serfUserEvent, userEvent{LTime: 20000, Name: "new"}))
			a.awaitLTime("event_time", 20001)
			p.send(a, user(serfUserEvent, userEvent{LTime: 3, Name: "ancient"}))
			p.send(a, user(serfUserEvent, userEvent{LTime: 20001, Name: "after"}))
			a.awaitOutput("Received event: user-event: after")
			t.equal("deliveries", a.deliveries("user-event: ancient"), 0)
		}},
	{"15.3", "coalesced-events-come-once-with-the-last", dropIn, inCoalescing,
		"Of three events with one name and CC that arrive together, only the latest is delivered.", func(t *trial) {
			a, p := t.cluster("-event-handler", "user:c=cat > "+t.dir+"/payload")
			for i, payload := range []string{"one", "two", "three"} {
				p.send(a, user(serfUserEvent, userEvent{LTime: uint64(5 + i), Name: "c", Payload: []byte(payload), CC: true}))
			}
			a.awaitOutput("Received event: user-event: c")
			t.awaitFile("payload", "three\n")
			t.equal("deliveries", a.deliveries("user-event: c"), 1)
		}},
	{"15.3", "coalesced-events-wait-for-quiet", dropIn, inCoalescing,
		"An event that may be coalesced is delivered after a second at the earliest.", func(t *trial) {
			a := t.agent()
			start := time.Now()
			a.client().ok("event", fields{"Name": "c", "Coalesce": true})
			a.awaitOutput("Received event: user-event: c")
			took := time.Since(start)
			t.expect(took > 900*time.Millisecond, "delivery after a second of quiet", took)
		}},
	{"15.2", "member-events-are-grouped", dropIn, inHandlerIO,
		"Three members that join together cause one run of a member-join handler.", func(t *trial) {
			a, p := t.cluster("-event-handler", "member-join=(echo event; cut -f1) >> "+t.dir+"/joins")
			told := func(name string) {
				t.eventually("a handler hears of "+name, func() (any, bool) {
					joins := t.content("joins")
					return joins, strings.Contains(joins, "\n"+name+"\n")
				})
			}
			told(p.name)
			before := strings.Count(t.content("joins"), "event\n")
			for _, name := range []string{"x", "y", "z"} {
				p.send(a, message(typeAlive, p.silentMember(name, 1)))
			}
			for _, name := range []string{"x", "y", "z"} {
				told(name)
			}
			t.equal("events for three joins", strings.Count(t.content("joins"), "event\n")-before, 1)
		}},
}
