package coordinate

import (
	"math"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"serf/sim/testutil"
)

// anyCoordinate draws coordinates within the limits, at the limits and far beyond them.
func anyCoordinate() *rapid.Generator[Coordinate] {
	length := rapid.OneOf(rapid.Float64Range(-0.1, 0.1), rapid.Float64Range(-DistanceMax/2, DistanceMax/2),
		rapid.SampledFrom([]float64{0, DistanceMax, -DistanceMax, 1e-6, 1e-300, 1e300, math.Inf(1), math.NaN()}))
	return rapid.Custom(func(t *rapid.T) (c Coordinate) {
		for i := range rapid.IntRange(0, Dimensions).Draw(t, "dimensions") {
			c.Vec[i] = length.Draw(t, "x")
		}
		c.Error = rapid.OneOf(rapid.Float64Range(0, ErrorMax), length).Draw(t, "error")
		c.Adjustment = length.Draw(t, "adjustment")
		c.Height = math.Abs(length.Draw(t, "height"))
		return c
	})
}

func TestDistanceIsSymmetricAndNotNegative(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, b := anyCoordinate().Draw(t, "a"), anyCoordinate().Draw(t, "b")
		there, back := a.DistanceTo(&b), b.DistanceTo(&a)
		// The sum depends on the order because of rounding. This matters if an adjustment is as
		// large as the distance.
		raw := a.rawDistance(&b)
		decided := math.Abs(raw+a.Adjustment+b.Adjustment) > 1e-12*(raw+math.Abs(a.Adjustment)+math.Abs(b.Adjustment))
		if off := (there - back).Abs(); decided && off > 10+there.Abs()/1e12 {
			t.Fatalf("got %v there and %v back", there, back)
		}
		if there < 0 {
			t.Fatalf("got %v", there)
		}
		if a.Check() == nil && b.Check() == nil && there > 6*time.Duration(DistanceMax*1e9) {
			t.Fatalf("got %v between checked coordinates", there)
		}
	})
}

func TestCoordinatesStayWithinLimits(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c, _ := New(DefaultConfig())
		rng := newRand(rapid.Uint64().Draw(t, "seed"))
		for range rapid.IntRange(1, 60).Draw(t, "samples") {
			other := anyCoordinate().Draw(t, "other")
			if rapid.Bool().Draw(t, "next to us") {
				other.Vec = c.local.Vec
				other.Vec[0] += rapid.Float64Range(-1e-5, 1e-5).Draw(t, "aside")
			}
			rtt := time.Duration(rapid.Int64Range(-1, int64(RTTMax)+1).Draw(t, "rtt"))
			checkStep(t, &c, &other, rtt, rng)
		}
	})
}

func checkStep(t *rapid.T, c *Client, other *Coordinate, rtt time.Duration, u Uniform) {
	t.Helper()
	before := *c
	err := c.Update(uint32(rtt)%7, other, rtt, u)
	if problem := c.local.Check(); problem != nil {
		t.Fatalf("at %+v: %v", c.local, problem)
	}
	if err != nil && (c.local != before.local || c.window != before.window) {
		t.Fatalf("got %+v after %v, want no change", c.local, err)
	}
	if err != nil || c.stats.Resets > before.stats.Resets {
		return
	}
	if c.local.Height < HeightMin || (before.local.Error > 0 && c.local.Error < 0) {
		t.Fatalf("got %+v, below the least", c.local)
	}
	step := c.local.minus(&before.local)
	if got := magnitude(&step); got > 2*stepMax*1.000001 {
		t.Fatalf("moved by %v s", got)
	}
}

// testNetwork is a set of nodes that probe each other.
type testNetwork struct {
	clients []*Client
	rtt     func(from, to int) float64
	rng     Uniform
	vec     float64 // the maximum distance of any node from the origin
	height  float64
}

func newTestNetwork(t *testing.T, n int, seed uint64, rtt func(from, to int) float64) *testNetwork {
	w := &testNetwork{rtt: rtt, rng: newRand(seed)}
	for range n {
		w.clients = append(w.clients, newClient(t, DefaultConfig()))
	}
	return w
}

// round makes each node probe one other.
func (w *testNetwork) round(t *testing.T) {
	t.Helper()
	for i, c := range w.clients {
		j := int(w.rng.Float64() * float64(len(w.clients)-1))
		if j >= i {
			j++
		}
		own := w.clients[j].Coordinate()
		if err := c.HandleAck(uint32(j), longPayload(&own), time.Duration(w.rtt(i, j)*1e9), w.rng); err != nil {
			t.Fatalf("honest sample refused: %v", err)
		}
		w.vec, w.height = max(w.vec, magnitude(&c.local.Vec)), max(w.height, c.local.Height)
	}
}

