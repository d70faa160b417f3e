package views

import (
	"sync"

	"serf/membership"
)

// Stats holds the stats of the state machine as of the latest iteration of the event loop. They
// change with every packet, so they are overwritten in place: a new snapshot each time would be
// most of an idle agent's garbage. The zero value is ready for use.
type Stats struct {
	mu     sync.Mutex
	latest membership.Stats
}

// Publish makes the stats and the view of c the latest ones. A reader that has seen a change in one
// of them also finds it in the other. Only the event loop calls Publish.
func (s *Stats) Publish(c *membership.Cluster, views *History) {
	view := c.View()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.latest = c.Stats()
	views.Publish(view)
}

// Latest returns a copy of the stats that were published last.
func (s *Stats) Latest() membership.Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.latest
}
