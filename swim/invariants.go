package swim

import (
	"errors"
	"fmt"

	"serf/swim/internal/effect"
	"serf/swim/internal/table"
	"serf/swim/internal/timer"
)

const invariants = effect.Invariants

// checkInvariants panics if an invariant of n is broken. It runs after each input if the build tag
// invariants is set. The member table is only checked after changes.
func (n *Node) checkInvariants() {
	load := n.judge.Load()
	suspicions := load.Suspicions
	own, proxied := n.pings.Len()
	if n.announcer.IsRetiring() {
		own++
	}
	count := n.table.Count
	_, probing := n.probes.Last()
	assert(!probing || n.probes.IsBlocked() || n.env.Timers.Armed(TimerProbeEnd),
		"an open probe has no timer")
	assert(n.env.Timers.Keyed() == suspicions+own+proxied,
		"%d keyed timers for %d suspicions, %d own and %d proxied pings",
		n.env.Timers.Keyed(), suspicions, own, proxied)
	assert(load.ClaimChecks+load.DepartureChecks+load.SuspectChecks <= own, "%+v, but %d pings", load, own)
	assert(suspicions == count(Suspect), "%d suspicions of %d suspects", suspicions, count(Suspect))
	assert(n.peers.Departed.Len() == count(Dead)+count(Left),
		"%d departed members, %d dead and %d left", n.peers.Departed.Len(), count(Dead), count(Left))
	if n.checkedGeneration != n.table.Generation() {
		n.checkedGeneration = n.table.Generation()
		n.checkMembers()
	}
}

func (n *Node) checkMembers() {
	err := errors.Join(n.table.Check(), n.peers.Contacts.Check())
	assert(err == nil, "%v", err)
	assert(n.table.Len() <= n.cfg.MembersMax, "%d members exceed the limit", n.table.Len())
	unacked, unconfirmed := 0, 0
	for member := range n.table.Cap() {
		r := n.table.Get(member)
		if !r.Known() {
			continue
		}
		info := n.table.Info(r)
		if table.IsLive(r.Status()) && n.peers.Selector.IsUnacked(member) {
			unacked++
		}
		if n.peers.Absence.IsUnconfirmed(info.Name) {
			unconfirmed++
		}
		// The arguments of assert would be allocated for each member.
		suspect, departed := n.judge.SuspectedAt(member) != timer.Never, n.peers.Departed.Has(member)
		if !info.Versions.Valid() || suspect != (r.Status() == Suspect) || departed == table.IsLive(r.Status()) {
			assert(false, "%q is %s, suspicion: %v, departed: %v, versions: %v",
				info.Name, r.Status(), suspect, departed, info.Versions)
		}
	}
	assert(unacked == n.peers.Selector.Unacked(), "%d unacked members, counted as %d", unacked, n.peers.Selector.Unacked())
	assert(unconfirmed == n.peers.Absence.Unconfirmed(), "%d unconfirmed members, counted as %d", unconfirmed, n.peers.Absence.Unconfirmed())
}

func assert(ok bool, format string, args ...any) {
	if !ok {
		panic("swim: broken invariant: " + fmt.Sprintf(format, args...))
	}
}
