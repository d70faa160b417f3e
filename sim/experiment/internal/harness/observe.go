package harness

import (
	"slices"

	"serf/eventbus"
	"serf/membership"
	"serf/sim"
	"serf/swim"
)

// MemberEvent returns the change of a member table that an effect reports, and the index of the
// host that it concerns. It returns NoEvent for other effects. Applications get the event later,
// after coalescing.
func MemberEvent(w *sim.World, e *membership.Effect) (what eventbus.EventType, about int) {
	if e.Kind != membership.EffectNotice || e.Notice.Kind != membership.NoticeMember {
		return eventbus.NoEvent, -1
	}
	return e.Notice.Type, w.Index(e.Notice.Member.Name)
}

// DeliversFailure reports whether an effect delivers a member-failed event about a host to
// applications.
func DeliversFailure(w *sim.World, e *membership.Effect, host int) bool {
	if e.Kind != membership.EffectEvent || e.Event.Type != eventbus.MemberFailed {
		return false
	}
	return slices.ContainsFunc(e.Event.Members, func(m *eventbus.Member) bool { return w.Index(m.Name) == host })
}

// UserEvent returns the name of the user event that an effect delivers to applications. It returns
// an empty string if the effect is not a user event.
func UserEvent(e *membership.Effect) string {
	if e.Kind != membership.EffectEvent || e.Event.Type != eventbus.User {
		return ""
	}
	return e.Event.Name
}

// ProbeFailed reports whether an effect is the notice of a failed probe.
func ProbeFailed(e *membership.Effect) bool {
	return e.Kind == membership.EffectNotice && e.Notice.Kind == membership.NoticeSwim && e.Notice.Swim.Kind == swim.EventProbeFailed
}
