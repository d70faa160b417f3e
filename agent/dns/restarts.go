package dns

import (
	"maps"
	"net/netip"
	"time"

	"serf/agent"
	"serf/eventbus"
	"serf/membership"
)

// observeInterval is how often a server looks for members that have left. Without that, the time of
// a leave would be that of the next request, which may come hours later.
const observeInterval = time.Second

// restarts tracks the members that have left so recently that their agents may only be restarting.
// Their hosts keep running meanwhile, and must keep their names.
type restarts struct {
	last   *agent.View
	leftAt map[string]time.Time
}

// observe applies a view, and reports whether a member has stopped counting as restarting only
// because of the time.
func (r *restarts) observe(now time.Time, view *agent.View) (hasExpired bool) {
	before := len(r.leftAt)
	maps.DeleteFunc(r.leftAt, func(_ string, at time.Time) bool { return now.Sub(at) >= membership.RestartWithin })
	hasExpired = len(r.leftAt) < before
	if r.last != nil && view.Generation > r.last.Generation {
		r.compare(now, view)
	}
	r.last = view
	return hasExpired
}

func (r *restarts) compare(now time.Time, view *agent.View) {
	leftAt := make(map[string]time.Time)
	for _, m := range view.Members {
		if m.Status != eventbus.StatusLeft {
			continue
		}
		// A failed member that leaves was forced to, and is not restarting.
		switch old := membership.FindMember(r.last, m.Name); {
		case old == nil, old.Status == eventbus.StatusFailed:
		case old.Status != eventbus.StatusLeft:
			leftAt[m.Name] = now
		case !r.leftAt[m.Name].IsZero():
			leftAt[m.Name] = r.leftAt[m.Name]
		}
	}
	r.leftAt = leftAt
}

// addTo adds the names of these members to the index of the last view, unless an alive member has
// the address of one.
func (r *restarts) addTo(x *index) {
	if len(r.leftAt) == 0 {
		return
	}
	isTaken := make(map[netip.Addr]bool, len(x.alive))
	for _, m := range x.alive {
		isTaken[m.Addr.Addr()] = true
	}
	for _, m := range r.last.Members {
		if _, isRestarting := r.leftAt[m.Name]; isRestarting && !isTaken[m.Addr.Addr()] {
			x.addName(m)
		}
	}
}

// observeRestarts runs until the server is closed.
func (s *Server) observeRestarts() {
	ticker := time.NewTicker(observeInterval)
	defer ticker.Stop()
	for {
		s.mu.Lock()
		s.observe(time.Now(), s.cfg.RatedView())
		s.mu.Unlock()
		select {
		case <-ticker.C:
		case <-s.closed.Done():
			return
		}
	}
}

// observe passes a view to s.restarts. The caller holds mu.
func (s *Server) observe(now time.Time, view agent.RatedView) {
	hasExpired := s.restarts.observe(now, view.View)
	if hasExpired {
		s.index = nil
	}
}
