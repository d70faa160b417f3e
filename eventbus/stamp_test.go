package eventbus

import (
	"testing"
	"time"

	"serf/sim/testutil"
)

func TestStampTellsEqualEventsApart(t *testing.T) {
	for name, tt := range map[string]struct {
		stamps    []uint64
		delivered int
	}{
		"copies":                       {[]uint64{7, 7}, 1},
		"two senders":                  {[]uint64{7, 8, 7, 8}, 2},
		"a copy of HashiCorp Serf":     {[]uint64{7, 8, 0}, 2},
		"that copy first":              {[]uint64{0, 7, 7}, 1},
		"that copy before two senders": {[]uint64{0, 7, 8}, 2},
	} {
		u, delivered := newUser(t), 0
		for _, stamp := range tt.stamps {
			a, err := u.Arrive(AppendUser(nil, &UserMessage{LTime: 1, Name: []byte("e"), Stamp: stamp}), Transit{})
			testutil.Require(t, err)
			if a.Deliver {
				delivered++
			}
		}
		testutil.Want(t, name, delivered, tt.delivered)
	}
}

// HashiCorp Serf stores equal events once, and passes them on without stamps.
func TestOnlyTheSumOfStampsCoversEqualEvents(t *testing.T) {
	one, two := newUser(t), newUser(t)
	for u, stamps := range map[*UserEvents][]uint64{one: {7}, two: {8, 7}} {
		for _, stamp := range stamps {
			_, err := u.ArriveInState(&UserMessage{LTime: 1, Name: []byte("e"), Stamp: stamp}, Transit{})
			testutil.Require(t, err)
		}
	}
	testutil.Want(t, "equal sums", one.Sum(0, 2) == two.Sum(0, 2), true)
	testutil.Want(t, "equal sums of stamps", one.StampSum(0, 2) == two.StampSum(0, 2), false)
}

func TestEventIsOlderOnlyIfAgesAndStampsAgree(t *testing.T) {
	const s = time.Second
	for _, tt := range []struct {
		byAges, byStamps time.Duration
		isOlder          bool
	}{
		{5 * s, 5 * s, true}, {5 * s, 5*s + 900*time.Millisecond, true}, {s, s, true},
		{5 * s, 7 * s, false}, {5 * s, 3 * s, false}, {5 * s, -5 * s, false}, {0, 5 * s, false}, {s / 4, s / 4, false},
	} {
		u := newAged().at(60)
		stampAt := func(d time.Duration) uint64 { return uint64((time.Hour + d).Milliseconds()) << noiseBits }
		x := origin{sent: u.between(tt.byAges, tt.byAges), stamp: stampAt(-tt.byStamps)}
		y := origin{sent: u.between(0, 0), stamp: stampAt(0)}
		if got := u.isOlder(x, y); got != tt.isOlder {
			t.Errorf("%+v: got %v", tt, got)
		}
	}
}
