package advertise

import (
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/internal/diag"
	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
	"serf/swim"
)

// helping is what happens when a helper is asked for the nth time to ping the listed address.
type helping func(n int) (arrivesHere, isAcked bool)

var (
	reachesThisAgent  helping = func(int) (bool, bool) { return true, true }
	reachesOtherAgent helping = func(int) (bool, bool) { return false, true }
	reachesNothing    helping = func(int) (bool, bool) { return false, false }
)

// helpedBoot is a boot whose members respond to indirect pings.
type helpedBoot struct {
	*boot
	helpers map[netip.AddrPort]helping
	asked   map[netip.AddrPort]int
	retired []netip.AddrPort
}

// hashiCorp is a helper that sends its ack to any Source that a request names.
var hashiCorp = addr(20)

// newHelpedBoot returns an agent that announces bridge, and has helpers as its members.
func newHelpedBoot(t *testing.T, helpers map[netip.AddrPort]helping, isConfigured bool) *helpedBoot {
	b := &helpedBoot{helpers: helpers, asked: make(map[netip.AddrPort]int)}
	b.boot = newBoot(t, func(cfg *Config) {
		cfg.Configured, cfg.Network, cfg.ProbeTimeout, cfg.NoClaimant = isConfigured, b, time.Second, func(netip.AddrPort) {}
		cfg.Retire = func(former netip.AddrPort, _ uint32) { b.set(func() { b.retired = append(b.retired, former) }) }
	})
	for at := range helpers {
		b.members = append(b.members, &membership.Member{Name: at.String(), Addr: at, Status: eventbus.StatusAlive})
	}
	b.publish(bridge)
	go b.proveListings(t.Context())
	return b
}

// stateWithListing returns the table of a peer: first the agent at leased, and then the helpers.
func (b *helpedBoot) stateWithListing(status swim.Status) *swim.State {
	state := &swim.State{Members: []swim.MemberState{{Info: &swim.Info{Name: "web", Addr: leased}, Status: status}}}
	for at := range b.helpers {
		state.Members = append(state.Members, swim.MemberState{Info: &swim.Info{Name: at.String(), Addr: at}})
	}
	return state
}

func (b *helpedBoot) Send(to netip.AddrPort, message []byte) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	request, err := swim.DecodeIndirectPing(message)
	testutil.Require(b.t, err)
	// A container and the other hosts do not reach each other.
	arrivesHere, isAcked := false, request.Target != container && to != container
	if string(request.Node) == "web" {
		arrivesHere, isAcked = b.helpers[to](b.asked[to])
		b.asked[to]++
	}
	if to == hashiCorp && request.Source == request.Target {
		isAcked = isAcked && arrivesHere // the ack goes where the ping went
	}
	deliver := func(tap diag.Tap, message []byte, does bool) {
		if does {
			tap(to, time.Now(), message)
		}
	}
	for _, tap := range b.taps {
		deliver(tap, swim.AppendPing(nil, &swim.Ping{Node: request.Node, SourceNode: []byte(to.String())}), arrivesHere)
		deliver(tap, swim.AppendAck(nil, &swim.Ack{Sequence: request.Sequence}), isAcked)
	}
	return nil
}

func TestAddressIsRetiredOnlyIfItLeadsToThisAgent(t *testing.T) {
	onThisHost := netip.AddrPortFrom(leased.Addr(), 8000)
	type helpers = map[netip.AddrPort]helping
	for name, c := range map[string]struct {
		helpers        helpers
		status         swim.Status
		isOtherCluster bool
		isRetired      bool
	}{
		"former address":       {helpers: helpers{seed: reachesThisAgent}, isRetired: true},
		"suspect there":        {helpers: helpers{seed: reachesThisAgent}, status: swim.Suspect, isRetired: true},
		"left there":           {helpers: helpers{seed: reachesThisAgent}, status: swim.Left},
		"second agent":         {helpers: helpers{seed: reachesOtherAgent}},
		"previous host":        {helpers: helpers{seed: reachesNothing}},
		"no other member":      {},
		"another cluster":      {helpers: helpers{seed: reachesThisAgent}, isOtherCluster: true},
		"cluster on this host": {helpers: helpers{onThisHost: reachesThisAgent}, isRetired: true},
		"packet loss": {isRetired: true, helpers: helpers{
			seed: func(n int) (bool, bool) { return n%2 == 0, n%4 == 2 },
		}},
		"only the peer is behind": {isRetired: true, helpers: helpers{
			seed: reachesThisAgent, addr(3): reachesNothing, addr(4): reachesNothing, addr(5): reachesNothing,
			addr(6): reachesNothing, addr(7): reachesNothing, addr(8): reachesNothing, addr(9): reachesNothing,
		}},
		"probe precedes the ack of a second agent": {helpers: helpers{seed: func(n int) (bool, bool) { return n == 0, true }}},
		"both hosts have the address":              {helpers: helpers{seed: reachesThisAgent, addr(3): reachesOtherAgent}},
		"only this host leads it here":             {helpers: helpers{seed: reachesNothing, onThisHost: reachesThisAgent}},
		"only a container leads it here":           {helpers: helpers{hashiCorp: reachesOtherAgent, container: reachesThisAgent}},
		"former address at HashiCorp Serf":         {helpers: helpers{hashiCorp: reachesThisAgent}, isRetired: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newHelpedBoot(t, c.helpers, true)
				state := b.stateWithListing(c.status)
				if c.isOtherCluster {
					state.Members[1].Info.Addr = addr(99)
				}
				b.NoteState(leased.Addr(), seed, state, true)
				time.Sleep(time.Minute)
				b.mu.Lock()
				defer b.mu.Unlock()
				if c.isRetired {
					testutil.WantList(t, "retired addresses", b.retired, leased)
				} else {
					testutil.WantList(t, "retired addresses", b.retired)
				}
				if c.isOtherCluster {
					testutil.Want(t, "members that were asked", len(b.asked), 0)
				}
			})
		})
	}
}

