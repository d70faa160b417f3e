package swim

import (
	"math"
	"net/netip"
	"strings"
	"testing"
	"time"

	"serf/broadcast"
	"serf/sim/testutil"
	"serf/swim/internal/lifeguard"
	"serf/swim/internal/timer"
)

// Departed members remain in the table for 30 seconds, but cannot confirm a suspicion.
func TestDeparturesDoNotDelayFailureDetection(t *testing.T) {
	for _, c := range []struct {
		members, departed int
		leave             bool
		most              time.Duration // on average
	}{
		{3, 0, false, 6200 * time.Millisecond},
		{4, 1, true, 6200 * time.Millisecond},
		{5, 1, true, 6200 * time.Millisecond},
		{5, 2, true, 6200 * time.Millisecond},
		{10, 7, true, 6200 * time.Millisecond},
		{4, 1, false, 6200 * time.Millisecond},
		{5, 2, false, 6200 * time.Millisecond},
		{10, 7, false, 9 * time.Second}, // most gossip goes to failed members
	} {
		const runs = 20
		total := time.Duration(0)
		for seed := range uint64(runs) {
			w := newWorld(t)
			w.seed = 1000 * seed
			actors := w.cluster(c.members, nil)
			w.run(10 * time.Second)
			for _, a := range actors[c.members-c.departed:] {
				if c.leave {
					a.Leave(w.now)
					w.drain(a)
					w.run(time.Second)
				}
				a.stopped = true
			}
			w.run(5 * time.Second)
			if !c.leave {
				w.run(15 * time.Second) // until all others have detected it
			}
			stay, victim := actors[:c.members-c.departed-1], actors[c.members-c.departed-1]
			victim.stopped = true
			crashed := w.now
			for _, a := range stay {
				for count := testutil.LoopLimit(t, 100_000); statusOfMember(a.Node, victim.name) != Dead; count() {
					w.run(50 * time.Millisecond)
				}
			}
			total += w.now.Sub(crashed)
		}
		if mean := total / runs; mean > c.most {
			t.Errorf("%d members, of them %d departed (left: %v): all know of a crash after %v on average", c.members, c.departed, c.leave, mean)
		}
	}
}

// After a process stall, a refutation may wait in the socket behind other messages, which are
// handled before the timers.
func TestStalledNodeWaitsForRefutations(t *testing.T) {
	for _, packetFirst := range []bool{false, true} {
		w := newWorld(t)
		a := w.cluster(6, nil)[0]
		handleMessage(t, a.Node, w.now, suspectOf("b", 1, "c"))
		resumed := w.now.Add(time.Minute)
		if !packetFirst {
			a.HandleDeadline(resumed)
		}
		handleMessage(t, a.Node, resumed.Add(time.Millisecond), suspectOf("b", 1, "d"))
		handleMessage(t, a.Node, resumed.Add(time.Millisecond), suspectOf("b", 1, "e"))
		a.HandleDeadline(resumed.Add(2 * time.Millisecond))
		runUntil(a.Node, resumed.Add(2900*time.Millisecond))
		want(t, "status of b before it has been checked", a.status("b"), "suspect")
		runUntil(a.Node, resumed.Add(3100*time.Millisecond))
		want(t, "status of b later", a.status("b"), "dead")
	}
}

// runUntil fires all timers of n up to the given time. Nothing that it sends arrives.
func runUntil(n *Node, end time.Time) {
	for at, _ := n.NextDeadline(); !at.IsZero() && !at.After(end); at, _ = n.NextDeadline() {
		n.HandleDeadline(at)
		for n.NextEffect() != nil {
		}
	}
}

var nonMember = netip.MustParseAddrPort("10.9.9.9:7946")

// handleMessage passes a message to n.
func handleMessage(t testing.TB, n *Node, now time.Time, b []byte) {
	t.Helper()
	if err := n.HandlePacket(now, nonMember, b); err != nil {
		t.Fatal(err)
	}
}

