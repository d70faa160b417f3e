package verdict

import (
	"testing"

	"serf/sim/testutil"
)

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
