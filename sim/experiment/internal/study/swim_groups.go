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
	// The same with the paper's values, which each run also measures; can be nil.
	paper *lossyVariant
}

// lossyVariants lists the configurations that have runs of their own. Files of sweeps store the
// number of runs, so another entry would make the existing files unreadable.
var lossyVariants = []lossyVariant{
	{
		name: "suspicion of 3·ln(n) periods", key: "loss_ln", text: "agent's transmit limit, suspicion timeout 3·ln(n) periods",
		published: 12, change: agentFormulas(7), // 3·ln(10) is 6.9
	},
	{
		name: "suspicion of 3·log10(n) periods", key: "loss_log10", text: "agent's transmit limit, suspicion timeout 3·log10(n) periods",
		published: 12, change: agentFormulas(3),
		paper: &lossyVariant{
			name: "paper's values", key: "loss_paper", text: "paper's transmit limit and suspicion timeout",
			published: 12, change: func(*membership.Config) {},
		},
	},
	{
		name: "no suspicion", key: "loss_no_suspicion", text: "agent's transmit limit, no suspicion",
		published: 4, change: func(c *membership.Config) {
			c.Swim.Variant.NoSuspicion, c.Swim.RetransmitMult = true, agentRetransmitMult
		},
		paper: &lossyVariant{
			name: "paper's values, no suspicion", key: "loss_paper_no_suspicion", text: "paper's transmit limit, no suspicion",
			published: 4, change: withoutSuspicion,
		},
	},
	{
		name: "no suspicion, news told once", key: "loss_no_suspicion_once", text: "no suspicion, each update sent once",
		published: 2, change: func(c *membership.Config) { c.Swim.Variant.NoSuspicion, c.Swim.RetransmitMult = true, 0 },
	},
}

// agentRetransmitMult is the factor of the transmit limit in the profile lan.
const agentRetransmitMult = 4

// agentFormulas returns a change to the agent's transmit limit, and to its suspicion timeout, which
// is not rounded.
func agentFormulas(suspicionMult int) func(*membership.Config) {
	return func(c *membership.Config) {
		s := &c.Swim
		s.SuspicionMult, s.RetransmitMult, s.Variant.RoundedSuspicion = suspicionMult, agentRetransmitMult, false
	}
}

func withoutSuspicion(c *membership.Config) { c.Swim.Variant.NoSuspicion = true }

// lossyGroups holds the runs of the experiment.
type lossyGroups struct {
	seed  uint64
	runs  int
	found [][]lossyRun // by index of lossyVariants, then by run
}

// lossyRun is the result of one run.
type lossyRun struct {
	Left float64 `json:"left"` // number of members that are still up at the end
	// Paper is Left for lossyVariant.paper. A stored result may lack it.
	Paper *float64 `json:"paper,omitempty"`
	Done  bool     `json:"done"`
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
				g.found[v][k], err = lossyVariants[v].run(ctx, sim.Mix(g.seed, 3, v, k))
				return err
			}, &g.found[v][k]})
		}
	}
	return jobs
}

func (v *lossyVariant) run(ctx context.Context, seed uint64) (r lossyRun, err error) {
	r.Left, err = lossyGroup(ctx, seed, v.change, lossyPause, lossyEnd)
	if err == nil && v.paper != nil {
		r.Paper = new(float64)
		*r.Paper, err = lossyGroup(ctx, seed, v.paper.change, lossyPause, lossyEnd)
	}
	r.Done = err == nil
	return r, err
}

// addFigure adds the mean of the group sizes to r, unless there are none.
func (v *lossyVariant) addFigure(r *report.Report, sizes report.Sample) {
	if len(sizes.Values) == 0 {
		return
	}
	f := sizes.Figure(fmt.Sprintf("members of %d left after %v with 10 %% loss: %s", lossyMembers, lossyEnd, v.name), "").
		As(v.key, fmt.Sprintf("10 %% loss, %s: members out of %d still up after %v", v.text, lossyMembers, lossyEnd))
	r.Figures = append(r.Figures, f.Expect(v.published, "SWIM §5"))
}

func (g *lossyGroups) figures(r *report.Report) {
	for v, variant := range lossyVariants {
		var sizes, paper report.Sample
		for _, f := range g.found[v] {
			if f.Done {
				sizes.Add(f.Left)
			}
			if f.Done && f.Paper != nil {
				paper.Add(*f.Paper)
			}
		}
		variant.addFigure(r, sizes)
		if variant.paper != nil {
			variant.paper.addFigure(r, paper)
		}
	}
	r.Notes = append(r.Notes, fmt.Sprintf("With packet loss, one member joins every %v, and stops as soon as any member marks it as failed. The SWIM paper's text does not state the time "+
		"between joins. Its basic protocol announces failures by multicast, which is not simulated; one variant sends each update once instead.", lossyPause),
		"The paper's transmit limit is 3·⌈log(n+1)⌉, and its suspicion timeout is the same number of periods; the logarithm is assumed to be base 10. "+
			"The paper also limits a message to six updates, which is not simulated. The agent's transmit limit is 4·⌈log10(n+1)⌉.")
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
