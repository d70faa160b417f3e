package serverlist

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"serf/cmd/internal/daemon/check/attempt"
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
	// AliveAfter has the switch of keys after which each server in Last was seen alive, until
	// ForgetAfter has passed since that switch.
	AliveAfter map[string]time.Time `json:",omitempty"`

	// listedAt is when the rule last listed any server.
	listedAt time.Time
	// listed is what the rule listed in the last update. It is nil if that was nothing.
	listed []Server
	// outageAt is when the rule last listed no server, and several sick ones were kept.
	outageAt time.Time
	// awaited are those of them that have not returned. It is empty while outageAt is zero.
	awaited []Server
	// reported has the decisions of the last update, by name.
	reported map[string]Change
	// timed are the entries that have a stopwatch.
	timed []*entry
	pace  pace
	// usedAt is the last update that has set entry.usedAt. An entry with the same time was in Last
	// then.
	usedAt time.Time
	// updatedAt is the time of the last call of Update or Extend. No other time in the list is
	// later, except for stored ones and those of stopwatches.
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

// Record notes the result of a check of a server in [Result.Check]. It reports whether the next
// Update can have another result.
func (l *List) Record(now time.Time, name string, addr netip.AddrPort, r attempt.Result) bool {
	e := l.Known[name]
	if e == nil || e.Addr != addr || !e.wantsCheck() {
		// The server has moved or was announced again while the check ran.
		return false
	}
	e.early = r
	e.earlyAt = now
	if !e.needsCheck() {
		// The member is only suspect. Its host may be paused for as long as tolerated_pause allows.
		return false
	}
	return e.record(r)
}

// Update applies the rule to a view. It may be called again with the same view.
func (l *List) Update(now time.Time, v View) Result {
	l.Ready = l.Ready || v.Trusted
	previous := l.Last
	// The order matters. markBusy needs the new claims, but l.Last of the previous update. decide
	// needs isBusy, and fallback and await need the result of decide.
	ignored := l.observe(now, v)
	timed := l.markBusy(now)
	result, decisions := l.decide(now)
	result.Time = timed
	if len(result.Listed) > 0 {
		result.Awaited = l.await(now, result.Listed)
		l.listed = result.Listed
		l.listedAt = now
		l.Last = slices.Concat(result.Listed, result.Awaited)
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
	l.updatedAt = now // last, because isRepeated needs the time of the previous update
	l.check()
	return result
}

// samples returns the announced servers of listed. The local member comes last, because no firewall
// blocks a check of it. With a blocked check and a few lost packets, the list would shrink to that
// member without a warning.
func (l *List) samples(listed []Server, self string) []Server {
	var remote, local []Server
	for _, s := range listed {
		switch e := l.Known[s.Name]; {
		case l.Unchecked || e.doubt != "" || e.isBusy:
			// It must not be probed, or it is checked anyway and may really be down.
		case s.Name == self:
			local = append(local, s)
		default:
			remote = append(remote, s)
		}
	}
	return append(remote, local...)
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
			listed = false
			reason = "another member has the same address and port"
		}
		if listed {
			isListed[e.Addr] = true
			e.listedAt = now
			result.Listed = append(result.Listed, e.Server)
		}
		if !listed && e.Left && e.Passes {
			e.listedAt = time.Time{} // a retired server must not return if the others go down
		}
		decisions = append(decisions, Change{e.Server, listed, reason})
	}
	// This needs a second loop, because it depends on whether any server is listed.
	for i, d := range decisions {
		e := l.Known[d.Name]
		// After a long outage of all servers, each must have time to return, not only the first.
		if len(result.Listed) == 0 && e.needsCheck() {
			e.Needed = now
		}
		switch {
		case now.Sub(e.Needed) >= ForgetAfter:
			delete(l.Known, d.Name)
			decisions[i].Reason = "it has been off the list for 10 minutes, so it returns only when its agent announces it"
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
		case !isReserve && (e.Passes || e.isDrained()):
			others++
		}
	}
	return reserves > others
}

// judge reports whether e belongs in the list, and why. A busy server comes first, because its
// claim or its check would take it out. The rule for reserves comes last, and applies only to one
// that passes its check.
//
// The reason must stay the same while nothing changes, because each new text is a Change.
func (l *List) judge(now time.Time, e *entry, useReserves bool) (listed bool, reason string) {
	const mayBeBusy = "it may just be busy (no other server is clearly responding faster)"
	switch {
	case e.isBusy && e.Claim == down:
		return true, "announced as down, but " + mayBeBusy
	case e.isBusy:
		return true, e.doubt + ", and its check times out, but " + mayBeBusy
	case !e.needsCheck(), e.doubt == doubtUnanswered && e.Passes:
		// A few lost packets must not log a new reason for every server.
		return e.Claim == up, string(e.Claim)
	case l.Unchecked:
		return e.Passes && !e.Left, e.doubt + ", and the service has no check"
	case !e.isReserve(now) || !e.Passes:
		return e.Passes, e.doubt + "; " + e.verdict()
	}
	reason = e.doubt
	if !e.Left {
		reason = "its agent has not announced it for a day"
	}
	if !useReserves {
		return false, reason
	}
	return true, reason + ", but most working servers have no agent, which is probably a mistake; " + e.verdict()
}

// changes returns the decisions that differ from those of the last call, sorted by name.
func (l *List) changes(decisions []Change) (changes []Change) {
	for _, d := range decisions {
		old := l.reported[d.Name]
		isSame := old.Listed == d.Listed && old.Reason == d.Reason && old.Addr == d.Addr
		if !isSame {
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
