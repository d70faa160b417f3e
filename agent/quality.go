package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"serf/eventbus"
	"serf/membership"
	"serf/swim"
)

// ViewQuality tells whether a member that is absent from a [View], or failed in it, is really gone.
type ViewQuality uint8

// Qualities of a view. All except ViewJoined are doubtful.
const (
	// ViewJoined: the agent is in contact with its cluster, or is its only member.
	ViewJoined ViewQuality = iota
	// ViewJoining: the agent expects other members, and has not reached one since its start.
	ViewJoining
	// ViewRejected: like ViewJoining, and a peer has rejected a join, for example because of its
	// encryption key.
	ViewRejected
	// ViewIsolated: members have failed while no other member was in contact. The fault may be that
	// of this agent or its network. Failures with [CauseStopped] do not count.
	ViewIsolated
)

// String returns "joined", "joining", "rejected" or "isolated".
func (q ViewQuality) String() string {
	if names := [...]string{"joined", "joining", "rejected", "isolated"}; int(q) < len(names) {
		return names[q]
	}
	return "unknown"
}

// RatedView is a view with its quality. It must not be modified.
type RatedView struct {
	*View
	Quality ViewQuality
	// Missing are the sorted names of members that may be alive although the view does not say so.
	// They are those of the snapshot before the first join, and those that failed in an isolation.
	// [Agent.ForceLeave] removes a name.
	Missing []string
}

// RatedView returns the current view and how far it can be trusted.
func (a *Agent) RatedView() RatedView { return *a.rater.latest.Load() }

// Doubt returns nil if a program can act on a list of n members from this view, and otherwise the
// reason. The reason contains no names or addresses; v.Missing has the names.
//
// In a cluster of two, the survivor cannot tell a failure from an isolation. It must still serve
// its own services, so only its empty lists are doubtful.
func (v RatedView) Doubt(n int) error {
	switch {
	case v.Quality == ViewJoining && len(v.Missing) == 0:
		return errors.New("joining: no other member has responded yet")
	case v.Quality == ViewJoining:
		return fmt.Errorf("joining: no other member has responded yet (missing members: %d); "+
			"run serf doctor", len(v.Missing))
	case v.Quality == ViewRejected:
		return errors.New("rejected: a join address has rejected this agent; run serf doctor")
	case v.Quality != ViewIsolated, n > 0 && len(v.Missing) == 1 && !hasPeer(v.View):
		return nil
	}
	return fmt.Errorf("isolated: this agent has lost contact with its cluster (missing members: %d); "+
		"run serf doctor", len(v.Missing))
}

const (
	// silenceProbes is the number of probe intervals without any message after which a failure
	// starts an isolation. It is shorter than the shortest suspicion. Waiting until all members
	// have failed would take minutes, since an isolated agent probes slowly.
	silenceProbes = 3
	// settleProbes is the number of probe intervals that missing members get to refute their
	// failure after the contact has returned.
	settleProbes = 5
)

// rater derives the quality of views from contacts, joins and failures.
type rater struct {
	latest        atomic.Pointer[RatedView]
	probeInterval time.Duration
	lastFailure   func(member string) (Failure, bool)

	// Only the event loop uses these fields.
	lastContact time.Time // of any peer
	returned    time.Time // first contact after the last silence

	mu       sync.Mutex
	seeds    []string // those that may lead to other members
	expected bool     // Config.ExpectPeers
}

// open sets what the agent expects at its start.
func (r *rater) open(cfg *Config, lastFailure func(member string) (Failure, bool)) {
	r.probeInterval, r.lastFailure = cfg.Cluster.Swim.ProbeInterval, lastFailure
	r.seeds, r.expected = slices.Clone(cfg.Seeds), cfg.ExpectPeers
	var missing []string
	if snapshot := cfg.Cluster.Recovered; snapshot != nil {
		for _, m := range slices.Concat(snapshot.Alive, snapshot.Failed) {
			if m.Name != "" && m.Name != cfg.Cluster.Swim.Name {
				missing = append(missing, m.Name)
			}
		}
		slices.Sort(missing)
	}
	r.store(RatedView{Quality: ViewJoining, Missing: slices.Compact(missing)})
}

// store publishes v. A doubt ends when nothing is left to wait for.
func (r *rater) store(v RatedView) {
	if len(v.Missing) == 0 && (v.Quality == ViewIsolated || len(r.seeds) == 0 && !r.expected) {
		v.Quality = ViewJoined
	}
	r.latest.Store(&v)
}

func (r *rater) isSilent(now time.Time) bool {
	return now.Sub(r.lastContact) >= silenceProbes*r.probeInterval
}

// noteContact is called for each message that a peer has sent.
func (r *rater) noteContact(now time.Time) {
	if r.isSilent(now) {
		r.returned = now
	}
	r.lastContact = now
}