func suspectOf(name string, incarnation uint32, from string) []byte {
	return AppendSuspect(nil, &SuspectMessage{Incarnation: incarnation, Node: []byte(name), From: []byte(from)})
}

func deadOf(name string, incarnation uint32, from string) []byte {
	return AppendDead(nil, &DeadMessage{Incarnation: incarnation, Node: []byte(name), From: []byte(from)})
}

func aliveOf(i int, name string, incarnation uint32) []byte {
	return AppendAlive(nil, &AliveMessage{Incarnation: incarnation, Node: []byte(name), Addr: bigAddr(i), Meta: []byte("meta"),
		Versions: []byte{1, 5, 2, 2, 5, 4}})
}

func statusOfMember(n *Node, name string) Status {
	m, _ := n.Lookup(name)
	return m.Status
}

func TestImplausibleIncarnationsAreRejected(t *testing.T) {
	for name, b := range map[string][]byte{
		"suspect, largest":    suspectOf("m1", math.MaxUint32, "m2"),
		"dead, largest":       deadOf("m1", math.MaxUint32, "m2"),
		"leave, largest":      deadOf("m1", math.MaxUint32, "m1"),
		"suspect, far":        suspectOf("m1", 1+incarnationJumpMax+1, "m2"),
		"dead, far":           deadOf("m1", 1+incarnationJumpMax+1, "m2"),
		"about self, largest": suspectOf("m0", math.MaxUint32, "m2"),
		"dead self, largest":  deadOf("m0", math.MaxUint32, "m2"),
	} {
		t.Run(name, func(t *testing.T) {
			n := bigNode(t, 5)
			handleMessage(t, n, epoch, b)
			want(t, "AccusationFar", n.Stats().AccusationFar, 1)
			want(t, "status of m1", statusOfMember(n, "m1"), Alive)
			m, _ := n.Lookup("m0")
			want(t, "own incarnation", m.Incarnation, 1)
			want(t, "broadcasts", n.queue.Len(), 0)
		})
	}
}

func TestPlausibleIncarnationIsApplied(t *testing.T) {
	n := bigNode(t, 5)
	handleMessage(t, n, epoch, suspectOf("m1", 1+incarnationJumpMax, "m2"))
	want(t, "status", statusOfMember(n, "m1"), Suspect)
}

// After the largest incarnation, a member could not announce or refute anything.
func TestIncarnationCannotBeDrivenToMaximum(t *testing.T) {
	n := bigNode(t, 5)
	was, _ := n.Lookup("m0")
	for _, forged := range []uint32{1<<31 + incarnationJumpMax + 1, math.MaxUint32 - 1, math.MaxUint32} {
		handleMessage(t, n, epoch, suspectOf("m0", forged, "m2"))
		handleMessage(t, n, epoch, aliveOf(0, "forged", forged))
		m, _ := n.Lookup("m0")
		want(t, "incarnation", m.Incarnation, was.Incarnation)
	}
	for _, forged := range []uint32{1 << 30, 1 << 31, 1<<31 + incarnationJumpMax} {
		handleMessage(t, n, epoch, suspectOf("m0", forged, "m2"))
		m, _ := n.Lookup("m0")
		want(t, "incarnation", m.Incarnation, forged+1)
	}
}

func TestRefutationReplacesOldBroadcast(t *testing.T) {
	n := bigNode(t, 5)
	n.SetMeta(epoch, []byte("x"))
	want(t, "queued", n.queue.Len(), 1)
	handleMessage(t, n, epoch, suspectOf("m0", 7, "m2"))
	want(t, "queued", n.queue.Len(), 1)
	var b broadcast.Batch
	n.queue.TakeFor(netip.AddrPort{}, &b, 0, 1<<16, 5, broadcast.Selection{Below: math.MaxInt, Copies: 1})
	m, err := DecodeAlive(b.Body)
	if err != nil || m.Incarnation != 8 || string(m.Meta) != "x" {
		t.Errorf("got %+v, %v, want incarnation 8 with the new metadata", m, err)
	}
}

