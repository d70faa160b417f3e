package sim

import (
	"fmt"
	"testing"
	"time"

	"serf/eventbus"
	"serf/sim/testutil"
)

// lan is a network within one building.
var lan = Network{LatencyMin: 200 * time.Microsecond, LatencyMax: 2 * time.Millisecond}

// runAllFaults takes a cluster through joins, loss, a partition, crashes, restarts, a leave and a
// change of tags. After each step, all members must agree with the real state. It returns the hash
// of the run.
func runAllFaults(t *testing.T, o Options) string {
	t.Helper()
	w := newWorld(t, o)
	for i := range o.Hosts {
		testutil.Require(t, w.Start(i))
		if i > 0 {
			w.At(time.Duration(i)*20*time.Millisecond, func() { testutil.Require(t, w.Join(i, 0)) })
		}
	}
	agree(t, w, "all joined", 15*time.Second)

	w.Network.Loss = 0.1
	w.Run(60 * time.Second)
	w.Network.Loss = 0
	agree(t, w, "after a minute of 10 % loss", 90*time.Second)

	crashed := []int{3, 7, 11, 19, 42}
	for _, i := range crashed {
		w.Crash(i)
	}
	agree(t, w, "five crashed", 60*time.Second)
	for _, i := range crashed {
		testutil.Require(t, w.Start(i))
		testutil.Require(t, w.Join(i, (i+1)%o.Hosts))
	}
	agree(t, w, "five restarted", 30*time.Second)

	var side []int
	for i := range o.Hosts * 2 / 5 {
		side = append(side, i)
	}
	w.Partition(side...)
	w.Run(120 * time.Second)
	if err := w.Converged(); err == nil {
		t.Error("a partition of two minutes was not detected")
	}
	w.Heal()
	agree(t, w, "after the partition healed", 120*time.Second)

	testutil.Require(t, w.SetTags(5, map[string]string{"role": "web"}))
	agree(t, w, "after a change of tags", 15*time.Second)

	testutil.Require(t, w.Leave(9))
	w.Run(5 * time.Second)
	w.Crash(9)
	agree(t, w, "after a leave", 15*time.Second)
	if got := statusOf(w, 0, 9); got != eventbus.StatusLeft {
		t.Errorf("a member that has left is %v", got)
	}
	return w.Hash()
}

func TestMembersConvergeAfterEachFault(t *testing.T) {
	o := Options{Seed: 1, Hosts: 50, Network: lan}
	first := runAllFaults(t, o)
	o.Direct = true
	if direct := runAllFaults(t, o); direct != first {
		t.Errorf("the same seed gave %s with encoded messages, and %s without", first, direct)
	}
	o.Seed, o.Direct = 2, false
	if other := runAllFaults(t, o); other == first {
		t.Error("another seed gave the same run")
	}
}

func TestEncryptedMembersConverge(t *testing.T) {
	o := Options{Seed: 3, Hosts: 10, Network: lan, Key: []byte("0123456789abcdef")}
	w := newWorld(t, o)
	for i := range o.Hosts {
		testutil.Require(t, w.Start(i))
		if i > 0 {
			testutil.Require(t, w.Join(i, i-1))
		}
	}
	agree(t, w, "after a chain of concurrent joins", 60*time.Second)
}

func newWorld(t testing.TB, o Options) *World {
	t.Helper()
	w, err := NewWorld(o)
	if err != nil {
		t.Fatal(err)
	}
	return w
}

// agree runs the simulation until all members agree with the real state, for at most limit.
func agree(t testing.TB, w *World, when string, limit time.Duration) {
	t.Helper()
	if !w.RunUntil(limit, 100*time.Millisecond, func() bool { return w.Converged() == nil }) {
		t.Fatalf("%s: no agreement within %v: %v", when, limit, w.Converged())
	}
}

func TestAssembledHostsHaveConverged(t *testing.T) {
	for _, shared := range []bool{false, true} {
		w := newWorld(t, Options{Seed: 1, Hosts: 80, Network: lan, Direct: true, Shared: shared})
		testutil.Require(t, w.Assemble())
		if err := w.Converged(); err != nil {
			t.Errorf("shared %v: %v", shared, err)
		}
		w.Crash(7)
		agree(t, w, "after a crash", time.Minute)
	}
}

// Gossip misses one member, and a later intent hides that from the digests. The first push/pulls
// fail.
func TestMissedForceLeaveIsRepairedWithinMinutes(t *testing.T) {
	const missing, gone = 3, 4
	for seed := range uint64(4) {
		w := newWorld(t, Options{Seed: seed, Hosts: gone + 1, Network: lan, Direct: true})
		form(t, w)
		w.Crash(gone)
		w.Run(10 * time.Minute)
		w.Partition(missing)
		testutil.Require(t, w.ForceLeave(0, gone, false))
		w.Run(1500 * time.Millisecond)
		testutil.Require(t, w.Join(1, 2))
		w.Heal()
		w.Run(100 * time.Millisecond)
		w.Network.Refuse = 1
		w.Run(3 * time.Minute)
		w.Network.Refuse = 0
		agree(t, w, fmt.Sprint("seed ", seed), 3*time.Minute)
	}
}
