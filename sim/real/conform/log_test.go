//go:build real

package conform

import "fmt"

// logCheck returns a check that an agent with the member p1 logs a text after cause has run.
func logCheck(at, name, when, want string, cause func(a *agentProc, p *peer)) check {
	return check{at, name + "-is-logged", dropIn, inLog, fmt.Sprintf("When %s, the agent logs %q.", when, want), func(t *trial) {
		a, p := t.cluster()
		cause(a, p)
		a.awaitOutput(want)
	}}
}

func gossipLogChecks() []check {
	refute := func(kind byte) func(*agentProc, *peer) {
		return func(a *agentProc, p *peer) { p.expectRefutation(a, kind, 1, 2) }
	}
	silence := func(_ *agentProc, p *peer) { p.setSilent(true, true) }
	return []check{
		logCheck("12.2", "join", "the member p1 joins", "EventMemberJoin: p1 ", func(*agentProc, *peer) {}),
		logCheck("12.2", "update", "the member p1 changes its tags", "EventMemberUpdate: p1", func(a *agentProc, p *peer) {
			m := p.alive(2)
			m.Meta = tags(map[string]string{"k": "new"})
			p.send(a, message(typeAlive, m))
		}),
		logCheck("12.2", "conflict", "another address claims the name p1", "Conflicting address for p1", func(a *agentProc, p *peer) {
			p.send(a, message(typeAlive, p.silentMember(p.name, 9)))
		}),
		logCheck("12.3", "refuted-suspicion", "the member p1 suspects it", "Refuting a suspect message (from: p1)", refute(typeSuspect)),
		logCheck("12.4", "refuted-death", "the member p1 reports it as dead", "Refuting a dead message (from: p1)", refute(typeDead)),
		logCheck("13.3", "stream-ack", "the member p1 acks only over streams", "Was able to connect to p1", func(_ *agentProc, p *peer) {
			p.setSilent(true, false)
		}),
		logCheck("13.3", "suspicion", "a probe of the member p1 fails", "Suspect p1 has failed, no acks received", silence),
		logCheck("13.5", "timeout", "the suspicion of the member p1 ends", "Marking p1 as failed, suspect timeout reached", silence),
		logCheck("13.5", "confirmation", "a confirmed suspicion of the member x ends",
			"Marking x as failed, suspect timeout reached (1 peer confirmations)", func(a *agentProc, p *peer) {
				p.addMember(a, "x", tags(nil))
				p.send(a, message(typeSuspect, failureReport{1, "x", "first"}))
				p.send(a, message(typeSuspect, failureReport{1, "x", "second"}))
			}),
	}
}

func serfLogChecks() []check {
	return []check{
		logCheck("6.3", "leave", "the member x leaves", "EventMemberLeave: x ", func(a *agentProc, p *peer) {
			p.addMember(a, "x", tags(nil))
			p.sendLeaveIntent(a, "x", 10)
			p.send(a, message(typeDead, failureReport{1, "x", "x"}))
		}),
		logCheck("6.5", "late-leave", "a leave intent arrives for the failed member x", "EventMemberLeave (forced): x ", func(a *agentProc, p *peer) {
			p.addMember(a, "x", tags(nil))
			p.send(a, message(typeDead, failureReport{1, "x", p.name}))
			a.awaitStatus("x", "failed")
			p.send(a, user(serfLeave, leaveIntent{LTime: 10, Node: "x"}))
		}),
		{"6.3", "return-is-logged", dropIn, inLog,
			`When a failed member returns, the agent logs "EventMemberJoin" again.`, func(t *trial) {
				a, p := t.cluster()
				x := p.silentMember("x", 1)
				p.send(a, message(typeAlive, x))
				a.awaitStatus("x", "alive")
				p.send(a, message(typeDead, failureReport{1, "x", p.name}))
				a.awaitStatus("x", "failed")
				x.Incarnation = 2
				p.send(a, message(typeAlive, x))
				a.awaitCount("EventMemberJoin: x ", 2)
			}},
		logCheck("13", "own-conflict", "another address claims its name", "Node name conflicts with another node at", func(a *agentProc, p *peer) {
			p.send(a, message(typeAlive, p.silentMember(a.Node, 9)))
		}),
		{"10.2", "only-selected-queries-are-delivered", dropIn, inQueries,
			"A repeated query is delivered once, and neither _serf_ping nor one that selects only other members is delivered.", func(t *trial) {
				a, p := t.cluster()
				other := p.query(6, 2, "other")
				other.Filters = [][]byte{message(0, []string{p.name})}
				for _, q := range []query{p.query(5, 1, "twice"), p.query(5, 1, "twice"), other, p.query(6, 9, "_serf_ping")} {
					p.send(a, user(serfQuery, q))
				}
				p.awaitHandled(a, 7, 3)
				a.awaitCount("Received event: query: after", 2)
				t.equal("deliveries", []int{a.deliveries("query: twice"), a.deliveries("query: other"), a.deliveries("query: _serf_ping")}, []int{1, 0, 0})
			}},
	}
}
