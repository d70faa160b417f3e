package experiment

import (
	"fmt"
	"slices"

	"serf/sim/experiment/internal/report"

	"serf/sim"
)

// A fault that cannot take effect gets a note. The figures would otherwise suggest that the cluster
// withstands it. Such a fault is not an error, because a sweep can use it as its baseline.

const (
	whyNoPeers = "because it covers every host in to-zone; use zone to choose other hosts"
	noPeers    = "has no effect, " + whyNoPeers
)

// faultOutcome is what became of one configured fault, with all its repetitions.
type faultOutcome struct {
	acted    bool   // it could take effect at least once
	obstacle string // why it could not, the last time; empty if it has not begun
}

// add records one occurrence of the fault. An empty obstacle means that it could take effect.
func (o *faultOutcome) add(obstacle string) {
	o.acted, o.obstacle = o.acted || obstacle == "", obstacle
}

// notes returns a note for each configured fault that never could take effect.
func (s *faultSchedule) notes() (notes []string) {
	for k, o := range s.outcomes {
		t := &s.params.Faults[k]
		var text string
		switch {
		case o.acted:
			continue
		case t.noHosts:
			text = "has no effect, because it does not select any hosts."
		case o.obstacle == "":
			text = "never began, because the run ended first."
		case o.obstacle == noPeers && s.params.losesPackets(*t):
			// Retransmissions were enabled before the draw happened to choose all hosts of to-zone.
			text = "loses no packets, " + whyNoPeers + ". It still counts as injected, and its " +
				"hosts as affected. It also changes the run's random numbers."
		default:
			text = o.obstacle + ". It still counts as injected, and its hosts as affected."
		}
		notes = append(notes, fmt.Sprintf("%s%q %s", report.FaultNotePrefix, t.String(), text))
	}
	return notes
}

// obstacle returns why f cannot take effect if it begins now, or "" if it can.
func (s *faultSchedule) obstacle(f *sim.Fault) string {
	const because = "has no effect, because "
	isDelay := f.Kind == sim.FaultSlow || f.Kind == sim.FaultLate
	switch {
	case f.For == 0 && (isPause(f.Kind) || isCondition(f.Kind)):
		return because + "its duration is 0"
	case f.Delay == 0 && isDelay:
		return because + "its delay is 0"
	case f.Share == 0 && f.Kind == sim.FaultLossy:
		return because + "its share is 0"
	case f.Peers != nil && len(f.Peers) == 0:
		return noPeers
	case f.Kind == sim.FaultLink && f.Peers == nil && len(f.Hosts) < 2:
		return because + "a link has two ends; use hosts=2 or more"
	case !slices.ContainsFunc(f.Hosts, func(i int) bool { return s.reachesAgent(f, i) }):
		// A fault of the network can still hide the refusals of such a host.
		return "affects no agent, because the agents it targets are down or frozen"
	}
	return ""
}

// isPause reports whether this kind of fault holds up the agents that run when it begins.
func isPause(k sim.FaultKind) bool {
	return k == sim.FaultFreeze || k == sim.FaultBlock || k == sim.FaultSuspend
}

// isCondition reports whether this kind of fault also applies to agents that start while it lasts.
func isCondition(k sim.FaultKind) bool {
	return concernsLinks(k) || k == sim.FaultDeaf || k == sim.FaultNoStreams || k == sim.FaultSlow
}

// reachesAgent reports whether f, if it begins now, can change anything for the agent of host i.
func (s *faultSchedule) reachesAgent(f *sim.Fault, i int) bool {
	w := s.World
	takesCommands := func(i int) bool { return w.Up(i) && !w.Frozen(i) }
	downUntil, end := s.downUntil[i], w.Now()+f.Duration()
	gone := downUntil >= sim.Forever
	keepsDown := !gone && downUntil < w.Now()+downtime(f)
	switch f.Kind {
	case sim.FaultPowerOff, sim.FaultReplace, sim.FaultMove:
		return true // even a host without an agent stops refusing connections
	case sim.FaultForce, sim.FaultPrune:
		return first(w, 0, func(by int) bool { return by != i && takesCommands(by) }) >= 0
	case sim.FaultCrash, sim.FaultKill:
		return w.Up(i) || keepsDown
	case sim.FaultWipe, sim.FaultAhead:
		return w.Up(i) || !gone // the next run finds another disk
	case sim.FaultLeave, sim.FaultDepart, sim.FaultRush:
		return takesCommands(i) || (keepsDown && (!w.Up(i) || w.Leaving(i)))
	case sim.FaultFreeze, sim.FaultBlock, sim.FaultSuspend, sim.FaultReturn:
		return w.Up(i)
	case sim.FaultTags, sim.FaultEvents, sim.FaultQuery, sim.FaultBurst:
		return takesCommands(i)
	}
	return w.Up(i) || downUntil <= end // the fault also acts on an agent that starts before its end
}

// lostHost reports whether a fault has stopped an agent for good, or replaced its host.
func (s *faultSchedule) lostHost() bool {
	w := s.World
	isGone := func(i int) bool { return s.downUntil[i] >= sim.Forever }
	return w.Hosts() > s.params.Nodes || first(w, 0, isGone) >= 0
}
