package agent

import (
	"runtime"
	"testing"
	"time"

	"serf/agent/internal/link"
	"serf/sim/testutil"
	"serf/swim"
	"serf/transport/envelope"
)

// Sixteen hosts join after a burst of large events, and do not read the reply.
func TestHungJoinsHoldOneStateEachAndDelayNoOther(t *testing.T) {
	const joins, events, eventBytes = 16, 520, 9000
	withWorld(t, func(t *testing.T, w *world) {
		seed := w.start(1, func(c *Config) { c.Cluster.UserEventSizeLimit, c.Envelope.Compression = 9216, false })
		// Until it has met a peer, an agent withholds its events from a request without members.
		peer := w.start(3, func(c *Config) { c.Cluster.UserEventSizeLimit = 9216 })
		w.join(peer, addr(1).String())
		for range events {
			testutil.Require(t, seed.UserEvent(t.Context(), "large", make([]byte, eventBytes), false))
		}
		w.pass(time.Minute)
		request, err := link.NewSealer(envelope.Config{}).SealStream(nil, nil, swim.AppendState(nil, &swim.State{Join: true}), true)
		testutil.Require(t, err)
		runtime.GC() // pools need two collections to drop the buffers of earlier tests
		before := float64(heap())
		for i := range joins {
			_, err := w.dial(w.endpoint(10+i), 1).Write(request)
			testutil.Require(t, err)
		}
		w.pass(time.Second)
		if copies := (float64(heap()) - before) / (joins * events * eventBytes); copies < 0.5 || copies > 1.5 {
			t.Errorf("the seed holds %.1f copies of its state for each join, want 1", copies)
		}
		start := time.Now()
		w.join(w.start(2), addr(1).String())
		if took := time.Since(start); took > time.Second {
			t.Errorf("another join took %v", took)
		}
	})
}