// medianError returns the median relative error of the estimates between the first n nodes.
func (w *testNetwork) medianError(n int) float64 {
	var errs []float64
	for i := range n {
		for j := range i {
			got, want := w.clients[i].local.DistanceTo(&w.clients[j].local).Seconds(), w.rtt(i, j)
			errs = append(errs, math.Abs(got-want)/want)
		}
	}
	slices.Sort(errs)
	return errs[len(errs)/2]
}

// planeRTT returns the round-trip times between random positions in a square of 100 ms. Each node
// has an additional delay of up to 5 ms.
func planeRTT(n int, seed uint64) func(i, j int) float64 {
	rng := newRand(seed)
	at := make([][3]float64, n)
	for i := range at {
		at[i] = [3]float64{0.1 * rng.Float64(), 0.1 * rng.Float64(), 0.005 * rng.Float64()}
	}
	return func(i, j int) float64 {
		return math.Hypot(at[i][0]-at[j][0], at[i][1]-at[j][1]) + at[i][2] + at[j][2]
	}
}

func TestCoordinatesOfPlaneConverge(t *testing.T) {
	for seed := range uint64(5) {
		w := newTestNetwork(t, 30, seed, planeRTT(30, seed))
		for range 500 {
			w.round(t)
		}
		if got := w.medianError(30); got > 0.1 {
			t.Errorf("seed %d: estimates are off by %.1f %%, want at most 10 %%", seed, 100*got)
		}
	}
}

// One of twenty nodes sends arbitrary valid coordinates. After it has stopped, the estimates of the
// others converge again.
func TestClusterToleratesForgedCoordinates(t *testing.T) {
	const n = 20
	w := newTestNetwork(t, n, 1, planeRTT(n, 1))
	rng := newRand(2)
	worst := 0.0
	for range 500 {
		w.round(t)
		forged := Coordinate{Height: DistanceMax * rng.Float64(), Adjustment: DistanceMax * (2*rng.Float64() - 1)}
		forged.Vec[0] = DistanceMax
		for i := range 2 { // more often than nodes probe each other
			if err := w.clients[i*7].Update(uint32(len(w.clients)), &forged, time.Duration(rng.Float64()*1e7), rng); err != nil {
				t.Fatal(err)
			}
		}
		for _, c := range w.clients {
			worst = max(worst, magnitude(&c.local.Vec))
		}
	}
	for range 2000 {
		w.round(t)
	}
	if got := w.medianError(n); got > 0.15 {
		t.Errorf("estimates are off by %.1f %%, want at most 15 %%", 100*got)
	}
	t.Logf("the largest coordinate was %.1f s; estimates are off by %.1f %% at the end", worst, 100*w.medianError(n))
}

// This tests the choice of DistanceMax. With other seeds, three of 29 million updates reached it,
// all between two or three nodes with random round-trip times.
func TestValidSamplesStayFarFromLimits(t *testing.T) {
	testutil.Slow(t)
	rng := newRand(7)
	worlds := []struct {
		name string
		rtt  func(i, j int) float64
	}{
		{"LAN", func(i, j int) float64 { return 1e-4 * (0.5 + rng.Float64()) }},
		{"LAN, 1% stalls", func(i, j int) float64 { return withSlowRTTs(rng, 0.01) }},
		{"LAN, 30% stalls", func(i, j int) float64 { return withSlowRTTs(rng, 0.3) }},
		{"plane", planeRTT(50, 3)},
		{"any up to 1 s", func(i, j int) float64 { return rng.Float64() }},
		{"1 µs to 1 s", func(i, j int) float64 { return math.Pow(10, -6*rng.Float64()) }},
		{"nothing", func(i, j int) float64 { return 0 }},
		{"all at the most", func(i, j int) float64 { return 10 }},
		{"one node at the most", func(i, j int) float64 { return max(1e-4, 10-10*float64(i*j)) }},
	}
	for _, world := range worlds {
		for _, n := range []int{2, 3, 8, 50} {
			w := newTestNetwork(t, n, uint64(n), world.rtt)
			for range 20000 / n {
				w.round(t)
			}
			for i, c := range w.clients {
				if c.Stats().Resets != 0 {
					t.Errorf("%s: %d nodes: node %d was reset", world.name, n, i)
				}
			}
			most := DistanceMax / 2
			if n >= 8 {
				most = 50
			}
			if w.vec > most || w.height > most {
				t.Errorf("%s: %d nodes: got %.1f s far and %.1f s high, want at most %v s", world.name, n, w.vec, w.height, most)
			}
		}
	}
}

// withSlowRTTs returns the round-trip time in a LAN, or a second for the given share of probes.
func withSlowRTTs(u Uniform, share float64) float64 {
	if u.Float64() < share {
		return 1
	}
	return 1e-4 * (0.5 + u.Float64())
}
