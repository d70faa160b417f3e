package sim

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
)

// services returns a checked cluster of agents with retry_join. The first hosts are the seeds, and
// host 0 has sent history events of 240 bytes.
func services(t *testing.T, o Options, seeds, history int) *World {
	t.Helper()
	o.Network, o.Direct = lan, true
	o.StartupOf = func(int) Startup { return Startup{RetryJoin: true, Snapshot: o.Snapshots} }
	for i := range seeds {
		o.Seeds = append(o.Seeds, i)
	}
	w := newWorld(t, o)
	w.Check(Invariants(w)...)
	t.Cleanup(func() {
		if v := w.Violation(); v != nil {
			t.Error(v)
		}
	})
	form(t, w)
	for k := range history {
		testutil.Require(t, w.Event(0, fmt.Sprint("history-", k), make([]byte, 240)))
		w.Run(10 * time.Millisecond)
	}
	w.Run(15 * time.Second)
	return w
}

// deploys returns the versions of the event "deploy" that each host receives from now on.
func deploys(w *World) [][]string {
	got := make([][]string, w.Hosts())
	w.Observe = func(host int, e *membership.Effect) {
		if e.Kind == membership.EffectEvent && e.Event.Type == eventbus.User && e.Event.Name == "deploy" {
			got[host] = append(got[host], string(e.Event.Payload))
		}
	}
	return got
}

// One push/pull takes 2 s. Either side may start the first one, and the clocks may be wrong.
func TestRestartBehindASlowLinkRunsNoEventAgain(t *testing.T) {
	for seed := range uint64(8) {
		w := services(t, Options{Seed: seed, Hosts: 2, Skew: time.Duration(seed/4) * time.Hour}, 1, 200)
		w.Throttle(1, 256e3)
		for k := range 5 {
			testutil.Require(t, w.Event(0, fmt.Sprint("recent-", k), nil))
			w.Run(500 * time.Millisecond)
		}
		w.Crash(1)
		testutil.Require(t, w.Start(1))
		dials := int(seed % 2)
		testutil.Require(t, w.Join(dials, 1-dials))
		w.Run(time.Minute)
		agree(t, w, "after the restart", time.Minute)
		for k := range 5 {
			receivedByAll(t, w, fmt.Sprint("recent-", k))
		}
	}
}

func TestClockStepOfACutOffSenderRollsNothingBack(t *testing.T) {
	for _, step := range []time.Duration{2 * time.Second, time.Hour, -time.Hour} {
		w := services(t, Options{Seed: 1, Hosts: 3}, 1, 0)
		got := deploys(w)
		w.Partition(2)
		testutil.Require(t, w.Deploy(2, "deploy", "old"))
		for _, version := range []string{"v1", "v2", "v3"} {
			w.Run(7 * time.Second)
			testutil.Require(t, w.Deploy(0, "deploy", version))
		}
		w.StepClock(2, step)
		w.Run(5 * time.Second)
		w.Heal()
		w.Run(time.Minute)
		for i := range got {
			if last := got[i][len(got[i])-1]; last != "v3" {
				t.Errorf("step of %v: host %d has run %v", step, i, got[i])
			}
		}
	}
}

// v1 has the higher Lamport time, and host 1 reads it only after v2 was sent.
func TestEventFromTheSocketOfAPausedHostReplacesNoNewerOne(t *testing.T) {
	w := services(t, Options{Seed: 1, Hosts: 3}, 1, 0)
	got := deploys(w)
	w.Partition(2)
	w.Freeze(1, 10*time.Second)
	testutil.Require(t, w.Event(0, "other", nil))
	testutil.Require(t, w.Deploy(0, "deploy", "v1"))
	w.Run(5 * time.Second)
	testutil.Require(t, w.Deploy(2, "deploy", "v2"))
	w.Run(15 * time.Second)
	w.Heal()
	w.Run(time.Minute)
	if !slices.Equal(got[1], []string{"v1", "v2"}) {
		t.Errorf("the paused host has run %v", got[1])
	}
}

// The restarted host cannot join, and keeps the gossip of v1 in its startup buffer.
func TestEventFromTheStartupBufferKeepsItsAge(t *testing.T) {
	w := services(t, Options{Seed: 1, Hosts: 2}, 1, 0)
	got := deploys(w)
	w.AddRule(&Rule{From: []int{1}, Cut: true})
	w.Crash(1)
	testutil.Require(t, w.Start(1))
	w.Run(time.Second)
	testutil.Require(t, w.Deploy(0, "deploy", "v1"))
	w.Run(7 * time.Second)
	testutil.Require(t, w.Deploy(1, "deploy", "v2"))
	w.Run(10 * time.Second)
	if !slices.Equal(got[1], []string{"v2"}) {
		t.Errorf("the restarted host has run %v", got[1])
	}
}

// The events have low Lamport times, and the push/pull that brings them takes longer than the time
// between the start of host 1 and their sending.
func TestEventsOfACutOffSenderArriveOverASlowLink(t *testing.T) {
	for seed := range uint64(4) {
		w := services(t, Options{Seed: seed, Hosts: 3, Snapshots: seed%2 == 0}, 1, 200)
		w.Throttle(2, 128e3)
		w.Partition(2)
		for k := range 10 {
			testutil.Require(t, w.Event(0, fmt.Sprint("before-", k), nil))
		}
		w.Run(time.Minute)
		w.Crash(1)
		testutil.Require(t, w.Start(1))
		testutil.Require(t, w.Join(1, 0))
		for k := range 5 {
			w.Run(200 * time.Millisecond)
			testutil.Require(t, w.Event(2, fmt.Sprint("after-", k), nil))
		}
		w.Run(15 * time.Second)
		w.Heal()
		w.Run(2 * time.Minute)
		for k := range 5 {
			receivedByAll(t, w, fmt.Sprint("after-", k))
		}
	}
}

