package serverlist

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"serf/agent/shared/servicetag"
)

// List has the servers of one service. Set Service before its first use.
type List struct {
	Service string `json:"-"`
	// Unchecked reports that the servers must not be probed.
	Unchecked bool `json:"-"`
	// IsTimed reports that the check waits for a response, and so shows how busy a server is.
	IsTimed bool `json:"-"`

	// Ready reports that there has been a trusted view. Until then, an empty list means nothing.
	Ready bool
	// Last is what a load balancer uses: the listed and awaited servers, or those that went out
	// last.
	Last  []Server
	Known map[string]*entry
	// WasEmptied reports that Last is empty because its servers were locked out.
	WasEmptied bool `json:",omitempty"`

	listedAt time.Time // when the rule last listed any server
	listed   []Server  // what it listed in the last update
	outageAt time.Time // when it last listed none, and several sick servers were kept
	awaited  []Server  // those of them that have not returned
	reported map[string]Change
	timed    []*entry // those with a stopwatch
	pace     pace
	usedAt   time.Time // see entry.usedAt

	updatedAt time.Time
}

// Valid reports whether a decoded list can be used.
func (l *List) Valid() bool {
	for name, e := range l.Known { //order-free: only tests
		if e == nil || e.Name != name || !isUsable(e.Addr) {
			return false
		}
	}
	return !slices.ContainsFunc(l.Last, func(s Server) bool { return !isUsable(s.Addr) })
}

// Record notes the result of a check of a server in [Result.Check]; failure is nil for a pass. It
// reports whether the next Update can have another result.
func (l *List) Record(now time.Time, name string, addr netip.AddrPort, failure error) bool {
	e := l.Known[name]
	if e == nil || e.Addr != addr || !e.wantsCheck() {
		// The server has moved or was announced again while the check ran.
		return false
	}
	e.early = attempt{now, failure}
	if !e.needsCheck() {
		// The member is only suspect. Its host may be paused for as long as tolerated_pause allows.
		return false
	}
	return e.record(failure)
}

// Update applies the rule to a view. It may be called again with the same view.
func (l *List) Update(now time.Time, v View) Result {
	l.Ready = l.Ready || v.Trusted
	previous := l.Last
	ignored := l.observe(now, v)
	timed := l.markBusy(now)
	result, decisions := l.decide(now)
	result.Time = timed
	if len(result.Listed) > 0 {
		result.Awaited = l.await(now, result.Listed)
		l.Last, l.listed, l.listedAt = slices.Concat(result.Listed, result.Awaited), result.Listed, now
		slices.SortFunc(l.Last, func(a, b Server) int { return strings.Compare(a.Name, b.Name) })
	} else {
		l.Last = l.fallback(now)
	}
	l.WasEmptied = l.WasEmptied && len(l.Last) == 0
	result.Samples = l.samples(result.Listed, v.Self)
	result.Changes = l.changes(append(decisions, ignored...))
	if l.isRepeated(now, previous, result) {
		result.SteadyFor = l.steadyFor(now)
	}
	l.updatedAt = now
	return result
}

// samples returns the announced servers of listed. The local member comes last, because no firewall
// blocks a check of it. With a blocked check and a few lost packets, the list would shrink to that
// member without a warning.
func (l *List) samples(listed []Server, self string) []Server {
	var remote, local []Server
	for _, s := range listed {
		switch {
		case l.Unchecked || l.Known[s.Name].doubt != "" || l.Known[s.Name].isBusy:
			// It must not be probed, or it is checked anyway and may really be down.
		case s.Name == self:
			local = append(local, s)
		default:
			remote = append(remote, s)
		}
	}
	return append(remote, local...)
}

