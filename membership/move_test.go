package membership

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"serf/eventbus"
	"serf/sim/testutil"
)

// The address of a running member changes twice: before and after other members notice its absence.
func TestMembersFollowChangedAddress(t *testing.T) {
	for _, unnoticed := range []time.Duration{0, 30 * time.Second} {
		w := newWorld(t, 71, 5, func(c *Config) { c.Swim.PushPullInterval = 5 * time.Minute })
		for _, h := range w.hosts[1:] {
			h.join(w.hosts[0])
		}
		w.run(5 * time.Second)
		moving := w.hosts[2]
		for _, last := range []byte{77, 78} {
			moving.addr = newAddr(last)
			w.run(unnoticed)
			if err := moving.SetAddr(w.now, moving.addr); err != nil {
				t.Fatal(err)
			}
			moving.drain()
			announcedAt := w.now
			moving.join(w.hosts[0]) // it may still have the old address
			w.waitFor(time.Minute, "all know the new address", func() bool {
				return !slices.ContainsFunc(w.hosts, func(h *host) bool {
					return slices.ContainsFunc(h.View().Members, func(m *Member) bool {
						return m.Status != eventbus.StatusAlive || (m.Name == moving.name && m.Addr != moving.addr)
					})
				})
			})
			t.Logf("unnoticed for %v: known to all %v after it was announced", unnoticed, w.now.Sub(announcedAt))
			moving.ask(Token(last), QueryParams{Name: eventbus.QueryPing, Ack: true})
			w.run(10 * time.Second)
			if got := moving.answers[Token(last)]; len(got) != len(w.hosts) {
				t.Errorf("answers to a query of the one that moved: %v, want all", got)
			}
		}
		w.run(2 * time.Minute)
		if s := moving.Stats(); moving.lost || s.ConflictVotes != 0 {
			t.Errorf("lost its name: %v, after %d votes about its former address", moving.lost, s.ConflictVotes)
		}
	}
}

// The address changes while new tags are being gossiped.
func TestAddressChangeKeepsTags(t *testing.T) {
	w := newWorld(t, 72, 3)
	for _, h := range w.hosts[1:] {
		h.join(w.hosts[0])
	}
	w.run(5 * time.Second)
	h := w.hosts[1]
	if err := h.SetTags(w.now, 9, map[string]string{"role": "web"}); err != nil {
		t.Fatal(err)
	}
	h.drain()
	h.addr = newAddr(77)
	if err := h.SetAddr(w.now, h.addr); err != nil {
		t.Fatal(err)
	}
	h.drain()
	w.waitFor(10*time.Second, "the tags are gossiped", func() bool { _, done := h.dones[9]; return done })
	if err := h.dones[9].Err; err != nil {
		t.Errorf("tags: %v", err)
	}
	if got := h.View().Local; got.Tags["role"] != "web" || got.Addr != h.addr {
		t.Errorf("the member is %+v", got)
	}
}

// changeAddr changes the address of the host, which its agent notices immediately.
func (h *host) changeAddr(last byte) {
	h.w.t.Helper()
	h.addr = newAddr(last)
	h.do(func(c *Cluster, now time.Time) error { return c.SetAddr(now, h.addr) })
}

// isSeenByAll reports whether all members list h as alive at its address.
func (w *world) isSeenByAll(h *host) bool {
	return !slices.ContainsFunc(w.hosts, func(viewer *host) bool {
		m := viewer.table.Member(h.name)
		return m == nil || m.Status != eventbus.StatusAlive || m.Addr != h.addr
	})
}

// A subnet is renumbered. Each member receives the new addresses of the members that moved before
// it, while their old addresses still count as alive.
func TestMembersFindEachOtherAfterRenumbering(t *testing.T) {
	for _, n := range []int{2, 3, 5} {
		for _, pause := range []time.Duration{200 * time.Millisecond, 2 * time.Second, 5 * time.Second, 10 * time.Second} {
			w := newCluster(t, 3, n, withLAN)
			for i, h := range w.hosts {
				h.changeAddr(byte(100 + i))
				w.run(pause)
			}
			what := fmt.Sprintf("%d members, %v between their moves: all know the new addresses", n, pause)
			moved := w.now
			w.waitFor(time.Minute, what, func() bool {
				return !slices.ContainsFunc(w.hosts, func(h *host) bool { return !w.isSeenByAll(h) })
			})
			t.Logf("%s after %v", what, w.now.Sub(moved))
		}
	}
}

