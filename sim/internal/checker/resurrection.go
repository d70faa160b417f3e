package checker

import "fmt"

// noResurrection checks that once all members have marked a host that is down as dead or left, none
// marks it alive again.
//
// While one member has it as alive, others may learn this from it, or from the queue of a frozen or
// blocked host. The earlier state of a suspended host does not count: others must not accept it
// after the host has resumed.
type noResurrection struct {
	down  map[int]bool
	alive map[int]map[int]bool // by member: hosts that have it as alive or suspect
	stale map[int]map[int]bool // by member: hosts that had it as alive when they were suspended
	cold  map[int]int64        // by member: time since which alive has no host for it
}

// resurrectionGrace is the maximum time for which messages about a member are in transit: twice the
// timeout of a stream, in nanoseconds.
const resurrectionGrace = int64(20e9)

func newNoResurrection() *noResurrection {
	return &noResurrection{
		down: make(map[int]bool), alive: make(map[int]map[int]bool), stale: make(map[int]map[int]bool), cold: make(map[int]int64),
	}
}

func (*noResurrection) Name() string { return "no-resurrection" }

func (c *noResurrection) See(s *Sight) error {
	switch s.Kind {
	case SawStart:
		delete(c.down, s.Host)
		delete(c.cold, s.Host)
	case SawCrash:
		c.down[s.Host] = true
		for member := range c.alive {
			c.drop(member, s)
		}
	case SawSuspend:
		for member, holders := range c.alive {
			if holders[s.Host] {
				c.drop(member, s)
				put(c.stale, member, s.Host)
			}
		}
	case SawResume:
		for member, holders := range c.stale {
			if holders[s.Host] && !c.down[member] { // the member is really alive
				c.hold(member, s)
			}
		}
	case SawRecord:
		return c.record(s)
	}
	return nil
}

func (c *noResurrection) record(s *Sight) error {
	if !s.Is.There || gone(s.Is) {
		c.drop(s.Member, s)
		return nil
	}
	if c.stale[s.Member][s.Host] {
		return nil // the resumed host will detect the failure itself
	}
	since, cold := c.cold[s.Member]
	if cold && c.down[s.Member] && !s.Late && int64(s.At)-since > resurrectionGrace {
		return fmt.Errorf("n%05d is down and no member has shown it as alive for %v s, yet it is %v on n%05d",
			s.Member, float64(int64(s.At)-since)/1e9, s.Is, s.Host)
	}
	c.hold(s.Member, s)
	return nil
}

// hold records that s.Host has the member as alive.
func (c *noResurrection) hold(member int, s *Sight) {
	delete(c.cold, member)
	delete(c.stale[member], s.Host)
	put(c.alive, member, s.Host)
}

func put(holders map[int]map[int]bool, member, host int) {
	if holders[member] == nil {
		holders[member] = make(map[int]bool)
	}
	holders[member][host] = true
}

// drop records that s.Host no longer has the member as alive.
func (c *noResurrection) drop(member int, s *Sight) {
	delete(c.stale[member], s.Host)
	if holders := c.alive[member]; holders[s.Host] {
		delete(holders, s.Host)
		if len(holders) == 0 {
			c.cold[member] = int64(s.At)
		}
	}
}