// Gossip delivers messages in any order. A report about an earlier incarnation was refuted.
func TestDeadMessageOfOlderIncarnationHasNoEffect(t *testing.T) {
	n := bigNode(t, 5)
	handleMessage(t, n, epoch, aliveOf(1, "m1", 3))
	handleMessage(t, n, epoch, deadOf("m1", 2, "m2"))
	want(t, "alive member", statusOfMember(n, "m1"), Alive)
	handleMessage(t, n, epoch, suspectOf("m1", 3, "m2"))
	handleMessage(t, n, epoch, deadOf("m1", 2, "m2"))
	want(t, "suspect", statusOfMember(n, "m1"), Suspect)
	want(t, "DeadOldIncarnation", n.Stats().DeadOldIncarnation, 2)
	handleMessage(t, n, epoch, deadOf("m1", 3, "m2"))
	want(t, "DeadOldIncarnation after a report of its incarnation", n.Stats().DeadOldIncarnation, 2)
}

func TestReportFromTooLongNameIsRejected(t *testing.T) {
	n := bigNode(t, 5)
	handleMessage(t, n, epoch, suspectOf("m1", 1, strings.Repeat("x", 256)))
	want(t, "AccusationName", n.Stats().AccusationName, 1)
	want(t, "status", statusOfMember(n, "m1"), Alive)
}

func TestConfirmationsShortenSuspicion(t *testing.T) {
	n := bigNode(t, 10)
	handleMessage(t, n, epoch, suspectOf("m1", 1, "m2"))
	want(t, "alone", firstSuspicion(n), 24*time.Second)
	handleMessage(t, n, epoch, suspectOf("m1", 1, "m2"))
	want(t, "same accuser", firstSuspicion(n), 24*time.Second)
	handleMessage(t, n, epoch, suspectOf("m1", 1, "m3"))
	want(t, "one confirmation", firstSuspicion(n), lifeguard.Timeout(1, 2, 4*time.Second, 24*time.Second))
	handleMessage(t, n, epoch, suspectOf("m1", 1, "m4"))
	want(t, "two confirmations", firstSuspicion(n), 4*time.Second)
	want(t, "SuspectConfirmed", n.Stats().SuspectConfirmed, 2)
	handleMessage(t, n, epoch, aliveOf(1, "m1", 2))
	want(t, "timer after refutation", firstSuspicion(n), time.Duration(timer.Never))
}

// firstSuspicion returns the end of the first suspicion, as the time since the start of the node.
func firstSuspicion(n *Node) time.Duration {
	timers, end := &n.env.Timers, int64(timer.Never)
	for timers.Due() != timer.Never {
		at, _ := timers.Next()
		kind, key := timers.Pop()
		if kind == TimerSuspicion {
			end = min(end, at)
		}
		if kind < TimerProxied {
			defer timers.Arm(kind, at)
		} else {
			defer timers.Start(kind, key, at) // in reverse order, each gets its handle back
		}
	}
	return time.Duration(end)
}

func TestLateConfirmationEndsSuspicionImmediately(t *testing.T) {
	cfg := testConfig("m0", 1)
	cfg.PushPullInterval = 0
	cfg.Variant.TrustLate, cfg.Variant.SuspectsNotAsked = true, true // only the timer decides
	n := bigNodeOf(t, cfg, 10)
	handleMessage(t, n, epoch, suspectOf("m1", 1, "m2"))
	later := epoch.Add(15 * time.Second)
	handleMessage(t, n, later, suspectOf("m1", 1, "m3"))
	handleMessage(t, n, later, suspectOf("m1", 1, "m4"))
	n.HandleDeadline(later)
	want(t, "status", statusOfMember(n, "m1"), Dead)
	want(t, "degraded", n.Stats().SuspicionsDegraded, 0)
}

