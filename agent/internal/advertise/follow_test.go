package advertise

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/journal"
	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
	"serf/swim"
)

// inBubble runs a subtest with virtual time.
func inBubble(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}

func alive(name string, at netip.AddrPort) *membership.Member {
	return &membership.Member{Name: name, Addr: at, Status: eventbus.StatusAlive}
}

// startingAt sets the first address of an agent, and its network unless that is empty.
func startingAt(first, network string) func(*Config) {
	return func(cfg *Config) {
		cfg.Advertised = withPort(first)
		cfg.Within, _ = netip.ParsePrefix(network)
	}
}

func TestFollowEndsADisagreement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHelpedBoot(t, map[netip.AddrPort]helping{seed: reachesThisAgent}, true)
		c := newChecker(b.cfg, b) // the goroutines of b do not serve this Checker
		go c.Follow(t.Context())
		c.NoteState(leased.Addr(), seed, b.stateWithListing(swim.Alive), true)
		time.Sleep(time.Minute)
		synctest.Wait()
		testutil.WantList(t, "retired addresses", b.retired, leased)
		testutil.WantList(t, "push/pulls", b.pulled, seed.String())
	})
}

func TestTransportWithoutSocketsIsLeftAlone(t *testing.T) {
	c := newChecker(Config{Advertised: bridge, Bound: anyAddr}, nil) // any use of the host panics
	c.Follow(t.Context())
	_, mustTest := c.NoteState(leased.Addr(), seed, &swim.State{Join: true}, true)
	testutil.Want(t, "tested", mustTest, false)
}

func TestWarningOfARestartNamesTheSetting(t *testing.T) {
	const add, replace = `add "advertise": %q to the configuration`, `replace the network in the configuration: "advertise": %q`
	for name, c := range map[string]struct{ first, network, own, step, value string }{
		"no network":   {"10.9.0.3", "", "own", add, "10.9.0.0/24"},
		"other port":   {"10.9.0.3:8000", "", "own", add, "10.9.0.3:8000"},
		"wide network": {"10.9.0.100", "10.0.0.0/8", "alias", replace, "10.9.0.100"},
	} {
		inBubble(t, name, func(t *testing.T) {
			b := newBoot(t, startingAt(c.first, c.network))
			b.NoteState(b.current().Addr(), seed, &swim.State{}, false)
			b.changeHost("podman", c.own)
			b.wantLines(fmt.Sprintf(c.step, c.value), 1)
			testutil.Want(t, "address after a restart", b.facts().RestartAddr.String(), "10.88.0.1")
			testutil.Want(t, "setting for doctor", b.facts().KeepAdvertise, c.value)
			testutil.Want(t, "network for doctor", b.facts().AdvertiseNetwork, b.cfg.Within)
			testutil.Want(t, "requests to join again", len(b.NewAddr()), 0)
			testutil.WantList(t, "announced addresses", b.announced)
		})
	}
}

func TestWarningOfARestartEndsWithItsCause(t *testing.T) {
	for name, host := range map[string][]string{
		"bridge is removed": {"service"}, "address is lost": {"podman"}, "start would fail": {"service", "podman", "bond"},
	} {
		inBubble(t, name, func(t *testing.T) {
			b := newBoot(t, startingAt("10.7.0.1", "10.0.0.0/8"))
			b.NoteState(b.current().Addr(), seed, &swim.State{}, false)
			b.changeHost("service", "podman")
			b.changeHost(host...)
			b.wantLines("a restart would advertise", 1)
			testutil.Want(t, "address after a restart", b.facts().RestartAddr, netip.Addr{})
			testutil.Want(t, "setting for doctor", b.facts().KeepAdvertise, "")
		})
	}
}

func TestUnreadableHostChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBoot(t)
		b.set(func() { b.readErr = errors.New("too many open files") })
		b.submit(t.Context(), finding{input: func(d *decider, h hostState) decision {
			return d.onListing(time.Now(), listing{addr: leased}, h)
		}})
		time.Sleep(time.Minute)
		b.wantLines("agent: ", 0)
	})
}

func TestLossIsLoggedUnlessTheAddressIsConfigured(t *testing.T) {
	network := netip.MustParsePrefix("10.0.0.0/24")
	for name, c := range map[string]struct {
		cfg   Config
		lines int
	}{
		"network":            {Config{Bound: anyAddr, Within: network}, 1},
		"bound":              {Config{Bound: leased}, 1},
		"bound in a network": {Config{Bound: leased, Within: network}, 1},
		"configured":         {Config{Bound: anyAddr, Configured: true}, 0},
	} {
		inBubble(t, name, func(t *testing.T) {
			h := &fakeAddr{addr: leased, has: []netip.AddrPort{leased}}
			c.cfg.Enabled, c.cfg.Advertised, c.cfg.Log = true, leased, journal.New(journal.Options{})
			go newChecker(c.cfg, h).follower.run(t.Context(), nil)
			h.set()
			time.Sleep(time.Minute)
			testutil.Want(t, "warnings", len(linesAbout(c.cfg.Log, "host no longer has")), c.lines)
		})
	}
}

