package checker

import (
	"errors"
	"strings"
	"testing"

	"serf/eventbus"
	"serf/membership"
)

// listing is a Cluster of the running hosts a, b and c, whose tables come from a function.
type listing struct {
	hosts
	of func(host int) []*membership.Member
}

func (l listing) Members(i int) []*membership.Member { return l.of(i) }

func threeHosts() (l listing, correct []*membership.Member) {
	for _, name := range []string{"a", "b", "c"} {
		l.list = append(l.list, Host{Name: name, Started: true, Up: true})
		correct = append(correct, &membership.Member{Name: name, Status: eventbus.StatusAlive})
	}
	return l, correct
}

func TestSharedListIsComparedOnce(t *testing.T) {
	c, shared := threeHosts()
	c.of = func(host int) []*membership.Member {
		if host == 1 {
			shared[0].Status = eventbus.StatusFailed // only a second comparison would notice this
		}
		return shared
	}
	if err := Converged(c); err != nil {
		t.Errorf("the list was compared again: %v", err)
	}
}

func TestOtherListIsComparedAfterASharedOne(t *testing.T) {
	c, shared := threeHosts()
	for what, other := range map[string][]*membership.Member{
		"another status":         {shared[0], {Name: "b", Status: eventbus.StatusFailed}, shared[2]},
		"the start of that list": shared[:2],
		"no members":             nil,
	} {
		c.of = func(host int) []*membership.Member { return [][]*membership.Member{shared, shared, other}[host] }
		if err := Converged(c); err == nil || !strings.HasPrefix(err.Error(), "c sees") {
			t.Errorf("%s: got %v, want an error about the table of c", what, err)
		}
	}
}

// A trial waits longer after ErrDepartureDiffers, so no other difference may have that error.
func TestDepartureDiffersOnlyBetweenFailedAndLeft(t *testing.T) {
	for _, test := range []struct {
		onA, onB eventbus.Status
		differs  bool
	}{
		{eventbus.StatusFailed, eventbus.StatusLeft, true},
		{eventbus.StatusLeft, eventbus.StatusFailed, true},
		{eventbus.StatusFailed, eventbus.StatusAlive, false},
		{eventbus.StatusAlive, eventbus.StatusFailed, false},
		{eventbus.StatusLeft, eventbus.StatusAlive, false},
		{eventbus.StatusLeft, eventbus.StatusLeaving, false},
	} {
		c, alive := threeHosts()
		c.list[2].Up, c.list[2].Left = false, true
		c.of = func(host int) []*membership.Member {
			status := []eventbus.Status{test.onA, test.onB}[host]
			return []*membership.Member{alive[0], alive[1], {Name: "c", Status: status}}
		}
		err := Converged(c)
		if err == nil || errors.Is(err, ErrDepartureDiffers) != test.differs {
			t.Errorf("%v and %v: got %v, want an error; ErrDepartureDiffers: %v",
				test.onA, test.onB, err, test.differs)
		}
	}
}
