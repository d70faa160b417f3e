//go:build invariants

package membership

import (
	"testing"

	"serf/eventbus"
	"serf/swim"
)

func TestChangeOfASharedMemberPanics(t *testing.T) {
	for name, change := range map[string]func(*Member){
		"status": func(m *Member) { m.Status = eventbus.StatusLeaving },
		"tags":   func(m *Member) { m.Tags["role"] = "db" },
	} {
		t.Run(name, func(t *testing.T) {
			s, m := NewSharedState(), &Member{Name: "a", Status: eventbus.StatusAlive, Tags: map[string]string{"role": "web"}}
			s.addMember(new(swim.Info), m)
			s.shareMembers([]*Member{m})
			change(m)
			defer func() {
				if recover() == nil {
					t.Error("no panic")
				}
			}()
			s.shareMembers([]*Member{m})
		})
	}
}
