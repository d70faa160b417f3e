package checker

import (
	"cmp"
	"fmt"
	"time"

	"serf/eventbus"
	"serf/swim"
)

// noFalseFailure checks that no member is reported as failed while it runs and can be reached, once
// the network is healthy. A link that is down, or a port that refuses streams, leaves other paths.
// A pause or outage that is shorter than a suspicion must not cause a report either.
type noFalseFailure struct {
	calm      bool
	tolerated time.Duration         // the longest pause
	lag       time.Duration         // verdicts on an earlier fault may arrive for this long
	down      map[int]bool          // by host
	until     map[int]time.Duration // by host: the end of its last fault
	swapped   map[int]bool          // by host: its next start is at another address
}

// movePauses is the time in which members accept the new address of a host, in tolerated pauses. The
// old address must fail first.
const movePauses = 30

func newNoFalseFailure(cfg swim.Config) *noFalseFailure {
	return &noFalseFailure{
		tolerated: cmp.Or(cfg.ToleratedPause, time.Duration(cfg.SuspicionMult)*cfg.ProbeInterval), lag: 5 * cfg.ProbeInterval,
		down: make(map[int]bool), until: make(map[int]time.Duration), swapped: make(map[int]bool),
	}
}

func (*noFalseFailure) Name() string { return "no-false-failure" }

func (c *noFalseFailure) See(s *Sight) error {
	switch s.Kind {
	case SawCalm:
		c.calm = true
	case SawCrash:
		c.down[s.Host] = true
	case SawStart:
		c.down[s.Host], c.until[s.Host] = false, s.At
		if c.swapped[s.Host] {
			c.until[s.Host] += movePauses * c.tolerated
			delete(c.swapped, s.Host)
		}
	case SawSwap:
		c.swapped[s.Host] = true
		c.swapped[s.Member] = true
	case SawFault:
		c.noteFault(s.At, s.Fault)
	case SawStatus:
		healthy := !c.down[s.Member] && s.At > max(c.until[s.Member], c.until[s.Host])+c.lag
		if c.calm && healthy && s.StatusIs == eventbus.StatusFailed {
			return fmt.Errorf("n%05d reports n%05d as failed, although it is running and reachable", s.Host, s.Member)
		}
	}
	return nil
}

func (c *noFalseFailure) noteFault(at time.Duration, f *Fault) {
	lasts := f.Lasts
	switch f.Kind {
	case FaultSuspend, FaultFreeze, FaultPartition:
		if lasts <= c.tolerated {
			return
		}
	case FaultMove:
		lasts += movePauses * c.tolerated
	case FaultPath:
		return
	}
	for _, i := range f.Hosts {
		c.until[i] = max(c.until[i], at+lasts)
	}
}
