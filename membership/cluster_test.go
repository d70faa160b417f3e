package membership

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/membership/internal/effect"
	"serf/membership/internal/env"
	"serf/membership/internal/spread"
	"serf/membership/internal/wire"
	"serf/sim/testutil"
	"serf/sim/testutil/membertest"
	"serf/swim"
)

func alive(*host) string { return "alive" }

// allAliveExcept returns a condition for waitForStatuses: one host has the given status, and all
// others are alive.
func allAliveExcept(one *host, status string) func(*host) string {
	return func(h *host) string {
		if h == one {
			return status
		}
		return "alive"
	}
}

func TestJoinMakesOneCluster(t *testing.T) {
	w := newWorld(t, 1, 5)
	w.joinAll()
	for _, h := range w.hosts {
		if got := slices.Sorted(slices.Values(h.events)); len(got) != 5 || got[0] != "member-join n0" || h.events[0] != "member-join "+h.name {
			t.Errorf("%s received %v, want five joins, its own first", h.name, h.events)
		}
		membertest.CheckTable(t, &h.table)
		s := h.Stats()
		if got := s.Map(); got["members"] != "5" || got["failed"] != "0" || got["encrypted"] != "false" || got["member_time"] == "1" {
			t.Errorf("%s: statistics %v", h.name, got)
		}
	}
	// All members have all join intents, not only the alive messages.
	w.run(5 * time.Second)
	for _, h := range w.hosts[1:] {
		want := h.table.LTime(h.name)
		for _, viewer := range w.hosts {
			if got := viewer.table.LTime(h.name); got != want || got == 0 {
				t.Errorf("%s has %s at %d, want %d", viewer.name, h.name, got, want)
			}
		}
	}
}

func TestJoinReportsUnreachableTargets(t *testing.T) {
	w := newWorld(t, 2, 3, func(c *Config) { c.JoinDialsMax = 2 })
	w.hosts[2].crash()
	if d := w.hosts[0].join(w.hosts[2]); !errors.Is(d.Err, effect.ErrJoinFailed) || d.Joined != 0 || len(d.Failures) != 1 {
		t.Errorf("join of a dead host: %+v", d)
	}
	if got := w.hosts[0].table.Time(); got != 1 {
		t.Errorf("clock %d after a failed join, want 1: nothing is announced", got)
	}
	d := w.hosts[0].join(w.hosts[2], w.hosts[1], w.hosts[2], w.hosts[1])
	if d.Err != nil || d.Joined != 2 || len(d.Failures) != 2 || d.Failures[0].Target.Addr != w.hosts[2].addr || d.Failures[0].Err == nil {
		t.Errorf("join of two dead and two living: %+v", d)
	}
	if d := w.hosts[0].join(); d.Err != nil || d.Joined != 0 {
		t.Errorf("join without targets: %+v", d)
	}
}

func TestSilentTargetsDelayJoinOnlyBriefly(t *testing.T) {
	w := newWorld(t, 2, 3)
	joiner, seed, silent := w.hosts[0], w.hosts[1], w.hosts[2]
	w.silent = silent
	targets := append(slices.Repeat([]JoinTarget{{Addr: silent.addr}}, 40), JoinTarget{Addr: seed.addr})
	joiner.do(func(c *Cluster, now time.Time) error { return c.Join(now, 1, targets, false) })
	w.waitFor(3*time.Second, "the seed is a member", func() bool { return joiner.status(seed) == "alive" })
	if d := joiner.wait(1); d.Joined != 1 || len(d.Failures) != 40 {
		t.Errorf("joined %d with %d failures, want 1 and 40", d.Joined, len(d.Failures))
	}
}

