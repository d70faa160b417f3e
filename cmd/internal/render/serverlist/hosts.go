package serverlist

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"serf/membership"
)

// Hosts has the members that are alive, failed or restarting. A hosts file or a monitoring system
// should keep a host that is sick. The zero value is ready for use.
type Hosts struct {
	// Ready reports that there has been a trusted view.
	Ready bool
	Known map[string]host
	// Self is the name of the local member in the last view that had one.
	Self string `json:",omitempty"`

	updatedAt time.Time
}

type host struct {
	Server
	Seen       time.Time // when a view last had the member
	connection int       // of that view
	FailedAt   time.Time `json:",omitzero"` // when a view first showed its present failure
	// IsDoubted reports that only doubtful views have shown that failure. To an agent that is cut
	// off, all other members seem to fail.
	IsDoubted bool `json:",omitempty"`
}

// Failed returns the names of the hosts whose present failure a trusted view has shown. A member
// that has left is not among them, because it may be restarting.
func (h *Hosts) Failed() map[string]bool {
	failed := map[string]bool{}
	for name, known := range h.Known { //order-free: fills a set
		if !known.FailedAt.IsZero() && !known.IsDoubted {
			failed[name] = true
		}
	}
	return failed
}

// Valid reports whether decoded hosts can be used.
func (h *Hosts) Valid() bool {
	for name, known := range h.Known { //order-free: only tests
		if known.Name != name || !isUsable(known.Addr) {
			return false
		}
	}
	return true
}

// Update applies a view. Only a trusted view removes members.
func (h *Hosts) Update(now time.Time, v View) (result Result) {
	h.Ready = h.Ready || v.Trusted
	h.Self = cmp.Or(v.Self, h.Self)
	if h.Known == nil {
		h.Known = map[string]host{}
	}
	index := indexOf(v)
	for _, m := range v.Members {
		if objectionTo(m) == "" {
			result.Changes = append(result.Changes, h.observe(now, v, m)...)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(h.Known)) {
		known := h.Known[name]
		if v.WithoutTags[name] {
			m := Member{Name: name, Addr: known.Addr, Status: "failed", Tags: known.Tags}
			result.Changes = append(result.Changes, h.observe(now, v, m)...)
			result.Listed = append(result.Listed, known.Server)
			continue
		}
		reason := index.reasonToRemove(now, known)
		if reason == "" || !v.Trusted {
			result.Listed = append(result.Listed, known.Server)
			continue
		}
		delete(h.Known, name)
		result.Changes = append(result.Changes, Change{known.Server, false, reason})
	}
	if len(result.Changes) == 0 && now.After(h.updatedAt) {
		result.SteadyFor = h.steadyFor(now)
	}
	h.updatedAt = now
	return result
}

// observe updates the host of m, and returns the change if there is one.
func (h *Hosts) observe(now time.Time, v View, m Member) []Change {
	old := h.Known[m.Name]
	next := host{Server: Server{m.Name, m.Addr, m.Tags}, Seen: now, connection: v.Connection}
	reason := "the member is alive"
	if !m.isAlive() {
		reason = "the member has failed, but stays listed until it is pruned"
		next.FailedAt = cmp.Or(old.FailedAt, now)
		next.IsDoubted = !v.Trusted && (old.FailedAt.IsZero() || old.IsDoubted)
	}
	h.Known[m.Name] = next
	if old.Addr == next.Addr && old.FailedAt.Equal(next.FailedAt) {
		return nil
	}
	return []Change{{next.Server, true, reason}}
}

// indexedView is a View whose members can be looked up.
type indexedView struct {
	View
	byName    map[string]*Member
	occupied  map[netip.AddrPort]bool // by a member in any status
	isAliveAt map[netip.Addr]bool
}

func indexOf(v View) indexedView {
	index := indexedView{
		View:      v,
		byName:    make(map[string]*Member, len(v.Members)),
		occupied:  make(map[netip.AddrPort]bool, len(v.Members)),
		isAliveAt: make(map[netip.Addr]bool, len(v.Members)),
	}
	for i, m := range v.Members {
		index.byName[m.Name] = &v.Members[i]
		index.occupied[m.Addr] = true
		if m.isAlive() {
			index.isAliveAt[m.Addr.Addr()] = true
		}
	}
	return index
}

// reasonToRemove returns why a known host must go, or "" if it stays.
func (v indexedView) reasonToRemove(now time.Time, known host) string {
	m := v.byName[known.Name]
	switch {
	case m == nil:
		return v.reasonForAbsence(now, known)
	case v.isLockingOut(now, *m), v.hasLeftBeforeSwitch(*m, known.Seen):
		return reasonLockedOut
	case m.hasLeft() && !m.Excluded && !m.WasForced && v.mayRestart(now, known):
		// A rolling restart of the agents must not change the file.
		return ""
	}
	return objectionTo(*m)
}

// reasonForAbsence is reasonToRemove for a host that is not among the members.
func (v indexedView) reasonForAbsence(now time.Time, known host) string {
	hasDisappeared := known.connection == v.Connection
	isPrunedUnseen := v.Removed[known.Name] || v.provesPrune(now, known.Name, known.Seen)
	isPruned := hasDisappeared || isPrunedUnseen
	// If no agent has kept its list of members, that must not end the alerts about a dead host.
	isStillFailed := now.Sub(known.FailedAt) < ReserveAfter && !v.occupied[known.Addr]
	mayReturn := isStillFailed || v.mayRestart(now, known) || v.mayBeJoining(now, known.Seen)
	if mayReturn && !isPruned {
		return ""
	}
	return "it is no longer a member"
}

// mayRestart reports whether a host that is not alive may only be restarting its agent. A member
// that leaves after a failure was forced to.
func (v indexedView) mayRestart(now time.Time, known host) bool {
	isRecent := now.Sub(known.Seen) < membership.RestartWithin
	return known.FailedAt.IsZero() && isRecent && !v.isAliveAt[known.Addr.Addr()]
}

// objectionTo returns why m is not one of the hosts, or "".
func objectionTo(m Member) string {
	switch {
	case m.Excluded:
		return "it does not match -tag"
	case m.hasLeft():
		return "the member has left"
	case !isUsable(m.Addr):
		return "its address is invalid"
	}
	return ""
}
