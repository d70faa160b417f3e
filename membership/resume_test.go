package membership

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/sim/testutil"
)

// withLAN sets the timing of agents in one data centre.
func withLAN(c *Config) { useProfile(c, DefaultLAN()) }

// withWAN sets the timing of agents in different data centres.
func withWAN(c *Config) { useProfile(c, DefaultWAN()) }

func useProfile(c *Config, profile Config) {
	profile.Swim.Name, profile.Swim.Advertise, profile.CoalescePeriod = c.Swim.Name, c.Swim.Advertise, 0
	*c = profile
}

// newCluster returns n hosts whose members know each other.
func newCluster(t *testing.T, seed uint64, n int, options ...configure) *world {
	w := newWorld(t, seed, n, options...)
	for _, h := range w.hosts[1:] {
		h.join(w.hosts[0])
	}
	w.run(15 * time.Second)
	return w
}

// suspend simulates a suspended host: the member receives no input until resume is called.
func (h *host) suspend() (resume func()) {
	suspended := h.Cluster
	h.Cluster = nil
	return func() {
		h.Cluster, h.wakeAt = suspended, time.Time{}
		h.input(0, func() { h.HandleDeadline(h.w.now) })
	}
}

// A host that was suspended still lists the members that departed meanwhile, and the others no
// longer remember them.
func TestResumedHostDoesNotReviveDepartedMembers(t *testing.T) {
	for _, leaves := range []bool{true, false} {
		for _, suspension := range []time.Duration{10 * time.Second, 40 * time.Second, time.Minute, time.Hour} {
			for seed := range uint64(4) {
				w := newCluster(t, seed, 6, withLAN)
				resumed, departed := w.hosts[2], w.hosts[4]
				resume := resumed.suspend()
				if leaves {
					departed.do(func(c *Cluster, now time.Time) error { return c.Leave(now, 2) })
					departed.wait(2)
				}
				departed.crash()
				w.run(suspension)
				for _, h := range w.hosts {
					h.events = nil
				}
				resume()
				w.run(time.Minute)
				for _, h := range w.hosts {
					if h.Cluster != nil && slices.Contains(h.events, "member-join "+departed.name) {
						t.Errorf("suspended for %v, leaves %v: %s reports %v", suspension, leaves, h.name, h.events)
					}
				}
			}
		}
	}
}

func TestResumedHostDoesNotRevivePrunedMembers(t *testing.T) {
	for seed := range uint64(6) {
		w := newCluster(t, seed, 6, withLAN)
		resumed, departed := w.hosts[2], w.hosts[4]
		resume := resumed.suspend()
		departed.crash()
		w.run(time.Minute)
		w.hosts[0].do(func(c *Cluster, now time.Time) error { return c.ForceLeave(now, 5, departed.name, true) })
		w.run(time.Minute)
		resume()
		w.run(10 * time.Minute)
		if got := w.hosts[1].status(departed); got != "" {
			t.Errorf("seed %d: the pruned member is listed as %s ten minutes later", seed, got)
		}
	}
}

// HashiCorp Serf does not detect that its host was suspended, and sends its old member list.
func TestResumedReferencePeerRevivesNoDepartedMembers(t *testing.T) {
	testutil.Long(t)
	const departed = 110
	w := newWorld(t, 1, 20+departed, withLAN, func(c *Config) { c.Swim.Variant.TrustLate = c.Swim.Name == "n2" })
	for _, h := range w.hosts[1:] {
		h.do(func(c *Cluster, now time.Time) error {
			return c.Join(now, 1, []JoinTarget{{Addr: w.hosts[0].addr}}, false)
		})
	}
	w.run(30 * time.Second)
	resume := w.hosts[2].suspend()
	for _, h := range w.hosts[20:] {
		h.crash()
	}
	w.run(3 * time.Minute)
	for _, h := range w.hosts {
		h.events = nil
	}
	resume()
	w.run(3 * time.Minute)
	for _, h := range w.hosts[:20] {
		for _, e := range h.events {
			if strings.HasPrefix(e, "member-join") && e != "member-join n2" {
				t.Errorf("%s delivered %s, which departed long ago", h.name, e)
			}
		}
	}
}

// A restarted member starts with the same incarnation as before, so that its first message looks
// stale.
func TestMemberReturnsLongAfterItsDeparture(t *testing.T) {
	for _, leaves := range []bool{true, false} {
		for _, loss := range []float64{0, 0.2} {
			for seed := range uint64(10) {
				w := newCluster(t, seed, 5, withLAN)
				h := w.hosts[3]
				if leaves {
					h.do(func(c *Cluster, now time.Time) error { return c.Leave(now, 2) })
					h.wait(2)
				}
				h.crash()
				w.run(2 * time.Minute)
				w.loss = loss
				h.start(withLAN)
				h.join(w.hosts[0])
				what := fmt.Sprintf("seed %d, loss %v, leaves %v", seed, loss, leaves)
				w.waitFor(5*time.Second, what+": all see the member again", func() bool {
					return !slices.ContainsFunc(w.hosts, func(o *host) bool { return o.status(h) != "alive" })
				})
			}
		}
	}
}
