//go:build real

package conform

import (
	"fmt"
	"slices"
)

// This file tries a join and a leave intent on a member of each status, with an older, the same and
// a newer Lamport time than that of the member's last intent.

// lastIntentTime is the Lamport time of the intent that each member gets in the preparation.
const lastIntentTime = 20

// intentCase is an intent about a member of its own.
type intentCase struct {
	member  alive
	before  string // status of the member: alive, leaving, failed or left
	isLeave bool
	ltime   uint64
}

// intentAbout returns the message of a join or leave intent.
func intentAbout(name string, isLeave bool, ltime uint64) []byte {
	if isLeave {
		return user(serfLeave, leaveIntent{LTime: ltime, Node: name})
	}
	return user(serfJoin, joinIntent{ltime, name})
}

func (c intentCase) message() []byte { return intentAbout(c.member.Node, c.isLeave, c.ltime) }

func (c intentCase) isNew() bool { return c.ltime > lastIntentTime }

// after returns the status that the intent must result in.
func (c intentCase) after() string {
	switch {
	case c.isNew() && c.isLeave && c.before == "alive":
		return "leaving"
	case c.isNew() && c.isLeave && c.before == "failed":
		return "left"
	case c.isNew() && !c.isLeave && c.before == "leaving":
		return "alive"
	}
	return c.before
}

// times returns the valid values of StatusLTimes after the intent.
func (c intentCase) times() []uint64 {
	if c.isNew() && !c.isLeave && c.before == "left" {
		// Our agents keep sending the time of the leave, because a peer would take the time of the
		// join for that of a later leave. HashiCorp Serf sends the time of the join.
		return []uint64{lastIntentTime, c.ltime}
	}
	return []uint64{max(lastIntentTime, c.ltime)}
}

func (c intentCase) String() string {
	return fmt.Sprintf("a %s intent with the time %d about a member that is %s since the time %d",
		either(c.isLeave, "leave", "join"), c.ltime, c.before, lastIntentTime)
}

func hasDeparted(status string) bool { return status == "failed" || status == "left" }

func intendsToLeave(status string) bool { return status == "leaving" || status == "left" }

// prepareIntentCases gives six silent members a status, and returns a case for each. With isEarly,
// the agent gets only their intents, and does not know the members yet.
func (p *peer) prepareIntentCases(a *agentProc, status string, isEarly bool) (cases []intentCase) {
	var intents [][]byte
	for _, isLeave := range []bool{false, true} {
		for _, ltime := range []uint64{lastIntentTime - 1, lastIntentTime, lastIntentTime + 1} {
			x := p.silentMember(fmt.Sprint("gets-", either(isLeave, "leave-", "join-"), ltime), 1)
			cases = append(cases, intentCase{x, status, isLeave, ltime})
			intents = append(intents, intentAbout(x.Node, intendsToLeave(status), lastIntentTime))
		}
	}
	if !isEarly {
		p.addInState(a, stateAlive, membersOf(cases)...)
	}
	p.t.prepare("each member gets its first intent", func() { p.expectGossip(a, intents...) })
	if hasDeparted(status) {
		p.addInState(a, either(status == "left", stateLeft, stateDead), membersOf(cases)...)
		p.t.prepare("members become "+status, func() {
			a.awaitLeftMembers(cases, "", func(intentCase) bool { return status == "left" })
		})
	}
	return cases
}

func membersOf(cases []intentCase) (members []alive) {
	for _, c := range cases {
		members = append(members, c.member)
	}
	return members
}

// awaitLeftMembers waits until LeftMembers has exactly the members for which isLeft is true. then
// names what has happened after the intents.
func (a *agentProc) awaitLeftMembers(cases []intentCase, then string, isLeft func(intentCase) bool) {
	a.t.eventually("the right names in LeftMembers", func() (any, bool) {
		left := a.userState().LeftMembers
		for _, c := range cases {
			if slices.Contains(left, c.member.Node) != isLeft(c) {
				return plain(fmt.Sprintf("after %v%s: LeftMembers %s %s", c, then, either(isLeft(c), "lacks", "has"), c.member.Node)), false
			}
		}
		return nil, true
	})
}

