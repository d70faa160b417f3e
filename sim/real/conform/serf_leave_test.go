//go:build real

package conform

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"time"
)

// This file checks leaves, prunes, reconnects and reaps.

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
			p.sendJoinIntent(a, p.name, 30)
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
			leaveIsGossiped := rule{inLeaving, "An agent that leaves gossips its leave intent and a dead message about itself."}
			intent := p.awaitBy(leaveIsGossiped, "the agent's leave intent", isLeaveIntent(a.Node))
			p.send(a, append([]byte{typeUser}, intent.body...))
			dead := p.awaitBy(leaveIsGossiped, "its death by itself", isAbout(typeDead, a.Node))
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
			t.prepare("p1 fails", func() { a.awaitStatus(p.name, "failed") })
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
			p.joinFirst(a)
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
			p.joinFirst(a)
			p.addFailed(a, "x")
			a.awaitReap("x")
		}},
	{"7.5", "left-members-are-reaped", dropIn, inReconnecting,
		"A member that has left is removed from the list after tombstone_timeout.", func(t *trial) {
			a := t.start(setup{config: `{"tombstone_timeout": "1s"}`})
			p := t.peer("p1")
			p.joinFirst(a)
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
