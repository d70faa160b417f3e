package checker

import (
	"fmt"

	"serf/swim"
)

// legalTransition checks that the state of a member in a host's failure detector changes only in
// this order:
//
//	alive(N) < suspect(N) < dead(N) = left(N) < alive(N+1)
//
// A host never suspects itself, and removes only members that are dead or left.
type legalTransition struct{}

func (legalTransition) Name() string { return "legal-transition" }

func (legalTransition) See(s *Sight) error {
	if s.Kind != SawRecord || legal(s.Was, s.Is, s.Member == s.Host) {
		return nil
	}
	return fmt.Errorf("n%05d went from %v to %v on n%05d", s.Member, s.Was, s.Is, s.Host)
}

func legal(was, is Known, self bool) bool {
	switch {
	case self && is.Status == swim.Suspect:
		return false
	case !was.There:
		return true
	case !is.There:
		return gone(was) && !self
	case is.Incarnation > was.Incarnation:
		return true
	case is.Incarnation < was.Incarnation:
		return false
	case gone(was):
		return false // only a higher incarnation can follow
	}
	return is.Status > was.Status
}

// gone reports whether k is dead or has left.
func gone(k Known) bool { return k.There && k.Status >= swim.Dead }
