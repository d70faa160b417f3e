package advertise

import (
	"errors"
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
	helpers   map[netip.AddrPort]helping
	asked     map[netip.AddrPort]int
	retired   []netip.AddrPort
	unclaimed []netip.AddrPort // by NoClaimant
}

// hashiCorp is a helper that sends its ack to any Source that a request names.
var hashiCorp = addr(20)

// neighbor is in the network of bridge. Unlike container, it is reachable from the other hosts.
var neighbor = withPort("172.17.0.3")

// newHelpedBoot returns an agent that announces bridge, and has helpers as its members.
func newHelpedBoot(t *testing.T, helpers map[netip.AddrPort]helping, isConfigured bool) *helpedBoot {
	b := &helpedBoot{helpers: helpers, asked: make(map[netip.AddrPort]int)}
	b.boot = newBoot(t, func(cfg *Config) {
		cfg.Configured, cfg.Network, cfg.ProbeTimeout = isConfigured, b, time.Second
		cfg.NoClaimant = func(at netip.AddrPort) { b.set(func() { b.unclaimed = append(b.unclaimed, at) }) }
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

func TestListingOfASecondAgentWithThisNameIsIgnored(t *testing.T) {
	for name, c := range map[string]struct {
		peer    netip.AddrPort
		retired []netip.AddrPort
	}{
		"the peer has the listed address": {peer: leased},
		// A container has announced a published port of its host, whose agent is the peer.
		"the peer has another port there": {netip.AddrPortFrom(leased.Addr(), 8000), []netip.AddrPort{leased}},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newHelpedBoot(t, map[netip.AddrPort]helping{hashiCorp: reachesThisAgent}, true)
			b.NoteState(bridge.Addr(), c.peer, b.stateWithListing(swim.Alive), true)
			time.Sleep(time.Minute)
			b.set(func() { testutil.WantList(t, name, b.retired, c.retired...) })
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
		"a host off the default route has the new address": {
			helpers: helpers{seed: reachesThisAgent, neighbor: reachesNothing}, reaching: []netip.AddrPort{neighbor},
		},
		"late push/pull of a member that reaches both addresses": {
			helpers: helpers{seed: reachesThisAgent}, reaching: []netip.AddrPort{seed}, isLate: true,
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
				testutil.WantList(t, "addresses that are not a name conflict", b.unclaimed, leased)
				testutil.Want(t, "remaining taps", len(b.taps), 0)
				b.wantLines("changed to 10.0.0.1 (was 172.17.0.1), where members still reach this agent", len(b.announced))
				b.wantLines("former address 10.0.0.1:7946; they will see it leave, and join at 172.17.0.1:7946", len(b.retired))
			})
		})
	}
}

// list lets seed list the agent at leased, and waits for the result.
func (b *helpedBoot) list() {
	b.NoteState(leased.Addr(), seed, b.stateWithListing(swim.Alive), true)
	time.Sleep(time.Minute)
	synctest.Wait()
}

func TestListingCostsFewPings(t *testing.T) {
	for name, c := range map[string]struct {
		each   helping
		rounds int
	}{
		"former address": {reachesThisAgent, arrivalsMin},
		"second agent":   {reachesOtherAgent, 1},
		"previous host":  {reachesNothing, listingRounds},
	} {
		for _, isConfigured := range []bool{false, true} {
			inBubble(t, name, func(t *testing.T) {
				helpers := make(map[netip.AddrPort]helping)
				for i := range 20 {
					helpers[addr(2+i)] = c.each
				}
				b := newHelpedBoot(t, helpers, isConfigured)
				b.list()
				testutil.Want(t, "helpers", len(b.asked), helpersMax)
				testutil.Want(t, "requests to the peer", b.asked[seed], c.rounds)
				testutil.Want(t, "members that were pinged", len(b.pinged), 0)
			})
		}
	}
}

func TestAddressOffTheHostMustBeConfirmed(t *testing.T) {
	for name, reaching := range map[string][]netip.AddrPort{
		"mistyped": nil, "a member acks there": {seed}, "a NAT device returns the ping": {bridge},
	} {
		inBubble(t, name, func(t *testing.T) {
			b := newHelpedBoot(t, map[netip.AddrPort]helping{seed: reachesThisAgent}, true)
			b.set(func() { b.has, b.reaching = onInterface(leased), reaching })
			b.list()
			if reaching != nil {
				testutil.WantList(t, "retired addresses", b.retired, leased)
				return
			}
			testutil.WantList(t, "retired addresses", b.retired)
			testutil.Want(t, "listed address for doctor", b.facts().ListedAddr, leased)
			b.wantLines("restart this agent with -advertise=10.0.0.1:7946 (or -advertise=10.0.0.0/24", 1)
		})
	}
}

