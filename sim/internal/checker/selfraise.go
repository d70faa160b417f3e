package checker

import "fmt"

// selfOnlyRaises checks that only a member itself increases its incarnation.
type selfOnlyRaises struct {
	own map[int]uint32 // by host: its highest incarnation
}

func newSelfOnlyRaises() *selfOnlyRaises { return &selfOnlyRaises{own: make(map[int]uint32)} }

func (*selfOnlyRaises) Name() string { return "self-only-raises" }

func (c *selfOnlyRaises) See(s *Sight) error {
	if s.Kind != SawRecord {
		return nil
	}
	if s.Member == s.Host {
		c.own[s.Host] = max(c.own[s.Host], s.Is.Incarnation)
		return nil
	}
	if own := c.own[s.Member]; s.Is.Incarnation > own {
		return fmt.Errorf("n%05d is %v on n%05d, but its own incarnation was never above %d", s.Member, s.Is, s.Host, own)
	}
	return nil
}
