package verdict

import (
	"slices"
	"testing"

	"serf/sim/testutil"
)

func TestSharedConcernLeavesRoomForOthers(t *testing.T) {
	other := Concern{Member: "lb", Text: "lb cannot confirm drains"}
	concerns := append(slices.Repeat([]Concern{{Text: "v2 was undone"}}, 2*concernsMax), other)
	got := Verdict{Result: OK}.With(concerns).Concerns
	testutil.Want(t, "concerns", len(got), concernsMax)
	testutil.Want(t, "the other one is kept", slices.Contains(got, other), true)
}

func TestTextCountsTheConcernsThatItOmits(t *testing.T) {
	a, b := Concern{Member: "a", Text: "a is lost"}, Concern{Member: "b", Text: "b is lost"}
	shared := []Concern{{Member: "a", Text: "a and b are slow"}, {Member: "b", Text: "a and b are slow"}}
	for want, concerns := range map[string][]Concern{
		"a is lost":              {a},
		"a is lost (and 1 more)": {a, b},
		"a and b are slow":       shared,
	} {
		testutil.Want(t, "text", Verdict{Result: OK}.With(concerns).Text, "Needs attention: "+want)
	}
}