func TestLeaveIsSeenAsLeft(t *testing.T) {
	w := newWorld(t, 3, 4)
	w.joinAll()
	leaver := w.hosts[3]
	leaver.do(func(c *Cluster, now time.Time) error { return c.Leave(now, 7) })
	if err := leaver.Leave(w.now, 8); !errors.Is(err, ErrLeaving) {
		t.Errorf("second leave: %v, want ErrLeaving", err)
	}
	if got := leaver.View().State; got != StateLeaving {
		t.Errorf("state %v, want leaving", got)
	}
	if err := leaver.Join(w.now, 9, nil, false); !errors.Is(err, ErrJoinState) {
		t.Errorf("join while leaving: %v, want ErrJoinState", err)
	}
	if got, want := ErrJoinState.Error(), "Serf can't Join after Leave or Shutdown"; got != want {
		t.Errorf("clients received %q, want %q", got, want)
	}
	began := w.now
	if d := leaver.wait(7); d.Err != nil {
		t.Errorf("leave: %v", d.Err)
	}
	if took, least := w.now.Sub(began), DefaultLocal().LeavePropagateDelay; took < least || took > least+3*time.Second {
		t.Errorf("leaving took %v", took)
	}
	if got := leaver.View().State; got != StateLeft {
		t.Errorf("state %v, want left", got)
	}
	leaver.do(func(c *Cluster, now time.Time) error { return c.Leave(now, 10) })
	if d := leaver.wait(10); d.Err != nil {
		t.Errorf("leave after having left: %v", d.Err)
	}
	w.waitForStatuses(time.Second, allAliveExcept(leaver, "left"))
	for _, h := range w.hosts {
		if !slices.Contains(h.events, "member-leave n3") || slices.Contains(h.events, "member-failed n3") {
			t.Errorf("%s received %v, want n3 to leave, not to fail", h.name, h.events)
		}
	}
	leaver.crash()
	w.run(30 * time.Second)
	w.waitForStatuses(time.Second, allAliveExcept(leaver, "left"))
}

func TestLeaveOfLoneMemberIsImmediate(t *testing.T) {
	w := newWorld(t, 4, 1)
	h := w.hosts[0]
	h.do(func(c *Cluster, now time.Time) error { return c.Leave(now, 1) })
	began := w.now
	if d := h.wait(1); d.Err != nil || w.now.Sub(began) > 1100*time.Millisecond {
		t.Errorf("leave: %v after %v, want the propagate delay alone", d.Err, w.now.Sub(began))
	}
	if want := []string{"member-join n0", "member-leave n0"}; !slices.Equal(h.events, want) {
		t.Errorf("received %v, want %v", h.events, want)
	}
}

// Windows for coalescing stay open while other members join and leave.
func TestLeaveIsGossipedBeforeDone(t *testing.T) {
	w := newWorld(t, 21, 2, func(c *Config) { c.CoalescePeriod, c.QuiescentPeriod = time.Hour, time.Hour })
	w.joinWithoutGossip(t)
	h := w.hosts[0]
	h.do(func(c *Cluster, now time.Time) error { return c.Leave(now, 1) })
	if d := h.wait(1); d.Err != nil {
		t.Errorf("leave: %v", d.Err)
	}
	if want := []string{"member-join n1", "member-leave n0"}; !slices.Equal(h.events, want) {
		t.Errorf("events %v when the leave was done, want %v", h.events, want)
	}
}

func TestLeaveWithoutGossipEndsAfterItsTimeouts(t *testing.T) {
	w := newWorld(t, 5, 2, func(c *Config) { c.Swim.ProbeInterval = 0 })
	w.joinAll()
	w.hosts[1].crash()
	h := w.hosts[0]
	for count := testutil.LoopLimit(t, 100_000); h.gossip.Len(spread.Intents) > 0; count() {
		w.run(time.Second)
	}
	w.cut = func(_, _ *host) bool { return true }
	h.cfg.Swim.GossipNodes = 0
	h.do(func(c *Cluster, now time.Time) error { return c.Leave(now, 1) })
	if d := h.wait(1); d.Err != nil {
		t.Errorf("leave: %v", d.Err)
	}
	if got := h.View().State; got != StateLeft {
		t.Errorf("state %v, want left", got)
	}
}

func TestCrashIsSeenAsFailedAndReturnAsAlive(t *testing.T) {
	w := newWorld(t, 6, 4)
	w.joinAll()
	victim := w.hosts[2]
	victim.crash()
	w.waitForStatuses(30*time.Second, allAliveExcept(victim, "failed"))
	if got := w.hosts[0].events[len(w.hosts[0].events)-1]; got != "member-failed n2" {
		t.Errorf("last event %q, want the failure", got)
	}
	victim.start()
	victim.join(w.hosts[0])
	w.waitForStatuses(20*time.Second, alive)
	w.run(10 * time.Second)
	w.waitForStatuses(time.Second, alive)
}

