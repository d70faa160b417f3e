package sim

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"serf/membership"
	"serf/sim/testutil"
	"serf/swim"
)

var valueMembers = flag.Int("values.members", 100, "size of the cluster of TestValueSpreadsLikeGossip")

// awaitValue returns the time until all hosts that are up have the text.
func awaitValue(t *testing.T, w *World, name, text string) time.Duration {
	t.Helper()
	began := w.Now()
	if !w.RunUntil(time.Minute, 10*time.Millisecond, func() bool {
		for i := range w.Hosts() {
			if w.Up(i) && w.Value(i, name) != text {
				return false
			}
		}
		return true
	}) {
		t.Fatalf("not all hosts have %s=%s", name, text)
	}
	return w.Now() - began
}

func TestValueSpreadsLikeGossip(t *testing.T) {
	hosts := *valueMembers
	w := newWorld(t, Options{Seed: 1, Hosts: hosts, Network: lan, Direct: true, Shared: true})
	testutil.Require(t, w.Populate())
	w.Run(3 * time.Second)
	idle := func() uint64 { // push/pulls are left out, because a few of them would dominate
		before := w.Counts()
		w.Run(2 * time.Second)
		return (w.Counts().Bytes - before.Bytes) / uint64(2*hosts)
	}
	without, texts := idle(), map[string]string{}
	for i := range 20 {
		texts[fmt.Sprint("name", i)] = strings.Repeat("x", 40)
	}
	testutil.Require(t, w.SetValues(0, texts))
	t.Logf("the first 20 values reached %d members in %v", hosts, awaitValue(t, w, "name0", texts["name0"]))
	w.Run(5 * time.Second)
	t.Logf("idle packet bytes per member and second: %d without values, %d with them", without, idle())
	for _, loss := range []float64{0, 0.1} {
		w.Network.Loss = loss
		streams, bytes, before := make([]int, hosts), 0, w.Counts()
		w.Observe = func(i int, e *membership.Effect) {
			if e.Kind == membership.EffectSwim && (e.Wire.Kind == swim.EffectDial || e.Wire.Kind == swim.EffectReply) && strings.Contains(string(e.Wire.Body), `"sum"`) {
				streams[i]++
				bytes += len(e.Wire.Body)
			}
		}
		text := fmt.Sprint("10.0.0.6:5432-", loss)
		testutil.Require(t, w.SetValues(hosts/2, map[string]string{"db.primary": text}))
		took, busiest, all := awaitValue(t, w, "db.primary", text), 0, 0
		for _, n := range streams {
			busiest, all = max(busiest, n), all+n
		}
		t.Logf("loss %v: all after %v; per member %.2f streams and %d bytes in them, %d in all packets; the busiest had %d streams",
			loss, took, float64(all)/float64(2*hosts), bytes/hosts, (w.Counts().Bytes-before.Bytes)/uint64(hosts), busiest)
		if took > 8*time.Second || busiest > 30 {
			t.Error("want at most 8 s and 30 streams")
		}
	}
}

func TestFirstValuesOfBothSidesOfASplitMerge(t *testing.T) {
	for seed := range uint64(5) {
		w := newWorld(t, Options{Seed: seed, Hosts: 20, Network: lan, Direct: true, Shared: true, Skew: time.Hour})
		testutil.Require(t, w.Populate())
		w.Partition(0, 1, 2)
		w.Run(2 * time.Minute)
		testutil.Require(t, w.SetValues(0, map[string]string{"left": "1"}))
		testutil.Require(t, w.SetValues(9, map[string]string{"right": "2"}))
		w.Run(time.Minute)
		w.Heal()
		awaitValue(t, w, "left", "1")
		awaitValue(t, w, "right", "2")
	}
}

// No digest is due between the restarts.
func TestJoinBringsTheValues(t *testing.T) {
	w := newWorld(t, Options{Seed: 1, Hosts: 2, Network: lan, Shared: true})
	testutil.Require(t, w.Populate())
	testutil.Require(t, w.SetValues(0, map[string]string{"x": "on"}))
	awaitValue(t, w, "x", "on")
	for i := range 20 {
		w.Crash(i % 2)
		testutil.Require(t, w.Start(i%2))
		testutil.Require(t, w.Join(i%2, 1-i%2))
		w.Run(50 * time.Millisecond)
		testutil.Want(t, fmt.Sprint("the value after restart ", i), w.Value(i%2, "x"), "on")
	}
}

// Hosts write pairs at the same time, while others crash, split off and lose packets.
func TestValuesAgreeAfterRandomFaults(t *testing.T) {
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 0))
		w := newWorld(t, Options{Seed: seed, Hosts: 12, Network: lan, Direct: true, Shared: true, Skew: time.Hour, Seeds: []int{0, 1}})
		testutil.Require(t, w.Populate())
		w.Network.Loss, w.Network.Refuse = 0.1, 0.1
		for step := range 40 {
			switch i := rng.IntN(12); rng.IntN(8) {
			case 0:
				w.Partition(rng.Perm(12)[:1+rng.IntN(6)]...)
			case 1:
				w.Heal()
			case 2:
				if i > 1 && step > 0 { // it writes no more, because it may lack the members
					w.Crash(11)
					testutil.Require(t, w.Start(11))
					testutil.Require(t, w.Join(11, 0))
				}
			default:
				text := fmt.Sprint(step)
				testutil.Require(t, w.SetValues(i%11, map[string]string{"host": text, "port": text, "n" + text: "kept"}))
				t.Cleanup(func() { testutil.Want(t, fmt.Sprint("seed ", seed, ": n", text), w.Value(0, "n"+text), "kept") })
			}
			w.Run(time.Duration(rng.IntN(3)*rng.IntN(3000)) * time.Millisecond)
			for i := range 12 {
				testutil.Want(t, "the port", w.Value(i, "port"), w.Value(i, "host"))
			}
		}
		w.Heal()
		w.Network.Loss, w.Network.Refuse = 0, 0
		w.Run(2 * time.Minute)
		for i := range 12 {
			testutil.Want(t, fmt.Sprint("seed ", seed, ": the sum of ", i), w.hosts[i].cluster.Values().Sum, w.hosts[0].cluster.Values().Sum)
		}
	}
}
