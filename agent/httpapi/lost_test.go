package httpapi

import (
	"testing"

	"serf/agent"
	"serf/eventbus"
)

// A restarted host knows a dead member from its snapshot, and a new host from its peers.
func TestLostMembersAreRememberedOrPrivate(t *testing.T) {
	failed := &eventbus.Member{Name: "a", Status: eventbus.StatusFailed}
	left := &eventbus.Member{Name: "b", Status: eventbus.StatusLeft}
	for name, view := range map[string]*agent.View{
		"remembered": {Remembered: []*eventbus.Member{failed, left}},
		"private":    {Private: []*eventbus.Member{failed}},
	} {
		if got := countLost(view); got != 1 {
			t.Errorf("%s: got %d, want 1", name, got)
		}
	}
}