func TestAliveRejections(t *testing.T) {
	ok := AliveMessage{Incarnation: 1, Node: []byte("x"), Addr: bigAddr(77), Versions: []byte{1, 5, 2, 2, 5, 4}}
	for name, tc := range map[string]struct {
		change  func(*AliveMessage)
		counter func(Stats) uint64
	}{
		"no versions":        {func(m *AliveMessage) { m.Versions = nil }, func(s Stats) uint64 { return s.AliveVersions }},
		"five version bytes": {func(m *AliveMessage) { m.Versions = m.Versions[:5] }, func(s Stats) uint64 { return s.AliveVersions }},
		"senseless versions": {func(m *AliveMessage) { m.Versions = []byte{5, 4, 2, 2, 5, 4} }, func(s Stats) uint64 { return s.AliveVersions }},
		"empty name":         {func(m *AliveMessage) { m.Node = nil }, func(s Stats) uint64 { return s.AliveName }},
		"long name":          {func(m *AliveMessage) { m.Node = make([]byte, 256) }, func(s Stats) uint64 { return s.AliveName }},
		"long metadata":      {func(m *AliveMessage) { m.Meta = make([]byte, 513) }, func(s Stats) uint64 { return s.AliveMeta }},
		"no address":         {func(m *AliveMessage) { m.Addr = netip.AddrPort{} }, func(s Stats) uint64 { return s.AliveAddress }},
		"not admitted":       {func(m *AliveMessage) { m.Node = []byte("refused") }, func(s Stats) uint64 { return s.AliveRefused }},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := testConfig("m0", 1)
			cfg.Admit = func(i *Info) error {
				if i.Name == "refused" {
					return ErrShort
				}
				return nil
			}
			n := bigNodeOf(t, cfg, 3)
			m := ok
			tc.change(&m)
			handleMessage(t, n, epoch, AppendAlive(nil, &m))
			want(t, "counter", tc.counter(n.Stats()), 1)
			want(t, "members", n.table.Len(), 3)
			want(t, "broadcasts", n.queue.Len(), 0)
			e := n.NextEffect()
			want(t, "event", e.Event.Kind, EventRejected)
		})
	}
}

func TestTableIsBounded(t *testing.T) {
	cfg := testConfig("m0", 1)
	cfg.MembersMax = 10
	n := bigNodeOf(t, cfg, 5)
	for i := 100; i < 120; i++ {
		handleMessage(t, n, epoch, aliveOf(i, "x"+string(rune('a'+i-100)), 1))
	}
	want(t, "members", n.table.Len(), 10)
	want(t, "AliveTableFull", n.Stats().AliveTableFull, 15)
	want(t, "check of the table", n.table.Check(), nil)
}

func TestFullTableReapsDeadMembers(t *testing.T) {
	cfg := testConfig("m0", 1)
	cfg.MembersMax, cfg.VerifyDepartures = 5, false
	n := bigNodeOf(t, cfg, 5)
	handleMessage(t, n, epoch, deadOf("m1", 1, "m2"))
	handleMessage(t, n, epoch.Add(time.Second), aliveOf(9, "new", 1))
	want(t, "AliveTableFull", n.Stats().AliveTableFull, 1)
	handleMessage(t, n, epoch.Add(time.Minute), aliveOf(9, "new", 1))
	want(t, "status of new", statusOfMember(n, "new"), Alive)
	_, ok := n.Lookup("m1")
	want(t, "m1 known", ok, false)
}