// fallback returns the servers to use while the rule lists none. If a faulty check takes all of
// them down, they go one by one, and the last must not get all requests.
func (l *List) fallback(now time.Time) (sick []Server) {
	if l.listed != nil {
		// Awaited servers are no reason to drop one that has recovered and is only drained.
		l.Last, l.listed = l.listed, nil
	}
	last := make(map[string]bool, len(l.Last))
	for _, s := range l.Last {
		last[s.Name] = true
	}
	isLastSick, isTaken := false, map[netip.AddrPort]bool{}
	for _, name := range slices.Sorted(maps.Keys(l.Known)) {
		e := l.Known[name]
		isRecent := !e.listedAt.IsZero() && l.listedAt.Sub(e.listedAt) <= togetherWithin
		isKept := e.isSick() && (last[name] || isRecent)
		if isKept && !isTaken[e.Addr] {
			sick, isTaken[e.Addr] = append(sick, e.Server), true
			isLastSick = isLastSick || last[name]
		}
	}
	l.awaited = nil
	if !isLastSick {
		return l.Last // a last server that is only drained probably works, unlike the sick ones
	}
	// They are in use. Otherwise a long outage would end with one server: the one that is forgotten
	// last, or that passes its check for a moment.
	for _, s := range sick {
		e := l.Known[s.Name]
		e.listedAt, e.Needed = now, now
	}
	if len(sick) > 1 {
		l.outageAt, l.awaited = now, sick
	}
	return sick
}

// await returns the sick servers that stay in the list although others are listed again. When a
// shared database returns, the servers pass their checks seconds apart, and the first must not get
// all requests.
func (l *List) await(now time.Time, listed []Server) (awaited []Server) {
	if len(l.awaited) == 0 || now.Sub(l.outageAt) >= recoverWithin {
		l.awaited = nil
		return nil
	}
	isTaken := make(map[netip.AddrPort]bool, len(listed))
	for _, s := range listed {
		isTaken[s.Addr] = true
	}
	for _, s := range l.awaited {
		if e := l.Known[s.Name]; e != nil && e.isSick() && !e.Left && !isTaken[e.Addr] {
			awaited, isTaken[e.Addr] = append(awaited, e.Server), true
			e.listedAt = now
		}
	}
	l.awaited = awaited
	return awaited
}

// observe brings the entries up to date. It returns the servers that have no entry, with reasons.
func (l *List) observe(now time.Time, v View) (ignored []Change) {
	if l.Known == nil {
		l.Known = map[string]*entry{}
	}
	status := make(map[string]string, len(v.Members))
	occupied := make(map[netip.AddrPort]bool, len(v.Members))
	for _, m := range v.Members {
		status[m.Name] = m.Status
		if m.isAlive() {
			occupied[m.Addr] = true
		}
		server, reason := l.observeMember(now, v, m)
		if reason != "" {
			l.remove(m.Name, reason)
			ignored = append(ignored, Change{Server: server, Reason: reason})
		}
	}
	for name, e := range l.Known { //order-free: the changes are sorted later
		isAbsent := status[name] == ""
		hasGoneUnseen := isAbsent && !e.Left && e.connection != v.Connection
		if isAbsent {
			l.observeAbsence(now, v, e)
		}
		var reason string
		switch {
		case isAbsent && e.Left && v.isNearSwitch(e.Seen):
			// Its server passes the check, and as a reserve it could return at any time.
			reason = reasonLockedOut
		case hasGoneUnseen && v.provesPrune(now, name, e.Seen):
			// It may have been locked out, and this agent would then have missed the switch.
			reason = reasonPrunedUnseen
		case status[name] != "alive" && occupied[e.Gossip]:
			// A new host has got the address of a dead one. It might pass the check for another
			// site.
			reason = "another member has its address"
		default:
			continue
		}
		l.remove(name, reason)
		ignored = append(ignored, Change{Server: e.Server, Reason: reason})
	}
	return ignored
}

// remove deletes the entry of a server. If no other server works, the previous list is kept with
// that server, unless it is or may be locked out.
func (l *List) remove(name, reason string) {
	delete(l.Known, name)
	if reason != reasonLockedOut && reason != reasonPrunedUnseen {
		return
	}
	isRemoved := func(s Server) bool { return s.Name == name }
	rest := slices.DeleteFunc(slices.Clone(l.Last), isRemoved) // earlier results share l.Last
	if len(rest) == 0 && reason == reasonPrunedUnseen {
		return // the agent may only have joined another cluster by mistake
	}
	l.WasEmptied = l.WasEmptied || (len(rest) == 0 && len(l.Last) > 0)
	l.Last = rest
	l.listed = slices.DeleteFunc(slices.Clone(l.listed), isRemoved)
	if len(l.listed) == 0 {
		l.listed = nil // the awaited servers in Last are then the ones to keep
	}
}

