package coordinate

import (
	"errors"
	"math"
	"math/rand/v2"
	"testing"
	"time"
)

func newRand(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 0)) }

func TestRejectedSamplesHaveReasonAndCounter(t *testing.T) {
	far := func(x float64) Coordinate {
		return Coordinate{Vec: [Dimensions]float64{0, 0, x}, Error: 1, Height: HeightMin}
	}
	tests := []struct {
		name    string
		other   Coordinate
		rtt     time.Duration
		want    error
		counter func(Stats) uint64
	}{
		{"not finite", far(math.Inf(-1)), time.Millisecond, ErrNotFinite, func(s Stats) uint64 { return s.RefusedNotFinite }},
		{"negative round trip", Initial(), -1, ErrRTT, func(s Stats) uint64 { return s.RefusedRTT }},
		{"long round trip", Initial(), RTTMax + 1, ErrRTT, func(s Stats) uint64 { return s.RefusedRTT }},
		{"negative error", Coordinate{Error: -1e-9}, 1, ErrErrorRange, func(s Stats) uint64 { return s.RefusedError }},
		{"large error", Coordinate{Error: 1.5000001}, 1, ErrErrorRange, func(s Stats) uint64 { return s.RefusedError }},
		{"negative height", Coordinate{Height: -1e-9}, 1, ErrHeight, func(s Stats) uint64 { return s.RefusedHeight }},
		{"large height", Coordinate{Height: DistanceMax + 1}, 1, ErrTooFar, func(s Stats) uint64 { return s.RefusedTooFar }},
		{"large adjustment", Coordinate{Adjustment: DistanceMax + 1}, 1, ErrTooFar, func(s Stats) uint64 { return s.RefusedTooFar }},
		{"very negative adjustment", Coordinate{Adjustment: -DistanceMax - 1}, 1, ErrTooFar, func(s Stats) uint64 { return s.RefusedTooFar }},
		{"far away", far(DistanceMax + 1), 1, ErrTooFar, func(s Stats) uint64 { return s.RefusedTooFar }},
		{"square overflows", far(-math.MaxFloat64), 1, ErrTooFar, func(s Stats) uint64 { return s.RefusedTooFar }},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			c := newClient(t, DefaultConfig())
			if err := c.Update(1, &tt.other, tt.rtt, constantSource{}); !errors.Is(err, tt.want) {
				t.Errorf("got %v, want %v", err, tt.want)
			}
			if s := c.Stats(); tt.counter(s) != 1 || s.Refused() != 1 || s.Updates != 0 {
				t.Errorf("got %+v, want one refusal", s)
			}
			if c.Coordinate() != Initial() || c.Len() != 0 {
				t.Errorf("got %+v and %d peers, want no change", c.Coordinate(), c.Len())
			}
		})
	}
}

