package sim

import (
	"fmt"
	"testing"
	"time"

	"serf/membership"
	"serf/sim/testutil"
)

func heardByAll(t *testing.T, w *World, name string, want int) {
	t.Helper()
	for i := range w.Hosts() {
		testutil.Want(t, fmt.Sprint("runs of ", name, " on host ", i), w.Heard(i, name), want)
	}
}

// Each side has one event at the same Lamport time, so only the stamps make the digests differ.
func TestEqualEventsOfBothSidesOfASplitRun(t *testing.T) {
	w := services(t, Options{Seed: 1, Hosts: 4}, 1, 3)
	w.Partition(2, 3)
	testutil.Require(t, w.EqualEvent(0))
	testutil.Require(t, w.EqualEvent(3))
	w.Run(3 * time.Second)
	w.Heal()
	w.Run(10 * time.Second)
	heardByAll(t, w, "equal", 2)
}

func TestEqualCoalescedEventsRunOnce(t *testing.T) {
	w := newWorld(t, Options{Seed: 1, Hosts: 6, Network: lan, Direct: true})
	form(t, w)
	for i := range w.Hosts() {
		testutil.Require(t, w.Deploy(i, "reload", "all"))
	}
	w.Run(time.Minute)
	heardByAll(t, w, "reload", 1)
}

func TestAllHostsEndWithTheLastValueOfASplit(t *testing.T) {
	w := services(t, Options{Seed: 1, Hosts: 4}, 1, 0)
	got := deploys(w)
	w.Partition(2, 3)
	testutil.Require(t, w.Event(0, "other", nil))
	testutil.Require(t, w.Deploy(0, "deploy", "old"))
	w.Run(time.Second)
	testutil.Require(t, w.Deploy(3, "deploy", "new"))
	w.Run(time.Minute)
	w.Heal()
	w.Run(2 * time.Minute)
	testutil.Want(t, "versions", fmt.Sprint(got), "[[old new] [old new] [new] [new]]")
}

// oldCluster returns a world in which only host 0 runs, and has sent more than a whole history.
func oldCluster(t *testing.T, hosts int) *World {
	return oldClusterOf(t, hosts, Startup{Snapshot: true})
}

func oldClusterOf(t *testing.T, hosts int, s Startup) *World {
	o := Options{Seed: 1, Hosts: hosts, Network: lan, Direct: true}
	o.StartupOf = func(int) Startup { return s }
	w := newWorld(t, o)
	testutil.Require(t, w.Start(0))
	for k := range 10500 {
		testutil.Require(t, w.Event(0, "history", fmt.Append(nil, k)))
	}
	w.Run(time.Minute)
	return w
}

// The other new host would accept the first Lamport time of the event, and the restarted sender
// would take the second one for a missed event.
func TestEarlyEventReachesAnOldClusterOnce(t *testing.T) {
	for _, wait := range []time.Duration{time.Second, time.Minute} {
		w := oldCluster(t, 3)
		testutil.Require(t, w.Start(1))
		testutil.Require(t, w.Start(2))
		w.Run(time.Second)
		testutil.Require(t, w.Event(2, "boot", nil))
		w.Run(wait)
		w.Freeze(1, 300*time.Millisecond) // the old host replies first
		testutil.Require(t, w.Join(2, 1, 0))
		w.Run(time.Minute)
		w.Crash(2)
		testutil.Require(t, w.Start(2))
		w.Run(time.Minute)
		heardByAll(t, w, "boot", 1)
	}
}

func TestEarlyEventReplacesNoLaterOne(t *testing.T) {
	for _, step := range []time.Duration{0, time.Hour, -time.Hour} {
		w := oldCluster(t, 2)
		got := deploys(w)
		testutil.Require(t, w.Start(1))
		w.StepClock(1, step)
		testutil.Require(t, w.Deploy(1, "deploy", "old"))
		w.Run(5 * time.Second)
		testutil.Require(t, w.Deploy(0, "deploy", "new"))
		testutil.Require(t, w.Join(1, 0))
		w.Run(time.Minute)
		testutil.Want(t, "versions of the old host", fmt.Sprint(got[0]), "[new]")
	}
}

