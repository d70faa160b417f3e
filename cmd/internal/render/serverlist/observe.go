package serverlist

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"serf/agent/shared/servicetag"
)

// This file brings the entries of a list up to date with a view. It does not decide which servers
// are listed.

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
		// This precedes observeAbsence, which can set e.Left.
		hasGoneUnseen := isAbsent && !e.Left && e.connection != v.Connection
		if isAbsent {
			l.observeAbsence(now, v, e)
		}
		var reason string
		// The two reasons that may mean a lock-out come first, because only they make remove take
		// the server out of l.Last.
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
	return append(ignored, l.removeLockedOutOfLast(now, v, status)...)
}

// removeLockedOutOfLast removes the locked-out servers that are only in l.Last. Suppose that an
// operator deletes the port tag of the only server, and then locks it out. It has no entry by then.
func (l *List) removeLockedOutOfLast(now time.Time, v View, status map[string]string) (removed []Change) {
	maps.DeleteFunc(l.AliveAfter, func(_ string, switchedAt time.Time) bool { return now.Sub(switchedAt) >= ForgetAfter })
	if !v.isNearSwitch(now) {
		return nil
	}
	if l.AliveAfter == nil {
		l.AliveAfter = map[string]time.Time{}
	}
	for _, s := range l.Last {
		m := Member{Name: s.Name, Status: status[s.Name]}
		if m.isAlive() {
			l.AliveAfter[s.Name] = v.KeySwitchedAt
		}
		if l.Known[s.Name] != nil {
			continue
		}
		isPruned := m.Status == "" && !v.WithoutTags[s.Name]
		// A trusted host that restarts its agent after the switch has left, too.
		hasLeftBefore := m.Status == "left" && !l.AliveAfter[s.Name].Equal(v.KeySwitchedAt)
		if isPruned || hasLeftBefore || v.isLockingOut(now, m) {
			l.remove(s.Name, reasonLockedOut)
			removed = append(removed, Change{Server: s, Reason: reasonLockedOut})
		}
	}
	return removed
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
	e := l.Known[m.Name]
	server := Server{m.Name, addr, m.Tags}
	isCurrent := m.isAlive() && v.Trusted
	hasService := c == up || addr.Port() != 0
	// A lock-out precedes the other reasons, because only it takes the server out of l.Last. In the
	// case !hasService, and in the last one, e is not nil.
	switch {
	case e == nil && !hasService:
		// Most members do not offer the service, and the log must not name each of them.
		return server, ""
	case v.isLockingOut(now, m), e != nil && v.hasLeftBeforeSwitch(m, e.Seen):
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

	l.updateEntry(now, v, m, e)
	return server, ""
}

// updateEntry applies to e what the view says about its member m.
func (l *List) updateEntry(now time.Time, v View, m Member, e *entry) {
	c, addr := claimOf(m, l.Service)
	doubt := l.doubtAboutClaim(v, m, c)
	isCurrent := m.isAlive() && v.Trusted
	isConfirmed := isCurrent && doubt == ""
	// This compares with the previous view, so it precedes all changes of e.
	hasChanged := c != e.Claim || addr != e.Addr
	if isConfirmed || hasChanged {
		// Otherwise the claim is an old one, and must not undo the results of later checks.
		e.believe(c)
	}
	if hasChanged {
		// The early result may be from another address, or from before a deploy.
		e.forgetEarly()
	}
	e.Server = Server{m.Name, addr, m.Tags}
	e.Gossip = m.Addr
	e.connection = v.Connection
	e.doubt = doubt
	e.isSuspect = m.isAlive() && m.Suspect
	if m.hasFailed() {
		// This follows believe, which would undo it.
		e.recordEarly(now)
	}
	// A restarted agent can show a member as failed that has left.
	e.Left = m.hasLeft() || (e.Left && !m.isAlive())
	if isCurrent || doubt == "" {
		e.Seen = now
		e.Needed = now
	}
	if l.Unchecked && (v.Trusted || m.isAlive()) {
		// Without a check, the status decides. A failure in a doubtful view may only be a cut.
		e.Passes = m.isAlive() && c == up
	}
}

// doubtAboutClaim returns why the claim c of m may be outdated, or "" if it is current.
func (l *List) doubtAboutClaim(v View, m Member, c claim) string {
	isLocal := m.Name == v.Self
	mayBeCutOff := v.Unanswered && !isLocal
	switch {
	case isLocal && m.isAlive() && c != up:
		// The local member's own drain or outage is certain even during a cut.
		return ""
	case !m.isAlive() || !v.Trusted:
		return doubtAbout(m)
	case mayBeCutOff && c == up && !l.Unchecked:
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
	// An agent that has not rejoined yet may have received the leave of a restart, but not the
	// return.
	isRemoved := v.Removed[e.Name] && v.Trusted
	wasPruned := (hasDisappeared || isRemoved) && !mayBeCutOff
	switch {
	case e.Left || wasPruned:
		e.Left = true
		e.doubt = "the member has left or was pruned"
	case len(v.Members) == 0:
		e.doubt = "the local agent is not responding"
	default:
		e.doubt = "the member is not in the agent's list"
	}
	if l.Unchecked && v.Trusted && !v.mayBeJoining(now, e.Seen) {
		// The agent has joined without finding the member, and no check could keep it.
		e.Passes = false
	}
}