func TestFailedMemberIsReconnected(t *testing.T) {
	w := newWorld(t, 7, 4)
	w.joinAll()
	isolated := w.hosts[3]
	w.cut = func(from, to *host) bool { return (from == isolated) != (to == isolated) }
	w.waitFor(time.Minute, "both sides see the other as failed", func() bool {
		return w.hosts[0].status(isolated) == "failed" && isolated.Stats().Failed == 3
	})
	w.run(5 * time.Minute) // longer than the failure detector remembers the dead
	w.cut = func(_, _ *host) bool { return false }
	w.waitForStatuses(3*time.Minute, alive)
	if got := w.hosts[0].Stats().Reconnects + isolated.Stats().Reconnects; got == 0 {
		t.Error("no member reconnected, but all are alive")
	}
	if at := w.hosts[0].NextDeadline(); at.IsZero() || w.hosts[0].reconnect.Deadline() != env.Never {
		t.Errorf("the reconnect timer is armed at %v although no member failed", w.hosts[0].reconnect.Deadline())
	}
}

// newWorldWithFailure returns a cluster of four whose last member is listed as failed everywhere.
func newWorldWithFailure(t *testing.T, seed uint64) (w *world, victim *host) {
	w = newWorld(t, seed, 4)
	w.joinAll()
	victim = w.hosts[3]
	victim.crash()
	w.waitForStatuses(30*time.Second, allAliveExcept(victim, "failed"))
	return w, victim
}

func TestForceLeaveOfFailedMember(t *testing.T) {
	w, victim := newWorldWithFailure(t, 8)
	w.hosts[0].do(func(c *Cluster, now time.Time) error { return c.ForceLeave(now, 5, victim.name, false) })
	if d := w.hosts[0].wait(5); d.Err != nil {
		t.Errorf("force-leave: %v", d.Err)
	}
	w.waitForStatuses(5*time.Second, allAliveExcept(victim, "left"))
	for _, h := range w.hosts[:3] {
		if !slices.Contains(h.notices, "member-leave n3 forced=true") || h.Stats().Forced != 1 {
			t.Errorf("%s noticed %v, want a forced leave", h.name, h.notices)
		}
	}
}

func TestPruneRemovesFailedMember(t *testing.T) {
	w, victim := newWorldWithFailure(t, 9)
	w.hosts[0].do(func(c *Cluster, now time.Time) error { return c.ForceLeave(now, 5, victim.name, true) })
	w.hosts[0].wait(5)
	w.waitForStatuses(5*time.Second, allAliveExcept(victim, ""))
	w.run(2 * time.Minute)
	w.waitForStatuses(time.Second, allAliveExcept(victim, ""))
	if got := w.hosts[1].notices[len(w.hosts[1].notices)-1]; got != "member-reap n3 forced=true" {
		t.Errorf("last noticed %q, want the forced reap", got)
	}
	victim.start()
	victim.join(w.hosts[0])
	w.waitForStatuses(20*time.Second, alive)
}

// In HashiCorp Serf, a member that missed a prune lists the pruned member as failed until it is
// reaped a day later.
func TestMissedPruneIsRepeated(t *testing.T) {
	w := newWorld(t, 28, 5)
	w.joinAll()
	apart, victim := w.hosts[0], w.hosts[4]
	victim.crash()
	w.waitForStatuses(30*time.Second, allAliveExcept(victim, "failed"))
	w.cut = func(from, to *host) bool { return from != to && (from == apart || to == apart) }
	w.hosts[1].do(func(c *Cluster, now time.Time) error { return c.ForceLeave(now, 1, victim.name, true) })
	w.run(time.Minute)
	if here, there := apart.status(victim), w.hosts[2].status(victim); here != "failed" || there != "" {
		t.Fatalf("the pruned member is %q on the isolated host and %q on the others, want failed and unknown", here, there)
	}
	w.cut = func(_, _ *host) bool { return false }
	w.waitForStatuses(2*time.Minute, allAliveExcept(victim, ""))
	if !slices.Contains(apart.notices, "member-reap n4 forced=true") {
		t.Errorf("noticed %q, want the forced reap", apart.notices)
	}
	victim.start()
	victim.join(apart)
	w.waitForStatuses(20*time.Second, alive)
	w.run(2 * time.Minute)
	w.waitForStatuses(0, alive)
}

