package checker

import (
	"fmt"

	"serf/eventbus"
)

// noFalseLeave checks that a member is leaving or left only if it was asked or forced to leave.
type noFalseLeave struct {
	asked map[int]bool // by host
}

func newNoFalseLeave() *noFalseLeave { return &noFalseLeave{asked: make(map[int]bool)} }

func (*noFalseLeave) Name() string { return "no-false-leave" }

func (c *noFalseLeave) See(s *Sight) error {
	switch {
	case s.Kind == SawLeave:
		c.asked[s.Host] = true
	case s.Kind == SawForce:
		c.asked[s.Member] = true
	case s.Kind == SawStatus && (s.StatusIs == eventbus.StatusLeaving || s.StatusIs == eventbus.StatusLeft) && !c.asked[s.Member]:
		return fmt.Errorf("n%05d is %v on n%05d but was never asked to leave", s.Member, s.StatusIs, s.Host)
	}
	return nil
}
