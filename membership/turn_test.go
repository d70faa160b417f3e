package membership

import (
	"cmp"
	"fmt"
	"net/netip"
	"testing"
	"time"
)

// hung is the stateDelay of a host that acks pings, and never completes a push/pull. That happens
// on a path that loses only large packets.
const hung = 24 * time.Hour

func targetsOf(hosts ...*host) (targets []JoinTarget) {
	for _, h := range hosts {
		targets = append(targets, JoinTarget{Addr: cmp.Or(h.alias, h.addr)})
	}
	return targets
}

// The transfers of a join end one after another, so that the later ones contain new events.
func TestLaterTransfersOfAJoinIgnoreNoNewEvent(t *testing.T) {
	for _, test := range []struct {
		commands int
		aliases  bool
	}{{1, false}, {4, false}, {1, true}} {
		w := newCluster(t, 1, 4, undelayed)
		seeds, sender := w.hosts, w.hosts[0]
		send := func(name string) {
			sender.do(func(c *Cluster, now time.Time) error { return c.UserEvent(now, name, nil, false) })
		}
		send("old")
		w.run(5 * time.Second)
		for i, s := range seeds {
			s.stateDelay = time.Second
			if test.aliases {
				s.alias = netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, byte(1 + i)}), s.addr.Port())
			}
		}
		h := w.addHost()
		h.start(undelayed)
		for i, each := 0, len(seeds)/test.commands; i < test.commands; i++ { // as for a list
			h.do(func(c *Cluster, now time.Time) error {
				return c.Join(now, Token(1+i), targetsOf(seeds[i*each:][:each]...), true)
			})
		}
		w.waitFor(5*time.Second, "first transfer", func() bool { return h.status(sender) == "alive" })
		w.loss = 0.5 // so that the transfers have events that gossip has not brought yet
		const events = 400
		for i := range events {
			send(fmt.Sprint("new", i))
			w.run(10 * time.Millisecond)
		}
		w.loss = 0
		w.run(time.Minute)
		if old, later := h.deliveredWith("old"), h.deliveredWith("new"); old != 0 || later != events {
			t.Errorf("%+v: %d old and %d new events were delivered, want 0 and %d", test, old, later, events)
		}
	}
}

func TestJoinIgnoresNoEventAfterAPeerHasJoined(t *testing.T) {
	w := newCluster(t, 1, 2, undelayed)
	seed, peer, h := w.hosts[0], w.hosts[1], w.addHost()
	seed.stateDelay = 2 * time.Second
	h.start(undelayed)
	h.do(func(c *Cluster, now time.Time) error { return c.Join(now, 2, targetsOf(seed), true) })
	peer.join(h)
	w.loss = 1 // so that only the reply of the seed has the event
	seed.do(func(c *Cluster, now time.Time) error { return c.UserEvent(now, "new", nil, false) })
	w.cut = func(a, b *host) bool { return a == peer || b == peer }
	h.wait(2)
	w.loss, w.cut = 0, noCut
	w.run(time.Minute)
	if h.deliveredWith("new") != 1 {
		t.Errorf("delivered: %v", h.delivered)
	}
}

func TestSeedsThatAckAndHangDelayAnotherOneOnce(t *testing.T) {
	const hanging = 3
	for seed := range uint64(10) {
		w := newWorld(t, seed, hanging+1, withLAN)
		good := w.hosts[hanging]
		for _, s := range w.hosts[:hanging] {
			s.stateDelay = hung
		}
		good.crash()
		h := w.addHost()
		h.start(asService(w.hosts[:hanging+1]...))
		w.run(10 * time.Minute)
		good.start(withLAN)
		// The next attempt, and one timeout for each seed and for the transfer in progress.
		w.waitFor(30*time.Second+(hanging+1)*10*time.Second, "join", func() bool { return h.status(good) == "alive" })
	}
}

// Only the cluster knows the address of h, whose own join address is that of a dead host.
func TestMemberWithADeadJoinAddressIsFound(t *testing.T) {
	for seed := range uint64(10) {
		w := newWorld(t, seed, 2, withLAN)
		h, peer := w.hosts[0], w.hosts[1]
		h.crash()
		peer.start(asService(h))
		w.run(10 * time.Minute)
		w.silent = w.addHost()
		h.start(withLAN)
		for range 4 { // longer than one timeout and one ReconnectInterval
			h.join(w.silent)
			w.run(time.Second)
		}
		if h.status(peer) != "alive" {
			t.Errorf("seed %d: still alone", seed)
		}
	}
}
