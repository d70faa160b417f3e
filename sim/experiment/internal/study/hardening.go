package study

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"

	"serf/sim/experiment/internal/report"

	"serf/sim"
	"serf/sim/internal/chart"
)

var hardeningStudy = Study{
	Name: "hardening", Synopsis: "crash detection and event delivery with and without each hardening rule; none may delay them by more than 2 %",
	RunsMax: 100_000, plan: func(s Setup) *work { return planRules(s, hardenings) },
}

// hardeningEqual is the number of identical pairs of runs after which a rule counts as having no
// effect under these conditions.
const hardeningEqual = 100

// hardeningLarge is the cluster size from which on only the requested number of runs is done.
// Smaller clusters are cheaper and get more runs.
const hardeningLarge = 30

// hardeningCell holds the results of all rules for one cluster size and network.
type hardeningCell struct {
	condition hardeningCondition
	Rules     []hardeningPairs `json:"rules"` // by index of the study's rules
	Acts      []uint64         `json:"acts"`  // by index of watchedRules, summed over all runs
	Runs      int              `json:"runs"`  // number of runs with all rules on
	Done      bool             `json:"done"`
}

// hardeningPairs holds the results of one rule for one cluster size and network.
type hardeningPairs struct {
	Times   [len(hardeningTimes)]pairs `json:"times"`
	Unequal int                        `json:"unequal"` // number of pairs whose packets differed
}

// runsOf returns the number of runs if the given number was requested.
func (c *hardeningCell) runsOf(runs int) int { return runs * max(1, hardeningLarge/c.condition.nodes) }

// idle reports whether the rule had no effect in enough pairs to stop comparing it.
func (p *hardeningPairs) idle() bool { return p.Unequal == 0 && len(p.Times[0].off) >= hardeningEqual }

func planRules(s Setup, rules []hardening) *work {
	runs := s.runs(400, 2000)
	r := &report.Report{Name: "hardening", Title: "Delays caused by hardening rules"}
	r.Setting = fmt.Sprintf("profile lan, latency 0.2 ms to 0.8 ms, %d events and a crash in each run; up to %d pairs of runs per rule, each pair sharing a seed, "+
		"more with fewer than %d members; seed %d", hardeningEvents, runs, hardeningLarge, s.Seed)
	var cells []*hardeningCell
	var jobs []job
	for _, n := range s.sizes(30, 5) {
		for _, fault := range hardeningFaults {
			c := &hardeningCell{condition: hardeningCondition{n, fault}}
			cells = append(cells, c)
			jobs = append(jobs, job{c.condition.String(), float64(n), func(ctx context.Context) error { return c.compare(ctx, s.Seed, c.runsOf(runs), rules) }, c})
		}
	}
	r.Notes = append(r.Notes, "The off and on columns each show two values. For crashes, the first is the median; for events, it is the mean excluding the slowest tenth, because event times are "+
		"multiples of the gossip interval. The second is the 90th percentile. The ratio has a 95 % confidence interval. \"Not slower\" means that its upper bound is at most 1.02.",
		fmt.Sprintf("In identical runs, all packets are sent at the same times with and without the rule. The comparison stops after %d identical pairs.", hardeningEqual),
		"Rules for streams, RPC, event handlers, files and keys are not simulated. The agent's tests and make lab cover them.")
	return &work{jobs, func() *report.Report {
		rng := rand.New(rand.NewPCG(s.Seed, 0))
		for i := range rules {
			hardeningFigures(r, cells, i, &rules[i], rng)
		}
		watchedTable(r, cells)
		return r
	}}
}

// compare runs each seed with all rules on, and then with each rule off.
func (c *hardeningCell) compare(ctx context.Context, seed uint64, runs int, rules []hardening) error {
	c.Rules, c.Acts = make([]hardeningPairs, len(rules)), make([]uint64, len(watchedRules))
	for k := range runs {
		seed := sim.Mix(seed, c.condition.nodes, k)
		base, err := c.condition.run(ctx, seed, nil)
		if err != nil {
			return err
		}
		c.Runs++
		for i, n := range base.effects {
			c.Acts[i] += n
		}
		for i := range rules {
			if p := &c.Rules[i]; !p.idle() {
				other, err := c.condition.run(ctx, seed, rules[i].off)
				if err != nil {
					return err
				}
				p.add(&base, &other, rules[i].added)
			}
		}
	}
	c.Done = true
	return nil
}

