package checker

import "fmt"

// incarnationMonotone checks that the incarnation of a member never decreases in the table of a
// host, until the member is removed there.
type incarnationMonotone struct{}

func (incarnationMonotone) Name() string { return "incarnation-monotone" }

func (incarnationMonotone) See(s *Sight) error {
	if s.Kind == SawRecord && s.Was.There && s.Is.There && s.Is.Incarnation < s.Was.Incarnation {
		return fmt.Errorf("the incarnation of n%05d decreased from %v to %v on n%05d", s.Member, s.Was, s.Is, s.Host)
	}
	return nil
}
