package harness

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"serf/sim"
	"serf/sim/testutil"
)

func TestTimeAdvancesUntilTheRunIsCancelled(t *testing.T) {
	w, err := sim.NewWorld(sim.Options{})
	testutil.Require(t, err)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	if err := Advance(ctx, w, 2500*time.Millisecond); err != nil || w.Now() != 2500*time.Millisecond {
		t.Fatalf("advanced to %v, %v, want 2.5s", w.Now(), err)
	}
	w.At(time.Second, stop)
	if err := Advance(ctx, w, time.Hour); !errors.Is(err, context.Canceled) || w.Now() > 5*time.Second {
		t.Errorf("a run that was cancelled at 3.5s advanced to %v, %v", w.Now(), err)
	}
}

func TestWorkersTakeEachNumberOnce(t *testing.T) {
	calls := make([]int, 100)
	InParallel(t.Context(), 4, len(calls), func(i int) { calls[i]++ })
	if slices.Min(calls) != 1 || slices.Max(calls) != 1 {
		t.Errorf("calls by number: %v", calls)
	}
}
