// Package harness has what scenarios, studies and trials share to drive a simulated cluster: it
// advances time until a run is cancelled, recognises events, and runs clusters concurrently. It has
// no state, and does not know what is measured.
package harness

import (
	"context"
	"time"

	"serf/sim"
)

// NodesMax is the maximum number of members, each of which stores all others.
const NodesMax = 100_000

// Key is the initial key of members that encrypt.
var Key = []byte("0123456789abcdef")

// Progress describes how much of a run is done.
type Progress struct {
	What string
	// Done is the completed share, from 0 to 1. It is 0 if the share is unknown.
	Done float64
}

// Advance advances the simulation by d. It returns an error if ctx is cancelled first.
func Advance(ctx context.Context, w *sim.World, d time.Duration) error {
	for end := w.Now() + d; w.Now() < end; {
		if err := ctx.Err(); err != nil {
			return err
		}
		w.Run(min(time.Second, end-w.Now()))
	}
	return nil
}

// AdvanceUntil advances the simulation in steps until done returns true, but at most for limit. It
// returns an error if ctx is cancelled first.
func AdvanceUntil(ctx context.Context, w *sim.World, limit, step time.Duration, done func() bool) error {
	for end := w.Now() + limit; w.Now() < end && !done(); w.Run(step) {
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	return nil
}
