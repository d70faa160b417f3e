package swim

import "fmt"

// checkInvariants panics if an invariant of n is broken. It runs after each input if the build tag
// invariants is set. The member table is only checked after changes.
func (n *Node) checkInvariants() {
	suspicions, own, proxied := len(n.suspicions.byMember), len(n.pings.own)+len(n.pings.checks), len(n.pings.proxied)
	count := &n.table.count
	assert(n.table.Get(n.self).known(), "the local member is not in the table")
	assert(!n.probes.current.open || n.blocked.probe || n.timers.armed(TimerProbeEnd),
		"an open probe has no timer")
	assert(len(n.timers.heap) == suspicions+own+proxied,
		"%d keyed timers for %d suspicions, %d own and %d proxied pings",
		len(n.timers.heap), suspicions, own, proxied)
	assert(len(n.checks.claims)+len(n.checks.departures)+n.suspicions.checks <= own,
		"%d claim checks, %d departure checks and %d suspect checks, but %d pings",
		len(n.checks.claims), len(n.checks.departures), n.suspicions.checks, own)
	assert(suspicions == count[Suspect], "%d suspicions of %d suspects", suspicions, count[Suspect])
	assert(len(n.departed.since) == count[Dead]+count[Left],
		"%d departed members, %d dead and %d left", len(n.departed.since), count[Dead], count[Left])
	if n.views.checkedGeneration != n.views.generation {
		n.views.checkedGeneration = n.views.generation
		n.checkMembers()
	}
}

func (n *Node) checkMembers() {
	var count [4]int
	var sum uint64
	known, acked, otherVersions, unconfirmed := 0, 0, 0, 0
	for member := range n.table.Cap() {
		r := n.table.Get(member)
		if !r.known() {
			continue
		}
		known++
		sum += n.names.hash(r)
		otherVersions += n.speaksOther(r)
		count[r.status()]++
		if r.status() <= Suspect && n.acks.has(member) {
			acked++
		}
		if member != n.self && n.absence.unconfirmed.has(member) {
			unconfirmed++
		}
		n.checkMember(member, r)
	}
	assertCount(known, n.table.Len(), "members")
	assertCount(otherVersions, n.otherVersions, "members with other versions")
	assertCount(acked, n.acks.live, "live members that have acked")
	assertCount(unconfirmed, n.absence.unconfirmedCount, "unconfirmed members")
	assert(count == n.table.count, "members by status: %v, counted as %v", count, n.table.count)
	assert(sum == n.table.sum, "sum %x, counted as %x", sum, n.table.sum)
	assert(known <= n.cfg.MembersMax, "%d members exceed the limit", known)
}

func (n *Node) checkMember(member uint32, r record) {
	info := n.names.info(r.info())
	m, ok := n.names.find(info.Name)
	assert(ok && m == member, "%q is member %d in the interner, %d in the table", info.Name, m, member)
	assert(info.Versions.Valid(), "%q has no versions", info.Name)
	_, suspect := n.suspicions.byMember[member]
	assert(suspect == (r.status() == Suspect), "%q is %s, suspicion: %v", info.Name, r.status(), suspect)
	_, departed := n.departed.since[member]
	assert(departed == (r.status() >= Dead), "%q is %s, departed: %v", info.Name, r.status(), departed)
}

func assertCount(is, counted int, what string) {
	assert(is == counted, "%d %s, counted as %d", is, what, counted)
}

func assert(ok bool, format string, args ...any) {
	if !ok {
		panic("swim: broken invariant: " + fmt.Sprintf(format, args...))
	}
}