// trackingHost is a host that offers addr(7) as the successor of leased, and of no other address.
type trackingHost struct{ *boot }

func (trackingHost) track(tracked netip.AddrPort) advertisedAddr {
	if tracked != leased {
		return nil
	}
	return &fakeAddr{addr: leased, has: []netip.AddrPort{addr(7)}}
}

func TestCorrectedOrListedAddressGetsASuccessor(t *testing.T) {
	for name, input := range map[string]func(*decider, hostState) decision{
		"correction": func(d *decider, h hostState) decision { return d.onUnreached(bridge, leased.Addr(), h) },
		"yield":      func(d *decider, h hostState) decision { return d.onListing(time.Now(), listing{addr: leased}, h) },
	} {
		inBubble(t, name, func(t *testing.T) {
			b := newHelpedBoot(t, map[netip.AddrPort]helping{seed: reachesThisAgent}, false)
			c := newChecker(b.cfg, trackingHost{b.boot})
			go c.follower.run(t.Context(), nil)
			b.lease()
			c.submit(t.Context(), finding{input: input})
			time.Sleep(2 * askInterval)
			b.set(func() {
				testutil.WantList(t, "push/pulls", b.pulled, seed.String())
				b.has = onInterface(addr(7), bridge)
			})
			time.Sleep(time.Minute)
			b.set(func() { testutil.WantList(t, "announced addresses", b.announced, leased, addr(7)) })
		})
	}
}

func TestOtherHostsAreAskedFirstAfterAChange(t *testing.T) {
	for _, c := range []struct{ remote, local, askedRemote, askedLocal int }{
		{2, 1, 2, 1}, {20, 3, askedMax, 0}, {3, 20, 3, askedMax - 3}, {0, 0, 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBoot(t, startingAt("10.9.0.100", "10.9.0.0/24"))
			b.set(func() {
				b.members = slices.Concat(
					[]*membership.Member{alive("web", b.current()), {Name: "failed", Addr: addr(4), Status: eventbus.StatusFailed}},
					slices.Repeat([]*membership.Member{alive("local", withPort("10.9.0.3:8000"))}, c.local),
					slices.Repeat([]*membership.Member{alive("remote", seed)}, c.remote))
			})
			b.changeHost("own", "alias")
			testutil.WantList(t, "announced addresses", b.announced, withPort("10.9.0.3"))
			want := append(slices.Repeat([]string{"remote"}, c.askedRemote), slices.Repeat([]string{"local"}, c.askedLocal)...)
			testutil.WantList(t, "push/pulls", b.pulled, want...)
		})
	}
}

func TestUnchangedHostCausesNoPushPull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBoot(t)
		addMember(b, seed)
		time.Sleep(time.Minute)
		b.set(func() { testutil.WantList(t, "push/pulls", b.pulled) })
	})
}

func TestLossNamesTheAddressThatARestartWouldTake(t *testing.T) {
	for other, hints := range map[string]int{"alias": 1, "own": 0, "podman": 0, "shared": 0, "docker": 0} {
		inBubble(t, other, func(t *testing.T) {
			b := newBoot(t, startingAt("10.9.0.8", "10.0.0.0/8"))
			b.changeHost("bond", other)
			b.changeHost(other)
			b.wantLines("restart this agent", hints)
			b.wantLines("if the members can reach 10.9.0.100/32 on eth1", hints)
		})
	}
}

func TestBridgeIsNotAdvisedWhileALeaseIsMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBoot(t, startingAt("10.9.0.3", ""))
		b.NoteState(b.current().Addr(), seed, &swim.State{}, false)
		time.Sleep(yieldTime)
		b.changeHost("docker")
		b.submit(t.Context(), finding{listing: listing{addr: bridge}, input: func(d *decider, h hostState) decision {
			return d.onListing(time.Now(), listing{addr: bridge}, h)
		}})
		b.wantLines("restore the address 10.9.0.3", 1)
		b.wantLines("-advertise=", 0)

		p := Path{advertised: b.current(), local: bridge.Addr(), peer: withPort("172.17.0.2")}
		testutil.Want(t, "warning after a join", advertiseWarning(p, &b.cfg, true, localAddrs(b)), "")
	})
}

func TestBridgeWithAnyNameIsNeitherTakenNorAdvised(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBoot(t, startingAt("10.9.0.3", ""))
		b.NoteState(b.current().Addr(), seed, &swim.State{}, false)
		time.Sleep(yieldTime)
		b.changeHost("guests")
		b.submit(t.Context(), finding{listing: listing{addr: bridge}, input: func(d *decider, h hostState) decision {
			return d.onListing(time.Now(), listing{addr: bridge}, h)
		}})
		testutil.Want(t, "address", b.current(), withPort("10.9.0.3"))
		b.wantLines("restore the address 10.9.0.3", 1)

		p := Path{advertised: b.current(), local: bridge.Addr(), peer: withPort("172.17.0.2")}
		b.warn(t.Context(), p, reachControlsMin, func(swim.PathTest) bool { return false })
		b.wantLines("-advertise=", 0)
	})
}