// observeMember updates the entry of m, or returns the reason why this server must have none.
func (l *List) observeMember(now time.Time, v View, m Member) (_ Server, reason string) {
	c, addr := claimOf(m, l.Service)
	e, server := l.Known[m.Name], Server{m.Name, addr, m.Tags}
	isCurrent := m.isAlive() && v.Trusted
	hasService := c == up || addr.Port() != 0
	switch {
	case e == nil && !hasService:
		return server, ""
	case v.isLockingOut(now, m):
		return server, reasonLockedOut
	case !hasService:
		return e.Server, "it no longer has the tag " + servicetag.Name(l.Service).PortKey()
	case m.Excluded:
		return server, "it does not match -tag"
	case !isUsable(addr):
		key := servicetag.Name(l.Service).PortKey()
		return server, fmt.Sprintf("its address or its tag %s=%q is invalid", key, m.Tags[key])
	case e == nil && !isCurrent:
		// The member may have failed long ago, and any host may have its address by now.
		return server, doubtAbout(m) + ", and a server is added only when its agent announces it"
	case e == nil:
		e = new(entry)
		l.Known[m.Name] = e
	case e.Gossip != m.Addr && !isCurrent:
		// The old address is outdated, and no trusted view has confirmed the new one.
		return e.Server, "the member has a new address"
	}

	doubt := l.doubtAboutClaim(v, m, c)
	isConfirmed := isCurrent && doubt == ""
	hasChanged := c != e.Claim || addr != e.Addr
	if isConfirmed || hasChanged {
		e.believe(c)
	}
	if hasChanged {
		e.early = attempt{}
	}
	e.Server, e.Gossip, e.connection, e.doubt = server, m.Addr, v.Connection, doubt
	e.isSuspect = m.isAlive() && m.Suspect
	if m.hasFailed() {
		e.recordEarly(now)
	}
	e.Left = m.hasLeft() || (e.Left && !m.isAlive())
	if isCurrent || doubt == "" {
		e.Seen, e.Needed = now, now
	}
	if l.Unchecked && (v.Trusted || m.isAlive()) {
		// Without a check, the status decides. A failure in a doubtful view may only be a cut.
		e.Passes = m.isAlive() && c == up
	}
	return server, ""
}

// doubtAboutClaim returns why the claim c of m may be outdated, or "" if it is current.
func (l *List) doubtAboutClaim(v View, m Member, c claim) string {
	isLocal := m.Name == v.Self
	switch {
	case isLocal && m.isAlive() && c != up:
		// The local member's own drain or outage is certain even during a cut.
		return ""
	case !m.isAlive() || !v.Trusted:
		return doubtAbout(m)
	case v.Unanswered && c == up && !isLocal && !l.Unchecked:
		// A server that gets sick at the start of a cut cannot announce that. Without a check, it
		// would get requests for half a minute, until the agent reports it as failed.
		return doubtUnanswered
	}
	return ""
}

// doubtAbout returns the reason for a member that is not alive in a trusted view.
func doubtAbout(m Member) string {
	switch {
	case m.isAlive():
		return "the view is doubtful"
	case m.hasLeft():
		return "the member has left"
	}
	return doubtFailed
}

// observeAbsence updates an entry whose member is not in the view.
func (l *List) observeAbsence(now time.Time, v View, e *entry) {
	// An agent that is cut off for long reaps its members. Without a check they cannot be reserves,
	// and the list would shrink to the member that is reaped last.
	mayBeCutOff := l.Unchecked && !v.Trusted
	e.isSuspect = false
	hasDisappeared := v.Connection != 0 && e.connection == v.Connection
	// An agent that has not rejoined yet may have received the leave of a restart, but not the return.
	isRemoved := v.Removed[e.Name] && v.Trusted
	wasPruned := (hasDisappeared || isRemoved) && !mayBeCutOff
	switch {
	case e.Left || wasPruned:
		e.Left, e.doubt = true, "the member has left or was pruned"
	case len(v.Members) == 0:
		e.doubt = "the agent is not responding"
	default:
		e.doubt = "the member is not in the agent's list"
	}
	if l.Unchecked && v.Trusted && !v.mayBeJoining(now, e.Seen) {
		// The agent has joined without finding the member, and no check could keep it.
		e.Passes = false
	}
}

