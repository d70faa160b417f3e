//go:build real

package soak

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"text/tabwriter"
	"time"
)

// wrongMax is the number of lost and duplicate deliveries that the report lists.
const wrongMax = 20

// reportSteps prints the results of the steps and events. It returns an error if one failed.
func (c *cluster) reportSteps(w io.Writer) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, kind := range slices.Sorted(maps.Keys(c.steps)) {
		fmt.Fprintf(w, "%6d × %s\n", c.steps[kind], kind)
	}
	for _, err := range c.failures {
		fmt.Fprintf(w, "failed: %v\n", err)
	}
	accepted, required, wrong := c.ledger.check(time.Now())
	fmt.Fprintf(w, "%d events accepted, %d deliveries required, %d lost or duplicate\n", accepted, required, len(wrong))
	for _, s := range wrong[:min(len(wrong), wrongMax)] {
		fmt.Fprintln(w, s)
	}
	var err error
	if c.failed > 0 {
		err = fmt.Errorf("%d steps failed", c.failed)
	}
	if required == 0 {
		err = errors.Join(err, errors.New("no delivery of an event was checked"))
	}
	if len(wrong) > 0 {
		err = errors.Join(err, fmt.Errorf("%d deliveries of events were lost or duplicate", len(wrong)))
	}
	return err
}

// reportMetrics prints the fitted lines. It returns an error for each that rises too much.
func (c *cluster) reportMetrics(w io.Writer) (err error) {
	events, _, _ := c.ledger.check(time.Now())
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(tw, "agent\tmetric\tfirst\tmin\tmax\tlast\trise\tper hour\t")
	for i, samples := range c.samples {
		for j, metric := range metrics {
			l, ok := fit(samples, j)
			if !ok {
				err = errors.Join(err, fmt.Errorf("too few samples of %s", c.agents[i].Node))
				break
			}
			fmt.Fprintf(tw, "%s\t%s %s\t%.0f\t%.0f\t%.0f\t%.0f\t%+.1f\t%+.1f\t\n", c.agents[i].Node, metric.name, metric.unit,
				l.first, l.min, l.max, l.last, l.rise, l.perHour)
			if most := metric.tolerance + metric.perEvent*float64(min(events, rememberedMax)); l.rise > most {
				err = errors.Join(err, fmt.Errorf("%s of %s rose by %.0f %s, want at most %.0f",
					metric.name, c.agents[i].Node, l.rise, metric.unit, most))
			}
		}
	}
	return errors.Join(err, tw.Flush())
}