func TestReplayDoesNotReplaceAnEarlyEvent(t *testing.T) {
	w := oldCluster(t, 2)
	got := deploys(w)
	testutil.Require(t, w.Deploy(0, "deploy", "old"))
	w.Run(time.Minute)
	testutil.Require(t, w.Start(1))
	testutil.Require(t, w.Deploy(1, "deploy", "new"))
	w.Run(5 * time.Second)
	testutil.Require(t, w.Join(1, 0))
	w.Run(time.Minute)
	testutil.Want(t, "versions", fmt.Sprint(got), "[[old new] [new]]")
}

func TestEventOfNewHostsThatMeetFirstIsReported(t *testing.T) {
	w := oldCluster(t, 3)
	testutil.Require(t, w.Start(1))
	testutil.Require(t, w.Start(2))
	testutil.Require(t, w.Join(2, 1))
	w.Run(time.Second)
	testutil.Require(t, w.Event(2, "boot", nil))
	w.Run(10 * time.Second)
	testutil.Require(t, w.Join(1, 0))
	w.Run(5 * time.Minute)
	s, _ := w.Stats(2)
	testutil.Want(t, "runs on the other new host", w.Heard(1, "boot"), 1)
	testutil.Want(t, "lost events", s.EventLost, 1)
}

func TestWrongClockDoesNotDropTheLastValue(t *testing.T) {
	for _, step := range []time.Duration{-3 * time.Second, -8 * time.Second, -time.Hour} {
		w := services(t, Options{Seed: 1, Hosts: 4}, 1, 0)
		got := deploys(w)
		w.StepClock(3, step)
		w.Partition(3)
		testutil.Require(t, w.Deploy(0, "deploy", "old"))
		w.Run(2 * time.Second)
		testutil.Require(t, w.Deploy(3, "deploy", "new"))
		w.Heal()
		w.Run(time.Minute)
		testutil.Want(t, "versions", fmt.Sprint(got), "[[old new] [old new] [old new] [new]]")
	}
}

func TestLeaveStillGossipsABurst(t *testing.T) {
	w := newWorld(t, Options{Seed: 1, Hosts: 30, Network: lan, Direct: true})
	form(t, w)
	w.Run(time.Minute)
	for k := range 300 {
		testutil.Require(t, w.Event(1, "burst", fmt.Append(make([]byte, 200), k)))
	}
	testutil.Require(t, w.Leave(1))
	w.Run(2 * time.Second)
	heardByAll(t, w, "burst", 300)
}

func TestLeaveHandsOverTheEventOfAShortOutage(t *testing.T) {
	for seed := range uint64(8) {
		w := services(t, Options{Seed: seed, Hosts: 4}, 1, 0)
		w.Partition(3)
		testutil.Require(t, w.Event(3, "bye", nil))
		w.Run(2 * time.Second)
		w.Heal()
		testutil.Require(t, w.LeaveThen(3, func(*membership.Done) { w.At(0, func() { w.Crash(3) }) }))
		w.Run(time.Minute)
		heardByAll(t, w, "bye", 1)
	}
}

// An agent that is cut off pings its own address, and must not take its own gossip for a peer's.
func TestStopHandsOverOrReportsTheEventOfAnOutage(t *testing.T) {
	for _, hasReturned := range []bool{true, false} {
		w := services(t, Options{Seed: 1, Hosts: 4}, 1, 0)
		w.Partition(3)
		testutil.Require(t, w.Event(3, "bye", nil))
		testutil.Require(t, w.PingSelf(3))
		w.Run(2 * time.Second)
		if hasReturned {
			w.Heal()
		}
		var lost uint64
		testutil.Require(t, w.Stop(3, func(s membership.Stats) { lost = s.EventLost }))
		w.Run(1100 * time.Millisecond)
		testutil.Want(t, "the agent runs after a second", w.Up(3), false)
		w.Run(time.Minute)
		testutil.Want(t, "arrived", w.Heard(0, "bye") == 1, hasReturned)
		testutil.Want(t, "reported", lost == 1, !hasReturned)
	}
}