// The Lamport clocks on both sides of a partition are equal: a force-leave on one side has the same
// time as the join intent of the member on the other side.
func TestForceLeaveWithTimeOfJoinIsRefuted(t *testing.T) {
	w := newWorld(t, 26, 3)
	remover, joiner, other := w.hosts[0], w.hosts[1], w.hosts[2]
	remover.do(func(c *Cluster, now time.Time) error { return c.ForceLeave(now, 1, joiner.name, false) })
	leftAt := remover.table.Time() - 1
	other.table.FollowClock(leftAt)
	joiner.join(other)
	if own := joiner.table.LTime(joiner.name); leftAt != own {
		t.Fatalf("a leave at %d and a join at %d, want the same time", leftAt, own)
	}
	w.run(time.Minute)
	remover.join(other)
	w.waitForAllAlive(time.Minute)
}

// A member leaves, returns and crashes during a partition. One side has only received the leave,
// the other side all of it.
func TestMembersAgreeOnFailureAfterLeave(t *testing.T) {
	w := newWorld(t, 27, 4)
	w.joinAll()
	apart, victim := w.hosts[0], w.hosts[3]
	victim.do(func(c *Cluster, now time.Time) error { return c.Leave(now, 1) })
	victim.wait(1)
	victim.crash()
	w.waitForStatuses(5*time.Second, allAliveExcept(victim, "left"))
	w.cut = func(from, to *host) bool { return from != to && (from == apart || to == apart) }
	victim.start()
	victim.join(w.hosts[1])
	w.run(time.Second)
	victim.crash()
	w.run(20 * time.Second)
	if here, there := apart.status(victim), w.hosts[1].status(victim); here != "left" || there != "failed" {
		t.Fatalf("the member has %s and %s, want left and failed", here, there)
	}
	w.cut = func(_, _ *host) bool { return false }
	w.waitForStatuses(2*time.Minute, allAliveExcept(victim, "failed"))
	if want := "member-failed " + victim.name; !slices.Contains(apart.events, want) {
		t.Errorf("applications received %q, want %s", apart.events, want)
	}
}

// In HashiCorp Serf, the pruned member disappears from all lists after six seconds, although it is
// alive.
func TestPruneOfAliveMemberIsRefuted(t *testing.T) {
	w := newWorld(t, 10, 4)
	w.joinAll()
	w.hosts[0].do(func(c *Cluster, now time.Time) error { return c.ForceLeave(now, 5, "n3", true) })
	if got := w.hosts[0].status(w.hosts[3]); got != "leaving" {
		t.Errorf("n3 is %q right after, want leaving", got)
	}
	w.hosts[0].wait(5)
	w.waitForStatuses(5*time.Second, alive)
	w.run(time.Minute)
	w.waitForStatuses(time.Second, alive)
	if got := w.hosts[3].Stats().Refutes; got != 1 {
		t.Errorf("n3 denied %d times, want once", got)
	}
}

// In HashiCorp Serf, a force-leave in a cluster of two is not gossiped, and the alive peer remains
// leaving.
func TestForceLeaveInClusterOfTwoIsRefuted(t *testing.T) {
	w := newWorld(t, 11, 2)
	w.joinAll()
	w.hosts[0].do(func(c *Cluster, now time.Time) error { return c.ForceLeave(now, 5, "n1", false) })
	if got := w.hosts[0].status(w.hosts[1]); got != "leaving" {
		t.Errorf("n1 is %q right after, want leaving", got)
	}
	if d := w.hosts[0].wait(5); d.Err != nil {
		t.Errorf("force-leave: %v", d.Err)
	}
	w.waitForStatuses(5*time.Second, alive)
	w.hosts[1].crash()
	w.waitForStatuses(30*time.Second, allAliveExcept(w.hosts[1], "failed"))
}

