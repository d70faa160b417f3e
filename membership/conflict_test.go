package membership

import (
	"slices"
	"testing"
	"time"

	"serf/eventbus"
)

// withName sets the name of the member.
func withName(name string) configure { return func(c *Config) { c.Swim.Name = name } }

// startClaimant starts h with the name of the host other, and lets it join the host to.
func (w *world) startClaimant(h, other, to *host, options ...configure) {
	w.t.Helper()
	h.crash()
	h.start(append(options, withName(other.name))...)
	h.do(func(c *Cluster, now time.Time) error { return c.Join(now, 1, []JoinTarget{{Addr: to.addr}}, false) })
}

func TestMemberWithUsedNameLosesVote(t *testing.T) {
	w := newWorld(t, 61, 7)
	first := w.hosts[0]
	for _, h := range w.hosts[1:6] {
		h.join(first)
	}
	late := w.hosts[6]
	w.startClaimant(late, first, w.hosts[3])
	w.waitFor(20*time.Second, "the second member loses its name", func() bool { return late.lost })
	if first.lost {
		t.Error("the first one lost its name")
	}
	late.crash()
	w.run(time.Minute)
	for _, h := range w.hosts[:6] {
		for _, m := range h.View().Members {
			if m.Name == first.name && (m.Addr != first.addr || m.Status != eventbus.StatusAlive) {
				t.Errorf("%s sees %+v, want the first one alive", h.name, *m)
			}
		}
	}
	if first.lost {
		t.Error("the first one lost its name later")
	}
}

// A container may crash and return with another address before its failure is detected.
func TestQuickReturnAtNewAddressKeepsName(t *testing.T) {
	for _, after := range []time.Duration{0, time.Second, 3 * time.Second} {
		w := newWorld(t, 66, 7)
		first, late := w.hosts[0], w.hosts[6]
		for _, h := range w.hosts[1:6] {
			h.join(first)
		}
		w.run(5 * time.Second)
		first.crash()
		w.run(after)
		back := w.now
		w.startClaimant(late, first, w.hosts[3])
		w.waitFor(time.Minute, "all know the new address", func() bool {
			return !slices.ContainsFunc(w.hosts[1:], func(h *host) bool {
				i := slices.IndexFunc(h.View().Members, func(m *Member) bool { return m.Name == first.name })
				return i < 0 || h.View().Members[i].Addr != late.addr || h.View().Members[i].Status != eventbus.StatusAlive
			})
		})
		t.Logf("back after %v, known to all %v later", after, w.now.Sub(back))
		w.run(time.Minute)
		if late.lost {
			t.Errorf("restarted after %v, it lost its name to its previous run", after)
		}
	}
}

func TestNameConflictWithoutWitnessIsNotLost(t *testing.T) {
	w := newWorld(t, 62, 2)
	w.startClaimant(w.hosts[1], w.hosts[0], w.hosts[0])
	w.run(3 * time.Minute)
	for _, h := range w.hosts {
		if s := h.Stats(); h.lost || s.Conflicts == 0 {
			t.Errorf("%v: lost %v after %d conflicts and %d votes", h.addr, h.lost, s.Conflicts, s.ConflictVotes)
		}
	}
}

func TestNameConflictWithOneWitnessIsNotLost(t *testing.T) {
	w := newWorld(t, 63, 3)
	w.hosts[1].join(w.hosts[0])
	w.startClaimant(w.hosts[2], w.hosts[0], w.hosts[1])
	w.run(3 * time.Minute)
	if w.hosts[0].lost || w.hosts[2].lost {
		t.Error("one response decided the vote")
	}
}

func TestNameConflictResolutionCanBeDisabled(t *testing.T) {
	off := func(c *Config) { c.EnableNameConflictResolution = false }
	w := newWorld(t, 64, 5, off)
	for _, h := range w.hosts[1:4] {
		h.join(w.hosts[0])
	}
	w.startClaimant(w.hosts[4], w.hosts[0], w.hosts[1], off)
	w.run(time.Minute)
	for _, h := range w.hosts {
		if n := h.Stats().ConflictVotes; h.lost || n != 0 {
			t.Errorf("%v: lost %v, %d votes, want none", h.addr, h.lost, n)
		}
	}
}

// A member that restarts on another host loses the vote against its previous address, but keeps its
// name, since no agent responds there. This must have no effect when its address changes later.
func TestAddressChangeAfterUnansweredVoteKeepsName(t *testing.T) {
	for seed := range uint64(20) {
		w := newCluster(t, seed, 7, withWAN)
		m := w.hosts[3]
		m.crash()
		m.addr = newAddr(90)
		m.start(withWAN)
		m.join(w.hosts[0])
		w.run(10 * time.Minute)
		for last := range byte(8) { // more addresses than the member recognises as its own
			m.changeAddr(100 + last)
			w.run(time.Second)
		}
		w.run(5 * time.Minute)
		if m.lost {
			t.Errorf("seed %d: gave up its name, although no other member uses it", seed)
		}
	}
}
