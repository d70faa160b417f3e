//go:build real

package conform

import (
	"fmt"
	"slices"
	"time"
)

// This file tries each report about a member in each of its states, with an older, the same and a
// newer incarnation.

var stateNames = []string{stateAlive: "alive", stateSuspect: "suspect", stateDead: "dead", stateLeft: "left"}

// reportOf returns the message that gives a member a state.
func reportOf(x alive, state int, from string) []byte {
	switch state {
	case stateAlive:
		return message(typeAlive, x)
	case stateSuspect:
		return message(typeSuspect, failureReport{x.Incarnation, x.Node, from})
	case stateDead:
		return message(typeDead, failureReport{x.Incarnation, x.Node, from})
	default:
		return message(typeDead, failureReport{x.Incarnation, x.Node, x.Node})
	}
}

// addInState announces silent members, and waits until they have a state in the agent's table.
func (p *peer) addInState(a *agentProc, state int, members ...alive) {
	steps := []int{stateAlive, state}
	if state == stateDead { // an agent may take its time to check a member that was not suspect
		steps = []int{stateAlive, stateSuspect, stateDead}
	}
	reach := func() {
		for _, step := range slices.Compact(steps) {
			for _, x := range members {
				p.send(a, reportOf(x, step, "first"))
			}
			p.t.eventually("each is "+stateNames[step], func() (any, bool) {
				table := a.table()
				for _, x := range members {
					switch n, isListed := table.node(x.Node); {
					case !isListed:
						return plain(fmt.Sprintf("the member %q is missing in %s", x.Node, show(table))), false
					case n.State < step: // the agent's own probe can cause a later state
						return plain(fmt.Sprintf("the member %q has an earlier state in %s", x.Node, show(table))), false
					}
				}
				return nil, true
			})
		}
	}
	// After a delay, a silent member is dead before it can leave.
	p.t.timed(func() { p.t.prepare("members become "+stateNames[state], reach) })
}

// addDeparted adds three dead members, and three that have left.
func (p *peer) addDeparted(a *agentProc) {
	for _, state := range []int{stateDead, stateLeft} {
		name := stateNames[state]
		p.addInState(a, state, p.silentMember(name+"1", 1), p.silentMember(name+"2", 1), p.silentMember(name+"3", 1))
	}
}

// transition is a report about a member.
type transition struct {
	before   nodeState
	reported nodeState // as an entry of a push/pull
	isEntry  bool      // the report is such an entry, and not a message
}

// effect returns the reported state. The dead entry of a push/pull is only a suspicion.
func (c transition) effect() int {
	return either(c.isEntry && c.reported.State == stateDead, stateSuspect, c.reported.State)
}

// isAccepted reports whether the table of Member states has a row for the report.
func (c transition) isAccepted() bool {
	if c.effect() == stateAlive {
		return c.reported.Incarnation > c.before.Incarnation
	}
	return c.reported.Incarnation >= c.before.Incarnation && c.before.State <= stateSuspect
}

// confirms reports whether the report only confirms a suspicion.
func (c transition) confirms() bool {
	return c.isAccepted() && c.effect() == stateSuspect && c.before.State == stateSuspect
}

// after returns the entry that the report must result in.
func (c transition) after() nodeState {
	n := c.before
	if c.isAccepted() {
		n.State, n.Incarnation = c.effect(), c.reported.Incarnation
	}
	if c.isAccepted() && c.effect() == stateAlive {
		n = c.reported
	}
	return n
}

// allows reports whether n is a valid result. With wasProbed, the agent's own probe has failed,
// too.
func (c transition) allows(n nodeState, wasProbed bool) bool {
	want := c.after()
	if c.confirms() && n.Incarnation == c.before.Incarnation {
		want.Incarnation = n.Incarnation // Protocol does not say that a confirmation is stored
	}
	if wasProbed && want.State == stateAlive && n.State == stateSuspect {
		want.State = stateSuspect
	}
	if wasProbed && c.isAccepted() && c.reported.State == stateDead && n.State == stateDead {
		want.State = stateDead
	}
	return show(n) == show(want)
}

