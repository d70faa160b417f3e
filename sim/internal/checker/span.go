package checker

import (
	"fmt"
	"time"

	"serf/swim"
)

// ageRounding is the error of an age that has passed through several members in whole milliseconds.
const ageRounding = 10 * time.Millisecond

// timeInSpan checks that a member that delivers a user event knows a span that contains the time at
// which it was sent, whatever the wall clocks show. The event is never newer than that span. It may
// be older only by the time for which it was gossiped, because gossip carries no age.
//
// The span can also miss the time that the event has spent in a paused or slow host: see delays.
type timeInSpan struct{ sendings }

func newTimeInSpan(c Cluster, cfg swim.Config) *timeInSpan { return &timeInSpan{newSendings(c, cfg)} }

func (*timeInSpan) Name() string { return "time-in-span" }

func (c *timeInSpan) See(s *Sight) error {
	sent := c.note(s)
	if sent == nil {
		return nil
	}
	least, most := c.cluster.EventAge(s.Host, s.Event)
	if age := s.At - sent.at; age+ageRounding < least || s.At-most > c.latest(sent) {
		return fmt.Errorf("n%05d estimates that %q is %v to %v old, but it was sent %v ago", s.Host, s.EventID(), least, most, age)
	}
	return nil
}
