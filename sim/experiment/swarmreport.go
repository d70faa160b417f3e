package experiment

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"serf/sim/experiment/internal/report"

	"serf/sim/internal/chart"
)

// deviationsShown is the maximum number of deviations in a report. A single bug changes many
// values.
const deviationsShown = 12

// Report returns a report of the result of s. took is the time that the run needed.
func (r *SwarmResult) Report(s *Swarm, took time.Duration) *Report {
	out := &Report{
		Name: "swarm", Title: "Random trials",
		Setting: fmt.Sprintf("seeds %d to %d, took %v", s.From, s.To, took.Round(time.Second)),
	}
	add := func(name string, value float64, unit, key, text string) {
		out.Figures = append(out.Figures, Figure{Name: name, Value: value, Unit: unit}.As(key, text))
	}
	add("trials", float64(r.Trials), "", "trials", "")
	add("checkups", float64(r.Checkups), "", "checkups", "")
	add("measured values outside their reference range", float64(len(r.Deviations)), "", "deviations", "")
	add("trials in which an invariant broke", float64(len(r.Failed)), "", "violations", "trials that violated an invariant")
	add("virtual time", r.Virtual.Hours(), "h", "virtual_time", "simulated time")
	add("longest way from the last fault to agreement", r.SlowestCalm.Seconds(), "s", "agreement_max", "longest time from the last fault until all members agreed")
	add("largest part of the time allowed for it", 100*r.ShareOfBound, "%", "agreement_share_max", "largest share of the agreement time limit used")
	for _, kind := range slices.Sorted(maps.Keys(r.Faults)) {
		add("faults drawn: "+kind, float64(r.Faults[kind]), "", "faults_"+chart.KeyOf(kind), "faults injected: "+kind)
	}
	c := &r.Counts
	for _, n := range []struct {
		name, key, text string
		n               uint64
	}{
		{"packets", "packets", "packets sent", c.Packets},
		{"packets lost", "packets_lost", "", c.Lost},
		{"packets lost for their size", "packets_too_large", "packets lost because of their size", c.TooLarge},
		{"streams refused", "streams_refused", "", c.Refused},
		{"packets that came twice", "packets_duplicated", "packets delivered twice", c.Duplicated},
		{"inputs that waited at frozen, slow or blocked members", "inputs_delayed", "inputs delayed by frozen, slow or blocked hosts", c.Delayed},
		{"packets and streams lost there", "inputs_dropped", "packets and streams dropped because their queues were full", c.InboxFull},
		{"crashes", "crashes", "", c.Crashes},
		{"restarts", "restarts", "", c.Restarts},
		{"leaves", "leaves", "", c.Leaves},
		{"leaves forced on others", "forced_leaves", "forced leaves", c.Forced},
	} {
		add(n.name, float64(n.n), "", n.key, n.text)
	}
	out.Distributions = []Distribution{r.calm.Distribution("From the last fault of a trial until all agree", "s", r.Trials).
		As("from_the_last_fault_of_a_trial_until_all_agree", "From the last fault of a trial until all members agree")}
	for _, f := range r.Failed {
		out.Notes = append(out.Notes, fmt.Sprintf("seed %d: %v", f.Trial.Seed, f.Violation)+report.ReplayPrefix+f.replay())
	}
	for _, d := range r.Deviations[:min(len(r.Deviations), deviationsShown)] {
		out.Notes = append(out.Notes, d.String())
	}
	if want := s.Trials(); r.Trials < want {
		out.Partial = fmt.Sprintf("%d of %d trials", r.Trials, want)
	}
	return out
}
