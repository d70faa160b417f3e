//go:build real

package soak

import (
	"context"
	"flag"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"testing"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// shortDuration leaves time for one restart, and exceeds deliveryTimeout.
const shortDuration = 30 * time.Second

var duration = flag.Duration("for", 30*time.Minute, "duration of the load without -short")

func TestMain(m *testing.M) { process.Suite{}.Main(m.Run) }

func TestAgentsUnderLoad(t *testing.T) {
	testutil.Measurement(t)
	length, drain := *duration, deliveryTimeout
	if testing.Short() {
		length, drain = shortDuration, 0
	}
	if deadline, ok := t.Deadline(); ok && time.Until(deadline) < length+drain {
		t.Fatalf("-for=%v takes longer than the timeout of the test; add -timeout 0", length)
	}
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	c := startCluster(t)
	t.Logf("testing five agents for %v; press Ctrl-C to stop early", length)
	c.load(ctx, length)
	sleepContext(ctx, drain) // for the last events
	if err := c.reportSteps(os.Stdout); err != nil {
		t.Error(err)
	}
	if !testing.Short() {
		if err := c.reportMetrics(os.Stdout); err != nil {
			t.Error(err)
		}
	}
	if ctx.Err() != nil {
		t.Error("interrupted")
	}
}

// load runs all kinds of work for d, or until ctx ends.
func (c *cluster) load(ctx context.Context, d time.Duration) {
	// With a deadline, a dial could time out before ctx has ended, and count as a failure.
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	defer time.AfterFunc(d, stop).Stop()
	var all sync.WaitGroup
	for _, work := range []func(context.Context){c.churn, c.sendEvents, c.sendQueries, c.connectClients, c.takeSamples} {
		all.Go(func() { work(ctx) })
	}
	all.Wait()
}

// sleepContext waits for d. It returns false if ctx ends before.
func sleepContext(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
