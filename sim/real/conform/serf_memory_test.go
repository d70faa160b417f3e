//go:build real

package conform

import (
	"fmt"
	"time"
)

// This file checks what the agent still knows after a ring buffer has gone round, or after all
// timers have run out.

// countReplies returns the number of acks and responses to queries after a mark.
func (p *peer) countReplies(mark int) int { return len(p.matching(mark, isSerf(serfResponse))) }

var memoryChecks = []check{
	{"9.2", "event-ring-goes-round", wire, inUserEvents,
		"After more than 1,024 Lamport times, the agent has the events of the last 512, gossips each once, and lets no earlier event displace one of them.", func(t *trial) {
			a, p := t.cluster()
			var events [][]byte
			for ltime := range uint64(1100) {
				events = append(events, event(ltime+1, "e", nil)) // a slot gets the same name again
			}
			t.timed(func() {
				p.expectGossip(a, events[:400]...)
				p.expectGossip(a, events[400:800]...)
				p.expectGossip(a, events[800:]...)
			})
			last := events[1100-512:]
			a.awaitAllStored(last...)
			// These have the slots of the latest and the earliest event.
			earlier := [][]byte{event(1100-512, "earlier", nil), event(1100-511-512, "earlier", nil)}
			p.expectGossipToEnd(a, "events that share a slot", compound(earlier[0], earlier[1], last[0], last[511]), isCopyOf(earlier...))
			s := serfStateFields{QueryLTime: 9, Events: []*eventSlot{{1100 - 513, []slotEvent{{"earlier", nil}}}}}
			p.pushPull(a, false, serfState(s), p.self(1))
			t.relyOn(clocksAreMerged, func() { a.awaitLTime("query_time", 9) })
			a.awaitAllStored(last...)
			p.expectNoGossip(a, "repeated events", last...)
		}},
	{"10.2", "query-ring-goes-round", wire, inQueries,
		"Each of 700 queries is acked and gossiped once, even with the ID of the query 512 Lamport times before it, or with 100 others of its time.", func(t *trial) {
			a, p := t.cluster()
			var queries [][]byte
			for i := range 700 {
				q := p.query(uint64(min(i+1, 600)), uint32(either(i < 600, 7, i)), "q")
				q.Timeout = int64(time.Minute)
				queries = append(queries, user(serfQuery, q))
			}
			t.timed(func() {
				p.expectGossip(a, queries[:350]...)
				p.expectGossip(a, queries[350:]...)
				t.eventually("700 acks", func() (any, bool) { return p.countReplies(0), p.countReplies(0) == 700 })
			})
			// An earlier query has the slot of the latest ones.
			p.send(a, user(serfQuery, p.query(600-512, 7, "q")))
			p.letRun(a, 500*time.Millisecond)
			mark := p.mark()
			p.expectNoGossip(a, "repeated queries", queries[600-512:]...)
			// The agent may ack the earlier query, and do so late.
			p.neverSince(mark, "no ack of a repeated query", serfIs(serfResponse, func(r response) bool { return r.LTime != 600-512 }))
		}},
	{"9.2", "messages-stay-known", wire, inSerfMessages,
		"After a minute, a repeated user event, query or intent is still neither gossiped nor acked, and the event is still in the user state.", func(t *trial) {
			a, p := t.cluster()
			q := p.query(5, 1, "up")
			q.Timeout = int64(5 * time.Second)
			messages := [][]byte{event(5, "e", nil), user(serfQuery, q), user(serfJoin, joinIntent{10, p.name})}
			t.timed(func() { t.relyOn(newIsGossiped, func() { p.expectGossip(a, messages...) }) })
			t.relyOn(eventIsStored, func() { a.awaitAllStored(messages[0]) })
			p.awaitBy(queryIsAcked, "the ack of the query", isReplyTo(1))
			p.letPass(a, time.Now().Add(beyondTimers))
			a.awaitAllStored(messages[0])
			// A member may clean up only when something new arrives.
			p.expectGossip(a, event(6, "later", nil), user(serfQuery, p.query(6, 2, "later")))
			p.expectNoGossip(a, "repeated messages", messages...)
			t.equal("acks of the first query", len(p.matching(0, isReplyTo(1))), 1)
		}},
	{"7.5", "departures-stay-known", wire, inReconnecting,
		"After a minute, the user state still has 20 failed and 20 left members, votes still name them, and a leave intent still makes a failed one left.", func(t *trial) {
			a, p := t.cluster()
			var entries []nodeState
			var leaves, deaths [][]byte
			for i := range 40 {
				x := p.silentMember(fmt.Sprint("x", i), 1)
				entries, deaths = append(entries, x.entry(stateAlive)), append(deaths, reportOf(x, either(i < 20, stateLeft, stateDead), p.name))
				if i < 20 {
					leaves = append(leaves, user(serfLeave, leaveIntent{LTime: 10, Node: x.Node}))
				}
			}
			t.prepare("40 members join", func() {
				p.pushPull(a, false, nil, entries...)
				a.awaitStatus("x39", "alive")
			})
			p.sendAll(a, leaves...)
			p.awaitHandled(a, 5, 1)
			p.sendAll(a, deaths...)
			p.letPass(a, time.Now().Add(beyondTimers))
			s := a.userState()
			t.equal("numbers of StatusLTimes and LeftMembers", []int{len(s.StatusLTimes), len(s.LeftMembers)}, []int{42, 20})
			t.equal("Status of a left member in a vote", p.askVote(a, 7, "x0").Status, 3)
			t.equal("Status of a failed member in a vote", p.askVote(a, 8, "x39").Status, 4)
			p.send(a, user(serfLeave, leaveIntent{LTime: 20, Node: "x39"}))
			a.awaitLeft("x39")
		}},
	{"6.5", "early-intents-stay-known", wire, inIntents,
		"An intent about an unknown member is still applied if the member appears a minute later.", func(t *trial) {
			a, p := t.cluster()
			p.send(a, user(serfLeave, leaveIntent{LTime: 10, Node: "later"}))
			p.letPass(a, time.Now().Add(beyondTimers))
			p.addMember(a, "later", tags(nil))
			a.awaitIntent("later", 10)
		}},
}