// The snapshot's clock is far behind the cluster's, and the agent restarts again after its join.
func TestEventOfASenderThatRestartsFromItsSnapshotRunsOnce(t *testing.T) {
	w := oldCluster(t, 2)
	testutil.Require(t, w.Start(1))
	testutil.Require(t, w.Join(1, 0))
	w.Run(time.Minute)
	w.Crash(1)
	for k := range 10500 {
		testutil.Require(t, w.Event(0, "more", fmt.Append(nil, k)))
		w.Run(10 * time.Millisecond)
	}
	w.Partition(1)
	testutil.Require(t, w.Start(1))
	testutil.Require(t, w.Event(1, "boot", nil))
	w.Run(5 * time.Second)
	w.Heal()
	testutil.Require(t, w.Join(1, 0))
	for range 2 {
		w.Run(time.Minute)
		heardByAll(t, w, "boot", 1)
		w.Crash(1)
		testutil.Require(t, w.Start(1))
	}
}

func TestNewHostsThatMeetFirstMissNoEvent(t *testing.T) {
	w := oldCluster(t, 3)
	for i := 1; i < 3; i++ {
		testutil.Require(t, w.Start(i))
	}
	testutil.Require(t, w.Join(2, 1))
	w.Run(10 * time.Second)
	testutil.Require(t, w.Join(1, 0))
	w.Run(5 * time.Minute)
	for i := 1; i < 3; i++ {
		s, _ := w.Stats(i)
		testutil.Want(t, fmt.Sprint("missed events of host ", i), s.Events.Missed, 0)
	}
}

// Both sides use the same Lamport times, so the lost events leave no gap.
func TestLossIsCountedIfBothSidesOfASplitSend(t *testing.T) {
	w := newWorld(t, Options{Seed: 1, Hosts: 2, Network: lan, Direct: true})
	form(t, w)
	w.Partition(1)
	w.Run(time.Minute)
	const events = 11000
	for k := range events {
		testutil.Require(t, w.Event(0, "left", fmt.Append(nil, k)))
		testutil.Require(t, w.Event(1, "right", fmt.Append(nil, k)))
		w.Run(100 * time.Millisecond)
	}
	w.Heal()
	w.Run(10 * time.Minute)
	s, _ := w.Stats(0)
	if lost := events - w.Heard(0, "right"); s.Events.Missed == 0 || s.Events.Missed > uint64(lost) {
		t.Errorf("%d events are counted as missed, and %d are lost", s.Events.Missed, lost)
	}
}

func TestPausedHostRunsNoOldQuery(t *testing.T) {
	w := services(t, Options{Seed: 1, Hosts: 10}, 1, 0)
	var got []string
	w.Respond = func(host int, query string) []byte {
		if host == 2 {
			got = append(got, query)
		}
		return nil
	}
	w.Freeze(2, 30*time.Second)
	testutil.Require(t, w.Query(0, membership.QueryParams{Name: "ended"}))
	w.Run(time.Minute)
	testutil.Require(t, w.Query(0, membership.QueryParams{Name: "new"}))
	w.Run(10 * time.Second)
	testutil.Want(t, "queries", fmt.Sprint(got), "[new]")
	s, _ := w.Stats(2)
	testutil.Want(t, "counted", s.Queries.Expired, 1)
}

// The restarted host may get the two events in either order.
func TestRestartedHostRunsOnlyTheEqualEventThatItMissed(t *testing.T) {
	for seed := range uint64(8) {
		o := Options{Seed: seed, Hosts: 3, Network: lan, Direct: true}
		o.StartupOf = func(int) Startup { return Startup{Snapshot: true} }
		w := newWorld(t, o)
		form(t, w)
		w.Partition(0)
		testutil.Require(t, w.EqualEvent(0))
		testutil.Require(t, w.EqualEvent(1))
		w.Run(3 * time.Second)
		for range 2 {
			w.Crash(2)
			w.Heal()
			w.Run(5 * time.Second)
			testutil.Require(t, w.Start(2))
			w.Run(time.Minute)
			heardByAll(t, w, "equal", 2)
		}
	}
}

