package advertise

import (
	"context"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/internal/health"
	"serf/agent/internal/views"
	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
	"serf/swim"
)

func withFixedAddr(cfg *Config) { cfg.Configured = true }

// These functions say which pings a peer acks.
func acksAll(swim.PathTest) bool        { return true }
func acksNone(swim.PathTest) bool       { return false }
func acksAtSource(t swim.PathTest) bool { return t.ReplyToSource }

// tableOf returns the state that a peer with these members sends.
func tableOf(isJoin bool, members ...*membership.Member) *swim.State {
	state := &swim.State{Join: isJoin}
	for _, m := range members {
		state.Members = append(state.Members, swim.MemberState{Info: &swim.Info{Name: m.Name, Addr: m.Addr}})
	}
	return state
}

// join returns the path of a join of the agent to peer.
func (b *boot) join(peer netip.AddrPort) (p Path, mustTest bool) {
	return b.NoteState(b.source(peer.Addr()), peer, tableOf(true), true)
}

func TestOnlyPathsToOtherHostsAreTested(t *testing.T) {
	caller, db := withPort("10.0.0.2:40000"), alive("db", withPort("10.0.0.3:8000"))
	for name, c := range map[string]struct {
		peer, tested                        netip.AddrPort
		state                               *swim.State
		isAccepted, isProvisional, lacksTCP bool
	}{
		"join":                             {peer: seed, state: tableOf(true), tested: seed},
		"later push/pull":                  {peer: seed, state: tableOf(false)},
		"push/pull at a new address":       {peer: seed, state: tableOf(false), isProvisional: true, tested: seed},
		"no state":                         {peer: seed},
		"no TCP":                           {peer: seed, state: tableOf(true), lacksTCP: true},
		"loopback":                         {peer: withPort("127.0.0.2"), state: tableOf(true)},
		"second agent on this host":        {peer: withPort("10.0.0.1:8000"), state: tableOf(true)},
		"lone caller with another address": {peer: caller, isAccepted: true, state: tableOf(true, db), tested: withPort("10.0.0.2:8000")},
		"caller among its members":         {peer: caller, isAccepted: true, state: tableOf(true, db, alive("seed", seed)), tested: seed},
		"caller cannot be identified":      {peer: caller, isAccepted: true, state: tableOf(true, db, alive("lb", addr(4)))},
	} {
		inBubble(t, name, func(t *testing.T) {
			b, local := newBoot(t, func(cfg *Config) { cfg.Configured = !c.isProvisional }), leased.Addr()
			if c.lacksTCP {
				local = netip.Addr{}
			}
			p, mustTest := b.NoteState(local, c.peer, c.state, !c.isAccepted)
			testutil.Want(t, "tested", mustTest, c.tested.IsValid())
			if mustTest {
				testutil.Want(t, "target of the pings", p.peer, c.tested)
			}
		})
	}
}

func TestNumberOfPathTestsIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBoot(t)
		for i := range 2 * reachTestsMax {
			_, mustTest := b.join(addr(2 + i))
			testutil.Want(t, "tested", mustTest, i < reachTestsMax)
		}
	})
}

func TestHealthyAgentSendsOnePing(t *testing.T) {
	for peer, isConfigured := range map[netip.AddrPort]bool{container: false, seed: true} {
		synctest.Test(t, func(t *testing.T) {
			b := newBoot(t, func(cfg *Config) { cfg.Configured = isConfigured })
			var pings atomic.Int32
			p, _ := b.join(peer)
			b.Test(t.Context(), p, func(swim.PathTest) bool { pings.Add(1); return true })
			testutil.Want(t, "pings", pings.Load(), 1)
			testutil.Want(t, "pings from a new port", b.pinged[peer], 0)
			_, mustTest := b.join(peer)
			testutil.Want(t, "tested again", mustTest, false)
		})
	}
}

