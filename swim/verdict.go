package swim

import "time"

// Verdict says on what grounds a node has marked a member dead. It is immutable.
type Verdict struct {
	// Reporter is the member that sent a dead message about it. It is empty if there was none.
	Reporter string
	// Checked reports that pings of this node were unanswered. Otherwise it relies on Reporter.
	Checked bool
	// Refusing reports that the member refused streams while it was alive, so that a refusal does
	// not show that its agent has stopped.
	Refusing bool
	// Since is the earliest start of the checks that belong to this failure.
	Since time.Time
}

// verdict returns the grounds on which the report a makes a member dead.
func (n *Node) verdict(member uint32, a failureReport) *Verdict {
	v := &Verdict{Checked: a.local || a.verified, Refusing: n.streams.refusing.has(member)}
	s, start := a.expired, n.now
	if s == nil {
		s = n.suspicions.byMember[member]
	}
	if s != nil {
		start, v.Reporter = s.start, s.reporter
	}
	if string(a.from) != n.cfg.Name {
		v.Reporter = string(a.from)
	} else if v.Reporter == n.cfg.Name { // a message of an earlier run
		v.Reporter = ""
	}
	if a.expired != nil {
		v.Checked = !s.reported
	}
	// A probe precedes a suspicion. Without one, there was a departure check at most.
	probe := n.probes.health.scale(int64(n.cfg.ProbeInterval))
	v.Since = n.timeAt(start - max(probe, int64(doubtChecks[doubtMissing])*int64(n.cfg.ProbeTimeout)))
	return v
}
