package swim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"
	"time"

	"serf/swim/internal/ping"
	"serf/swim/internal/table"
)

func TestUpperBoundsOfTheConfiguration(t *testing.T) {
	for text, set := range map[string]func(c *Config, above int){
		"members maximum":                      func(c *Config, above int) { c.MembersMax = membersLimit + above },
		"suspicion multiplier":                 func(c *Config, above int) { c.SuspicionMult = suspicionMultMax + above },
		"suspicion maximum timeout multiplier": func(c *Config, above int) { c.SuspicionMaxTimeoutMult = multiplierMax + above },
		"awareness maximum multiplier":         func(c *Config, above int) { c.AwarenessMaxMultiplier = multiplierMax + above },
		"probe interval":                       func(c *Config, above int) { c.ProbeInterval = probeIntervalMax + time.Duration(above) },
		"indirect check count":                 func(c *Config, above int) { c.IndirectChecks = table.ChooseMax + above },
		"gossip node count":                    func(c *Config, above int) { c.GossipNodes = table.ChooseMax + above },
		fmt.Sprint("and ", PacketBytesLimit):   func(c *Config, above int) { c.PacketBytesMax = PacketBytesLimit + above },
	} {
		at, beyond := testConfig("a", 1), testConfig("a", 1)
		set(&at, 0)
		set(&beyond, 1)
		if err := at.Validate(); err != nil {
			t.Errorf("%s: got %v at the limit", text, err)
		}
		if err := beyond.Validate(); err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("got %v beyond the limit, want an error with %q", err, text)
		}
		if _, err := New(beyond, epoch, rand.New(rand.NewPCG(1, 1))); err == nil {
			t.Errorf("%s: New accepted a value above the limit", text)
		}
	}
}

func TestOwnPingsAreBounded(t *testing.T) {
	n := bigNode(t, 3)
	to := netip.MustParseAddrPort("10.0.0.2:7946")
	for i := range ping.OpenMax {
		if err := n.Ping(epoch, "m1", to); err != nil {
			t.Fatalf("ping %d: %v", i, err)
		}
	}
	drainAll(n)
	if err := n.Ping(epoch, "m1", to); !errors.Is(err, ErrBusy) {
		t.Errorf("got %v beyond the limit, want ErrBusy", err)
	}
	if n.NextEffect() != nil {
		t.Error("a ping that was refused is sent")
	}
	want(t, "PingsRefused", n.Stats().PingsRefused, 1)
	n.HandleDeadline(epoch.Add(n.cfg.ProbeTimeout))
	if err := n.Ping(epoch.Add(n.cfg.ProbeTimeout), "m1", to); err != nil {
		t.Errorf("got %v when the others have ended", err)
	}
}
