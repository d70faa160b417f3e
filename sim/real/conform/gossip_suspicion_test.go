//go:build real

package conform

import (
	"fmt"
	"slices"
	"time"
)

// This file checks the timers of several suspicions, and what must not shorten or outlast them.

// suspect sends a suspect message about a member from each name, and waits until the agent has
// applied the first.
func (p *peer) suspect(a *agentProc, name string, incarnation uint32, from ...string) {
	p.send(a, message(typeSuspect, failureReport{incarnation, name, from[0]}))
	p.t.prepare(name+" becomes suspect", func() {
		p.awaitEntry(a, name, "is not alive", func(n nodeState) bool { return n.State != stateAlive })
	})
	for _, confirmer := range from[1:] {
		p.send(a, message(typeSuspect, failureReport{incarnation, name, confirmer}))
	}
}

// isVerdictOf matches the dead messages with which an agent ends its suspicions.
func isVerdictOf(a *agentProc) func(received) bool {
	return func(m received) bool { return m.kind == typeDead && decodeAs[failureReport](m.body).From == a.Node }
}

// ackingMember adds a peer that acks pings, but does not refute.
func (t *trial) ackingMember(a *agentProc, name string) *peer {
	x := t.peer(name)
	x.setSilent(false, false)
	x.joinFirst(a)
	return x
}

// expectNoVerdict lets the agent run, and checks that it has declared no member dead for a time
// after start. The peers must be all members.
func (t *trial) expectNoVerdict(a *agentProc, start time.Time, d time.Duration, peers ...*peer) {
	peers[0].letPass(a, start.Add(d))
	for _, p := range peers {
		p.never(fmt.Sprint("no dead message from the agent for ", d), func(m received) bool {
			return isVerdictOf(a)(m) && m.at.Sub(start) < d
		})
	}
}

var suspicionChecks = []check{
	{"13.5", "ended-suspicions-leave-no-timer", wire, inSuspicion,
		"A suspicion that has ended with a push/pull, a leave, or a death and a return causes no dead message when its time is over.", func(t *trial) {
			a, p := t.cluster()
			merged, left, returned := t.ackingMember(a, "merged"), t.ackingMember(a, "left"), t.ackingMember(a, "returned")
			t.timed(func() {
				p.suspect(a, merged.name, 1, "first", "second")
				p.pushPull(a, false, nil, merged.self(2))
				merged.resume()

				p.suspect(a, returned.name, 1, "first")
				p.send(a, message(typeDead, failureReport{1, returned.name, "first"}))
				p.awaitHandled(a, 5, 1)
				returned.announce(a)
				returned.resume()

				p.suspect(a, left.name, 1, "first")
				left.setSilent(true, true)
				p.send(a, message(typeDead, failureReport{1, left.name, left.name}))
				t.expectNoVerdict(a, time.Now(), 20*time.Second, p, merged, left, returned)
			})
		}},
	{"13.5", "only-new-names-confirm", wire, inSuspicion,
		"With the lan profile and four members, a suspicion with one confirmation lasts 11 s: repeated ones, and those for an older incarnation or another member, do not count.", func(t *trial) {
			a, p := t.cluster(lanProfile)
			x, y := t.ackingMember(a, "x"), t.ackingMember(a, "y")
			t.timed(func() { // after a late ack, the agent itself confirms
				p.suspect(a, x.name, 1, "early", "earlier")
				p.awaitHandled(a, 5, 1)
				x.raiseIncarnation(a)
				start := time.Now()
				p.suspect(a, x.name, x.incarnation(), "first", "second", "second", "first", "second")
				p.send(a, message(typeSuspect, failureReport{1, x.name, "third"}))
				p.suspect(a, y.name, 1, "fourth")
				t.expectNoVerdict(a, start, 10500*time.Millisecond, p, x, y)
			})
		}},
	{"13.5", "suspicions-run-concurrently", wire, inSuspicion,
		"Each of ten suspicions has its own timer and confirmations: among 100 members with the local profile, one confirmation ends it long before the maximum of 36 s, even a late one.", func(t *trial) {
			a, p := t.cluster()
			p.addCrowd(a, 88)
			var names []string
			for i := range 10 {
				names = append(names, fmt.Sprint("x", i))
				p.addMember(a, names[i], tags(nil))
			}
			t.timed(func() {
				p.suspect(a, names[0], 3, "first")
				entry, _ := a.table().node(names[1])
				entry.State, entry.Incarnation = stateSuspect, 3
				p.pushPull(a, false, nil, entry)
				p.suspect(a, names[1], 3, "first", "second")
				for _, name := range names[2:] {
					p.suspect(a, name, 3, "first", "second")
				}
				p.letPass(a, time.Now().Add(7*time.Second)) // beyond the minimum of 6 s
				p.send(a, message(typeSuspect, failureReport{3, names[0], "second"}))
				t.eventually("a dead message about each of "+fmt.Sprint(names), func() (any, bool) {
					for _, m := range p.matching(0, isVerdictOf(a)) {
						names = slices.DeleteFunc(names, func(name string) bool { return name == subject(m) })
					}
					return plain(fmt.Sprint("none about ", names)), len(names) == 0
				})
			})
		}},
	{"13.5", "own-probe-confirms", wire, inDetection,
		"A suspect is still probed, and without an ack the agent confirms the suspicion of another member by a suspect message of its own.", func(t *trial) {
			a, p := t.cluster()
			x := t.ackingMember(a, "x")
			t.timed(func() { // after a late ack, the agent's own suspicion comes first
				p.suspect(a, x.name, 1, "reporter")
				x.setSilent(true, true)
				t.awaitAny("a suspect message about x from the agent", func(m received) bool {
					return isSuspectFrom(a.Node)(m) && subject(m) == x.name
				}, p, x)
			})
		}},
	{"13.5", "small-clusters-need-no-confirmations", wire, inSuspicion,
		"With the lan profile and three members, two confirmations are impossible, so a suspicion lasts 4 s instead of 24 s.", func(t *trial) {
			a, p := t.cluster(lanProfile)
			p.addMember(a, "x", tags(nil))
			t.timed(func() {
				start := p.awaitBy(silenceIsSuspected, "the agent's suspicion of x", isAbout(typeSuspect, "x")).at
				took := p.await("a dead message about x", isAbout(typeDead, "x")).at.Sub(start)
				t.expect(took > 3*time.Second, "4 s of suspicion", took)
			})
		}},
	{"20", "wan-suspicion-multiplier", wire, inProfiles,
		"The wan profile has the suspicion multiplier 6 and probe intervals of 5 s: a suspicion lasts at least 30 s.", func(t *trial) {
			a, p := t.cluster(wanProfile)
			start := time.Now()
			p.setSilent(true, true)
			p.suspect(a, p.name, p.incarnation(), "first")
			t.expectNoVerdict(a, start, 28*time.Second, p)
		}},
}
