package checker

import "fmt"

// verdictsHaveOrigins checks that a host marks a member dead or left because of a message only if
// that state, with that incarnation, existed on another host. Otherwise the message was older than
// the entry in the host's table, or was applied to the wrong incarnation.
type verdictsHaveOrigins struct{ known map[verdict]bool }

// verdict states that a member is dead or has left.
type verdict struct {
	member      int
	incarnation uint32
}

func newVerdictsHaveOrigins() *verdictsHaveOrigins {
	return &verdictsHaveOrigins{known: make(map[verdict]bool)}
}

func (*verdictsHaveOrigins) Name() string { return "verdicts-have-origins" }

func (c *verdictsHaveOrigins) See(s *Sight) error {
	if s.Kind != SawRecord || !gone(s.Is) {
		return nil
	}
	v := verdict{s.Member, s.Is.Incarnation}
	if s.Message != nil && s.Was.There && s.Member != s.Host && !c.known[v] {
		return fmt.Errorf("n%05d went from %v to %v on n%05d because of a %v, but no other host had that state",
			s.Member, s.Was, s.Is, s.Host, s.Message)
	}
	c.known[v] = true
	return nil
}