func TestForceLeaveOfUnknownAndOfAll(t *testing.T) {
	w := newWorld(t, 12, 1)
	h := w.hosts[0]
	h.do(func(c *Cluster, now time.Time) error { return c.ForceLeave(now, 1, "ghost", true) })
	if d := h.wait(1); d.Err != nil {
		t.Errorf("force-leave of an unknown member: %v", d.Err)
	}
	if err := h.ForceLeave(w.now, 2, strings.Repeat("x", 1400), false); err == nil || !strings.Contains(err.Error(), "1396") {
		t.Errorf("force-leave of a name too long for a packet: %v, want the limit in the error", err)
	}
	if got := h.Stats(); got.Intents != 1 || got.IntentQueue != 0 {
		t.Errorf("%d intents, %d queued, want 1 and 0", got.Intents, got.IntentQueue)
	}
}

func TestForceLeaveTimesOut(t *testing.T) {
	w := newWorld(t, 13, 2, func(c *Config) { c.Swim.GossipInterval, c.Swim.ProbeInterval, c.Swim.PushPullInterval = 0, 0, 0 })
	w.joinWithoutGossip(t)
	w.hosts[0].do(func(c *Cluster, now time.Time) error { return c.ForceLeave(now, 5, "n1", false) })
	began := w.now
	if d := w.hosts[0].wait(5); !errors.Is(d.Err, ErrForceLeaveTimeout) || w.now.Sub(began) < 5*time.Second {
		t.Errorf("force-leave: %v after %v, want a timeout", d.Err, w.now.Sub(began))
	}
}

// joinWithoutGossip lets all members join the first one. It does not wait until they know each
// other, which requires gossip.
func (w *world) joinWithoutGossip(t *testing.T) {
	t.Helper()
	for _, h := range w.hosts[1:] {
		if d := h.join(w.hosts[0]); d.Err != nil {
			t.Fatal(d.Err)
		}
	}
}

func TestTagsReachAll(t *testing.T) {
	w := newWorld(t, 14, 3, func(c *Config) { c.Tags = map[string]string{"role": "web"} })
	w.joinAll()
	h := w.hosts[1]
	tags := map[string]string{"role": "db", "dc": "east"}
	h.do(func(c *Cluster, now time.Time) error { return c.SetTags(now, 3, tags) })
	if !maps.Equal(h.View().Local.Tags, tags) || !maps.Equal(h.env.Tags(), tags) {
		t.Errorf("own tags %v, want %v", h.View().Local.Tags, tags)
	}
	if d := h.wait(3); d.Err != nil {
		t.Errorf("setting tags: %v", d.Err)
	}
	w.waitFor(5*time.Second, "all see the tags", func() bool {
		for _, viewer := range w.hosts {
			if !maps.Equal(viewer.View().Members[1].Tags, tags) {
				return false
			}
		}
		return true
	})
	for _, viewer := range w.hosts {
		if got := viewer.Stats().Updates; got != 1 {
			t.Errorf("%s received %d updates, want 1", viewer.name, got)
		}
	}
	incarnation, _ := h.node.Lookup(h.name)
	h.do(func(c *Cluster, now time.Time) error { return c.SetTags(now, 4, maps.Clone(tags)) })
	if d, over := h.dones[4]; !over || d.Err != nil {
		t.Errorf("setting equal tags: %+v, want an immediate result", d)
	}
	if again, _ := h.node.Lookup(h.name); again.Incarnation != incarnation.Incarnation {
		t.Error("equal tags were announced")
	}
	long := map[string]string{"k": strings.Repeat("v", 512)}
	if err := h.SetTags(w.now, 5, long); !errors.Is(err, ErrTagsTooLong) {
		t.Errorf("long tags: %v, want ErrTagsTooLong", err)
	}
}

func TestExpiredMembersAreReapedEverywhere(t *testing.T) {
	w := newWorld(t, 15, 3, func(c *Config) {
		c.ReconnectTimeout, c.TombstoneTimeout, c.ReapInterval = time.Minute, time.Minute, time.Second
	})
	w.joinAll()
	w.hosts[2].crash()
	w.waitForStatuses(30*time.Second, allAliveExcept(w.hosts[2], "failed"))
	w.waitForStatuses(2*time.Minute, allAliveExcept(w.hosts[2], ""))
	if got := w.hosts[0].events[len(w.hosts[0].events)-1]; got != "member-reap n2" {
		t.Errorf("last event %q, want the reap", got)
	}
	if w.hosts[0].table.Deadline() != env.Never {
		t.Error("the reap timer is armed although nothing is left to forget")
	}
}

