package study

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"serf/sim/experiment/internal/harness"
	"serf/sim/experiment/internal/report"

	"serf/eventbus"
	"serf/membership"
	"serf/sim"
)

// frozenPeriods is the time for which victims are frozen. A failed probe of a victim always happens
// within it. recoverPeriods is the pause before the next victims are frozen.
const (
	frozenPeriods  = 12
	recoverPeriods = 6
)

// firstDetections freezes members until it has measured count of them. It returns the protocol
// period, counted from the freeze, in which the first failed probe of each member began. Suspicions
// last longer than a freeze, so that the members stay in the group.
func firstDetections(ctx context.Context, seed uint64, nodes, victims, count int) (periods report.Sample, err error) {
	var w *sim.World
	rng := rand.New(rand.NewPCG(seed, 1))
	// first holds the start of the first failed probe of each victim. Until there is one, it holds
	// the negated time of the freeze.
	first := make(map[int]time.Duration)
	for groups := uint64(0); len(periods.Values) < count; {
		// In groups of thousands, a member occasionally misses a refutation and marks a victim
		// failed minutes later.
		if w == nil || w.Converged() != nil {
			if w, err = watchedGroup(ctx, seed+groups, nodes, first); err != nil {
				return periods, err
			}
			groups++
		}
		if w.Config().Swim.ProbeInterval == 0 { // the loop would never end
			return periods, errors.New("no probe can fail with probe_interval=0s")
		}
		clear(first)
		at := w.Now() + time.Duration(rng.Float64()*float64(swimPeriod))
		if err := harness.Advance(ctx, w, at-w.Now()); err != nil {
			return periods, err
		}
		chosen := rng.Perm(nodes)[:min(victims, count-len(periods.Values))]
		for _, i := range chosen {
			first[i] = -at
			w.Freeze(i, frozenPeriods*swimPeriod)
		}
		if err := harness.Advance(ctx, w, (frozenPeriods+recoverPeriods)*swimPeriod); err != nil {
			return periods, err
		}
		for _, i := range chosen {
			if began := first[i]; began >= at {
				periods.Add(math.Ceil(float64(began-at)/float64(swimPeriod) + 1e-9))
			}
		}
	}
	return periods, nil
}

// watchedGroup returns a group that has reached a steady state. It records the first failed probe
// of each victim in first.
func watchedGroup(ctx context.Context, seed uint64, nodes int, first map[int]time.Duration) (*sim.World, error) {
	c := swim2002()
	// Victims must learn that they are suspected, and all members must receive their refutations.
	c.Swim.SuspicionMult, c.Swim.Variant.NoBuddy, c.Swim.RetransmitMult = 60, false, 16
	c.Swim.Variant.RoundedSuspicion = false
	w, err := joinedWorld(ctx, seed, nodes, c)
	if err != nil {
		return nil, err
	}
	if err := harness.Advance(ctx, w, 40*swimPeriod); err != nil {
		return nil, err
	}
	if err := w.Converged(); err != nil {
		return nil, fmt.Errorf("a new group: %w", err)
	}
	w.Observe = func(_ int, e *membership.Effect) {
		if !harness.ProbeFailed(e) {
			return
		}
		// The probe of a healthy member fails one interval after its start.
		began := w.Now() - c.Swim.ProbeInterval
		victim := w.Index(e.Notice.Swim.Info.Name)
		if at, known := first[victim]; known && at < 0 && began >= -at {
			first[victim] = began
		}
	}
	return w, nil
}

// watchUpdates calls received for each member that receives an update of another member.
func watchUpdates(w *sim.World, received func()) {
	w.Observe = func(host int, e *membership.Effect) {
		if what, about := harness.MemberEvent(w, e); what == eventbus.MemberUpdate && about != host {
			received()
		}
	}
}

// trend fits a straight line to points.
type trend struct{ x, y []float64 }

func (l *trend) add(x, y float64) { l.x, l.y = append(l.x, x), append(l.y, y) }

// slope returns the slope of the least-squares line and the share of the variance that it explains.
func (l *trend) slope() (slope, share float64) {
	x, y := report.Sample{Values: l.x}, report.Sample{Values: l.y}
	var xy, xx, yy float64
	for i := range l.x {
		dx, dy := l.x[i]-x.Mean(), l.y[i]-y.Mean()
		xy, xx, yy = xy+dx*dy, xx+dx*dx, yy+dy*dy
	}
	if xx == 0 || yy == 0 {
		return 0, 0
	}
	return xy / xx, xy * xy / (xx * yy)
}
