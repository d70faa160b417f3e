package membership

import (
	"slices"
	"strings"
	"testing"
	"time"

	"serf/swim"
)

// The address is not even contacted. TestNoContactMergesWithAnotherCluster covers those that are.
func TestClusterAtAddressOfRemovedMemberIsNotJoined(t *testing.T) {
	w := newWorld(t, 1, 5, withLAN, func(c *Config) { c.ReconnectTimeout = time.Minute })
	ours, failed, other, newcomer := w.hosts[0], w.hosts[2], w.hosts[3], w.hosts[4]
	w.hosts[1].join(ours)
	failed.join(ours)
	w.run(time.Minute)
	failed.crash()
	w.run(time.Hour)
	if s := ours.status(failed); s != "" {
		t.Fatalf("the member is %s, want it removed", s)
	}
	contacts := 0
	w.cut = func(from, to *host) bool {
		if to == newcomer && from != other {
			contacts++
		}
		return false
	}
	newcomer.addr, failed.addr = failed.addr, newAddr(99)
	newcomer.start(withLAN)
	newcomer.join(other)
	w.run(time.Hour)
	if contacts > 0 || ours.status(other) != "" {
		t.Errorf("%d contacts with the other cluster:\n%s", contacts, w.state())
	}
}

func TestNoContactMergesWithAnotherCluster(t *testing.T) {
	for name, prepare := range map[string]func(w *world, h, old *host){
		"failed member": func(w *world, _, old *host) {
			old.crash()
			w.run(time.Minute)
		},
		"member that is still listed as alive": func(w *world, h, old *host) {
			old.crash()
			w.run(3 * time.Second) // its last ack is no longer fresh
			h.input(time.Millisecond, func() {
				h.node.PushPull(w.now, old.name)
				h.drainSwim(w.now)
			})
		},
		"member in the snapshot": func(w *world, h, old *host) {
			old.crash()
			h.restart(false, withLAN)
		},
		"seed that has left": func(w *world, h, old *host) {
			h.ReplaceSeeds(w.now, []JoinTarget{{Addr: old.addr}}, nil)
			old.do(func(c *Cluster, now time.Time) error { return c.Leave(now, 2) })
			old.wait(2)
			old.crash()
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1, 4, withLANAndSnapshot)
			h, old, other, newcomer := w.hosts[0], w.hosts[1], w.hosts[2], w.hosts[3]
			h.join(old)
			w.run(time.Minute)
			var logged []string
			h.noticed = func(n *Notice) {
				if n.Kind == NoticeOtherCluster {
					logged = append(logged, n.Err.Error())
				}
			}
			prepare(w, h, old)
			newcomer.addr, old.addr = old.addr, newAddr(99)
			newcomer.start(withLAN)
			newcomer.join(other)
			w.run(time.Minute) // the gossip to the dead has ended
			newcomer.delivered = nil
			h.event("deploy", "")
			w.run(time.Hour)
			if h.status(newcomer) != "" || newcomer.status(h) != "" || len(newcomer.delivered) > 0 {
				t.Errorf("two clusters have merged:\n%s", w.state())
			}
			// Only a seed is contacted again: the operator has named its address.
			if len(logged) == 0 || !strings.Contains(logged[0], newcomer.name) || (len(logged) > 1 && !strings.Contains(name, "seed")) {
				t.Errorf("logged %q, want one line with the name of the peer", logged)
			}
		})
	}
}

func TestContactMergesWithPeersThatMayBelongToTheCluster(t *testing.T) {
	for name, test := range map[string]struct {
		resolved bool // the address is in the current answer for a name
		knows    bool // the peer knows a member of the cluster
	}{"current answer": {resolved: true}, "peer that knows a member": {knows: true}} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1, 4, withLAN)
			h, old, friend, newcomer := w.hosts[0], w.hosts[1], w.hosts[2], w.hosts[3]
			h.join(old, friend)
			w.run(time.Minute)
			old.crash()
			w.run(time.Minute)
			newcomer.addr, old.addr = old.addr, newAddr(99)
			newcomer.start(withLAN)
			if test.knows {
				newcomer.receive(friend, friend.aliveMessage())
				w.cut = func(a, b *host) bool { return (a == newcomer && b == friend) || (a == friend && b == newcomer) }
				h.do(func(c *Cluster, now time.Time) error {
					c.reconnect.OnFailedAck(now, c.table.Member(old.name))
					c.endInput(now)
					return nil
				})
			}
			if test.resolved {
				h.ReplaceSeeds(w.now, nil, []JoinTarget{{Addr: newcomer.addr}})
				h.drain()
			}
			w.waitFor(3*time.Minute, "the merge", func() bool { return slices.Contains(h.events, "member-join "+newcomer.name) })
		})
	}
}

// aliveMessage returns the message with which h announces itself.
func (h *host) aliveMessage() []byte {
	m, _ := h.node.Lookup(h.name)
	return swim.AppendAlive(nil, &swim.AliveMessage{
		Incarnation: m.Incarnation, Node: []byte(h.name), Addr: m.Info.Addr, Meta: m.Info.Meta, Versions: m.Info.Versions[:],
	})
}

// Host names that are made from addresses, as on many clouds.
func TestOtherClusterWithTheSameHostNameIsNotJoined(t *testing.T) {
	w := newCluster(t, 1, 3, withLAN, func(c *Config) { c.ReconnectTimeout = time.Minute })
	reused := w.hosts[2]
	reused.crash()
	w.run(3 * time.Hour)
	other := w.addHost()
	other.start(withLAN)
	reused.start(withLAN)
	reused.join(other)
	w.run(5 * time.Minute)
	if s := w.hosts[0].status(other); s != "" {
		t.Errorf("the member of the other cluster is %s", s)
	}
}

// The only seed is replaced by a host with the same address and a new name.
func TestReplacedSeedIsJoined(t *testing.T) {
	w := newWorld(t, 1, 1, withLAN)
	seed := w.hosts[0]
	for range 3 {
		h := w.addHost()
		h.start(asService(seed))
		h.joinWithoutReplay(seed)
	}
	w.run(time.Minute)
	seed.crash()
	w.run(2 * time.Minute)
	seed.name = "replacement"
	seed.start(withLAN)
	w.run(time.Hour)
	if s := w.hosts[1].status(seed); s != "alive" {
		t.Errorf("after an hour, the seed is %q and has %d members", s, len(seed.View().Members))
	}
}