func TestSourceFilter(t *testing.T) {
	cfg := testConfig("m0", 1)
	cfg.CIDRsAllowed = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/16")}
	n := bigNodeOf(t, cfg, 3)
	inside, outside := netip.MustParseAddrPort("10.0.0.3:1"), netip.MustParseAddrPort("10.200.0.3:1")
	alive := func(name string, addr netip.AddrPort) []byte {
		return AppendAlive(nil, &AliveMessage{Incarnation: 1, Node: []byte(name), Addr: addr, Versions: []byte{1, 5, 2, 2, 5, 4}})
	}
	if err := n.HandlePacket(epoch, outside, alive("x", inside)); err == nil {
		t.Error("got no error for a packet from outside")
	}
	if err := n.HandlePacket(epoch, inside, alive("x", outside)); err == nil {
		t.Error("got no error for an address outside")
	}
	if err := n.HandlePacket(epoch, inside, alive("x", netip.MustParseAddrPort("[::ffff:10.0.0.9]:1"))); err != nil {
		t.Errorf("inside, in 16 bytes: %v", err)
	}
	far := MemberState{Incarnation: 1, Info: &Info{Name: "y", Addr: outside, Versions: Versions{1, 5, 2, 2, 5, 4}}}
	n.HandleState(epoch, Accepted(9), &State{Members: []MemberState{far}})
	_, ok := n.Lookup("y")
	want(t, "y known by push/pull", ok, false)
	want(t, "AliveAddress", n.Stats().AliveAddress, 3)
}

func TestPortDefaults(t *testing.T) {
	n := bigNode(t, 2)
	m := AliveMessage{Incarnation: 1, Node: []byte("x"), Addr: netip.MustParseAddrPort("10.5.5.5:0"), Versions: []byte{1, 5, 2, 2, 5, 4}}
	handleMessage(t, n, epoch, AppendAlive(nil, &m))
	x, _ := n.Lookup("x")
	want(t, "port", x.Info.Addr.Port(), 7946)
}

func TestUnknownMessagesAreRejected(t *testing.T) {
	n := bigNode(t, 2)
	for _, b := range [][]byte{nil, {6}, {7}, {9}, {13}, {99}, {0}, {1}, {2}, {3}, {4}, {5}, {11}} {
		if err := n.HandlePacket(epoch, nonMember, b); err == nil {
			t.Errorf("%x: got no error", b)
		}
	}
	s := n.Stats()
	want(t, "UnknownType", s.UnknownType, 5)
	want(t, "Malformed", s.Malformed, 8)
}

func TestProtocolOneIgnoresPorts(t *testing.T) {
	cfg := testConfig("m0", 1)
	cfg.ProtocolVersion, cfg.PortDefault = 1, 1234
	n := newNode(t, cfg)
	handleMessage(t, n, epoch, aliveOf(5, "x", 1))
	x, _ := n.Lookup("x")
	want(t, "port", x.Info.Addr.Port(), 1234)
	drainAll(n)
	n.Join(epoch, netip.MustParseAddrPort("10.0.0.5:99"), "")
	for e := n.NextEffect(); e != nil; e = n.NextEffect() {
		if e.Kind == EffectDial {
			want(t, "port of a join", e.To.Port(), 99)
		}
	}
}

func TestNewAddressRemovesSecondOne(t *testing.T) {
	n := bigNode(t, 3)
	handleMessage(t, n, epoch, AppendPing(nil, &Ping{Sequence: 1, Source: bigAddr(1), SourceNode: []byte("m1")}))
	hasSecond := func() bool { return n.peers.Contacts.IsSentBy(1, n.table.InfoOf(1), nonMember) }
	want(t, "second address", hasSecond(), true)
	handleMessage(t, n, epoch, deadOf("m1", 1, "m1"))
	n.HandleDeadline(epoch.Add(n.cfg.ProbeTimeout)) // the end of the departure check
	handleMessage(t, n, epoch, aliveOf(7, "m1", 1))
	want(t, "second address after the move", hasSecond(), false)
}

