//go:build invariants

package roster

import (
	"testing"

	"serf/eventbus"
	"serf/swim"
	"serf/swim/paged"
)

func TestChangeOfASharedMemberPanics(t *testing.T) {
	for name, change := range map[string]func(*eventbus.Member){
		"status": func(m *eventbus.Member) { m.Status = eventbus.StatusLeaving },
		"tags":   func(m *eventbus.Member) { m.Tags["role"] = "db" },
	} {
		t.Run(name, func(t *testing.T) {
			s, m := NewShared(), &eventbus.Member{Name: "a", Status: eventbus.StatusAlive, Tags: map[string]string{"role": "web"}}
			s.addMember(new(swim.Info), m)
			s.findList(new(paged.Table[record]))
			change(m)
			defer func() {
				if recover() == nil {
					t.Error("no panic")
				}
			}()
			s.findList(new(paged.Table[record]))
		})
	}
}