func TestEventsAreCoalesced(t *testing.T) {
	w := newWorld(t, 16, 5, func(c *Config) { c.CoalescePeriod = 3 * time.Second })
	for _, h := range w.hosts[1:] {
		h.join(w.hosts[0])
	}
	if got := len(w.hosts[0].events); got != 0 {
		t.Errorf("%d events delivered immediately, want them delayed", got)
	}
	if got := len(w.hosts[0].notices); got != 5 {
		t.Errorf("%d notices, want 5 immediately", got)
	}
	w.run(4 * time.Second)
	if got := len(w.hosts[0].events); got != 5 {
		t.Errorf("%d joins delivered, want 5", got)
	}
}

func TestShutdownEndsCommandsAndInputs(t *testing.T) {
	w := newWorld(t, 17, 2, func(c *Config) { c.CoalescePeriod = time.Hour; c.QuiescentPeriod = time.Hour })
	w.joinWithoutGossip(t)
	h := w.hosts[0]
	for token := range Token(2) {
		h.do(func(c *Cluster, now time.Time) error {
			return c.Join(now, 10+token, []JoinTarget{{Addr: w.hosts[1].addr}}, false)
		})
	}
	h.do(func(c *Cluster, now time.Time) error { return c.SetTags(now, 12, map[string]string{"a": "b"}) })
	h.do(func(c *Cluster, now time.Time) error { return c.Leave(now, 13) })
	h.Shutdown(w.now)
	h.Shutdown(w.now)
	h.drain()
	for token := Token(10); token <= 13; token++ {
		if d, over := h.dones[token]; !over || !errors.Is(d.Err, ErrStopped) {
			t.Errorf("command %d: %+v, want ErrStopped", token, d)
		}
	}
	if len(h.events) == 0 {
		t.Error("delayed events were lost")
	}
	if at := h.NextDeadline(); !at.IsZero() || h.View().State != StateShutdown {
		t.Errorf("deadline %v, state %v after shutdown", at, h.View().State)
	}
	w.run(10 * time.Second)
	for name, err := range map[string]error{
		"join":        h.Join(w.now, 1, nil, false),
		"leave":       h.Leave(w.now, 1),
		"force-leave": h.ForceLeave(w.now, 1, "x", false),
		"set tags":    h.SetTags(w.now, 1, nil),
	} {
		if err == nil {
			t.Errorf("%s after shutdown succeeds", name)
		}
	}
	if err := h.Leave(w.now, 1); !errors.Is(err, ErrShutdown) || err.Error() != "Leave called after Shutdown" {
		t.Errorf("leave after shutdown: %v, want ErrShutdown with the text of HashiCorp Serf", err)
	}
}

func TestTooManyCommandsAreRejected(t *testing.T) {
	w := newWorld(t, 18, 2, func(c *Config) { c.CommandsMax = 1 })
	h := w.hosts[0]
	h.do(func(c *Cluster, now time.Time) error {
		return c.Join(now, 1, []JoinTarget{{Addr: w.hosts[1].addr}}, false)
	})
	for name, err := range map[string]error{
		"join":        h.Join(w.now, 2, nil, false),
		"force-leave": h.ForceLeave(w.now, 2, "x", false),
		"set tags":    h.SetTags(w.now, 2, map[string]string{"a": "b"}),
	} {
		if !errors.Is(err, ErrBusy) {
			t.Errorf("%s: %v, want ErrBusy", name, err)
		}
	}
	h.wait(1)
}

func TestLongQueueIsReportedOnceAndBounded(t *testing.T) {
	w := newWorld(t, 19, 1, func(c *Config) { c.QueueDepthWarning, c.MinQueueDepth = 3, 5 })
	h := w.hosts[0]
	for i := range 10 {
		h.onMessage(w.now, wire.AppendJoin(nil, wire.JoinIntent{LTime: 5, Node: fmt.Sprint("x", i)}))
	}
	s := h.Stats()
	if s.IntentQueue != 5 || s.QueuePruned != 5 || s.QueueWarnings != 1 {
		t.Errorf("%d queued, %d pruned, %d warnings, want 5, 5, 1", s.IntentQueue, s.QueuePruned, s.QueueWarnings)
	}
}

