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
	h.Ready, h.Self = h.Ready || v.Trusted, cmp.Or(v.Self, h.Self)
	if h.Known == nil {
		h.Known = map[string]host{}
	}
	objections := make(map[string]string, len(v.Members))
	occupied := make(map[netip.AddrPort]bool, len(v.Members))
	isAliveAt, isForced := make(map[netip.Addr]bool, len(v.Members)), map[string]bool{}
	hasLeft := map[string]bool{}
	for _, m := range v.Members {
		occupied[m.Addr] = true
		if m.isAlive() {
			isAliveAt[m.Addr.Addr()] = true
		} else if m.hasLeft() && !m.Excluded {
			hasLeft[m.Name], isForced[m.Name] = true, m.WasForced
		}
		objections[m.Name] = objectionTo(m)
		if objections[m.Name] == "" {
			result.Changes = append(result.Changes, h.observe(now, v, m)...)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(h.Known)) {
		known := h.Known[name]
		objection, isInView := objections[name]
		wasPruned := known.connection == v.Connection
		// An agent without a snapshot forgets failed members when it restarts. That must not end
		// alerts about a dead host, or take the name of a host that is only cut off.
		isStillFailed := now.Sub(known.FailedAt) < ReserveAfter && !occupied[known.Addr]
		// A failed member that leaves was forced to, and is not restarting.
		hasFailed := !known.FailedAt.IsZero() || isForced[name]
		mayRestart := !hasFailed && now.Sub(known.Seen) < membership.RestartWithin && !isAliveAt[known.Addr.Addr()]
		mayBeForgotten := !v.Removed[name] && (isStillFailed || v.mayBeJoining(now, known.Seen))
		mayReturn := !wasPruned && (mayRestart || mayBeForgotten)
		if !isInView && !mayReturn {
			objection = "it is no longer a member"
		}
		if objection == "" || (mayRestart && hasLeft[name]) || !v.Trusted {
			result.Listed = append(result.Listed, known.Server)
			continue
		}
		delete(h.Known, name)
		result.Changes = append(result.Changes, Change{known.Server, false, objection})
	}
	if len(result.Changes) == 0 && now.After(h.updatedAt) {
		result.SteadyFor = h.steadyFor(now)
	}
	h.updatedAt = now
	return result
}

// observe updates the host of m, and returns the change if there is one.
func (h *Hosts) observe(now time.Time, v View, m Member) []Change {
	old, reason := h.Known[m.Name], "it is a member"
	next := host{Server: Server{m.Name, m.Addr, m.Tags}, Seen: now, connection: v.Connection}
	if !m.isAlive() {
		next.FailedAt, reason = cmp.Or(old.FailedAt, now), "it is a failed member"
		next.IsDoubted = !v.Trusted && (old.FailedAt.IsZero() || old.IsDoubted)
	}
	h.Known[m.Name] = next
	if old.Addr == next.Addr && old.FailedAt.Equal(next.FailedAt) {
		return nil
	}
	return []Change{{next.Server, true, reason}}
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
