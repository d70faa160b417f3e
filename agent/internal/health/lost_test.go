package health

import (
	"strings"
	"testing"

	"serf/sim/testutil"
)

func TestLostMembersAreListedUntilTheyAreRemoved(t *testing.T) {
	l := NewLost([]string{"c", "a", "b"})
	for _, step := range [][2]string{{"x", "abc"}, {"b", "ac"}, {"a", "c"}, {"c", ""}, {"c", ""}} {
		l.Remove(step[0])
		testutil.Want(t, "without "+step[0], strings.Join(l.List(), ""), step[1])
	}
}