func TestPingOfThisHostConfirmsNoAddressOnIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHelpedBoot(t, map[netip.AddrPort]helping{seed: reachesThisAgent}, false)
		reach(b.boot, bridge)
		time.Sleep(yieldTime)
		b.list()
		testutil.WantList(t, "announced addresses", b.announced, leased)
	})
}

func TestListingThatCannotCountIsNotTested(t *testing.T) {
	for name, change := range map[string]func(*helpedBoot, *swim.State){
		"present address":        func(_ *helpedBoot, s *swim.State) { s.Members[0].Info.Addr = bridge },
		"peer lists no helper":   func(_ *helpedBoot, s *swim.State) { s.Members[1].Status = swim.Left },
		"host cannot be read":    func(b *helpedBoot, _ *swim.State) { b.readErr = errors.New("no netlink") },
		"agent moves there soon": func(b *helpedBoot, _ *swim.State) { time.AfterFunc(reachDelay/2, func() { b.publish(leased) }) },
	} {
		inBubble(t, name, func(t *testing.T) {
			b := newHelpedBoot(t, map[netip.AddrPort]helping{seed: reachesThisAgent}, true)
			state := b.stateWithListing(swim.Alive)
			b.set(func() { change(b, state) })
			b.NoteState(leased.Addr(), seed, state, true)
			time.Sleep(time.Minute)
			b.set(func() { testutil.Want(t, "members that were asked", len(b.asked), 0) })
		})
	}
}

func TestOrdinaryPushPullsDoNotDisplaceAListing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHelpedBoot(t, map[netip.AddrPort]helping{seed: reachesThisAgent}, true)
		ordinary := b.stateWithListing(swim.Alive)
		ordinary.Members[0].Info.Addr = bridge
		for range 5 {
			b.NoteState(leased.Addr(), seed, ordinary, true)
			synctest.Wait()
		}
		b.list()
		testutil.WantList(t, "retired addresses", b.retired, leased)
	})
}

func TestHelpersAreThePeerAndRandomMembers(t *testing.T) {
	view := &membership.View{Local: alive("web", bridge)}
	s := suspectedListing{members: make(map[memberAt]bool)}
	for _, at := range []netip.AddrPort{addr(3), addr(4), addr(5), addr(6), addr(7), withPort("10.0.0.2:8000"), seed} {
		view.Members = append(view.Members, alive(at.String(), at))
		s.members[memberAt{at.String(), at}] = true
	}
	// The second peer has opened the stream, from an arbitrary port.
	for peer, first := range map[netip.AddrPort]netip.AddrPort{seed: seed, withPort("10.0.0.7:40000"): addr(7)} {
		s.peer = peer
		asked := make(map[string]bool)
		for range 100 {
			helpers := s.helpers(view, hostState{})
			testutil.Want(t, "first helper", helpers[0].Addr, first)
			for _, m := range helpers {
				asked[m.Name] = true
			}
		}
		testutil.Want(t, "members that were ever asked", len(asked), len(view.Members))
	}
}

func TestOnlyOtherRunningHostsFillThePlacesOfHelpers(t *testing.T) {
	self := alive("web", withPort("203.0.113.9")) // behind NAT
	view := &membership.View{Local: self, Members: []*membership.Member{
		self, alive("second", withPort("10.0.0.1:8000")), alive("loopback", withPort("127.0.0.2")), alive("any", anyAddr),
		{Name: "failed", Addr: addr(4), Status: eventbus.StatusFailed}, alive("db", addr(3)), alive("seed", seed),
	}}
	s := suspectedListing{peer: seed, members: map[memberAt]bool{{"seed", seed}: true}}
	testutil.WantList(t, "helpers", addrsOf(s.helpers(view, hostState{addrs: onInterface(leased)})), seed, addr(3))
}

func TestOtherMessagesAreNotEvidence(t *testing.T) {
	ping := func(from, to string) []byte {
		return swim.AppendPing(nil, &swim.Ping{Sequence: 7, SourceNode: []byte(from), Node: []byte(to)})
	}
	for name, message := range map[string][]byte{
		"ping": ping("seed", "web"), "ack": swim.AppendAck(nil, &swim.Ack{Sequence: 7}),
		"other sender": ping("db", "web"), "other target": ping("seed", "db"), "other ack": swim.AppendAck(nil, &swim.Ack{Sequence: 8}),
		"empty": nil, "truncated ping": {byte(swim.TypePing)}, "truncated ack": {byte(swim.TypeAck)},
		"indirect ping": swim.AppendIndirectPing(nil, &swim.IndirectPing{Sequence: 7, Target: leased, SourceNode: []byte("seed"), Node: []byte("web")}),
	} {
		testutil.Want(t, name+" is the ping", isPing(message, "seed", "web"), name == "ping")
		testutil.Want(t, name+" is the ack", isAck(message, 7), name == "ack")
	}
}
