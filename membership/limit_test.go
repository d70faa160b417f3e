package membership

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/membership/internal/keyring"
	"serf/swim"
)

func TestLoneMemberBacksOff(t *testing.T) {
	const seeds = 3 * rejoinDialsMax
	w := newWorld(t, 92, 1, func(c *Config) {
		c.ReconnectInterval = 0 // the backoff has its own limit
		for i := range seeds {
			c.Seeds = append(c.Seeds, JoinTarget{Addr: newAddr(byte(10 + i))})
		}
	})
	h := w.hosts[0]
	var rounds []int
	var pauses []time.Duration
	last := w.now
	for len(rounds) < 20 && w.now.Sub(start) < time.Hour {
		before := h.Stats().Rejoins
		w.run(100 * time.Millisecond)
		if tried := int(h.Stats().Rejoins - before); tried > 0 {
			rounds, pauses, last = append(rounds, tried), append(pauses, w.now.Sub(last)), w.now
		}
	}
	if len(rounds) < 20 || slices.Max(rounds) != rejoinDialsMax {
		t.Errorf("tried %v at a time, want %d at most", rounds, rejoinDialsMax)
	}
	if longest := slices.Max(pauses); longest < rejoinBackoffMax/2 || longest > rejoinBackoffMax+time.Second {
		t.Errorf("pauses of %v, want up to %v", pauses, rejoinBackoffMax)
	}
}

func TestKeyringIsBounded(t *testing.T) {
	cfg := DefaultLocal()
	cfg.Swim.Name, cfg.Swim.Advertise = "a", newAddr(1)
	withKeys(keyring.KeysMax)(&cfg)
	if err := cfg.Validate(); err != nil {
		t.Errorf("got %v for as many keys as there may be", err)
	}
	cfg.Keys = append(cfg.Keys, key(keyring.KeysMax))
	if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), fmt.Sprintf("key count %d is not between", keyring.KeysMax+1)) {
		t.Errorf("got %v for one key too many", err)
	}
}

func TestEmptyKeyringAndUnknownProtocolAreRejected(t *testing.T) {
	cfg := DefaultLocal()
	cfg.Keys, cfg.ProtocolVersion = [][]byte{}, ProtocolVersionMax+1
	for _, want := range []string{"key count 0 is not between", "protocol version 6 is not between 2 and 5"} {
		if err := cfg.Validate(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestForgedAliveMessageDoesNotFreezeTags(t *testing.T) {
	w := newWorld(t, 907, 4)
	w.joinAll()
	x := w.hosts[3]
	m, _ := w.hosts[0].node.Lookup(x.name)
	w.hosts[0].HandlePacket(w.now, w.hosts[1].addr, swim.AppendAlive(nil, &swim.AliveMessage{Incarnation: math.MaxUint32,
		Node: []byte(x.name), Addr: x.addr, Meta: m.Info.Meta, Versions: m.Info.Versions[:]}))
	w.hosts[0].drain()
	w.run(10 * time.Second)
	x.do(func(c *Cluster, now time.Time) error { return c.SetTags(now, 3, map[string]string{"a": "b"}) })
	x.wait(3)
	w.run(3 * time.Minute)
	for _, h := range w.hosts {
		if got := h.table.Member(x.name).Tags["a"]; got != "b" {
			t.Errorf("%s sees tag %q", h.name, got)
		}
	}
}

// The limits of the parts that tests of whole clusters expect.
const (
	broadcastsMax, broadcastQueueMax, broadcastDirectMax = 256, 400, 64
	clockGossipEvery                                     = 64
	bufferedMax                                          = 8192
	lostMax, reconnectsMax, rejoinDialsMax               = 1024, 8, 8
	rejoinBackoffMax                                     = 30 * time.Second
)
