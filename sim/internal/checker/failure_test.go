package checker

import (
	"testing"
	"time"

	"serf/eventbus"
)

func TestFormerAddressMayFailOnlySoonAfterASwap(t *testing.T) {
	const running = "although it is running"
	for _, tt := range []struct {
		swapped int // with host 3
		at      time.Duration
		want    string
	}{{1, time.Minute, ""}, {1, time.Hour, running}, {2, time.Minute, running}} {
		c := newNoFalseFailure(lan.Swim)
		for _, s := range []Sight{{Kind: SawCalm}, {Kind: SawSwap, Host: 3, Member: tt.swapped}, {Kind: SawStart, Host: 1}} {
			wantError(t, "a step", c.See(&s), "")
		}
		report := Sight{Kind: SawStatus, At: tt.at, Member: 1, StatusIs: eventbus.StatusFailed}
		wantError(t, "the report", c.See(&report), tt.want)
	}
}
