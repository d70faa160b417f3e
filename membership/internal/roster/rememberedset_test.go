package roster

import (
	"testing"

	"serf/eventbus"
	"serf/sim/testutil"
)

func TestLoopOverRememberedMembersMayChangeThem(t *testing.T) {
	var s rememberedSet
	for _, name := range []string{"c", "a", "d", "b"} {
		s.put(&remembered{member: &eventbus.Member{Name: name, Status: eventbus.StatusFailed}})
	}
	var visited []string
	for i, x := range s.list() {
		visited = append(visited, x.member.Name)
		s.setPrivate(x, i%2 == 0)
		s.remove(x.member.Name)
		testutil.Want(t, "remaining members", len(s.list()), 3-i)
	}
	testutil.WantList(t, "visited", visited, "a", "b", "c", "d")
	testutil.Want(t, "sum of the empty set", s.failedSum, 0)
}
