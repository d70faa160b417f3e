package harness

import (
	"serf/eventbus"
	"serf/membership"
	"serf/sim"
)

// MemberEvent returns the member event that an effect delivers to applications, and the index of
// the host that it concerns. It returns NoEvent if the effect is not a member event.
func MemberEvent(w *sim.World, e *membership.Effect) (what eventbus.EventType, about int) {
	if e.Kind != membership.EffectNotice || e.Notice.Kind != membership.NoticeMember {
		return eventbus.NoEvent, -1
	}
	return e.Notice.Type, w.Index(e.Notice.Member.Name)
}

// UserEvent returns the name of the user event that an effect delivers to applications. It returns
// an empty string if the effect is not a user event.
func UserEvent(e *membership.Effect) string {
	if e.Kind != membership.EffectEvent || e.Event.Type != eventbus.User {
		return ""
	}
	return e.Event.Name
}