// add adds a run with the default rules, and one in which a single rule differs. added states that
// this rule is off by default.
func (p *hardeningPairs) add(base, other *hardeningRun, added bool) {
	if base.hash != other.hash {
		p.Unequal++
	}
	off, on := other, base
	if added {
		off, on = base, other
	}
	for i := range p.Times {
		p.Times[i].add(off.times[i], on.times[i])
	}
}

// hardeningFigures writes the results of one rule to r. The table has a row for each measured time
// that differs. One more row counts the conditions without results, and another one the times that
// do not differ.
func hardeningFigures(r *report.Report, cells []*hardeningCell, rule int, h *hardening, rng *rand.Rand) {
	t := report.Table{Title: h.text, Head: []string{"members, network", "time", "off", "on", "ratio", "verdict"}}
	same, equal, runs, missing := 0, 0, 0, 0 // times, runs, runs and conditions
	for _, c := range cells {
		if !c.Done {
			missing++
			continue
		}
		p := &c.Rules[rule]
		runs, equal = runs+len(p.Times[0].off), equal+len(p.Times[0].off)-p.Unequal
		for i := range p.Times {
			if p.Times[i].equal() {
				same++
				continue
			}
			found := p.Times[i].ratio(hardeningTimes[i].of, rng)
			time := &hardeningTimes[i]
			t.Rows = append(t.Rows, []string{c.condition.text(), time.text, p.Times[i].text(false, found.off), p.Times[i].text(true, found.on),
				found.String(), found.verdict()})
			f := report.Figure{Name: fmt.Sprintf("%s: %v: %s, ratio", h.name, &c.condition, time.name), Value: found.value, Low: found.low, High: found.top}
			r.Figures = append(r.Figures, f.As(fmt.Sprintf("%s_%s_%s", h.key, time.key, chart.KeyOf(c.condition.text())),
				fmt.Sprintf("%s; %s: %s, on/off", h.text, c.condition.text(), time.text)))
		}
	}
	if missing > 0 {
		t.Rows = append(t.Rows, []string{fmt.Sprintf("%d of %d conditions", missing, len(cells)), "", "", "", "", report.NotMeasured})
	}
	if same > 0 {
		t.Rows = append(t.Rows, []string{remainingRows(len(t.Rows) > 0), fmt.Sprintf("%d timings, identical in all runs", same), "", "", "1", "not slower"})
	}
	if runs > 0 {
		t.Title += fmt.Sprintf(": %d of %d runs are identical without this rule", equal, runs)
		r.Figures = append(r.Figures, report.Figure{Name: h.name + ": share of runs that are equal without it", Value: float64(equal) / float64(runs)}.
			As(h.key+"_identical", h.text+": share of runs that are identical without this rule"))
	}
	r.Tables = append(r.Tables, t)
}

// remainingRows is the name of the last row of a table, which summarises the rules that are not
// listed. some reports whether any are listed.
func remainingRows(some bool) string {
	if some {
		return "all others"
	}
	return "all"
}

// text returns the given statistic, followed by the 90th percentile, with the rule on or off.
func (p *pairs) text(on bool, found float64) string {
	values := p.off
	if on {
		values = p.on
	}
	return fmt.Sprintf("%.3f / %.3f s", found, quantileOf(slices.Sorted(slices.Values(values)), 0.9))
}

// watchedTable adds a table to r that shows how often the rules without a switch had an effect.
func watchedTable(r *report.Report, cells []*hardeningCell) {
	t := report.Table{Title: "Rules that cannot be switched off", Head: []string{"rule", "acted", "in runs", "verdict"}}
	for i, rule := range watchedRules {
		acted, runs := uint64(0), 0
		for _, c := range cells {
			if c.Done {
				acted, runs = acted+c.Acts[i], runs+c.Runs
			}
		}
		if runs == 0 {
			t.Rows = append(t.Rows, []string{rule.text, "", "0", report.NotMeasured})
			continue
		}
		verdict := "not slower"
		if acted > 0 {
			verdict = "undecided"
		}
		t.Rows = append(t.Rows, []string{rule.text, fmt.Sprint(acted), fmt.Sprint(runs), verdict})
		r.Figures = append(r.Figures, report.Figure{Name: "times that it acted: " + rule.name, Value: float64(acted)}.
			As(rule.key, rule.text+": number of times this rule took effect"))
	}
	r.Tables = append(r.Tables, t)
}