func TestAgentYieldsOnlyToMostMembers(t *testing.T) {
	type helpers = map[netip.AddrPort]helping
	for name, c := range map[string]struct {
		helpers  helpers
		reaching []netip.AddrPort // the members that reach the advertised address
		unknown  netip.AddrPort   // a member that the peer does not list
		isWAN    bool
		isLate   bool // the push/pull comes after yieldTime
		yields   bool
	}{
		"one member has been away": {
			helpers:  helpers{seed: reachesThisAgent, addr(3): reachesNothing, addr(4): reachesNothing},
			reaching: []netip.AddrPort{addr(3), addr(4)},
		},
		"one of two members has been away": {
			helpers: helpers{seed: reachesThisAgent, addr(3): reachesNothing}, reaching: []netip.AddrPort{addr(3)},
		},
		"the other members reach neither address": {
			helpers: helpers{seed: reachesThisAgent, addr(3): reachesNothing, addr(4): reachesNothing}, yields: true,
		},
		"all reach both addresses": {
			helpers:  helpers{seed: reachesThisAgent, addr(3): reachesThisAgent},
			reaching: []netip.AddrPort{seed, addr(3)}, yields: true,
		},
		"one container reaches only the bridge": {
			helpers:  helpers{seed: reachesThisAgent, addr(3): reachesThisAgent, container: reachesNothing},
			reaching: []netip.AddrPort{container}, yields: true,
		},
		"one of two members is a container": {
			helpers: helpers{seed: reachesThisAgent, container: reachesNothing}, reaching: []netip.AddrPort{container}, yields: true,
		},
		"only a container has the old address": {
			helpers: helpers{container: reachesThisAgent, seed: reachesNothing}, reaching: []netip.AddrPort{seed},
		},
		"only a container has the old address, and knows no other host": {
			helpers: helpers{container: reachesThisAgent, seed: reachesNothing}, reaching: []netip.AddrPort{seed}, unknown: seed,
		},
		"the peer does not know a container yet": {
			helpers: helpers{seed: reachesThisAgent, container: reachesNothing}, reaching: []netip.AddrPort{container},
			unknown: container, yields: true,
		},
		"late push/pull beside a container": {
			helpers:  helpers{seed: reachesThisAgent, container: reachesNothing},
			reaching: []netip.AddrPort{container}, isLate: true, yields: true,
		},
		"container with the profile wan": {
			helpers:  helpers{seed: reachesThisAgent, container: reachesNothing},
			reaching: []netip.AddrPort{container}, isWAN: true, yields: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newHelpedBoot(t, c.helpers, false)
				b.set(func() { b.reaching = c.reaching })
				if c.isWAN {
					b.cfg.ProbeTimeout = 3 * time.Second
				}
				if c.isLate {
					time.Sleep(yieldTime)
				}
				state := b.stateWithListing(swim.Alive)
				state.Members = slices.DeleteFunc(state.Members, func(m swim.MemberState) bool { return m.Info.Addr == c.unknown })
				b.NoteState(leased.Addr(), seed, state, true)
				time.Sleep(30 * time.Second) // a disagreement may last that long
				b.mu.Lock()
				defer b.mu.Unlock()
				taken, other := b.announced, b.retired
				if !c.yields {
					taken, other = other, taken
				}
				testutil.WantList(t, "addresses of the expected decision", taken, leased)
				testutil.WantList(t, "addresses of the opposite decision", other)
			})
		})
	}
}
