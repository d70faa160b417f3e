package checker

import (
	"testing"

	"serf/eventbus/lamport"
	"serf/membership"
)

// A host that is cut off gets forged messages, sends an event, and later sets its clock back.
func TestEventWithAForgedTimeNeedNotBeReported(t *testing.T) {
	for clock, want := range map[uint64]string{9: "did not arrive anywhere", 2 * lamport.AheadMax: ""} {
		c := newExactlyOnceEvents(lan.Swim)
		for _, s := range []Sight{
			{Kind: SawStart, Host: 1}, {Kind: SawStart}, {Kind: SawCalm, At: 1},
			{Kind: SawClocks, At: 2, Clocks: Clocks{Event: clock}},
			{Kind: SawSend, At: 3, Event: user("deploy")},
			{Kind: SawClocks, At: 4, Clocks: Clocks{Event: 10}},
			{Kind: SawCrash, At: 5, Stats: new(membership.Stats)},
		} {
			wantError(t, "a step", c.See(&s), "")
		}
		wantError(t, "the report", c.accounted(), want)
	}
}
