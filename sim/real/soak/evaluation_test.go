//go:build real

package soak

import (
	"math"
	"testing"
	"time"

	"serf/agent/rpc"
)

func TestLedgerFindsLostAndDuplicateEvents(t *testing.T) {
	begin := time.Now()
	for name, c := range map[string]struct {
		joined, sent, left time.Duration // after begin; left is 0 while the agent runs
		received           int
		required, wrong    int
	}{
		"received once":             {0, time.Second, 0, 1, 1, 0},
		"lost":                      {0, time.Second, 0, 0, 1, 1},
		"received twice":            {0, time.Second, 0, 2, 1, 1},
		"sent before the join":      {2 * time.Second, time.Second, 0, 0, 0, 0},
		"left soon":                 {0, time.Second, 2 * time.Second, 0, 0, 0},
		"received, left soon":       {0, time.Second, 2 * time.Second, 1, 0, 0},
		"received twice, left soon": {0, time.Second, 2 * time.Second, 2, 0, 1},
	} {
		b := &ledger{}
		r := b.startRun("n1")
		r.joined = begin.Add(c.joined)
		if c.left > 0 {
			r.left = begin.Add(c.left)
		}
		b.accepted(b.nextEvent(), begin.Add(c.sent))
		b.nextEvent() // not accepted, therefore not required
		for range c.received {
			b.received(r, rpc.Event{Payload: []byte("0")})
		}
		accepted, required, wrong := b.check(begin.Add(time.Hour))
		if accepted != 1 || required != c.required || len(wrong) != c.wrong {
			t.Errorf("%s: %d accepted, %d required, wrong %q; want 1, %d, and %d wrong", name, accepted, required, wrong, c.required, c.wrong)
		}
	}
}

func TestFitIgnoresWarmUp(t *testing.T) {
	begin := time.Now()
	var samples []sample
	for i := range 400 {
		s := sample{at: begin.Add(time.Duration(i) * time.Second)}
		s.values[0] = 1000
		if i >= 99 {
			s.values[0] = 100 + float64(i)
		}
		samples = append(samples, s)
	}
	l, ok := fit(samples, 0)
	if !ok || math.Abs(l.perHour-3600) > 1 || math.Abs(l.rise-300) > 1 || l.max != 499 {
		t.Errorf("got %+v, %v, want a rise of 300 at 3600 an hour", l, ok)
	}
	if _, ok := fit(samples[:5], 0); ok {
		t.Error("five samples are enough for a line")
	}
}
