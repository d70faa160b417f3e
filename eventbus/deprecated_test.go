package eventbus

import (
	"math"
	"testing"

	"serf/membership/lamport"
)

func TestWitnessPeerRejectsForgedClocks(t *testing.T) {
	u, q := newUser(t), newQueries(t)
	for _, ltime := range []uint64{math.MaxUint64, math.MaxUint64 - 1, lamport.AheadMax + 3} {
		if u.WitnessPeer(ltime) || q.WitnessPeer(ltime) || u.Time() != 1 || q.Time() != 1 {
			t.Errorf("%d was accepted: the clocks are %d and %d", ltime, u.Time(), q.Time())
		}
	}
	if !u.WitnessPeer(7) || u.Time() != 7 {
		t.Errorf("got the clock %d, want 7", u.Time())
	}
}
