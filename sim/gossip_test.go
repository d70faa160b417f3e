package sim

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
)

// established returns a cluster with default settings whose members have exchanged digests.
func established(t *testing.T, o Options) *World {
	t.Helper()
	o.Direct, o.Shared, o.Network = true, true, quickLAN
	w := newWorld(t, o)
	testutil.Require(t, w.Populate())
	w.Run(3 * time.Second)
	return w
}

// copies returns the number of gossip packets for each host that do causes within 2 s.
func copies(w *World, do func()) float64 {
	packets := func() (n uint64) {
		for i := range w.Hosts() {
			s, _ := w.Stats(i)
			n += s.Swim.GossipPackets
		}
		return n
	}
	before := packets()
	do()
	w.Run(2 * time.Second)
	return float64(packets()-before) / float64(w.Hosts())
}

func copiesOfEvent(t *testing.T, w *World) float64 {
	return copies(w, func() { testutil.Require(t, w.Event(0, fmt.Sprint("at ", w.Now()), nil)) })
}

// memberEventDelays returns a function that returns the times from now to each later member event.
func memberEventDelays(w *World, kind eventbus.EventType) func() []time.Duration {
	start := w.Now()
	var delays []time.Duration
	w.Observe = func(_ int, e *membership.Effect) {
		if e.Kind == membership.EffectNotice && e.Notice.Kind == membership.NoticeMember && e.Notice.Type == kind {
			delays = append(delays, w.Now()-start)
		}
	}
	return func() []time.Duration { return delays }
}

func checkCopies(t *testing.T, w *World) {
	event := copiesOfEvent(t, w)
	tags := copies(w, func() { testutil.Require(t, w.SetTags(5, map[string]string{"role": "db"})) })
	t.Logf("%d hosts: %.2f copies of an event, %.2f of a tag change", w.Hosts(), event, tags)
	if event > 5 || tags > 5 {
		t.Errorf("%d hosts: want at most 5 copies", w.Hosts())
	}
	testutil.Require(t, w.Converged())
}

func TestMembersReceiveFewCopies(t *testing.T) {
	for _, hosts := range []int{100, 1000} {
		checkCopies(t, established(t, Options{Seed: 1, Hosts: hosts}))
	}
}

// No member has seen the port accept a stream, so the refusals prove nothing.
func TestSuspectThatRefusesStreamsIsNotFlooded(t *testing.T) {
	const hosts = 20
	w := newWorld(t, Options{Seed: 1, Hosts: hosts, Network: lan})
	w.AddRule(&Rule{To: []int{7}, Reject: true})
	testutil.Require(t, w.Assemble())
	w.Run(10 * time.Second)
	w.Crash(7)
	w.Run(30 * time.Second)
	for i := range hosts {
		if s, up := w.Stats(i); up && s.Swim.SuspectsAsked > 30 {
			t.Errorf("host %d has checked the suspect %d times, want about two a second", i, s.Swim.SuspectsAsked)
		}
	}
}

func TestTagChangesLeavesAndJoinsReachAThousandWithin20ms(t *testing.T) {
	const hosts = 1000
	w := established(t, Options{Seed: 1, Hosts: hosts})
	check := func(kind eventbus.EventType, do func()) {
		delays := memberEventDelays(w, kind)
		do()
		w.Run(2 * time.Second)
		got := delays()
		t.Logf("%v: known to all after %v", kind, slices.Max(got))
		if len(got) < hosts-1 || slices.Max(got) > 20*time.Millisecond {
			t.Errorf("%v: %d events, want one on each host within 20 ms", kind, len(got))
		}
	}
	check(eventbus.MemberUpdate, func() { testutil.Require(t, w.SetTags(5, map[string]string{"role": "db"})) })
	check(eventbus.MemberLeave, func() { testutil.Require(t, w.Leave(7)) })
	w.Run(3 * time.Second)
	w.Crash(7)
	testutil.Require(t, w.Start(7))
	check(eventbus.MemberJoin, func() { testutil.Require(t, w.Join(7, 500)) })
}

func TestOneSenderReachesAThousandEventsPerSecond(t *testing.T) {
	testutil.Long(t)
	const hosts, events = 20, 5000
	for _, c := range []struct {
		loss float64
		busy bool          // each receiver gets a processor only every 15 ms
		want time.Duration // for 99 % of the events
	}{{0, false, 100 * time.Millisecond}, {0.05, false, 2 * time.Second}, {0, true, 300 * time.Millisecond}} {
		w := established(t, Options{Seed: 1, Hosts: hosts})
		w.Network.Loss = c.loss
		s := observeEvents(w)
		for i := range events {
			s.send(t, w, 0, fmt.Sprint(i), make([]byte, 100))
			for host := 1 + i%15; c.busy && host < hosts; host += 15 {
				w.Freeze(host, 14*time.Millisecond)
			}
			w.Run(time.Millisecond)
		}
		w.Run(5 * time.Second)
		t.Logf("loss %v, busy %v: 99 %% within %v, all within %v", c.loss, c.busy, s.delay(hosts, 0.99), s.delay(hosts, 1))
		if s.delay(hosts, 0.99) > c.want || s.delay(hosts, 1) > 5*time.Second {
			t.Errorf("loss %v, busy %v: want 99 %% within %v, and none lost", c.loss, c.busy, c.want)
		}
	}
}

