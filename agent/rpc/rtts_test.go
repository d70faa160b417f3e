package rpc

import (
	"fmt"
	"maps"
	"strconv"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/coordinate"
	"serf/sim/testutil"
)

// placedBackend has n members that are named by their numbers. The first has failed, and the second
// has no coordinate.
func placedBackend(n int) *fakeBackend {
	b := &fakeBackend{coordinate: func(name string) (coordinate.Coordinate, bool) {
		i, err := strconv.Atoi(name)
		return coordinate.Coordinate{Vec: [8]float64{float64(i) / 1000}}, err == nil && i != 1
	}}
	for i := range n {
		b.members = append(b.members, &eventbus.Member{Name: fmt.Sprint(i), Status: eventbus.StatusAlive})
	}
	b.members[0].Status = eventbus.StatusFailed
	return b
}

func TestRTTsCoverTheOtherAliveMembers(t *testing.T) {
	for _, n := range []int{3, 5000} {
		backend := placedBackend(n)
		_, addr := startServer(t, backend, ServerConfig{})
		got, unknown, err := dialClient(t, addr, "").RTTs(t.Context(), "2")
		testutil.Require(t, err)
		from, _ := backend.Coordinate("2")
		want := map[string]time.Duration{}
		for _, m := range backend.members[3:] {
			to, _ := backend.Coordinate(m.Name)
			want[m.Name] = from.DistanceTo(&to)
		}
		if got == nil || !maps.Equal(got, want) || unknown != 1 {
			t.Errorf("%d members: got %d estimates (nil: %t) and %d unknown, want %d and 1", n, len(got), got == nil, unknown, len(want))
		}
	}
}

func TestRTTsNeedACoordinate(t *testing.T) {
	_, addr := startServer(t, placedBackend(3), ServerConfig{})
	if got, _, err := dialClient(t, addr, "").RTTs(t.Context(), "1"); got != nil || err != nil {
		t.Errorf("got %v and %v, want neither", got, err)
	}
}