func TestViewIsTheSameUntilSomethingChanges(t *testing.T) {
	w := newWorld(t, 20, 2)
	h := w.hosts[0]
	before := h.View()
	h.onMessage(w.now, wire.AppendJoin(nil, wire.JoinIntent{LTime: 50, Node: "unknown"}))
	if h.View() != before {
		t.Error("an intent of an unknown member made a new view")
	}
	w.joinAll()
	if v := h.View(); v == before || v.Generation <= before.Generation || len(v.Members) != 2 || len(before.Members) != 1 {
		t.Errorf("views of %d and %d members, want 1 and 2", len(before.Members), len(h.View().Members))
	}
}

func TestInvalidConfigurationIsRejected(t *testing.T) {
	cfg := DefaultLAN()
	cfg.ProtocolVersion, cfg.ReapInterval, cfg.ValidateNodeNames, cfg.Swim.Name = 1, 0, true, "a_b"
	cfg.Tags = map[string]string{"k": strings.Repeat("v", 600)}
	_, err := New(cfg, start, nil)
	for _, want := range []string{"protocol version 1", "reap interval", "a_b", "no address"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("New: %v, want it to name %q", err, want)
		}
	}
	cfg.ProtocolVersion = 5
	if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), "(607 > 512 bytes)") {
		t.Errorf("Validate: %v, want the length of the tags", err)
	}
	for _, tt := range []struct {
		cfg  Config
		want string
	}{
		{Config{ProtocolVersion: 6}, "protocol version 6 is not between"},
		{Config{Populated: true}, "without a population"},
		{Config{Populated: true, Shared: NewSharedState()}, "without a population"},
		{Config{Keys: [][]byte{}}, "key count 0"},
	} {
		if err := tt.cfg.Validate(); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("Validate: %v, want it to name %q", err, tt.want)
		}
	}
	for _, profile := range []string{"lan", "wan", "local"} {
		cfg, ok := DefaultConfig(profile)
		cfg.Swim.Name, cfg.Swim.Advertise = "n", newWorld(t, 0, 1).hosts[0].addr
		if err := cfg.Validate(); !ok || err != nil {
			t.Errorf("default for %s: %v, %v", profile, ok, err)
		}
	}
	if _, ok := DefaultConfig("moon"); ok {
		t.Error("DefaultConfig accepted the profile moon")
	}
}

// The same scenario runs twice.
func TestSameSeedSameEffects(t *testing.T) {
	live := func(seed uint64) string {
		w := newWorld(t, seed, 5, withSnapshot, withKeys(1), func(c *Config) {
			c.Tags = map[string]string{"a": "1", "b": "2", "c": "3"}
			c.Seeds = []JoinTarget{{Addr: newAddr(1)}, {Addr: newAddr(9)}}
		})
		w.logging = true
		w.joinAll()
		w.loss = 0.1
		for i, h := range w.hosts {
			h.event("deploy", fmt.Sprint(i))
			h.ask(10, QueryParams{Name: "who", Ack: true, RelayFactor: 2, Tags: map[string]string{"a": "1", "b": "2"}})
			h.do(func(c *Cluster, now time.Time) error { return c.InstallKey(now, 11, key(i+1), 1) })
		}
		w.run(time.Second)
		w.hosts[0].CancelQuery(w.now, 10)
		w.hosts[0].drain()
		w.run(20 * time.Second)
		w.loss = 0
		w.hosts[1].do(func(c *Cluster, now time.Time) error { return c.SetTags(now, 2, map[string]string{"z": "1", "y": "2"}) })
		w.hosts[2].do(func(c *Cluster, now time.Time) error { return c.ForceLeave(now, 2, "n4", true) })
		w.run(5 * time.Second)
		w.hosts[4].crash()
		w.run(20 * time.Second)
		w.hosts[2].do(func(c *Cluster, now time.Time) error { return c.ForceLeave(now, 3, "n4", false) })
		w.hosts[3].do(func(c *Cluster, now time.Time) error { return c.Leave(now, 3) })
		w.run(2 * time.Minute)
		w.hosts[4].start()
		w.hosts[4].join(w.hosts[1])
		w.run(10 * time.Second)
		return w.log.String()
	}
	first, second := live(42), live(42)
	if first != second {
		a, b := strings.Split(first, "\n"), strings.Split(second, "\n")
		for i := range a {
			if i >= len(b) || a[i] != b[i] {
				t.Fatalf("line %d differs:\n%s\n%s", i, a[i], b[min(i, len(b)-1)])
			}
		}
		t.Fatal("the second run has more effects")
	}
	if live(43) == first {
		t.Error("another seed has the same effects")
	}
}

