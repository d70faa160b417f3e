package agent

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"serf/eventbus"
	"serf/sim/testutil"
)

const dropWarning = "[WARN] agent: a subscription is full and is dropping events"

func sendAndWait(t *testing.T, w *world, a *Agent, n int) {
	for i := range n {
		testutil.Require(t, a.UserEvent(t.Context(), "burst", fmt.Append(nil, time.Now(), i), false))
	}
	w.pass(time.Minute)
}

// A capacity of 1, which programs use as a wake-up signal, is no exception.
func TestFullSubscriptionCountsAndLogsItsDrops(t *testing.T) {
	for _, capacity := range []int{1, 8} {
		for _, policy := range []Policy{DropOldest, DropNewest} {
			withWorld(t, func(t *testing.T, w *world) {
				agents := w.cluster(2)
				s := agents[0].Subscribe(eventbus.FilterTypes(eventbus.User), capacity, policy)
				sendAndWait(t, w, agents[1], capacity)
				testutil.Want(t, "warnings without a drop", countLines(agents[0].log, dropWarning), 0)
				sendAndWait(t, w, agents[1], 10)
				sendAndWait(t, w, agents[1], 10)
				testutil.Want(t, "dropped", s.Dropped(), 20)
				testutil.Want(t, "counter", agents[0].Stats()["trouble"]["subscription_events_dropped"], "20")
				testutil.Want(t, "warnings", countLines(agents[0].log, dropWarning), 1)
			})
		}
	}
}

func TestExpectedDropsAreNeitherCountedNorLogged(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.cluster(2)[0]
		s := a.Subscribe(eventbus.FilterTypes(eventbus.User), 1, DropOldest)
		s.ExpectDrops()
		sendAndWait(t, w, a, 10)
		testutil.Want(t, "dropped", s.Dropped(), 9)
		testutil.Want(t, "counter", a.Stats()["trouble"]["subscription_events_dropped"], "")
		testutil.Want(t, "warnings", countLines(a.log, dropWarning), 0)
	})
}

func TestFilteringMembersInPlaceLeavesTheAgentsList(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.cluster(3)[0]
		want := slices.Clone(a.Members())
		_ = append(a.Members()[:0], want[2], want[2])
		testutil.WantList(t, "members", a.Members(), want...)
		testutil.WantList(t, "members of the view", a.View().Members, want...)
	})
}
