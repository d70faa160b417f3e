package agent

import (
	"context"
	"errors"
	"fmt"

	"serf/agent/internal/health"
	"serf/agent/internal/views"
)

// View returns an immutable snapshot of the cluster as seen by this member.
func (a *Agent) View() *View { return a.views.Latest() }

// Changed waits for the view after since and returns it. To follow all changes, start with since =
// nil, which returns the current view, and pass each result to the next call:
//
//	var view *agent.View
//	for ctx.Err() == nil {
//		view, err = a.Changed(ctx, view)
//		...
//	}
//
// There is a new view within a millisecond of each change. The agent keeps the latest 256, or fewer
// in clusters of more than 256 members. A remembered member counts as 14, so an agent with
// thousands may keep only one view. A reader that falls further behind misses the oldest ones.
// Changed returns a view that is waiting even if ctx has ended. It returns [ErrClosed] after the
// last view of an agent that has stopped.
func (a *Agent) Changed(ctx context.Context, since *View) (*View, error) {
	if since == nil {
		return a.View(), nil
	}
	for {
		stopped := a.hasStopped() // before looking for a view: the last one is published earlier
		v, changed := a.views.After(since)
		switch {
		case v != nil:
			return v, nil
		case stopped:
			return nil, ErrClosed
		}
		select {
		case <-changed:
		case <-a.stopped:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (a *Agent) hasStopped() bool {
	select {
	case <-a.stopped:
		return true
	default:
		return false
	}
}

// ViewQuality tells whether a member that is absent from a [View], or failed in it, is really gone.
type ViewQuality uint8

// Qualities of a view. All except ViewJoined are doubtful.
const (
	// ViewJoined: the agent is in contact with its cluster, or is its only member.
	ViewJoined ViewQuality = health.Joined
	// ViewJoining: the agent expects other members, and has not got the member list of one yet.
	ViewJoining ViewQuality = health.Joining
	// ViewRejected: like ViewJoining, and a peer has rejected a join, for example because of its
	// encryption key.
	ViewRejected ViewQuality = health.Rejected
	// ViewIsolated: members have failed while no other member was in contact. The fault may be that
	// of this agent or its network. Failures with [CauseStopped] do not count.
	ViewIsolated ViewQuality = health.Isolated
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

// RatedView returns the current view and how far it can be trusted. The quality can change without
// a new view. A program that keeps a list therefore passes the field View of the result to
// [Agent.Changed] with a timeout, such as one second.
func (a *Agent) RatedView() RatedView {
	r := a.rater.Latest()
	return RatedView{r.View, ViewQuality(r.Quality), r.Missing}
}

// isJoining reports whether the agent still waits for its first join.
func (a *Agent) isJoining() bool {
	q := a.RatedView().Quality
	return q == ViewJoining || q == ViewRejected
}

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
		return errors.New("rejected: a join address rejected this agent; run serf doctor")
	case v.Quality != ViewIsolated, n > 0 && len(v.Missing) == 1 && !views.HasPeer(v.View):
		return nil
	}
	return fmt.Errorf("isolated: this agent has lost contact with its cluster (missing members: %d); "+
		"run serf doctor", len(v.Missing))
}
