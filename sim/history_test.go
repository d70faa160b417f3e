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

// sendBurst makes host 0 send more events than a push/pull holds, and more than the pacer releases.
func sendBurst(t *testing.T, w *World) (events int) {
	t.Helper()
	for ; events < 1300; events++ {
		testutil.Require(t, w.Event(0, fmt.Sprint("burst-", events), make([]byte, 100)))
		w.Run(time.Millisecond)
	}
	return events
}

// countUserEvents returns the number of user events that each host receives from now on.
func countUserEvents(w *World) []int {
	counts := make([]int, w.Hosts())
	w.Observe = func(host int, e *membership.Effect) {
		if e.Kind == membership.EffectEvent && e.Event.Type == eventbus.User {
			counts[host]++
		}
	}
	return counts
}

func TestStartAfterABurstRunsNoOldEvent(t *testing.T) {
	for _, test := range []struct {
		name          string
		leaves        bool
		before, after time.Duration // from the departure to the burst, and from that to the start
	}{
		{"leave", true, 40 * time.Second, time.Second},
		{"crash", false, 10 * time.Second, time.Second},
		{"crash and late start", false, 10 * time.Second, 14 * time.Second},
		{"crash that is noticed after the burst", false, 0, 14 * time.Second},
	} {
		for seed, bitsPerSecond := range []float64{256e3, 256e3, 100e6} {
			t.Run(fmt.Sprint(test.name, ", ", bitsPerSecond), func(t *testing.T) {
				w := services(t, Options{Seed: uint64(seed), Hosts: 2, Snapshots: seed != 1}, 1, 0)
				w.Throttle(1, bitsPerSecond)
				if test.leaves {
					testutil.Require(t, w.Leave(1))
					w.Run(5 * time.Second)
				}
				w.Crash(1)
				w.Run(test.before)
				sendBurst(t, w)
				w.Run(test.after)
				received := countUserEvents(w)
				testutil.Require(t, w.Start(1))
				testutil.Require(t, w.Join(1, 0))
				w.Run(time.Minute)
				if received[1] != 0 {
					t.Errorf("%d old events have run", received[1])
				}
				agree(t, w, "after the start", time.Second)
			})
		}
	}
}

func TestMemberThatWasCutOffFetchesABurst(t *testing.T) {
	w := services(t, Options{Seed: 1, Hosts: 2}, 1, 0)
	received := countUserEvents(w)
	w.Partition(1)
	w.Run(12 * time.Second)
	sent := sendBurst(t, w)
	if received[0] != sent {
		t.Errorf("the sender has run %d of its %d events", received[0], sent)
	}
	w.Heal()
	w.Run(time.Minute)
	if received[1] != sent {
		t.Errorf("%d of %d events have arrived", received[1], sent)
	}
}

// Host 0 receives nothing, so it lists host 1 as failed. Its own packets still arrive.
func TestSingleEventIsGossipedToFailedMembers(t *testing.T) {
	w := services(t, Options{Seed: 1, Hosts: 2}, 1, 0)
	w.AddRule(&Rule{From: []int{1}, Cut: true})
	hasFailed := func() bool {
		s, _ := w.Stats(0)
		return s.Failed == 1
	}
	if !w.RunUntil(time.Minute, time.Second, hasFailed) {
		t.Fatal("host 1 is not listed as failed")
	}
	testutil.Require(t, w.Event(0, "alarm", nil))
	w.Run(time.Second)
	receivedByAll(t, w, "alarm")
}

// The first part can be requested from several members, and the traffic includes push/pulls.
func TestStartingAgentDownloadsTheHistoryOnce(t *testing.T) {
	const starts = 4
	w := services(t, Options{Seed: 1, Hosts: starts + 1}, 1, 6000)
	download := func(bitsPerSecond float64) float64 {
		w.Crash(starts)
		w.Throttle(starts, bitsPerSecond)
		w.Run(time.Minute)
		before := w.Counts().StreamBytes
		testutil.Require(t, w.Start(starts))
		testutil.Require(t, w.Join(starts, 0))
		w.Run(3 * time.Minute)
		return float64(w.Counts().StreamBytes - before)
	}
	once := download(1e9)
	for _, bitsPerSecond := range []float64{2e6, 1e6, 1e6} {
		if copies := download(bitsPerSecond) / once; copies > 1.5 {
			t.Errorf("%v bit/s: %.2f copies of %.0f bytes", bitsPerSecond, copies, once)
		}
	}
}

// uncheckedCluster has no checkers, because they assume that no event waits long at its sender.
func uncheckedCluster(t *testing.T, hosts int) *World {
	t.Helper()
	w := newWorld(t, Options{Seed: 1, Hosts: hosts, Network: lan, Direct: true})
	form(t, w)
	w.Run(15 * time.Second)
	return w
}