// Only the last 512 events come with the first push/pull. The others are fetched after the step.
func TestStepOfTheClockAfterAJoinRunsNoOldEvent(t *testing.T) {
	for seed := range uint64(2) {
		w := services(t, Options{Seed: seed, Hosts: 2, Snapshots: seed == 0}, 1, 600)
		w.Throttle(1, 1e6)
		w.Crash(1)
		testutil.Require(t, w.Start(1))
		old := 0
		w.Observe = func(_ int, e *membership.Effect) {
			if e.Kind == membership.EffectEvent && e.Event.Type == eventbus.User {
				old++
			}
		}
		testutil.Require(t, w.Join(1, 0))
		for count := testutil.LoopLimit(t, 100_000); len(w.View(1).Members) < 2; count() {
			w.Run(10 * time.Millisecond)
		}
		w.StepClock(1, 24*time.Hour)
		w.Run(time.Minute)
		if old > 0 {
			t.Errorf("seed %d: %d old events have run", seed, old)
		}
	}
}

// The sender has not joined yet, so its Lamport time is from before the first join of host 1.
func TestReplayCatchesUpWithTheEventOfANewSender(t *testing.T) {
	w, err := NewWorld(Options{Seed: 1, Hosts: 3, Network: lan, Snapshots: true})
	testutil.Require(t, err)
	w.Check(Invariants(w)...)
	testutil.Require(t, w.Start(0))
	for _, name := range []string{"a", "b", "c"} {
		testutil.Require(t, w.Event(0, name, nil))
	}
	testutil.Require(t, w.Start(1))
	testutil.Require(t, w.Join(1, 0))
	w.Run(time.Minute)
	w.Crash(1)
	testutil.Require(t, w.Start(2))
	testutil.Require(t, w.Event(2, "new", nil))
	testutil.Require(t, w.Join(2, 0))
	w.Run(time.Minute)
	testutil.Require(t, w.Start(1))
	testutil.Require(t, w.Join(1, 0))
	w.Run(2 * time.Minute)
	if _, err := w.Settled(); err != nil || w.Violation() != nil || w.Heard(1, "new") != 1 {
		t.Errorf("delivered %d times; error %v, violation %v", w.Heard(1, "new"), err, w.Violation())
	}
}

// The first peer lacks an old event, and sends no time of day because its clock is before 1970. The
// agent takes it for HashiCorp Serf, and later runs that event because another peer is ahead.
func TestFirstPeerWithoutATimeRulesOutNoRecentEvent(t *testing.T) {
	const first, ahead, restarted = 0, 1, 2
	w := newWorld(t, Options{Seed: 1, Hosts: 3, Network: lan, Direct: true, StartupOf: func(int) Startup { return Startup{} }})
	w.Check(Invariants(w)...)
	w.hosts[first].skew, w.hosts[ahead].skew = -time.Hour, time.Hour
	form(t, w)
	got := deploys(w)
	w.Crash(restarted)
	w.Partition(ahead)
	testutil.Require(t, w.Deploy(ahead, "deploy", "old"))
	for _, name := range []string{"a", "b"} {
		testutil.Require(t, w.Event(first, name, nil))
	}
	w.Run(time.Minute)
	w.Partition(first)
	testutil.Require(t, w.Start(restarted))
	w.Run(15 * time.Second)
	w.Heal()
	w.Partition(ahead)
	testutil.Require(t, w.Join(first, restarted))
	w.Run(5 * time.Second)
	w.Heal()
	w.Run(2 * time.Minute)
	testutil.WantList(t, "deploys of the restarted agent", got[restarted], "old")
	if v := w.Violation(); v != nil {
		t.Error(v)
	}
}

// The agent restarts before its failure is known. A peer that sends no time of day pings it, so it
// joins that peer automatically. An operator's join with another host is in progress meanwhile.
func TestAutomaticJoinRulesOutNoRecentEvent(t *testing.T) {
	const first, ahead, restarted = 0, 1, 2
	cfg := membership.DefaultLAN()
	cfg.EventHold = time.Millisecond // the ping arrives later
	w := newWorld(t, Options{
		Seed: 1, Hosts: 3, Network: lan, Direct: true, Cluster: &cfg, StartupOf: func(int) Startup { return Startup{} },
	})
	w.Check(Invariants(w)...)
	w.hosts[first].skew, w.hosts[ahead].skew = -time.Hour, time.Hour
	form(t, w)
	got := deploys(w)
	w.Partition(ahead)
	testutil.Require(t, w.Deploy(ahead, "deploy", "old"))
	for _, name := range []string{"a", "b"} {
		testutil.Require(t, w.Event(first, name, nil))
	}
	w.Run(time.Minute)
	w.Crash(restarted)
	testutil.Require(t, w.Start(restarted))
	testutil.Require(t, w.Join(restarted, ahead))
	w.Run(15 * time.Second)
	w.Heal()
	w.Run(2 * time.Minute)
	testutil.WantList(t, "deploys of the restarted agent", got[restarted], "old")
	if v := w.Violation(); v != nil {
		t.Error(v)
	}
}