// Without repetitions, most events would wait for the repair of some member.
func TestEventsAreRepeatedDuringPacketLoss(t *testing.T) {
	const hosts = 100
	w := established(t, Options{Seed: 1, Hosts: hosts})
	w.Network.Loss = 0.2
	w.Run(10 * time.Second)
	if s := sendEvents(t, w, 20, time.Second, nil); s.delay(hosts, 0.9) > 500*time.Millisecond {
		t.Errorf("90 %% of the events reach all hosts within %v, want at most 500 ms", s.delay(hosts, 0.9))
	}
}

// The forwarded packet is lost, and the sender stops before a digest could show the event.
func TestSenderRepeatsItsEventUntilAPeerHasIt(t *testing.T) {
	const hosts = 20
	w := established(t, Options{Seed: 1, Hosts: hosts})
	outage := &Rule{From: []int{0}, Loss: 1}
	w.AddRule(outage)
	s := observeEvents(w)
	s.send(t, w, 0, "last", nil)
	w.Run(100 * time.Millisecond)
	w.RemoveRule(outage)
	w.Run(150 * time.Millisecond)
	w.Crash(0)
	w.Run(5 * time.Second)
	if s.hosts["last"] != hosts {
		t.Errorf("%d of %d hosts have the event", s.hosts["last"], hosts)
	}
}

// Hosts restart one after the other without digests, as after a downgrade, and then with them.
func TestGossipFollowsARollingDowngradeAndUpgrade(t *testing.T) {
	testutil.Long(t)
	const hosts = 12
	plain, isPlain := membership.DefaultLAN(), make([]bool, hosts)
	plain.Swim.Variant.PushPullsOnTime, plain.Swim.Variant.GossipTicks = true, true
	w := established(t, Options{Seed: 1, Hosts: hosts, ClusterOf: func(host int) *membership.Config {
		return map[bool]*membership.Config{true: &plain}[isPlain[host]]
	}})
	for _, downgrade := range []bool{true, false} {
		for host := 1; host < hosts; host++ {
			w.Crash(host)
			isPlain[host] = downgrade
			testutil.Require(t, w.Start(host))
			testutil.Require(t, w.Join(host, 0))
			w.Run(100 * time.Millisecond)
			w.Network.Loss = 0.05
			s := sendEvents(t, w, 30, 100*time.Millisecond, nil)
			w.Network.Loss = 0
			if got := s.delay(hosts, 1); got > 3*time.Second {
				t.Errorf("downgrade %v of host %d: an event took %v", downgrade, host, got)
			}
			// An event has 4 copies without repetitions, and 10 on average with them.
			if got := copiesOfEvent(t, w); slices.Contains(isPlain, true) && got < 6 {
				t.Errorf("downgrade %v of host %d: %.1f copies, want repetitions", downgrade, host, got)
			}
		}
	}
	w.Run(30 * time.Second)
	if got := copiesOfEvent(t, w); got > 5 {
		t.Errorf("%.1f copies after the upgrade, want at most 5", got)
	}
}

// Rounds at the usual interval would carry about 20.
func TestMixedClusterCarries200EventsPerSecond(t *testing.T) {
	const hosts, events = 20, 600
	plain := membership.DefaultLAN()
	plain.Swim.Variant.PushPullsOnTime = true
	w := established(t, Options{Seed: 1, Hosts: hosts, ClusterOf: func(host int) *membership.Config {
		return map[int]*membership.Config{7: &plain}[host]
	}})
	w.Run(10 * time.Second)
	s := observeEvents(w)
	for i := range events {
		s.send(t, w, 0, fmt.Sprint(i), make([]byte, 100))
		w.Run(5 * time.Millisecond)
	}
	w.Run(time.Second)
	if s.delay(hosts, 1) > time.Second {
		t.Errorf("the slowest event took %v, want at most 1 s", s.delay(hosts, 1))
	}
}

func TestOneMemberWithoutDigestsMakesALargeClusterRepeatGossip(t *testing.T) {
	testutil.Long(t)
	plain := membership.DefaultLAN()
	plain.Swim.Variant.PushPullsOnTime = true
	w := established(t, Options{Seed: 1, Hosts: 1000, ClusterOf: func(host int) *membership.Config {
		return map[int]*membership.Config{7: &plain}[host]
	}})
	for range 3 {
		w.Run(20 * time.Second)
		if got := copiesOfEvent(t, w); got < 12 {
			t.Errorf("after %v: %.1f copies, want at least 12", w.Now(), got)
		}
	}
}

func TestMemberThatCannotFetchMakesTheClusterRepeatGossip(t *testing.T) {
	w := established(t, Options{Seed: 1, Hosts: 20})
	w.AddRule(&Rule{From: []int{7}, Reject: true})
	w.AddRule(&Rule{To: []int{7}, Reject: true})
	w.Suspend(7, 500*time.Millisecond)
	testutil.Require(t, w.Event(0, "missed", nil))
	w.Run(20 * time.Second)
	if got := copiesOfEvent(t, w); got < 8 {
		t.Errorf("%.1f copies, want repetitions", got)
	}
}