func TestBurstInAnOutageCanExceedTheHistory(t *testing.T) {
	w := uncheckedCluster(t, 2)
	received := countUserEvents(w)
	w.Partition(0)
	sent := 0
	for sent <= eventbus.DefaultUser().Window {
		sent += sendBurst(t, w)
	}
	w.Heal()
	w.Run(time.Minute)
	if received[1] != sent {
		t.Errorf("%d of %d events have arrived", received[1], sent)
	}
}

// leaveAndExit stops host 0, and returns how many of its events it has reported as lost.
func leaveAndExit(t *testing.T, w *World) (reported int) {
	t.Helper()
	testutil.Require(t, w.LeaveThen(0, func(*membership.Done) {
		stats, _ := w.Stats(0)
		reported = int(stats.EventLost)
		w.At(0, func() { w.Crash(0) })
	}))
	w.Run(time.Minute)
	return reported
}

// Once host 0 has left, it lists only one member as present, like a member that is cut off.
func TestLeaveReportsTheUnsentPartOfABurst(t *testing.T) {
	w := uncheckedCluster(t, 2)
	received := countUserEvents(w)
	w.Throttle(0, 128e3)
	accepted := sendBurst(t, w)
	reported := leaveAndExit(t, w)
	if unsent := accepted - received[0]; unsent == 0 || reported < unsent {
		t.Errorf("%d events were not sent, and %d are reported", unsent, reported)
	}
}

// burstInAnOutage cuts off host 0, which sends a burst once it lists all others as failed.
func burstInAnOutage(t *testing.T, w *World) (events int) {
	t.Helper()
	w.Partition(0)
	w.Run(14 * time.Second)
	return sendBurst(t, w)
}

func TestLeaveWaitsUntilAPeerHasFetchedABurst(t *testing.T) {
	for _, test := range []struct {
		name        string
		hosts       int
		heal, leave time.Duration // after the burst
	}{
		{"directly after an outage", 3, 0, 0},
		{"outage ends during the leave", 3, 2 * time.Second, 0},
		{"gossip has ended", 2, 12 * time.Second, 12 * time.Second},
		{"after the repair", 3, 0, 10 * time.Second},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := uncheckedCluster(t, test.hosts)
			received := countUserEvents(w)
			sent := burstInAnOutage(t, w)
			w.At(test.heal, w.Heal)
			w.Run(test.leave)
			reported := leaveAndExit(t, w)
			if lost := sent - slices.Min(received); lost != 0 || reported != 0 {
				t.Errorf("%d events are lost, and %d are reported", lost, reported)
			}
		})
	}
}

// The peer may have been failed for so long that it gets no gossip.
func TestLeaveHandsOverABurstAfterALongOutage(t *testing.T) {
	for name, cut := range map[string]func(*World, time.Duration){
		"pause":    func(w *World, d time.Duration) { w.Freeze(1, d) },
		"cut link": func(w *World, d time.Duration) { w.Partition(0); w.At(d, w.Heal) },
	} {
		for _, burstAt := range []time.Duration{time.Second, 14 * time.Second, 50 * time.Second} {
			t.Run(fmt.Sprint(name, ", burst after ", burstAt), func(t *testing.T) {
				w := uncheckedCluster(t, 2)
				received := countUserEvents(w)
				end := w.Now() + time.Minute
				cut(w, time.Minute)
				w.Run(burstAt)
				sent := sendBurst(t, w)
				w.Run(end - w.Now())
				reported := leaveAndExit(t, w)
				if lost := sent - received[1]; lost != 0 || reported != 0 {
					t.Errorf("%d events are lost, and %d are reported", lost, reported)
				}
			})
		}
	}
}

func TestLeaveAfterAnOutageEndsBeforeItsDeadline(t *testing.T) {
	const timeout = 3 * time.Second
	for _, test := range []struct {
		heal    time.Duration // after the start of the leave
		arrives bool
	}{{0, true}, {time.Second, true}, {1500 * time.Millisecond, true}, {time.Hour, false}} {
		for _, hosts := range []int{2, 10} {
			t.Run(fmt.Sprint(hosts, " hosts, link returns after ", test.heal), func(t *testing.T) {
				w := uncheckedCluster(t, hosts)
				received := countUserEvents(w)
				w.Partition(0)
				w.RunUntil(10*time.Minute, time.Second, func() bool {
					return !slices.ContainsFunc(w.View(0).Members[1:], func(m *membership.Member) bool {
						return m.Status != eventbus.StatusFailed
					})
				})
				sent := sendBurst(t, w)
				w.At(test.heal, w.Heal)
				testutil.Require(t, w.hosts[0].command(func(c *membership.Cluster, now time.Time) error {
					c.SetLeaveDeadline(now, now.Add(timeout))
					return nil
				}))
				w.At(timeout, func() {
					if w.Up(0) {
						t.Error("the leave is still in progress")
					}
				})
				reported := leaveAndExit(t, w)
				lost := sent - slices.Min(received)
				if (lost == 0) != test.arrives || reported != lost {
					t.Errorf("%d events are lost, and %d are reported", lost, reported)
				}
				if status := w.member(1, 0).Status; status != eventbus.StatusLeft && status != eventbus.StatusFailed {
					t.Errorf("the peer lists the member as %v", status)
				}
			})
		}
	}
}