// failedProbe returns a node whose probe has just failed. All its peers are stopped, except for the
// given number of helpers. Its local health score is at most max-1.
func failedProbe(t *testing.T, helpers, max int, v Variant) *actor {
	t.Helper()
	w := newWorld(t)
	c := w.cluster(2+helpers, func(c *Config) { c.AwarenessMaxMultiplier, c.Variant, c.SuspicionMult = max, v, 60 })
	c[1].stopped = true
	count := testutil.LoopLimit(t, 100_000)
	for a := c[0]; a.Stats().ProbeFailures == 0; {
		count()
		a.setHealth(0)
		w.run(10 * time.Millisecond)
	}
	return c[0]
}

func TestHealthFollowsProbesAndRefutations(t *testing.T) {
	want(t, "failure that three nacks explain, in the paper", failedProbe(t, 3, 9, Variant{BlameBoth: true, ScaleAll: true}).health.Score(), 1)
	want(t, "the same with members that run memberlist", failedProbe(t, 3, 8, Variant{WholeTicks: true}).health.Score(), 0)
	want(t, "failure without helpers", failedProbe(t, 0, 9, Variant{BlameBoth: true, ScaleAll: true}).health.Score(), 1)

	w := newWorld(t)
	a := w.cluster(2, func(c *Config) { c.AwarenessMaxMultiplier = 9 })[0]
	m, _ := a.Lookup("a")
	handleMessage(t, a.Node, w.now, AppendSuspect(nil, &SuspectMessage{Incarnation: m.Incarnation, Node: []byte("a"), From: []byte("b")}))
	w.drain(a)
	want(t, "refutation", a.health.Score(), 1)
	before := a.Stats().ProbeAcks
	for count := testutil.LoopLimit(t, 100_000); a.Stats().ProbeAcks == before; count() {
		w.run(10 * time.Millisecond)
	}
	want(t, "success", a.health.Score(), 0)
}

// A paused VM, or a host whose switch restarts, receives and sends nothing for a few seconds. The
// gossip about the suspicion has ended by then, so other members must repeat it.
func TestHostSilentForFourSecondsDoesNotFail(t *testing.T) {
	for _, size := range []int{2, 3, 5, 10, 20} {
		failed, rounds := 0, 0
		for seed := range uint64(5) {
			w := newWorld(t)
			w.seed = 1000 * seed
			actors := w.cluster(size, nil)
			for i := range 4 {
				silent := actors[1+i%(size-1)]
				w.run(20*time.Second + time.Duration(i)*237*time.Millisecond)
				silent.stopped = true
				w.run(4 * time.Second)
				silent.stopped = false
				w.run(20 * time.Second)
				rounds++
				for _, a := range actors {
					if len(a.eventsAbout(EventLeave, silent.name)) > 0 {
						failed++
						break
					}
					a.events = nil
				}
			}
		}
		if failed > 0 {
			t.Errorf("%d members: the silent one was considered failed in %d of %d rounds", size, failed, rounds)
		}
	}
}

// A host may learn of a suspicion while it cannot send packets. Its refutation is then lost, and
// the suspicion that others repeat later contains an earlier incarnation.
func TestLostRefutationIsRepeated(t *testing.T) {
	for _, status := range []string{"suspect", "dead"} {
		w := newWorld(t)
		actors := w.cluster(5, nil)
		w.run(10 * time.Second)
		b := actors[1]
		normal := w.lose
		w.lose = func(from, to *actor, _ bool) bool { return from == b || to == b }
		self, _ := b.Lookup("b")
		handleMessage(t, b.Node, w.now, suspectOf("b", self.Incarnation, "c"))
		w.drain(b)
		for end := w.now.Add(time.Minute); actors[0].status("b") != status; {
			w.run(100 * time.Millisecond)
			if w.now.After(end) {
				t.Fatalf("b is never %s", status)
			}
		}
		w.lose = normal
		w.run(4 * time.Second)
		want(t, "status of b, "+status+" before", actors[0].status("b"), "alive")
	}
}
