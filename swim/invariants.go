package swim

import (
	"errors"
	"fmt"

	"serf/swim/internal/effect"
)

const invariants = effect.Invariants

// checkInvariants panics if an invariant of n is broken. It runs after each input if the build tag
// invariants is set. The member table is only checked after changes.
func (n *Node) checkInvariants() {
	suspicions, own, proxied := len(n.judge.suspicions.byMember), len(n.pings.own)+len(n.pings.checks), len(n.pings.proxied)
	count := n.table.Count
	assert(!n.probes.current.open || n.blocked.probe || n.timers.Armed(TimerProbeEnd),
		"an open probe has no timer")
	assert(n.timers.Keyed() == suspicions+own+proxied,
		"%d keyed timers for %d suspicions, %d own and %d proxied pings",
		n.timers.Keyed(), suspicions, own, proxied)
	assert(len(n.judge.checks.claims)+len(n.judge.checks.departures)+n.judge.suspicions.checks <= own,
		"%d claim checks, %d departure checks and %d suspect checks, but %d pings",
		len(n.judge.checks.claims), len(n.judge.checks.departures), n.judge.suspicions.checks, own)
	assert(suspicions == count(Suspect), "%d suspicions of %d suspects", suspicions, count(Suspect))
	assert(len(n.departed.since) == count(Dead)+count(Left),
		"%d departed members, %d dead and %d left", len(n.departed.since), count(Dead), count(Left))
	if n.checkedGeneration != n.table.Generation() {
		n.checkedGeneration = n.table.Generation()
		n.checkMembers()
	}
}

func (n *Node) checkMembers() {
	err := errors.Join(n.table.Check(), n.contacts.Check())
	assert(err == nil, "%v", err)
	assert(n.table.Len() <= n.cfg.MembersMax, "%d members exceed the limit", n.table.Len())
	unacked, unconfirmed := 0, 0
	for member := range n.table.Cap() {
		r := n.table.Get(member)
		if !r.Known() {
			continue
		}
		info := n.table.Info(r)
		if r.Status() <= Suspect && n.selector.IsUnacked(member) {
			unacked++
		}
		if n.absence.IsUnconfirmed(info.Name) {
			unconfirmed++
		}
		assert(info.Versions.Valid(), "%q has no versions", info.Name)
		_, suspect := n.judge.suspicions.byMember[member]
		assert(suspect == (r.Status() == Suspect), "%q is %s, suspicion: %v", info.Name, r.Status(), suspect)
		_, departed := n.departed.since[member]
		assert(departed == (r.Status() >= Dead), "%q is %s, departed: %v", info.Name, r.Status(), departed)
	}
	assert(unacked == n.selector.Unacked(), "%d unacked members, counted as %d", unacked, n.selector.Unacked())
	assert(unconfirmed == n.absence.Unconfirmed(), "%d unconfirmed members, counted as %d", unconfirmed, n.absence.Unconfirmed())
}

func assert(ok bool, format string, args ...any) {
	if !ok {
		panic("swim: broken invariant: " + fmt.Sprintf(format, args...))
	}
}
