//go:build real

package calibrate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"serf/sim/experiment"
)

// loopback is the latency between two running processes on this host.
const loopback = 50 * time.Microsecond

// Keys of distributions in the reports of package experiment.
const (
	eventDistribution = "event_each"   // from a user event until each member has it
	crashDistribution = "first_report" // from a crash until the first member reports it
)

// runs is the number of simulations of each model. They show how much results vary by chance.
const runs = 20

// eventInterval is the virtual time between two events.
const eventInterval = 15 * time.Second

// simulated returns the values of one distribution of a scenario, and its report.
func simulated(ctx context.Context, scenario, distribution string, p experiment.Params) ([]float64, *experiment.Report, error) {
	s, _ := experiment.FindScenario(scenario)
	p.Profile = "lan"
	r, err := s.Run(ctx, p)
	if err != nil {
		return nil, nil, err
	}
	for _, d := range r.Distributions {
		if d.Key == distribution {
			// The value of the sender is 0.
			return slices.DeleteFunc(d.Values, func(v float64) bool { return v == 0 }), r, nil
		}
	}
	return nil, nil, fmt.Errorf("scenario %s has no distribution %q", scenario, distribution)
}

// figure returns the value with this key from a report.
func figure(r *experiment.Report, key string) (float64, error) {
	for _, f := range r.Figures {
		if f.Key == key {
			return f.Value, nil
		}
	}
	return 0, fmt.Errorf("the report has no figure %q", key)
}

// packetsPerEvent returns the number of packets for an event, without those of an idle cluster.
func packetsPerEvent(ctx context.Context, agents int) (float64, error) {
	_, busy, err := simulated(ctx, "event", eventDistribution, experiment.Params{Nodes: agents, Seed: 1, For: 10 * time.Minute, Latency: loopback})
	if err != nil {
		return 0, err
	}
	s, _ := experiment.FindScenario("idle")
	idle, err := s.Run(ctx, experiment.Params{Nodes: agents, Seed: 1, For: 10 * time.Minute, Profile: "lan", Latency: loopback})
	if err != nil {
		return 0, err
	}
	all, errAll := figure(busy, "event_packets")
	perSecond, errIdle := figure(idle, "packets")
	return all - perSecond*float64(agents)*eventInterval.Seconds(), errors.Join(errAll, errIdle)
}

// model is a simulation of this host.
type model struct {
	name   string
	params experiment.Params
}

// models returns simulations that include more and more of the measurements.
func models(m *machine, input time.Duration) []model {
	p := experiment.Params{Latency: loopback}
	list := []model{{"network only", p}}
	p.InputTime, p.Processors = input, 1000
	list = append(list, model{"with CPU time per packet", p})
	p.Processors = m.processors
	list = append(list, model{fmt.Sprintf("on %d processors", m.processors), p})
	p.LatencyTail = m.wait
	return append(list, model{"shared with other programs", p})
}

func compare(ctx context.Context, w io.Writer, agents, events int, m *machine, spread, detected []float64) error {
	packets, err := packetsPerEvent(ctx, agents)
	if err != nil {
		return err
	}
	input := m.input(packets)
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(t, "seconds\tvalues\t10 %\t50 %\t90 %\tmax\tKS distance\t95 % by chance below\t")
	fmt.Fprintf(t, "event until received, agents\t%s\t\t\t\n", quantiles(spread))
	for _, model := range models(m, input) {
		if err := model.row(ctx, t, agents, events, spread); err != nil {
			return err
		}
	}
	crashes, _, err := simulated(ctx, "crash", crashDistribution, experiment.Params{Nodes: agents, Seed: 1, For: 2 * time.Hour, Latency: loopback})
	if err != nil {
		return err
	}
	fmt.Fprintf(t, "crash until failed, agents\t%s\t\t\t\n", quantiles(detected))
	fmt.Fprintf(t, "network only\t%s\t%.3f\t%.3f\t\n", quantiles(crashes), distance(detected, crashes), critical(len(detected), len(crashes)))
	if err := t.Flush(); err != nil {
		return err
	}
	return m.explain(w, packets, input)
}

// row prints the results of runs simulations. The values of one event depend on each other.
// Therefore the variation by chance is the distance of single runs from all runs, instead of
// critical.
func (m *model) row(ctx context.Context, w io.Writer, agents, events int, spread []float64) error {
	var all []float64
	var each [][]float64 // by run
	for k := range runs {
		p := m.params
		p.Nodes, p.Seed, p.For = agents, uint64(k+1), time.Duration(events)*eventInterval
		values, _, err := simulated(ctx, "event", eventDistribution, p)
		if err != nil {
			return err
		}
		each, all = append(each, values), append(all, values...)
	}
	var chance []float64
	for _, values := range each {
		chance = append(chance, distance(values, all))
	}
	slices.Sort(chance)
	_, err := fmt.Fprintf(w, "%s\t%s\t%.3f\t%.3f\t\n", m.name, quantiles(all), distance(spread, all), chance[len(chance)*95/100])
	return err
}

func quantiles(values []float64) string {
	if len(values) == 0 {
		return "0\t\t\t\t"
	}
	sorted := slices.Sorted(slices.Values(values))
	at := func(q float64) float64 { return sorted[min(len(sorted)-1, int(q*float64(len(sorted))))] }
	return fmt.Sprintf("%d\t%.4f\t%.4f\t%.4f\t%.4f", len(sorted), at(0.1), at(0.5), at(0.9), sorted[len(sorted)-1])
}

// explain prints the measurements and how to read the table.
func (m *machine) explain(w io.Writer, packets float64, input time.Duration) error {
	ms := func(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
	_, err := fmt.Fprintf(w, `
Measured for each event:
  %.0f ms of CPU time in the agents, in %.0f time slices, and %.0f ms to read their logs
  %.0f packets, %.3f ms of CPU time each
  %.0f ms in which threads of agents waited for a processor
Without events, a thread waited %.3f ms before each time slice.

No parameter is fitted. Each row of the simulation adds one measurement: the CPU time for a packet, the
%d processors, and the wait for them. 95 %% of equal simulations have a distance below the last column.

The time of an event is mostly CPU time and waiting, not latency. Two differences remain. Several threads
handle a packet, in %.0f time slices, and each can wait for a processor. And times count from the first
log line that was read, which is not always the sender's. Crashes take seconds, so that neither matters.
`, ms(m.event.ran), m.event.timeslices, ms(m.event.reading), packets, ms(input), ms(m.event.waited), ms(m.wait),
		m.processors, m.event.timeslices/packets)
	return err
}