// awaitIntentResults waits until a push/pull shows the time and the status of each case.
func (a *agentProc) awaitIntentResults(cases []intentCase) {
	a.t.eventually("the result of each intent", func() (any, bool) {
		table, times := a.table(), a.userState().StatusLTimes
		for _, c := range cases {
			if got := times[c.member.Node]; !slices.Contains(c.times(), got) {
				return plain(fmt.Sprintf("after %v: StatusLTimes has %d instead of %d", c, got, slices.Max(c.times()))), false
			}
			// Only the failure detector changes the table, and it may remove a dead member.
			if n, isListed := table.node(c.member.Node); (!isListed || n.State >= stateDead) != hasDeparted(c.before) {
				return plain(fmt.Sprintf("after %v: the table is %s", c, show(table))), false
			}
		}
		return nil, true
	})
	a.awaitLeftMembers(cases, "", func(c intentCase) bool { return c.after() == "left" })
}

// expectIntentTransitions tries all intents on members that have a status.
func (t *trial) expectIntentTransitions(status string, isEarly bool) {
	a, p := t.cluster(wanProfile)
	cases := p.prepareIntentCases(a, status, isEarly)
	var stale, newer [][]byte
	for _, c := range cases {
		if c.isNew() {
			newer = append(newer, c.message())
		} else {
			stale = append(stale, c.message())
		}
	}
	p.expectNoGossip(a, "intents that are not newer than the member's last one", stale...)
	p.expectGossip(a, newer...)
	// An agent that gossips an intent without storing its time takes each copy for a new intent.
	// Two such agents would keep the intent circulating.
	p.expectNoGossip(a, "newer intents when they arrive a second time", newer...)
	if isEarly {
		p.addInState(a, stateAlive, membersOf(cases)...)
	}
	a.awaitIntentResults(cases)

	// A push/pull shows the same for an alive and a leaving member, and also for a failed member
	// that a join intent has wrongly revived. The next departure shows the difference.
	if !hasDeparted(status) {
		p.addInState(a, stateDead, membersOf(cases)...)
		a.awaitLeftMembers(cases, ", and then its death", func(c intentCase) bool { return c.after() == "leaving" })
	} else if status == "failed" {
		for _, c := range cases {
			p.send(a, intentAbout(c.member.Node, true, lastIntentTime+2))
		}
		a.awaitLeftMembers(cases, ", and then a newer leave intent", func(intentCase) bool { return true })
	}
}

func intentTransitionChecks() []check {
	var checks []check
	for _, c := range []struct {
		name, member, status string
		isEarly              bool
		effect               string
	}{
		{"the-alive", "is alive", "alive", false, "only a newer leave intent makes its death a leave"},
		{"the-leaving", "is leaving", "leaving", false, "only a newer join intent makes its death a failure"},
		{"the-failed", "has failed", "failed", false, "it stays failed until a newer leave intent makes it left"},
		{"the-left", "has left", "left", false, "it stays left"},
		{"the-unknown-after-a-join", "is unknown and has had a join intent", "alive", true, "only a newer leave intent makes its later death a leave"},
		{"the-unknown-after-a-leave", "is unknown and has had a leave intent", "leaving", true, "only a newer join intent makes its later death a failure"},
	} {
		checks = append(checks, check{"6.7", "intents-about-" + c.name, wire, inIntents,
			"If a member " + c.member + ", a newer join or leave intent is stored and gossiped, but not one that is older, " +
				"has the same time or is repeated; " + c.effect + ".", func(t *trial) {
				// After a long delay, the agent's own suspicion of a silent member ends.
				t.timed(func() { t.expectIntentTransitions(c.status, c.isEarly) })
			}})
	}
	return checks
}
