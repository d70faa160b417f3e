package views

import (
	"sync"
	"sync/atomic"

	"serf/membership"
)

// Stats holds the stats of the state machine as of the latest iteration of the event loop. They
// change with every packet, so they are overwritten in place: a new snapshot each time would be
// most of an idle agent's garbage. The zero value is ready for use.
type Stats struct {
	mu     sync.Mutex
	latest membership.Stats

	detectorGeneration atomic.Uint64
}

// Publish makes the stats and the view of c the latest ones. A reader that has seen a change in one
// of them also finds it in the other. Only the event loop calls Publish.
func (s *Stats) Publish(c *membership.Cluster, views *History) {
	view := c.View()
	s.mu.Lock()
	defer s.mu.Unlock()
	c.ReadStats(&s.latest)
	s.detectorGeneration.Store(c.DetectorGeneration())
	views.Publish(view)
}

// CopyTo copies the stats that were published last. A result would be copied several times.
func (s *Stats) CopyTo(to *membership.Stats) {
	s.mu.Lock()
	defer s.mu.Unlock()
	*to = s.latest
}

// DetectorGeneration returns the published generation of the failure detector's member table.
func (s *Stats) DetectorGeneration() uint64 { return s.detectorGeneration.Load() }
