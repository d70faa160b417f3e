package membership

import (
	"fmt"
	"net/netip"
	"testing"
	"time"
)

// HashiCorp Serf contacts one member per interval, however many have failed.
func TestManyFailedMembersAreContactedTogether(t *testing.T) {
	for _, c := range []struct {
		failed, there int
		least, most   int // contacts by one member in 100 rounds
	}{
		{failed: 1, there: 20, least: 1, most: 20},
		{failed: 20, there: 20, least: 100, most: 100},
		{failed: 50, there: 20, least: 220, most: 280},
		{failed: 1000, there: 1, least: 100 * reconnectsMax, most: 100 * reconnectsMax},
	} {
		w := newWorld(t, 91, 1)
		h := w.hosts[0]
		for i := range c.there + c.failed - 1 {
			info := roleInfo(fmt.Sprintf("m%04d", i), "")
			info.Addr = netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 1, byte(i >> 8), byte(i)}), 7946)
			if err := h.table.OnJoin(0, info); err != nil {
				t.Fatal(err)
			}
			if i >= c.there-1 {
				h.table.OnDeparture(0, info.Name, false, nil)
			}
		}
		h.do(func(c *Cluster, now time.Time) error { c.endInput(now); return nil })
		w.run(100 * h.cfg.ReconnectInterval)
		if got := int(h.Stats().Reconnects); got < c.least || got > c.most {
			t.Errorf("%d failed, %d there: %d contacts in 100 rounds, want %d to %d", c.failed, c.there, got, c.least, c.most)
		}
	}
}

// In HashiCorp Serf, the name belongs to the failed member for another 30 s, so that the return is
// a name conflict.
func TestFailedMemberReturnsAtNewAddress(t *testing.T) {
	for _, leaves := range []bool{false, true} {
		w := newWorld(t, 92, 4)
		w.joinAll()
		h := w.hosts[3]
		want := "failed"
		if leaves {
			want = "left"
			h.do(func(c *Cluster, now time.Time) error { return c.Leave(now, 2) })
			h.wait(2)
		}
		h.crash()
		w.waitFor(time.Minute, "n3 is "+want, func() bool {
			for _, other := range w.hosts[:3] {
				if other.status(h) != want {
					return false
				}
			}
			return true
		})
		h.addr = newAddr(200)
		h.start()
		h.join(w.hosts[0])
		w.waitForAllAlive(5 * time.Second)
		for _, other := range w.hosts {
			if got := other.table.Member(h.name).Addr; got != h.addr {
				t.Errorf("%s finds n3 at %v, want %v", other.name, got, h.addr)
			}
			if n := other.Stats().Conflicts; n != 0 {
				t.Errorf("%s saw %d conflicts", other.name, n)
			}
		}
	}
}

func TestLostMemberWithReusedAddressIsAbandoned(t *testing.T) {
	w := newWorld(t, 904, 4, func(c *Config) { c.ReconnectTimeout = 5 * time.Minute })
	w.joinAll()
	x := w.hosts[3]
	x.crash()
	w.run(time.Minute)
	x.start(withName("other")) // at the same address
	x.join(w.hosts[0])
	w.run(15 * time.Minute)
	if s := w.hosts[0].Stats(); s.Lost != 0 {
		t.Errorf("%d lost after %d reconnects", s.Lost, s.Reconnects)
	}
}