func TestValuesAtLimitsAreAccepted(t *testing.T) {
	for _, c := range []Coordinate{
		{}, {Error: ErrorMax, Height: DistanceMax, Adjustment: -DistanceMax}, {Vec: [Dimensions]float64{-DistanceMax}, Adjustment: DistanceMax}, Initial(),
	} {
		if err := c.Check(); err != nil {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// A peer at the same position, with a large height that its adjustment compensates, increases the
// local height.
func TestResetClearsTheAdjustmentWindow(t *testing.T) {
	c := newClient(t, DefaultConfig())
	honest := Coordinate{Vec: [Dimensions]float64{0.01}, Error: 0.5, Height: HeightMin}
	rng := newRand(1)
	for range 30 {
		if err := c.Update(1, &honest, 12*time.Millisecond, rng); err != nil {
			t.Fatal(err)
		}
	}
	forged := c.Coordinate()
	forged.Vec[1] += 2e-6
	forged.Error, forged.Height, forged.Adjustment = 0, DistanceMax, -DistanceMax+1e-3
	if err := c.Update(2, &forged, RTTMax, rng); err != nil {
		t.Fatal(err)
	}
	if got := c.Stats().Resets; got != 1 {
		t.Fatalf("got %d resets, want 1", got)
	}
	if c.Coordinate() != Initial() || c.window != (adjustment{size: 20}) {
		t.Errorf("got %+v and %+v, want a fresh coordinate and an empty window", c.Coordinate(), c.window)
	}
	for range 30 {
		if err := c.Update(1, &honest, 12*time.Millisecond, rng); err != nil {
			t.Fatal(err)
		}
	}
	if got := c.Stats().Resets; got != 1 {
		t.Errorf("got %d resets after honest samples, want still 1", got)
	}
}

func TestZeroRoundTripTimeIsAccepted(t *testing.T) {
	c := newClient(t, DefaultConfig())
	other := Initial()
	if err := c.Update(1, &other, 0, newRand(1)); err != nil {
		t.Fatal(err)
	}
	if s := c.Stats(); s.ZeroRTT != 1 || s.Updates != 1 {
		t.Errorf("got %+v, want one update with a round trip of 0", s)
	}
}

func TestForgetDropsTheRoundTripsOfAPeer(t *testing.T) {
	c, rng, other := newClient(t, DefaultConfig()), newRand(1), Initial()
	for range 3 {
		if err := c.Update(1, &other, time.Second, rng); err != nil {
			t.Fatal(err)
		}
	}
	c.Forget(1)
	c.Forget(7)
	if known := c.peers.lookup(1) != nil; known || c.Len() != 0 {
		t.Errorf("got known %v, %d peers; want false, 0", known, c.Len())
	}
	// A different member with the same number.
	if err := c.Update(1, &other, time.Millisecond, rng); err != nil {
		t.Fatal(err)
	}
	if got, want := c.peers.lookup(1).latency, (latency{samples: [3]time.Duration{time.Millisecond}, len: 1}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestPeersAreBounded(t *testing.T) {
	c, rng, other := newClient(t, Config{PeersMax: 3}), newRand(1), Initial()
	for i := range 100 {
		if err := c.Update(uint32(i), &other, time.Millisecond, rng); (err != nil) != (i >= 3) || (err != nil && !errors.Is(err, ErrPeersFull)) {
			t.Fatalf("peer %d: got error %v", i, err)
		}
	}
	if err := c.Update(1, &other, time.Millisecond, rng); err != nil {
		t.Errorf("known peer: %v", err)
	}
	if s := c.Stats(); c.Len() != 3 || s.RefusedPeersFull != 97 {
		t.Errorf("got %d peers, %d refused; want 3, 97", c.Len(), s.RefusedPeersFull)
	}
	for i := range 1000 { // new peers get the numbers of forgotten ones
		c.Forget(uint32(i % 3))
		if err := c.Update(uint32(i%3), &other, time.Millisecond, rng); err != nil {
			t.Fatal(err)
		}
	}
	if got := c.peers.len; got != 3 {
		t.Errorf("got %d records, want 3", got)
	}
}

func TestValidateReturnsAllErrors(t *testing.T) {
	for _, cfg := range []Config{{AdjustmentWindow: -1, PeersMax: 1}, {AdjustmentWindow: AdjustmentWindowMax + 1, PeersMax: 1}, {}} {
		if _, err := New(cfg); err == nil {
			t.Errorf("%+v: got no error", cfg)
		}
	}
	err := Config{AdjustmentWindow: -1}.Validate()
	if want := "coordinate: adjustment window -1 not in 0..20\ncoordinate: peers max 0 is not positive"; err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestDirectionWithoutLengthIsTheFirst(t *testing.T) {
	got := randomDirection(halfSource{})
	if want := [Dimensions]float64{1}; got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

// halfSource always returns 0.5, which gives a vector of length 0.
type halfSource struct{}

func (halfSource) Float64() float64 { return 0.5 }

func TestUpdateAllocatesNothing(t *testing.T) {
	c, rng := newClient(t, DefaultConfig()), newRand(1)
	other := Coordinate{Vec: [Dimensions]float64{0.01}, Error: 0.5, Height: HeightMin}
	payload := AppendPayload(nil, &other)
	buffer := make([]byte, 0, len(shortOrigin))
	got := testing.AllocsPerRun(100, func() {
		c.Update(1, &other, 12*time.Millisecond, rng)
		c.HandleAck(1, payload, 12*time.Millisecond, rng)
		own := c.Coordinate()
		AppendPayload(buffer, &own)
	})
	if got != 0 || c.Stats().Updates == 0 {
		t.Errorf("got %v allocations, want 0", got)
	}
}