// The restarted host has run its own event, which never left it.
func TestRestartedHostTellsAMissedEqualEventFromItsOwn(t *testing.T) {
	o := Options{Seed: 1, Hosts: 3, Network: lan, Direct: true}
	o.StartupOf = func(int) Startup { return Startup{Snapshot: true} }
	w := newWorld(t, o)
	form(t, w)
	w.Partition(2)
	testutil.Require(t, w.EqualEvent(0))
	testutil.Require(t, w.EqualEvent(2))
	w.Run(15 * time.Second)
	w.Crash(2)
	w.Heal()
	testutil.Require(t, w.Start(2))
	w.Run(time.Minute)
	testutil.Want(t, "runs on the restarted host", w.Heard(2, "equal"), 2)
}

func TestEarlyEventDoesNotRunOnAHostThatStartedLater(t *testing.T) {
	w := oldClusterOf(t, 3, Startup{RetryJoin: true})
	testutil.Require(t, w.Start(2))
	testutil.Require(t, w.Event(2, "boot", nil))
	w.Run(3 * time.Second)
	testutil.Require(t, w.Start(1))
	testutil.Require(t, w.Join(1, 0))
	w.Run(time.Second)
	testutil.Require(t, w.Join(2, 0))
	w.Run(time.Minute)
	testutil.Want(t, "runs on the old and the later host", [2]int{w.Heard(0, "boot"), w.Heard(1, "boot")}, [2]int{1, 0})
}

func TestEarlyEventArrivesIfTheClusterDialsItsSender(t *testing.T) {
	w := oldCluster(t, 2)
	testutil.Require(t, w.Start(1))
	testutil.Require(t, w.Event(1, "boot", nil))
	w.Run(3 * time.Second)
	testutil.Require(t, w.Join(0, 1))
	w.Run(time.Minute)
	heardByAll(t, w, "boot", 1)
	s, _ := w.Stats(1)
	testutil.Want(t, "lost events", s.EventLost, 0)
}

func TestStopReportsTheBootEventOfAHostWithASnapshot(t *testing.T) {
	o := Options{Seed: 1, Hosts: 2, Network: lan, Direct: true}
	o.StartupOf = func(int) Startup { return Startup{Snapshot: true} }
	w := newWorld(t, o)
	form(t, w)
	w.Run(5 * time.Second)
	w.Crash(1)
	w.Partition(1)
	testutil.Require(t, w.Start(1))
	testutil.Require(t, w.Event(1, "boot", nil))
	var lost uint64
	testutil.Require(t, w.Stop(1, func(s membership.Stats) { lost = s.EventLost }))
	w.Run(5 * time.Second)
	testutil.Want(t, "lost events", lost, 1)
}

// Host 1 is on the side of host 0, and restarts before or after the split has healed.
func TestHostThatRestartsInASplitEndsWithTheLastValue(t *testing.T) {
	for _, senders := range [][2]int{{0, 2}, {2, 0}} {
		for _, isDownAtHeal := range []bool{false, true} {
			o := Options{Seed: 1, Hosts: 3, Network: lan, Direct: true}
			o.StartupOf = func(int) Startup { return Startup{Snapshot: true} }
			w := newWorld(t, o)
			form(t, w)
			got := deploys(w)
			w.Partition(2)
			for k := range 4 {
				testutil.Require(t, w.Event(senders[0], "other", fmt.Append(nil, k)))
			}
			for i, value := range []string{"old", "new"} {
				testutil.Require(t, w.Deploy(senders[i], "deploy", value))
				w.Run(20 * time.Second)
			}
			w.Crash(1)
			if isDownAtHeal {
				w.Heal()
				w.Run(2 * time.Minute)
			}
			testutil.Require(t, w.Start(1))
			w.Run(20 * time.Second)
			w.Heal()
			w.Run(2 * time.Minute)
			testutil.Want(t, fmt.Sprint("last of ", got[1]), got[1][len(got[1])-1], "new")
		}
	}
}