func TestLeaveHandsOverABurstThatStillWaitsForGossip(t *testing.T) {
	for _, c := range []struct {
		hosts    int
		isCutOff bool
	}{{2, true}, {4, true}, {5, false}} {
		hosts := c.hosts
		w := uncheckedCluster(t, hosts)
		received := countUserEvents(w)
		if c.isCutOff {
			w.Partition(0)
		}
		w.Run(time.Minute)
		const sent = 9000
		for i := range sent {
			testutil.Require(t, w.Event(0, fmt.Sprint("burst-", i), make([]byte, 400)))
		}
		w.Heal()
		reported := leaveAndExit(t, w)
		if lost := sent - slices.Min(received); lost != 0 || reported != 0 {
			t.Errorf("%d hosts: %d events are lost, and %d are reported", hosts, lost, reported)
		}
	}
}

func TestHandoverReportsABurstThatExceedsTheHistory(t *testing.T) {
	w := uncheckedCluster(t, 2)
	received := countUserEvents(w)
	w.Partition(0)
	w.Run(time.Minute)
	sent := 0
	for sent <= eventbus.DefaultUser().Window {
		sent += sendBurst(t, w)
	}
	w.Heal()
	reported := leaveAndExit(t, w)
	if lost := sent - received[1]; lost == 0 || lost > sent/2 || reported < lost {
		t.Errorf("%d of %d events are lost, and %d are reported", lost, sent, reported)
	}
}

func TestRestartedPeerRunsNoOldEventOfAHandover(t *testing.T) {
	w := uncheckedCluster(t, 2)
	received := countUserEvents(w)
	w.Crash(1)
	w.Run(14 * time.Second)
	sendBurst(t, w)
	w.Run(time.Minute)
	testutil.Require(t, w.Start(1))
	if reported := leaveAndExit(t, w); received[1] != 0 || reported != 0 {
		t.Errorf("the peer has run %d events from before its start, and %d are reported", received[1], reported)
	}
}

// Packets arrive again, but a fetch needs a stream.
func TestLeaveReportsABurstThatNoPeerHasFetched(t *testing.T) {
	w := uncheckedCluster(t, 3)
	received := countUserEvents(w)
	sent := burstInAnOutage(t, w)
	w.AddRule(&Rule{Reject: true})
	w.Heal()
	reported := leaveAndExit(t, w)
	if lost := sent - received[1]; lost == 0 || reported < lost {
		t.Errorf("%d events are lost, and %d are reported", lost, reported)
	}
}

// An ack shows that packets arrive again, but the events of a long outage were never gossiped.
func TestLeaveReportsAFailedHandover(t *testing.T) {
	for _, delay := range []time.Duration{0, 2 * time.Second, 10 * time.Second, time.Minute} {
		t.Run(fmt.Sprint("leave after ", delay), func(t *testing.T) {
			w := uncheckedCluster(t, 2)
			received := countUserEvents(w)
			w.Partition(0)
			w.Run(time.Minute)
			sent := sendBurst(t, w)
			w.Heal()
			w.RunUntil(10*time.Minute, 10*time.Millisecond, func() bool { return w.member(0, 1).Status == eventbus.StatusAlive })
			w.AddRule(&Rule{Reject: true})
			w.Run(delay)
			reported := leaveAndExit(t, w)
			if lost := sent - received[1]; lost == 0 || reported < lost || reported > sent {
				t.Errorf("%d of %d events are lost, and %d are reported", lost, sent, reported)
			}
		})
	}
}

func TestOldBurstDoesNotDelayALeave(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		w := uncheckedCluster(t, 2)
		w.Crash(1)
		w.Run(14 * time.Second)
		sendBurst(t, w)
		w.Run(time.Minute)
		if restarts {
			testutil.Require(t, w.Start(1))
			testutil.Require(t, w.Join(1, 0))
			w.Run(10 * time.Second)
		}
		hasLeft := false
		testutil.Require(t, w.LeaveThen(0, func(*membership.Done) { hasLeft = true }))
		w.Run(2 * time.Second)
		if !hasLeft {
			t.Errorf("peer restarts: %v: the leave is still in progress", restarts)
		}
	}
}
