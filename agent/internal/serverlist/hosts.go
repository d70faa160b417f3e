package serverlist

import (
	"maps"
	"slices"
	"time"
)

// Hosts has the members that are alive or failed. A hosts file or a monitoring system should keep
// a host that is sick. The zero value is ready for use.
type Hosts struct {
	// Ready reports that there has been a trusted view.
	Ready bool
	Known map[string]host
}

type host struct {
	Server
	Seen       time.Time // when a view last had the member
	connection int       // of that view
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
	if h.Known == nil {
		h.Known = map[string]host{}
	}
	objections := make(map[string]string, len(v.Members))
	for _, m := range v.Members {
		objections[m.Name] = objectionTo(m)
		if objections[m.Name] != "" {
			continue
		}
		server := Server{m.Name, m.Addr, m.Tags}
		if h.Known[m.Name].Addr != m.Addr {
			result.Changes = append(result.Changes, Change{server, true, "it is a member"})
		}
		h.Known[m.Name] = host{server, now, v.Connection}
	}
	for _, name := range slices.Sorted(maps.Keys(h.Known)) {
		known := h.Known[name]
		objection, isInView := objections[name]
		mayReturn := known.connection != v.Connection && v.mayBeJoining(now, known.Seen)
		if !isInView && !mayReturn {
			objection = "it is no longer a member"
		}
		if objection == "" || !v.Trusted {
			result.Listed = append(result.Listed, known.Server)
			continue
		}
		delete(h.Known, name)
		result.Changes = append(result.Changes, Change{known.Server, false, objection})
	}
	return result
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
