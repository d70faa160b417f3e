package roster

import (
	"fmt"
	"testing"

	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/swim"
)

func TestSharedMembersAreBounded(t *testing.T) {
	s := NewShared()
	most := 0
	for range sharedMembersMax + 10 {
		s.addMember(new(swim.Info), new(eventbus.Member))
		most = max(most, len(s.members))
	}
	if most != sharedMembersMax || len(s.members) != 10 {
		t.Errorf("%d members were kept, %d are, want %d and 10", most, len(s.members), sharedMembersMax)
	}
}

// Two tables with the same member share one Member, unless its status differs.
func TestMembersAreShared(t *testing.T) {
	s := NewShared()
	a, b := New(new(env.Settings), new(env.Env), s), New(new(env.Settings), new(env.Env), s)
	info := &swim.Info{Name: "n1"}
	if a.member(info, 1) != b.member(info, 1) {
		t.Error("the two tables have different Members")
	}
	if a.member(info, 1) == b.member(info, 2) {
		t.Error("a Member with another status is the same")
	}
}

func TestSharedListsOfStatusesAreBounded(t *testing.T) {
	s := NewShared()
	share := func(i int) *statusList {
		shared, _ := s.shareStatuses(&statusList{encoded: fmt.Append(nil, i)})
		return shared
	}
	var kept []*statusList
	for i := range sharedMax + 1 {
		kept = append(kept, share(i))
	}
	for i := len(kept) - 1; i > 0; i-- {
		if share(i) != kept[i] {
			t.Errorf("list %d is not shared", i)
		}
	}
	if share(0) == kept[0] {
		t.Errorf("%d lists are kept, want %d", sharedMax+1, sharedMax)
	}
}
