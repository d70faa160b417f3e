package sim

import (
	"fmt"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
)

// joined returns a cluster whose hosts have joined.
func joined(t testing.TB, o Options) *World {
	t.Helper()
	w := newWorld(t, o)
	form(t, w)
	return w
}

// form starts all hosts and joins them.
func form(t testing.TB, w *World) {
	t.Helper()
	for i := range w.hosts {
		testutil.Require(t, w.Start(i))
		if i > 0 {
			w.At(time.Duration(i)*20*time.Millisecond, func() { testutil.Require(t, w.Join(i, 0)) })
		}
	}
	agree(t, w, "all joined", 60*time.Second)
}

// receivedByAll checks that each host has received an event exactly once.
func receivedByAll(t *testing.T, w *World, event string) {
	t.Helper()
	for i := range w.hosts {
		if got := w.Heard(i, event); got != 1 {
			t.Errorf("host %d received %s %d times, want once", i, event, got)
		}
	}
}

func TestEventsReachAllMembersOnceDespiteLoss(t *testing.T) {
	testutil.Long(t)
	for _, loss := range []float64{0, 0.1, 0.3} {
		t.Run(fmt.Sprintf("loss %v", loss), func(t *testing.T) {
			o := Options{Seed: 11, Hosts: 100, Network: lan, Direct: true}
			w := joined(t, o)
			w.Network.Loss = loss
			const events = 50
			for n := range events {
				w.At(time.Duration(n)*100*time.Millisecond, func() {
					testutil.Require(t, w.Event(n%o.Hosts, fmt.Sprintf("deploy-%d", n), []byte("payload")))
				})
			}
			w.Run(120 * time.Second) // push/pulls deliver events that gossip lost
			for n := range events {
				receivedByAll(t, w, fmt.Sprintf("deploy-%d", n))
			}
		})
	}
}

// In some of the runs, members exchange their state during the burst.
func TestBurstOfEventsIsDeliveredInOrder(t *testing.T) {
	testutil.Long(t)
	const hosts, events = 20, 300
	for seed := range uint64(30) {
		w := newWorld(t, Options{Seed: seed, Hosts: hosts, Network: lan, Direct: true, Shared: true})
		testutil.Require(t, w.Populate())
		w.Run(2 * time.Second)
		var next [hosts]int
		w.Observe = func(host int, e *membership.Effect) {
			if e.Kind != membership.EffectEvent || e.Event.Type != eventbus.User {
				return
			}
			if want := fmt.Sprint(next[host]); e.Event.Name != want {
				t.Errorf("seed %d: host %d got event %s, want %s", seed, host, e.Event.Name, want)
			}
			next[host]++
		}
		for i := range events {
			testutil.Require(t, w.Event(0, fmt.Sprint(i), nil))
		}
		w.Run(5 * time.Second)
		for host, got := range next {
			if got != events {
				t.Errorf("seed %d: host %d got %d events, want %d", seed, host, got, events)
			}
		}
	}
}

func TestQueriesCollectAcksAndResponsesFromAll(t *testing.T) {
	o := Options{Seed: 12, Hosts: 30, Network: lan}
	w := joined(t, o)
	w.Respond = func(host int, query string) []byte { return []byte(fmt.Sprintf("%s-%d", query, host)) }
	for _, relay := range []uint8{0, 2} {
		count := func(by int, ack bool) int { return w.Answered(3, by, ack) }
		acks, responses := make([]int, o.Hosts), make([]int, o.Hosts)
		for by := range o.Hosts {
			acks[by], responses[by] = count(by, true), count(by, false)
		}
		testutil.Require(t, w.Query(3, membership.QueryParams{Name: "up", Ack: true, RelayFactor: relay}))
		w.Run(10 * time.Second)
		for by := range o.Hosts {
			if a, r := count(by, true)-acks[by], count(by, false)-responses[by]; a != 1 || r != 1 {
				t.Errorf("relay factor %d: %d acks and %d responses from host %d, want one of each", relay, a, r, by)
			}
		}
	}
}