// Any member may be the only one that has not moved yet.
func TestNewAddressReachesMembersThatMoveNext(t *testing.T) {
	for seed := range uint64(5) {
		w := newCluster(t, seed, 12, withLAN)
		w.hosts[0].changeAddr(100)
		w.run(50 * time.Millisecond)
		for _, h := range w.hosts[1:] {
			if addr, _ := h.node.Claimed("n0"); addr != w.hosts[0].addr {
				t.Fatalf("seed %d: %s has not received the new address", seed, h.name)
			}
		}
	}
}

// replaceAfter starts a crashed member again at another address. All members must list it there
// within 9 s. what describes the case.
func (h *host) replaceAfter(down time.Duration, what string) {
	h.w.t.Helper()
	h.w.run(down)
	h.addr = newAddr(90)
	h.start(withLAN)
	h.join(h.w.hosts[0])
	started := h.w.now
	h.w.waitFor(time.Minute, "all list the new address", func() bool { return h.w.isSeenByAll(h) })
	if took := h.w.now.Sub(started); took > 9*time.Second {
		h.w.t.Errorf("%s, down for %v: all list the new address after %v", what, down, took)
	}
}

// A replaced container has the same name and another address. The result must not depend on how
// long it was down.
func TestMemberIsSeenAtItsNewAddressWithinSeconds(t *testing.T) {
	testutil.Long(t)
	for _, tt := range []struct {
		members int
		step    time.Duration
		loss    float64
	}{
		{3, 100 * time.Millisecond, 0}, {4, 100 * time.Millisecond, 0.2}, {10, 100 * time.Millisecond, 0.2},
		{30, time.Second, 0},
	} {
		for down := time.Duration(0); down <= 10*time.Second; down += tt.step {
			w := newCluster(t, 1000+uint64(down.Milliseconds()), tt.members, withLAN)
			w.loss = tt.loss
			h := w.hosts[2]
			h.crash()
			h.replaceAfter(down, fmt.Sprintf("%+v", tt))
		}
	}
}

// A member that missed the leave suspects the old address. The others do not confirm that, because
// they already have the new one.
func TestMemberThatLeftIsSeenAtItsNewAddressWithinSeconds(t *testing.T) {
	for down := 2 * time.Second; down <= 3*time.Second; down += 200 * time.Millisecond {
		w := newCluster(t, uint64(down.Milliseconds()), 30, withLAN)
		w.loss, w.refuses = 0.2, true
		h := w.hosts[2]
		if err := h.Leave(w.now, 1); err != nil {
			t.Fatal(err)
		}
		h.drain()
		w.waitFor(time.Minute, "it has left", func() bool { _, done := h.dones[1]; return done })
		h.crash()
		h.replaceAfter(down, "after a leave")
	}
}

// A member restarts immediately after it was marked as failed, within one coalescing window.
func TestQuickReturnWithNewTagsIsDelivered(t *testing.T) {
	version := func(v string) configure {
		return func(c *Config) {
			c.CoalescePeriod, c.QuiescentPeriod, c.Tags = 3*time.Second, time.Second, map[string]string{"version": v}
		}
	}
	w := newWorld(t, 7, 4, version("1"))
	w.joinAll()
	w.run(30 * time.Second)
	a, h := w.hosts[0], w.hosts[3]
	h.crash()
	w.waitFor(time.Minute, "n3 failed", func() bool { return a.status(h) == "failed" })
	a.events = nil
	w.run(200 * time.Millisecond)
	h.start(version("2"))
	h.join(a)
	w.run(time.Minute)
	if want := []string{"member-update n3"}; a.status(h) != "alive" || !slices.Equal(a.events, want) {
		t.Errorf("n3 is %s; applications received %q, want %q", a.status(h), a.events, want)
	}
}