func TestConflictIsNoticed(t *testing.T) {
	w := newWorld(t, 21, 2)
	w.joinAll()
	h := w.hosts[0]
	claim := swim.AppendAlive(nil, &swim.AliveMessage{
		Incarnation: 99, Node: []byte("n1"), Addr: netip.MustParseAddrPort("10.9.9.9:7946"), Versions: []byte{1, 5, 2, 2, 5, 5},
	})
	if err := h.HandlePacket(w.now, w.hosts[1].addr, claim); err != nil {
		t.Fatal(err)
	}
	conflicts := 0
	for e := h.NextEffect(); e != nil; e = h.NextEffect() {
		if e.Kind == EffectNotice && e.Notice.Kind == NoticeSwim && e.Notice.Swim.Kind == swim.EventConflict {
			conflicts++
		}
	}
	if conflicts != 1 || h.Stats().Conflicts != 1 || h.View().Members[1].Addr != w.hosts[1].addr {
		t.Errorf("%d notices, counted %d, n1 at %v", conflicts, h.Stats().Conflicts, h.View().Members[1].Addr)
	}
}

// In HashiCorp Serf, a concurrent exchange that another member started ignores old events too.
func TestIgnoreOldAffectsOnlyItsJoin(t *testing.T) {
	w := newWorld(t, 22, 3, func(c *Config) { c.ReplayMissed = true })
	for i, h := range w.hosts[1:] {
		for range 10 * (i + 1) {
			h.Cluster.events.FollowClock(h.Cluster.events.Time() + 1)
		}
	}
	h := w.hosts[0]
	h.do(func(c *Cluster, now time.Time) error {
		return c.Join(now, 1, []JoinTarget{{Addr: w.hosts[1].addr}}, true)
	})
	w.hosts[2].do(func(c *Cluster, now time.Time) error { return c.Join(now, 1, []JoinTarget{{Addr: h.addr}}, false) })
	h.wait(1)
	w.hosts[2].wait(1)
	if got, clock := h.Cluster.events.MinTime(), h.Cluster.events.Time(); got != 11 || clock != 21 {
		t.Errorf("event minimum %d, clock %d, want 11 and 21", got, clock)
	}
}

// In a rolling upgrade, agents restart before other members notice. Operators use the versions to
// check whether all are upgraded.
func TestProtocolVersionIsUpdatedAfterAQuickRestart(t *testing.T) {
	w := newCluster(t, 5, 3, withLAN, func(c *Config) { c.ProtocolVersion = 4 })
	h := w.hosts[1]
	h.crash()
	h.start(withLAN)
	w.hosts[0].events = nil
	h.join(w.hosts[0])
	w.run(10 * time.Second)
	for _, other := range w.hosts {
		if got := other.table.Member(h.name).Versions[5]; got != ProtocolVersionMax {
			t.Errorf("%s shows version %d, want %d", other.name, got, ProtocolVersionMax)
		}
	}
	if got := w.hosts[0].events; len(got) > 0 {
		t.Errorf("applications received %v, want no event for a new version", got)
	}
}

func TestMemberIsReapedWithoutCoordinates(t *testing.T) {
	cfg := DefaultLAN()
	cfg.Swim.Name, cfg.DisableCoordinates = "self", true
	m := newTestClusterOf(cfg)
	m.join("self", "a")
	m.table.OnDeparture(0, "a", true, nil)
	m.table.OnLeaveIntent(0, 5, "a", true)
	m.endInputWithoutNode()
	if got, want := m.events[len(m.events)-1], "member-reap a=left"; got != want {
		t.Errorf("last event %q, want %q", got, want)
	}
}
