package membership

import (
	"testing"

	"serf/sim/testutil"
)

func TestMapHasEachNumberEvenIfItIsZero(t *testing.T) {
	s := Stats{
		Members: 1, Failed: 2, Left: 3, Health: 4, MemberTime: 5, EventTime: 6, QueryTime: 7,
		IntentQueue: 8, EventQueue: 9, QueryQueue: 10, Encrypted: true, Coordinates: true,
	}
	s.Coordinate.Resets = 11
	want := testutil.Tags("members=1 failed=2 left=3 health_score=4 member_time=5 event_time=6 query_time=7 " +
		"intent_queue=8 event_queue=9 query_queue=10 coordinate_resets=11 encrypted=true")
	testutil.WantEqual(t, "map", s.Map(), want)
	for name := range want {
		want[name] = "0"
	}
	want["encrypted"] = "false"
	testutil.WantEqual(t, "map of zeros", (&Stats{Coordinates: true}).Map(), want)
}
