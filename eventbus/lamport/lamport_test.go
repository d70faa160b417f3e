package lamport

import (
	"math"
	"testing"

	"serf/sim/testutil"
)

type vector struct {
	Name  string
	Start uint64
	Steps []struct {
		Op       string
		Value    uint64
		Returned uint64
		Time     uint64
	}
}

func TestVectors(t *testing.T) {
	var vectors []vector
	testutil.ReadVectors(t, "lamport.json", &vectors)
	for _, v := range vectors {
		if v.Name == "wrap" {
			// Intended differences: see TestFarTimeIsRejected and TestClockEndsWithoutWrapping.
			continue
		}
		t.Run(v.Name, func(t *testing.T) {
			c := ClockAt(v.Start)
			for i, s := range v.Steps {
				switch s.Op {
				case "increment":
					if got := c.Increment(); got != s.Returned {
						t.Errorf("step %d: Increment() = %d, want %d", i, got, s.Returned)
					}
				case "witness":
					if !c.Witness(s.Value) {
						t.Errorf("step %d: Witness(%d) returned false", i, s.Value)
					}
				default:
					t.Fatalf("step %d: unknown operation %q", i, s.Op)
				}
				if got := c.Time(); got != s.Time {
					t.Fatalf("step %d: %s %d: time %d, want %d", i, s.Op, s.Value, got, s.Time)
				}
			}
		})
	}
}

func TestFarTimeIsRejected(t *testing.T) {
	for _, test := range []struct {
		now, witnessed, want uint64
		accepted             bool
	}{
		{1, 1 + AheadMax, 2 + AheadMax, true},
		{1, 2 + AheadMax, 1, false},
		{1, math.MaxUint64, 1, false},
		{math.MaxUint64 - 5, math.MaxUint64, math.MaxUint64, true},
		{math.MaxUint64, 0, math.MaxUint64, true},
	} {
		c := ClockAt(test.now)
		if got := c.Witness(test.witnessed); got != test.accepted {
			t.Errorf("at %d: Witness(%d) = %v, want %v", test.now, test.witnessed, got, test.accepted)
		}
		if got := c.Time(); got != test.want {
			t.Errorf("at %d: time %d after witnessing %d, want %d", test.now, got, test.witnessed, test.want)
		}
	}
}

func TestClockEndsWithoutWrapping(t *testing.T) {
	c := ClockAt(math.MaxUint64 - 1)
	for range 3 {
		c.Increment()
	}
	c.Witness(math.MaxUint64)
	if got := c.Time(); got != math.MaxUint64 {
		t.Errorf("time %d, want %d", got, uint64(math.MaxUint64))
	}
}

func FuzzClockNeverRunsBack(f *testing.F) {
	f.Add(uint64(0), uint64(5), uint64(math.MaxUint64))
	f.Fuzz(func(t *testing.T, start, a, b uint64) {
		c := ClockAt(start)
		for _, v := range []uint64{a, b, a} {
			before := c.Time()
			accepted := c.Witness(v)
			after := c.Time()
			if after < before || (accepted && after <= v && after != math.MaxUint64) {
				t.Errorf("witnessing %d moved the clock from %d to %d", v, before, after)
			}
		}
	})
}

func TestUnconfirmedClockFollowsPeers(t *testing.T) {
	const far = AheadMax + 10
	for _, test := range []struct {
		name     string
		start    uint64
		peers    []uint64
		want     uint64
		outcomes []Outcome
	}{
		{"near", 5, []uint64{7, 3, 0}, 7, []Outcome{Agreed, Agreed, Agreed}},
		{"joins a cluster far ahead", 1, []uint64{far}, far, []Outcome{Jumped}},
		{"joins a cluster at the end", 1, []uint64{RestoreMax + 1, math.MaxUint64}, 1, []Outcome{Ahead, Ahead}},
		{"damaged snapshot", far, []uint64{4, 5}, 5, []Outcome{Behind, SetBack}},
		{"peers without a clock", far, []uint64{0, 0}, far, []Outcome{Agreed, Agreed}},
		{"the peer has just started", far, []uint64{1, far}, far, []Outcome{Behind, Agreed}},
		{"the first peer was wrong", 1, []uint64{far, 4, 5, 6}, 6, []Outcome{Jumped, Behind, SetBack, Agreed}},
		{"a few peers are behind a confirmed clock", far, []uint64{far, 4, 4, 4, 4, 4, 4, 4, far, 4}, far,
			[]Outcome{Agreed, Behind, Behind, Behind, Behind, Behind, Behind, Behind, Agreed, Behind}},
		{"all peers are behind a confirmed clock", far, []uint64{far, 4, 4, 4, 4, 4, 4, 4, 4, 5}, 5,
			[]Outcome{Agreed, Behind, Behind, Behind, Behind, Behind, Behind, Behind, SetBack, Agreed}},
		{"beyond the end", RestoreMax + 5, []uint64{RestoreMax + 5, 7, RestoreMax + 5}, 7, []Outcome{Agreed, SetBack, Ahead}},
		{"one peer far ahead", 5, []uint64{5, far, far, 5}, 5, []Outcome{Agreed, Ahead, Ahead, Agreed}},
		{"many peers far ahead", 5, []uint64{5, far, 5, far, far, 5, far, far}, far, []Outcome{Agreed, Ahead, Agreed, Ahead, Ahead, Agreed, Ahead, Jumped}},
	} {
		c := ClockAt(test.start)
		for i, peer := range test.peers {
			if got := c.Follow(peer); got != test.outcomes[i] {
				t.Errorf("%s: step %d: Follow(%d) = %d, want %d", test.name, i, peer, got, test.outcomes[i])
			}
		}
		if c.Time() != test.want {
			t.Errorf("%s: clock at %d, want %d", test.name, c.Time(), test.want)
		}
	}
}

// FuzzClocksOfAClusterMeet starts members with arbitrary clocks. They exchange them until each
// accepts the messages of all others.
func FuzzClocksOfAClusterMeet(f *testing.F) {
	f.Add(uint64(0), uint64(5), uint64(1<<33), uint64(1<<61))
	f.Add(uint64(1<<40), uint64(1<<40), uint64(1), uint64(1))
	f.Add(uint64(math.MaxUint64), uint64(RestoreMax+1), uint64(RestoreMax), uint64(1))
	f.Fuzz(func(t *testing.T, a, b, c, d uint64) {
		clocks := []Clock{ClockAt(max(1, a)), ClockAt(max(1, b)), ClockAt(max(1, c)), ClockAt(max(1, d))}
		for range 20 {
			for i := range clocks {
				for j := range i {
					peer := clocks[j].Time()
					clocks[j].Follow(clocks[i].Time())
					clocks[i].Follow(peer)
				}
			}
		}
		for i := range clocks {
			for j := range clocks {
				if !clocks[i].Accepts(clocks[j].Time() - 1) {
					t.Fatalf("clocks never met: %v", clocks)
				}
			}
		}
	})
}
