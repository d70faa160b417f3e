package sim

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"serf/membership"
	"serf/membership/valuetable"
	"serf/sim/testutil"
)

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

// A member that has fetched a change offers it in turn, so the writer does not serve all others.
func TestMembersShareTheWorkOfSpreadingAValue(t *testing.T) {
	const hosts, streamsMax = 100, 30
	for _, loss := range []float64{0, 0.1} {
		w := newWorld(t, Options{Seed: 1, Hosts: hosts, Network: lan, Direct: true, Shared: true})
		testutil.Require(t, w.Populate())
		w.Network.Loss = loss
		streams := make([]int, hosts)
		w.Observe = func(i int, e *membership.Effect) {
			if e.Kind == membership.EffectSwim && bytes.Contains(e.Wire.Body, []byte(`"sum"`)) {
				streams[i]++
			}
		}
		testutil.Require(t, w.GossipValues(0, map[string]string{"db.primary": "10.0.0.6:5432"}))
		took := awaitValue(t, w, "db.primary", "10.0.0.6:5432")
		if busiest := slices.Max(streams); took > 8*time.Second || busiest == 0 || busiest > streamsMax {
			t.Errorf("loss %v: all have the value after %v, and one member had %d streams; want at most 8 s and %d",
				loss, took, busiest, streamsMax)
		}
	}
}

func TestOnlySavedValuesSurviveACrash(t *testing.T) {
	for name, test := range map[string]struct {
		hasSnapshot, isWiped bool
		crashesAfter         time.Duration
		want                 string
	}{
		"saved":       {hasSnapshot: true, crashesAfter: time.Second, want: "on"},
		"being saved": {hasSnapshot: true, crashesAfter: time.Millisecond},
		"wiped":       {hasSnapshot: true, isWiped: true, crashesAfter: time.Second},
		"no snapshot": {crashesAfter: time.Second},
	} {
		w := newWorld(t, Options{Seed: 1, Hosts: 1, Network: lan, Snapshots: test.hasSnapshot})
		testutil.Require(t, w.Start(0))
		testutil.Require(t, w.SetValues(0, map[string]string{"x": "on"}))
		w.Run(test.crashesAfter)
		w.Crash(0)
		w.Run(time.Second)
		if test.isWiped {
			w.Wipe(0)
		}
		testutil.Require(t, w.Start(0))
		testutil.Want(t, name, w.Value(0, "x"), test.want)
	}
}

// powerCut switches all hosts off as soon as a write has its result.
type powerCut struct {
	world  *World
	result *valuetable.Result
}

func (*powerCut) Name() string { return "power-cut" }

func (c *powerCut) See(s *Sight) error {
	if s.Kind == SawResult {
		c.result = s.Result
		c.world.At(0, func() {
			for i := range c.world.Hosts() {
				c.world.PowerOff(i, time.Second)
			}
		})
	}
	return nil
}

// The writer also loses its disk.
func TestConfirmedValueSurvivesAPowerCut(t *testing.T) {
	const hosts = 4
	w := newWorld(t, Options{Seed: 1, Hosts: hosts, Network: lan, Snapshots: true})
	cut := &powerCut{world: w}
	w.Check(cut)
	boot := func() {
		for i := range hosts {
			testutil.Require(t, w.Start(i))
			if i > 0 {
				testutil.Require(t, w.Join(i, 0))
			}
		}
		w.Run(10 * time.Second)
	}
	boot()
	testutil.Require(t, w.SetValues(0, map[string]string{"x": "on"}))
	w.Run(time.Minute)
	testutil.WantEqual(t, "the result", cut.result, &valuetable.Result{
		Members: hosts, Saved: hosts, Confirmed: true,
		Unreached: []string{}, Unsupported: []string{},
	})
	w.Wipe(0)
	boot()
	awaitValue(t, w, "x", "on")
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