// rate publishes view with its quality. The event loop calls it after each iteration.
func (r *rater) rate(now time.Time, view *View) {
	r.mu.Lock()
	defer r.mu.Unlock()
	old := *r.latest.Load()
	v := RatedView{view, old.Quality, old.Missing}
	if view != old.View {
		v.Quality, v.Missing = r.afterChange(now, old, view)
	}
	settled := r.lastContact.Sub(r.returned) >= settleProbes*r.probeInterval
	if v.Quality == ViewIsolated && settled && !r.isSilent(now) && hasPeer(view) {
		v.Missing = nil
	} else if view == old.View {
		return
	}
	r.store(v)
}

// afterChange returns the rating of view, which follows old.
func (r *rater) afterChange(now time.Time, old RatedView, view *View) (ViewQuality, []string) {
	alone := !hasPeer(view)
	if old.Quality == ViewJoining || old.Quality == ViewRejected {
		if alone {
			return old.Quality, old.Missing
		}
		return ViewJoined, nil
	}
	// A member that was reaped is still missing: time does not prove that it is gone.
	missing := slices.DeleteFunc(slices.Clone(old.Missing), func(name string) bool {
		m := findMember(view, name)
		return m != nil && m.Status != eventbus.StatusFailed
	})
	if !alone && len(missing) == 1 && len(old.Missing) == 1 && !hasPeer(old.View) {
		missing = nil // the survivor of two has a new peer
	}
	if alone || r.isSilent(now) {
		missing = append(missing, slices.DeleteFunc(newlyFailed(old.View, view), r.hasStopped)...)
		slices.Sort(missing)
	}
	return ViewIsolated, missing // store corrects it if no member is missing
}

// hasStopped reports whether the host of a failed member has shown that no agent runs there.
func (r *rater) hasStopped(member string) bool {
	f, _ := r.lastFailure(member)
	return f.Cause == CauseStopped
}

// ratedJoin is like join, and passes the result to the rater.
func (a *Agent) ratedJoin(ctx context.Context, addrs []string, replay bool) (n int, failures []error, err error) {
	n, failures, err = a.join(ctx, addrs, replay)
	if n > 0 { // join omits the failures of lists then
		addrs = slices.DeleteFunc(slices.Clone(addrs), func(addr string) bool { return a.joins.lists[addr] != nil })
	}
	if err == nil {
		a.rater.noteJoin(addrs, failures)
		a.incidents.noteJoin(failures)
	}
	return n, failures, err
}

// noteJoin is called with the failures of each join. Seeds that were joined without a failure, and
// without finding a peer, lead only to this agent.
func (r *rater) noteJoin(addrs []string, failures []error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	v := *r.latest.Load()
	if v.Quality != ViewJoining && v.Quality != ViewRejected {
		return
	}
	if len(failures) == 0 {
		r.seeds = slices.DeleteFunc(r.seeds, func(seed string) bool { return slices.Contains(addrs, seed) })
	}
	if slices.ContainsFunc(failures, isRejection) {
		v.Quality = ViewRejected
	}
	r.store(v)
}

// isRejection reports whether a join failed with err although a peer has accepted the connection.
func isRejection(err error) bool {
	return isWrongKey(err) || errors.Is(err, swim.ErrRemote) || isOtherProtocol(err)
}

// noteGone is called when the operator has declared that a member is gone.
func (r *rater) noteGone(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	v := *r.latest.Load()
	if i, found := slices.BinarySearch(v.Missing, name); found {
		v.Missing = slices.Delete(slices.Clone(v.Missing), i, i+1)
		r.store(v)
	}
}

// hasPeer reports whether another member is alive or leaving.
func hasPeer(view *View) bool {
	return slices.ContainsFunc(view.Members, func(m *membership.Member) bool {
		return isPresent(m) && m.Name != view.Local.Name
	})
}

func isPresent(m *membership.Member) bool {
	return m != nil && (m.Status == eventbus.StatusAlive || m.Status == eventbus.StatusLeaving)
}

// newlyFailed returns the names of the members that are present in old and failed in view.
func newlyFailed(old, view *View) (names []string) {
	if old == nil {
		return nil
	}
	for _, m := range view.Members {
		if m.Status == eventbus.StatusFailed && isPresent(findMember(old, m.Name)) {
			names = append(names, m.Name)
		}
	}
	return names
}

// findMember returns the member with a name, or nil.
func findMember(view *View, name string) *membership.Member {
	i, found := slices.BinarySearchFunc(view.Members, name, func(m *membership.Member, name string) int {
		return strings.Compare(m.Name, name)
	})
	if !found {
		return nil
	}
	return view.Members[i]
}