// isGossip matches the report when the agent passes it on.
func (c transition) isGossip(m received) bool {
	if subject(m) != c.before.Name {
		return false
	}
	if c.effect() == stateAlive {
		return m.kind == typeAlive && slices.Equal(decodeAs[alive](m.body).Meta, c.reported.Meta)
	}
	r := decodeAs[failureReport](m.body)
	from := either(c.effect() == stateLeft, r.Node, "second")
	return m.kind == either[byte](c.effect() == stateSuspect, typeSuspect, typeDead) && r == failureReport{c.reported.Incarnation, r.Node, from}
}

func (c transition) String() string {
	return fmt.Sprintf("%s(%d) about a member that is %s(%d)", stateNames[c.reported.State], c.reported.Incarnation, stateNames[c.before.State], c.before.Incarnation)
}

// expectTransitions tries all reports, each on a silent member of its own.
func (t *trial) expectTransitions(state int, asEntries bool) {
	a, p := t.cluster(wanProfile)
	var cases []transition
	var members []alive
	for reported := range stateNames {
		for _, incarnation := range []uint32{4, 5, 6} {
			x := p.silentMember(fmt.Sprint("gets-", stateNames[reported], "-", incarnation), 5)
			x.Meta = tags(map[string]string{"old": "1"})
			members = append(members, x)
			c := transition{before: x.entry(state), isEntry: asEntries}
			x.Incarnation, x.Meta = incarnation, tags(map[string]string{"new": "2"})
			x.Vsn = []byte{1, 5, 2, 2, 5, 4}
			c.reported = x.entry(reported)
			cases = append(cases, c)
		}
	}
	p.addInState(a, state, members...)
	var entries []nodeState
	for _, c := range cases {
		entries = append(entries, c.reported)
		if !asEntries {
			p.send(a, reportOf(c.reported.alive(), c.reported.State, "second"))
		}
	}
	if asEntries {
		p.pushPull(a, false, nil, entries...)
	}
	awaitResults := func() {
		t.eventually("the result of each report", func() (any, bool) {
			table := a.table()
			for _, c := range cases {
				n, _ := table.node(c.before.Name)
				pings := p.matching(0, isPingFor(n.Name))
				if !c.allows(n, len(pings) > 0 && time.Since(pings[0].at) > 3*time.Second) {
					return plain(fmt.Sprintf("after %v: %s instead of %s", c, show(n), show(c.after()))), false
				}
			}
			return nil, true
		})
	}
	// An agent may probe a member before it applies a report.
	settled := time.Now().Add(7 * time.Second)
	awaitResults()
	p.letPass(a, settled)
	awaitResults()
	for _, c := range cases {
		isOwnSuspicion := asEntries && c.effect() == stateSuspect
		repeatsState := c.reported.State == stateLeft && state == stateLeft && c.reported.Incarnation == 5
		switch {
		case isOwnSuspicion || repeatsState || c.confirms():
			// Gossip of these has other causes, too, or depends on the confirmations so far.
		case c.isAccepted():
			p.await(fmt.Sprint("the gossip of ", c), c.isGossip)
		default:
			p.never(fmt.Sprint("no gossip of ", c), c.isGossip)
		}
	}
}

func transitionChecks() []check {
	var checks []check
	for state, name := range stateNames {
		const rule = " with an older, the same or a newer incarnation is applied and gossiped only as the order of states allows."
		checks = append(checks, check{"12.6", "messages-about-the-" + name, wire, inStates,
			"If a member is " + name + ", each alive, suspect and dead message" + rule, func(t *trial) {
				t.timed(func() { t.expectTransitions(state, false) })
			}}, check{"12.6", "entries-about-the-" + name, wire, inPushPull,
			"If a member is " + name + ", each entry of a push/pull" + rule, func(t *trial) {
				t.timed(func() { t.expectTransitions(state, true) })
			}})
	}
	return checks
}
