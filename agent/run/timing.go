package run

import (
	"context"
	"math/rand/v2"
	"time"
)

// The command and the member both rely on these durations.
const (
	// contactTimeout is how long a request is repeated without a reply.
	contactTimeout = time.Minute
	// holdMax is how long a member may delay its reply to a poll.
	holdMax = 5 * time.Second
	// returnTimeout is how long a drained service may take to come back without -wait-healthy.
	returnTimeout = time.Minute
	// pollInterval is the time between two polls of the output, the results of the checks, or the
	// state machine of a release in progress.
	pollInterval = 100 * time.Millisecond
)

// pause waits for the duration d. It returns false if ctx ends or done is closed before.
func pause(ctx context.Context, d time.Duration, done <-chan struct{}) bool {
	select {
	case <-time.After(d):
		return true
	case <-done:
	case <-ctx.Done():
	}
	return false
}

// newRandom returns the source of randomness for a state machine of a release.
func newRandom() *rand.Rand { return rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())) }
