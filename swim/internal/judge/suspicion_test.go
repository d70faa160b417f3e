package judge

import (
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"serf/sim/testutil"
)

func TestSuspicionFormula(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		cfg := Config{ProbeInterval: time.Second, SuspicionMult: 4, SuspicionMaxTimeoutMult: 6}
		cfg.SuspicionMult = rapid.IntRange(1, 10).Draw(t, "mult")
		cfg.SuspicionMaxTimeoutMult = rapid.IntRange(1, 10).Draw(t, "max mult")
		members := rapid.IntRange(1, 20000).Draw(t, "members")
		s := newSuspicion(&cfg, members, 0, "first")
		confirmed := map[string]bool{"first": true}
		last := s.End()
		for range rapid.IntRange(0, 20).Draw(t, "accusers") {
			from := rapid.StringMatching("[a-h]|first").Draw(t, "from")
			news := !confirmed[from] && len(confirmed)-1 < s.Wanted()
			if got := s.Confirm([]byte(from)); got != news {
				t.Fatalf("confirm %q: got %v, want %v", from, got, news)
			}
			if news {
				confirmed[from] = true
			}
			end := s.End()
			if end > last || end < s.Min() || end > s.Max() {
				t.Fatalf("end went from %d to %d, want it to fall within %d and %d", last, end, s.Min(), s.Max())
			}
			last = end
		}
		k := max(0, cfg.SuspicionMult-2)
		if members-2 < cfg.SuspicionMult-2 {
			k = 0
		}
		if s.Wanted() != k {
			t.Fatalf("got %d wanted, want %d", s.Wanted(), k)
		}
		if len(confirmed)-1 == k && s.End() != s.Min() {
			t.Fatalf("with all confirmations: got %d, want %d", s.End(), s.Min())
		}
	})
}

// The formula is max(Min, Max - (Max-Min)·log(C+1)/log(K+1)) with K = α-2.
func TestSuspicionsLastAsPublished(t *testing.T) {
	for _, c := range []struct {
		alpha, beta, wanted int
		lasts               []time.Duration // by number of confirmations, with 100 members
	}{
		{5, 6, 3, []time.Duration{60 * time.Second, 35 * time.Second, 20375 * time.Millisecond, 10 * time.Second, 10 * time.Second}},
		{4, 6, 2, []time.Duration{48 * time.Second, 22762 * time.Millisecond, 8 * time.Second, 8 * time.Second}},
		{5, 1, 3, []time.Duration{10 * time.Second, 10 * time.Second}},
	} {
		cfg := Config{ProbeInterval: time.Second, SuspicionMult: 4, SuspicionMaxTimeoutMult: 6}
		cfg.SuspicionMult, cfg.SuspicionMaxTimeoutMult = c.alpha, c.beta
		s := newSuspicion(&cfg, 100, 0, "x")
		testutil.Want(t, "K", s.Wanted(), c.wanted)
		for k, lasts := range c.lasts {
			if k > 0 {
				s.Confirm([]byte{byte('a' + k)})
			}
			testutil.Want(t, "suspicion", time.Duration(s.End()), lasts)
		}
	}
}

func TestNoConfirmationsLeavesSuspicionsAsTheyAre(t *testing.T) {
	cfg := Config{ProbeInterval: time.Second, SuspicionMult: 4, SuspicionMaxTimeoutMult: 6}
	cfg.NoConfirmations = true
	s := newSuspicion(&cfg, 100, 0, "x")
	testutil.Want(t, "confirmation counts", s.Confirm([]byte("y")), false)
	testutil.Want(t, "end", s.End(), s.Min())
}

func TestRecentHoldsTheLatest(t *testing.T) {
	var r recent[int]
	for i := range 1000 {
		r.put(fmt.Sprint(i), i, 100)
		r.put("again", i, 100)
		if n := len(r.latest) + len(r.older); n > 100 {
			t.Fatalf("%d values, want 100 at most", n)
		}
	}
	for i := range 1000 {
		if v, ok := r.get(fmt.Sprint(i)); (i >= 960 && !ok) || (i < 900 && ok) || (ok && v != i) {
			t.Errorf("value %d: %d, %v", i, v, ok)
		}
	}
	v, _ := r.get("again")
	testutil.Want(t, "repeated value", v, 999)
	r.remove("again")
	_, ok := r.get("again")
	testutil.Want(t, "removed value", ok, false)
}
