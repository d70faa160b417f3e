package study

import (
	"context"
	"fmt"
	"time"

	"serf/sim/experiment/internal/harness"
	"serf/sim/experiment/internal/report"

	"serf/eventbus"
	"serf/membership"
	"serf/sim"
)

// These constants describe the experiment of SWIM §5 with a lossy network. Members join one after
// the other, and each fails to receive a tenth of its packets. A member that is marked failed does
// not return.
const (
	lossyMembers = 17
	lossyShare   = 0.1
	lossyPause   = 10 * time.Second // time between two joins
	lossyEnd     = 175 * time.Second
)

// lossyVariant is one configuration of the experiment.
type lossyVariant struct {
	name      string // in names of figures and runs, which must not change
	key, text string // of its figure
	published float64
	change    func(c *membership.Config)
}

var lossyVariants = []lossyVariant{
	{"suspicion of 3·ln(n) periods", "loss_ln", "suspicion timeout 3·ln(n) periods", 12, func(*membership.Config) {}},
	{"suspicion of 3·log10(n) periods", "loss_log10", "suspicion timeout 3·log10(n) periods", 12, func(c *membership.Config) { c.Swim.SuspicionMult = 3 }},
	{"no suspicion", "loss_no_suspicion", "no suspicion", 4, func(c *membership.Config) { c.Swim.Variant.NoSuspicion = true }},
	{"no suspicion, news told once", "loss_no_suspicion_once", "no suspicion, each update sent once", 2, func(c *membership.Config) {
		c.Swim.Variant.NoSuspicion, c.Swim.RetransmitMult = true, 0
	}},
}

// lossyGroups holds the runs of the experiment.
type lossyGroups struct {
	seed  uint64
	runs  int
	found [][]lossyRun // by index of lossyVariants, then by run
}

// lossyRun is the result of one run.
type lossyRun struct {
	Left float64 `json:"left"` // number of members that are still up at the end
	Done bool    `json:"done"`
}

func newLossyGroups(seed uint64, runs int) *lossyGroups {
	g := &lossyGroups{seed: seed, runs: runs}
	for range lossyVariants {
		g.found = append(g.found, make([]lossyRun, runs))
	}
	return g
}

func (g *lossyGroups) jobs() (jobs []job) {
	for v := range lossyVariants {
		for k := range g.runs {
			jobs = append(jobs, job{"groups that lose packets, " + lossyVariants[v].name, 200, func(ctx context.Context) (err error) {
				f := &g.found[v][k]
				f.Left, err = lossyGroup(ctx, sim.Mix(g.seed, 3, v, k), lossyVariants[v].change, lossyPause, lossyEnd)
				f.Done = err == nil
				return err
			}, &g.found[v][k]})
		}
	}
	return jobs
}

func (g *lossyGroups) figures(r *report.Report) {
	for v, variant := range lossyVariants {
		var sizes report.Sample
		for _, f := range g.found[v] {
			if f.Done {
				sizes.Add(f.Left)
			}
		}
		if len(sizes.Values) > 0 {
			r.Figures = append(r.Figures, sizes.Figure(fmt.Sprintf("members of %d left after %v with 10 %% loss: %s", lossyMembers, lossyEnd, variant.name), "").
				As(variant.key, fmt.Sprintf("10 %% loss, %s: members of %d that are up after %v", variant.text, lossyMembers, lossyEnd)).
				Expect(variant.published, "SWIM §5"))
		}
	}
	r.Notes = append(r.Notes, fmt.Sprintf("With packet loss, one member joins every %v, and stops as soon as any member marks it as failed. The SWIM paper does not state the time "+
		"between joins. Its basic protocol announces failures by multicast, which is not simulated; the last variant sends each update once instead.", lossyPause))
}

// lossyGroup runs the experiment once and returns the number of members that are still up at the
// time end. pause is the time between two joins.
func lossyGroup(ctx context.Context, seed uint64, change func(c *membership.Config), pause, end time.Duration) (float64, error) {
	c := swim2002()
	change(&c)
	w, err := stoppedWorld(ctx, seed, lossyMembers, c)
	if err != nil {
		return 0, err
	}
	w.Network.Loss = lossyShare
	w.Observe = func(_ int, e *membership.Effect) {
		if what, about := harness.MemberEvent(w, e); what == eventbus.MemberFailed {
			w.At(0, func() { w.Crash(about) })
		}
	}
	up := func() (list []int) {
		for i := range w.Hosts() {
			if w.Up(i) {
				list = append(list, i)
			}
		}
		return list
	}
	for i := range lossyMembers {
		w.At(time.Duration(i)*pause, func() {
			others := up()
			if w.Start(i) == nil && len(others) > 0 {
				_ = w.Join(i, others[0]) // cannot fail: the host is up
			}
		})
	}
	if err := harness.Advance(ctx, w, end); err != nil {
		return 0, err
	}
	return float64(len(up())), nil
}