func TestOnlyAnArrivalAtTheFirstAddressSettlesIt(t *testing.T) {
	testSeed := func(b *boot, acked func(swim.PathTest) bool) {
		p, _ := b.join(seed)
		go b.Test(b.t.Context(), p, acked)
		time.Sleep(time.Minute)
	}
	for name, c := range map[string]struct {
		event     func(*boot)
		isSettled bool
	}{
		"stream from the address":   {func(b *boot) { b.join(container) }, false},
		"stream to another address": {func(b *boot) { b.NoteState(leased.Addr(), seed, tableOf(true), false) }, false},
		"acks only at the source":   {func(b *boot) { testSeed(b, acksAll) }, false},
		"silent peer":               {func(b *boot) { b.lease(); testSeed(b, acksNone) }, false},
		"ack at the address":        {func(b *boot) { reach(b, seed); testSeed(b, acksAll) }, true},
	} {
		inBubble(t, name, func(t *testing.T) {
			b := newBoot(t)
			c.event(b)
			testutil.Want(t, "settled", !b.shared.get().isProvisional, c.isSettled)
		})
	}
}

func TestWarningNeedsAPeerThatRuns(t *testing.T) {
	acksStream := func(t swim.PathTest) bool { return t.Stream }
	for name, c := range map[string]struct {
		bound netip.AddrPort
		acked func(swim.PathTest) bool
		lines int
	}{
		"acks at the source":           {anyAddr, acksAtSource, 1},
		"firewall drops UDP":           {anyAddr, acksStream, 0},
		"bound elsewhere":              {bridge, acksStream, 1},
		"bound elsewhere, peer exited": {bridge, acksNone, 0},
	} {
		inBubble(t, name, func(t *testing.T) {
			b := newBoot(t, withFixedAddr, func(cfg *Config) { cfg.Bound = c.bound })
			for _, peer := range []netip.AddrPort{seed, addr(3)} { // both tests share one warning
				p, _ := b.join(peer)
				go b.Test(t.Context(), p, c.acked)
			}
			time.Sleep(time.Minute)
			b.wantLines("[WARN]", c.lines)
		})
	}
}

func TestStoppingAgentEndsItsTestSilently(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBoot(t, withFixedAddr)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		p, _ := b.join(seed)
		b.Test(ctx, p, func(ping swim.PathTest) bool {
			testutil.Want(t, "state of the context at a ping", ctx.Err(), nil)
			return ping.ReplyToSource
		})
		b.wantLines("[WARN]", 0)
	})
}

func TestSlowAckStillCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBoot(t, withFixedAddr)
		p, _ := b.join(seed)
		b.Test(t.Context(), p, func(ping swim.PathTest) bool {
			if !ping.ReplyToSource {
				time.Sleep(reachRounds * reachInterval)
			}
			return true
		})
		b.wantLines("[WARN]", 0)
	})
}

func TestWaitingPathTestsEndWhenTheAddressIsReached(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBoot(t)
		addMember(b, addr(4))
		var ended atomic.Int32
		for _, peer := range []netip.AddrPort{seed, addr(3)} {
			p, _ := b.join(peer)
			go func() { b.Test(t.Context(), p, acksAtSource); ended.Add(1) }()
		}
		time.Sleep(time.Minute)
		testutil.Want(t, "tests that ended before", ended.Load(), 0)
		b.NoteState(bridge.Addr(), container, tableOf(false), false)
		synctest.Wait()
		testutil.Want(t, "tests that ended", ended.Load(), 2)
		testutil.WantEqual(t, "pings", b.pinged, map[netip.AddrPort]int{seed: reachRounds, addr(3): reachRounds})
	})
}