// decide returns the list, and the decision about each entry. It removes the entries that have not
// been needed for ForgetAfter.
func (l *List) decide(now time.Time) (result Result, decisions []Change) {
	useReserves := l.reservesOutnumber(now)
	isListed := make(map[netip.AddrPort]bool, len(l.Known))
	decisions = make([]Change, 0, len(l.Known))
	for _, name := range slices.Sorted(maps.Keys(l.Known)) {
		e := l.Known[name]
		listed, reason := l.judge(now, e, useReserves)
		if listed {
			e.Needed = now
		}
		if listed && isListed[e.Addr] {
			// Two agents on one host announce the same service, which must not get twice the
			// requests.
			listed, reason = false, "another member has the same address and port"
		}
		if listed {
			isListed[e.Addr], e.listedAt = true, now
			result.Listed = append(result.Listed, e.Server)
		}
		if !listed && e.Left && e.Passes {
			e.listedAt = time.Time{} // a retired server must not return if the others go down
		}
		decisions = append(decisions, Change{e.Server, listed, reason})
	}
	for i, d := range decisions {
		e := l.Known[d.Name]
		// After a long outage of all servers, each must have time to return, not only the first.
		if len(result.Listed) == 0 && e.needsCheck() {
			e.Needed = now
		}
		switch {
		case now.Sub(e.Needed) >= ForgetAfter:
			delete(l.Known, d.Name)
			decisions[i].Reason = "it has been out of the list for 10 minutes, so it returns only when its agent announces it"
		case e.wantsCheck() && !l.Unchecked:
			result.Check = append(result.Check, e.Server)
		}
	}
	return result, decisions
}

// reservesOutnumber reports whether most working servers are reserves. Then their agents were
// probably stopped by mistake, and the few others could not carry the load. Drained servers count
// among the others, because a deploy must not bring a retired server back.
func (l *List) reservesOutnumber(now time.Time) bool {
	reserves, others := 0, 0
	for _, e := range l.Known { //order-free: only counts
		switch isReserve := e.isReserve(now); {
		case isReserve && e.needsCheck() && e.Passes:
			reserves++
		case !isReserve && (e.Passes || e.Claim == drained || e.Claim == deploying):
			others++
		}
	}
	return reserves > others
}

// judge reports whether e belongs in the list, and why.
func (l *List) judge(now time.Time, e *entry, useReserves bool) (listed bool, reason string) {
	switch {
	case e.isBusy:
		return true, "announced as down, but no other server is known to be much faster"
	case !e.needsCheck(), e.doubt == doubtUnanswered && e.Passes:
		// A few lost packets must not log a new reason for every server.
		return e.Claim == up, string(e.Claim)
	case l.Unchecked:
		return e.Passes && !e.Left, e.doubt + ", and the service has no check"
	case !e.isReserve(now) || !e.Passes:
		return e.Passes, e.doubt + ", and " + e.verdict()
	}
	reason = e.doubt
	if !e.Left {
		reason = "its agent has not announced it for a day"
	}
	if !useReserves {
		return false, reason
	}
	return true, reason + ", but most working servers have no agent, which is probably a mistake"
}

// changes returns the decisions that differ from those of the last call, sorted by name.
func (l *List) changes(decisions []Change) (changes []Change) {
	for _, d := range decisions {
		old := l.reported[d.Name]
		if old.Listed != d.Listed || old.Reason != d.Reason || old.Addr != d.Addr {
			changes = append(changes, d)
		}
	}
	if len(changes) == 0 && len(decisions) == len(l.reported) {
		return nil
	}
	l.reported = make(map[string]Change, len(decisions))
	for _, d := range decisions {
		l.reported[d.Name] = d
	}
	slices.SortFunc(changes, func(a, b Change) int { return strings.Compare(a.Name, b.Name) })
	return changes
}
