//go:build real

package conform

import (
	"fmt"
	"math"
	"slices"
	"time"
)

// This file checks how often and to which members the agent gossips.

// isGossipOnly matches the messages of packets without a ping or an ack.
func (p *peer) isGossipOnly(m received) bool {
	parts, _ := p.unwrap(m.packet) // the peer has decoded it before
	return !slices.ContainsFunc(parts, func(m received) bool { return m.kind == typePing || m.kind == typeAck })
}

var spreadChecks = []check{
	{"14.4", "transmissions-grow-with-the-cluster", wire, inGossip,
		"With the local profile and 120 members, each kind of broadcast is sent six times, and none of them replaces one of another kind or member.", func(t *trial) {
			a, p := t.cluster()
			p.addCrowd(a, 116)
			t.timed(func() { // a suspicion after a late ack replaces a broadcast
				// An agent may relay less during its initial sync.
				p.letPass(a, time.Now().Add(11*time.Second))
				p.awaitQuiet(a, "the new members", isKind(typeAlive))
				p.addInState(a, stateAlive, p.silentMember("x", 1), p.silentMember("x1", 1))
				kinds := map[string]func(received) bool{
					"the alive message":   isAliveAt("m1", 2),
					"the suspect message": isSuspectFrom("reporter"),
					"the dead message":    isAbout(typeDead, "x"),
					"the refutation":      isAliveAt(a.Node, 2),
					"the join intent":     isJoinIntent("m1"),
					"the leave intent":    isLeaveIntent("x"),
					"the user event":      isEvent("m1"),
					"the query":           isSerf(serfQuery),
				}
				p.send(a, message(typeAlive, p.liveMember("m1", 2)), message(typeSuspect, failureReport{1, "x1", "reporter"}),
					message(typeDead, failureReport{1, "x", "x"}), message(typeSuspect, failureReport{1, a.Node, p.name}),
					user(serfJoin, joinIntent{10, "m1"}), user(serfLeave, leaveIntent{LTime: 11, Node: "x"}),
					event(5, "m1", nil), user(serfQuery, p.query(5, 1, "m1")))
				for _, kind := range sortedKeys(kinds) {
					t.eventually("six transmissions of "+kind, func() (any, bool) {
						n := len(p.matching(0, kinds[kind]))
						return n, n >= 6
					})
				}
				p.awaitQuiet(a, "these broadcasts", func(m received) bool { return m.kind == typeUser || m.kind == typeAlive })
			})
		}},
	{"14.1", "gossip-goes-to-random-members", wire, inGossip,
		"With the lan profile, gossip goes to three members every 200 ms, and in time to each of 40 members, without waiting for a ping.", func(t *trial) {
			a, p := t.agent(lanProfile), t.peer("p1")
			members := t.peers(40)
			t.addPeers(a, members)
			// New events keep the queue from running empty.
			missing, ltime := slices.Clone(members), uint64(0)
			mostPackets, leastDelay := 0, time.Duration(math.MaxInt64)
			defer func() {
				// Delays that are too short for a stall still cost an agent some gossip intervals.
				if t.failure != "" && leastDelay > 200*time.Millisecond {
					t.stall("the machine has delayed each count of packets by at least %.1f s", leastDelay.Seconds())
				}
			}()
			t.eventuallyIn(4*replyTimeout, "gossip for each member, and 24 of the 30 packets of some 2 s", func() (any, bool) {
				start, delays, marks := time.Now(), t.delays.sum(), map[*peer]int{}
				for _, x := range members {
					marks[x] = x.mark()
				}
				for pace := time.Tick(100 * time.Millisecond); time.Since(start) < 2*time.Second; <-pace {
					ltime++
					p.send(a, event(ltime, "e", nil))
				}
				packets := 0
				for x, mark := range marks {
					for messages := x.since(mark); len(messages) > 0; messages = messages[messages[0].parts:] {
						if m := messages[0]; x.isGossipOnly(m) {
							missing = slices.DeleteFunc(missing, func(other *peer) bool { return other == x })
							packets += either(m.at.Sub(start) < 2*time.Second, 1, 0)
						}
					}
				}
				mostPackets, leastDelay = max(mostPackets, packets), min(leastDelay, t.delays.sum()-delays)
				return plain(fmt.Sprintf("%d packets, and none for %d members", mostPackets, len(missing))), len(missing) == 0 && mostPackets >= 24
			})
		}},
	{"14.4", "bursts-are-gossiped", wire, inGossip,
		"Each of 300 alive messages, user events, queries or intents that arrive together is gossiped on, and so is a refutation that is queued before them.", func(t *trial) {
			a, p := t.cluster(wanProfile)
			messages := [][]byte{message(typeSuspect, failureReport{1, a.Node, p.name})}
			for i := range 300 {
				messages = append(messages, message(typeAlive, p.liveMember(fmt.Sprint("m", i), 1)))
			}
			t.timed(func() { // a suspicion after a late ack replaces a broadcast
				p.sendAll(a, messages...)
				p.await("the refutation", isAliveAt(a.Node, 2))
				seen, mark := map[string]bool{}, 0
				for i := range 300 {
					if name := fmt.Sprint("m", i); !seen[name] {
						p.awaitSince(mark, "alive about "+name, func(m received) bool {
							mark++
							seen[subject(m)] = true
							return seen[name]
						})
					}
				}
			})
			a, p = t.cluster()
			var events, queries, intents [][]byte
			for i := range 300 {
				q := p.query(5, uint32(i), "q")
				q.Flags, q.Timeout = 0, int64(time.Minute)
				events, queries = append(events, event(uint64(1+i), fmt.Sprint("e", i), nil)), append(queries, user(serfQuery, q))
				intents = append(intents, user(serfJoin, joinIntent{10, fmt.Sprint("m", i)}))
			}
			for _, burst := range [][][]byte{events, queries, intents} {
				t.timed(func() { p.expectGossip(a, burst...) })
			}
		}},
}
