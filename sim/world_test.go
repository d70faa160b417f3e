package sim

import (
	"math"
	"slices"
	"testing"
	"time"

	"serf/membership"
	"serf/sim/testutil"
)

func TestTimePassesWithoutHosts(t *testing.T) {
	w := newWorld(t, Options{})
	ran := 0
	for range 3 {
		w.At(time.Second, func() { ran++ })
	}
	w.Run(time.Minute)
	if ran != 3 || w.Now() != time.Minute {
		t.Errorf("%d of 3 events ran, and it is %v", ran, w.Now())
	}
}

func TestMembersWithWrongClocksConverge(t *testing.T) {
	o := Options{Seed: 86, Hosts: 12, Network: lan, Direct: true, Skew: 6 * time.Hour}
	w := joined(t, o)
	if a, b := w.hosts[0].now(), w.hosts[1].now(); a.Equal(b) {
		t.Fatal("the clocks do not differ")
	}
	w.Crash(3)
	agree(t, w, "after a crash", time.Minute)
	testutil.Require(t, w.Start(3))
	testutil.Require(t, w.Join(3, 0))
	agree(t, w, "after a restart", time.Minute)
	testutil.Require(t, w.Event(3, "deploy", nil))
	w.Run(10 * time.Second)
	receivedByAll(t, w, "deploy")
	if c := w.Counts(); c.Accused != 0 {
		t.Errorf("running members were marked as failed %d times", c.Accused)
	}
}

func TestLatencyHasExponentialTail(t *testing.T) {
	n := Network{LatencyMin: time.Millisecond, LatencyTail: 10 * time.Millisecond, group: make([]int, 2)}
	d := &dice{1, 1}
	const draws = 20_000
	var delays []float64
	sum := 0.0
	for range draws {
		delays = append(delays, n.draw(d, 0, 1).delay.Seconds()*1000)
		sum += delays[len(delays)-1]
	}
	if m := sum / draws; math.Abs(m-11) > 0.3 {
		t.Errorf("the mean is %v ms, want 11", m)
	}
	slices.Sort(delays)
	if q, want := delays[draws*99/100], 1+10*math.Log(100); math.Abs(q-want) > 2 {
		t.Errorf("the 99th percentile is %v ms, want %v", q, want)
	}
}

func TestPushPullsReplaceOversizedPackets(t *testing.T) {
	w := joined(t, Options{Seed: 87, Hosts: 8, Network: lan, Direct: true})
	w.Network.PacketBytesMax = 150
	for i := range 8 {
		testutil.Require(t, w.SetTags(i, map[string]string{"role": "a value of about a hundred bytes, so that gossip about this change does not fit into packets"}))
	}
	agree(t, w, "by push/pull", 5*time.Minute)
	if w.Counts().TooLarge == 0 {
		t.Error("no packet was too large")
	}
}

func TestRefusedStreamFailsTheJoin(t *testing.T) {
	w := newWorld(t, Options{Seed: 88, Hosts: 2, Network: lan, Direct: true})
	testutil.Require(t, w.Start(0))
	testutil.Require(t, w.Start(1))
	join := func() (failed bool) {
		over := false
		testutil.Require(t, w.JoinThen(1, []int{0}, func(d *membership.Done) { over, failed = true, d.Err != nil }))
		w.Run(time.Minute)
		if !over {
			t.Fatal("the join did not end")
		}
		return failed
	}
	w.Network.Refuse = 1
	if !join() {
		t.Error("the join succeeded although its stream was refused")
	}
	w.Network.Refuse = 0
	if join() {
		t.Error("the join failed without refused streams")
	}
}

func TestRulesDelayPacketsBetweenZones(t *testing.T) {
	w := joined(t, Options{Seed: 89, Hosts: 12, Network: lan, Direct: true})
	near, far := []int{0, 1, 2, 3, 4, 5}, []int{6, 7, 8, 9, 10, 11}
	for _, r := range []*Rule{{From: near, To: far, Delay: 60 * time.Millisecond, Loss: 0.05}, {From: far, To: near, Delay: 60 * time.Millisecond, Loss: 0.05}} {
		w.AddRule(r)
	}
	testutil.Require(t, w.Event(0, "deploy", nil))
	w.Run(55 * time.Millisecond)
	for _, i := range far {
		if w.Heard(i, "deploy") != 0 {
			t.Errorf("host %d in the other zone received the event within 55 ms", i)
		}
	}
	w.Run(time.Minute)
	receivedByAll(t, w, "deploy")
	if err := w.Converged(); err != nil {
		t.Error(err)
	}
}