func TestAgentReturnsFromARemovedTunnelAndBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		public, vpn := withPort("203.0.113.3"), withPort("100.64.0.2")
		b := newBoot(t, startingAt("203.0.113.3", ""))
		pushPull := func(from netip.AddrPort) (Path, bool) { return b.NoteState(from.Addr(), seed, tableOf(false), true) }
		b.changeHost("vpn", "public")
		p, _ := pushPull(vpn)
		b.Test(t.Context(), p, acksAll)
		b.wantLines("changed to 100.64.0.2 (was 203.0.113.3, which is not reachable from 10.0.0.2)", 1)
		_, mustTest := pushPull(public)
		testutil.Want(t, "tested while the tunnel exists", mustTest, false)

		returnTo := func(source netip.AddrPort, acked func(swim.PathTest) bool) {
			p, mustTest := pushPull(source)
			testutil.Want(t, "tested", mustTest, true)
			_, mustTest = pushPull(source)
			testutil.Want(t, "tested twice concurrently", mustTest, false)
			b.Test(t.Context(), p, acked)
		}
		b.changeHost("public")
		for range reachTestsMax { // that limit does not apply
			returnTo(public, acksNone)
		}
		returnTo(public, acksAll)
		b.changeHost("vpn", "public")
		returnTo(vpn, acksAll)
		testutil.WantList(t, "announced addresses", b.announced, vpn, public, vpn)
		testutil.WantList(t, "peers that got an address directly", b.informed, seed, seed, seed)
	})
}

func TestWitnessesAreAFewOtherRunningHosts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBoot(t)
		b.members = []*membership.Member{
			{Name: "failed", Addr: addr(4), Status: eventbus.StatusFailed}, alive("seed", seed), alive("second", withPort("10.0.0.1:8000")),
		}
		want := make(map[netip.AddrPort]int)
		for i := range 2 * witnessesMax {
			addMember(b, addr(10+i))
			if i < witnessesMax {
				want[addr(10+i)] = reachRounds
			}
		}
		want[seed] = reachRounds
		b.lease()
		b.pushPull(seed, true)
		b.set(func() { testutil.WantEqual(t, "pings", b.pinged, want) })
	})
}

func TestSharedAddressIsLogged(t *testing.T) {
	twin, other, self := alive("db", bridge), alive("db", seed), alive("web", bridge)
	sends := func(state *swim.State) func(*boot) {
		return func(b *boot) { b.NoteState(leased.Addr(), seed, state, true) }
	}
	returns := func(m *membership.Member) func(*boot) {
		return func(b *boot) {
			b.cfg.Failures.Note(time.Now(), &membership.Notice{Type: eventbus.MemberFailed, Member: m}, new(health.Evidence))
			b.NoteReturn(m)
		}
	}
	for name, c := range map[string]struct {
		event func(*boot)
		lines int
	}{
		"lone peer joins":            {sends(tableOf(true, twin)), 1},
		"peer has another address":   {sends(tableOf(true, other)), 0},
		"agent joins itself":         {sends(tableOf(true, self)), 0},
		"peer lists a previous name": {sends(tableOf(true, twin, alive("seed", seed))), 0},
		"later push/pull":            {sends(tableOf(false, twin)), 0},
		"member returns":             {returns(twin), 1},
		"member returns elsewhere":   {returns(other), 0},
		"agent itself returns":       {returns(self), 0},
		"member has never failed":    {func(b *boot) { b.NoteReturn(twin) }, 0},
		"agent has no view yet":      {func(b *boot) { b.cfg.Views = new(views.History); returns(twin)(b) }, 0},
	} {
		inBubble(t, name, func(t *testing.T) {
			b := newBoot(t, func(cfg *Config) { cfg.Failures = new(health.Failures) })
			c.event(b)
			b.wantLines("172.17.0.1:7946 is also announced by", c.lines)
			b.wantLines("must not contain", 0)
		})
	}
}

func TestLogDoesNotOfferThePresentNetwork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBoot(t, startingAt("10.8.0.1", "10.0.0.0/8"))
		b.changeHost("tunnel", "alias")
		p, _ := b.NoteState(withPort("10.9.0.100").Addr(), seed, tableOf(true, alive("db", b.current())), true)
		go b.Test(t.Context(), p, acksAtSource)
		time.Sleep(time.Minute)
		b.wantLines("the network that contains those addresses, which must not contain 10.8.0.1", 1)
		testutil.Want(t, "remedy", strings.Join(linesAbout(b.cfg.Log, "-advertise="), "\n"), "-advertise=10.9.0.100:7946")
	})
}
