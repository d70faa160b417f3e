package experiment

import (
	"cmp"
	"fmt"
	"time"

	"serf/sim"
	"serf/sim/experiment/internal/report"
)

// Many scenarios measure for longer than -for. A fault that lasts until -for, or that the scenario
// cuts short, was probably meant to cover the whole measurement. If it does not, the figures look
// better than they are, so the fault gets a note.

// coverage records which of these faults end before the measurement does.
type coverage struct {
	// absentFrom holds, by index of Params.Faults, when such a fault ended or was not repeated.
	absentFrom map[int]time.Duration
	// latestEnd holds, by the same index, when the latest instance of a fault ends.
	latestEnd map[int]time.Duration
	// measuredUntil is the end of the measurement, if the run continues afterwards, and
	// otherwise sim.Forever.
	measuredUntil time.Duration
	// overrun gives the reason and the remedy, if the length of the measurement depends on what
	// happens in the run.
	overrun string
}

func newCoverage() coverage {
	return coverage{
		absentFrom: make(map[int]time.Duration), latestEnd: make(map[int]time.Duration),
		measuredUntil: sim.Forever,
	}
}

// markAbsent records that the run lacks fault number k from the given time on.
func (c *coverage) markAbsent(k int, from time.Duration) {
	c.absentFrom[k] = min(from, cmp.Or(c.absentFrom[k], from))
}

// lastsAsLongAsFor reports whether t occurs once, and lasts at least until p.For has passed.
func (p *Params) lastsAsLongAsFor(t *FaultSpec) bool {
	return p.For > 0 && t.Every == 0 && hasDuration(t.Kind) && t.At+t.For >= p.For
}

// earlyEndNotes returns a note for each fault that misses the end of the measurement, which is
// over. what names that measurement.
func (s *faultSchedule) earlyEndNotes(what string) (notes []string) {
	until := min(s.measuredUntil, s.World.Now())
	for k, outcome := range s.outcomes {
		if from, isAbsent := s.absentFrom[k]; !isAbsent || from >= until || !outcome.acted {
			continue
		}
		t, why := &s.params.Faults[k], s.overrun
		if why == "" {
			why = fmt.Sprintf("%s takes %v, which is longer than -for. To keep the fault active until "+
				"the end, use %s.", what, until-s.start, s.optionsToCover(t, until))
		}
		notes = append(notes, fmt.Sprintf("%s%q, because %s", report.EarlyEndNotePrefix, t, why))
	}
	return notes
}

// optionsToCover returns the options that make t last until the given time.
func (s *faultSchedule) optionsToCover(t *FaultSpec, until time.Duration) string {
	takes := until - s.start
	longerFault := fmt.Sprintf("for=%v", takes-t.At)
	switch {
	case s.end >= until:
		return longerFault
	case t.Every > 0 || t.At+t.For >= takes:
		return fmt.Sprintf("-for %v", takes)
	}
	return fmt.Sprintf("-for %v and %s", takes, longerFault)
}
