package sim

import (
	"fmt"
	"time"

	"serf/sim/internal/checker"
)

// Checker verifies one invariant of a simulated cluster.
type Checker interface {
	// Name returns the name of the invariant for reports.
	Name() string
	// See is called with each change, in order. It returns an error if the change violates the
	// invariant. s and its Stats are valid only during the call.
	See(s *Sight) error
}

// Violation describes a violated invariant.
type Violation struct {
	At      time.Duration
	Checker string
	Err     error
	// Last has the last changes. The final one violated the invariant.
	Last []string
}

// Error returns the time, the invariant and the cause.
func (v *Violation) Error() string { return fmt.Sprintf("at %v %s: %v", v.At, v.Checker, v.Err) }

// lastMax is the number of changes in a Violation.
const lastMax = 24

// watch holds the checkers and the last changes.
type watch struct {
	checkers   []Checker
	tracer     *tracer
	last       [lastMax]Sight
	now        Sight         // the change that the checkers see
	plain      checker.Sight // see World.plain
	converted  bool          // plain is made of now
	seen       int
	broken     *Violation
	cause      Cause         // the last input
	checkpoint time.Duration // see World.Checkpoint; 0: none
}

// Check adds checkers. It must be called before the first Start.
func (w *World) Check(checkers ...Checker) {
	if len(w.watch.checkers) == 0 {
		w.At(statsInterval, w.lookAround)
	}
	w.watch.checkers = append(w.watch.checkers, checkers...)
}

// Settler is a checker with a second invariant, which holds once the cluster has had time to
// converge.
type Settler interface {
	Checker
	// Settled returns an error if this invariant does not hold yet.
	Settled(w *World) error
}

// Checkpoint makes Settled ignore the user events that are sent from now on, until the next call.
// Under a steady load, some events are always on their way.
func (w *World) Checkpoint() { w.watch.checkpoint = w.Now() }

// Settled reports whether the cluster has converged. It returns the first invariant that does not
// hold yet and the cause, or nil if all hold.
func (w *World) Settled() (invariant string, err error) {
	if err := w.Converged(); err != nil {
		return "converged", err
	}
	for _, c := range w.watch.checkers {
		if s, ok := c.(Settler); ok {
			if err := s.Settled(w); err != nil {
				return s.Name(), err
			}
		}
	}
	return "", nil
}

// Violation returns the first violation, or nil. The simulation stops at a violation.
func (w *World) Violation() *Violation { return w.watch.broken }

// watched reports whether there are checkers or a tracer.
func (w *World) watched() bool { return len(w.watch.checkers) > 0 || w.watch.tracer != nil }

// see passes s to all checkers.
func (w *World) see(seen Sight) {
	if !w.watched() || w.watch.broken != nil {
		return
	}
	s := &w.watch.now // avoids an allocation for each change
	*s, w.watch.converted = seen, false
	s.At, s.Cause = w.Now(), w.watch.cause
	if s.Kind != SawStats && s.Kind != SawClocks && s.Kind != SawChanged {
		w.watch.last[w.watch.seen%lastMax] = *s
		w.watch.seen++
	}
	if w.watch.tracer != nil {
		w.watch.tracer.see(s)
	}
	for _, c := range w.watch.checkers {
		if err := c.See(s); err != nil {
			w.Break(c.Name(), err)
			return
		}
	}
}

// Break records a violation, unless there is one already, and stops the simulation.
func (w *World) Break(checker string, err error) {
	if w.watch.broken != nil {
		return
	}
	v := &Violation{At: w.Now(), Checker: checker, Err: err}
	for i := max(0, w.watch.seen-lastMax); i < w.watch.seen; i++ {
		v.Last = append(v.Last, w.watch.last[i%lastMax].String())
	}
	w.watch.broken = v
}
