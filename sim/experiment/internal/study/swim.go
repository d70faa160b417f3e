package study

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"serf/sim/experiment/internal/harness"
	"serf/sim/experiment/internal/report"

	"serf/sim"
	"serf/sim/internal/chart"
)

var swimStudy = Study{
	Name: "swim", Synopsis: "SWIM (2002): detection time, load and spread of updates with 8 to 4,096 members, and false failures with 10 % packet loss",
	RunsMax: 100_000, plan: planSWIM,
}

// swimSizes lists the default cluster sizes.
var swimSizes = []int{8, 16, 32, 64, 128, 256, 512, 1024, 2048, 4096}

// swimSize holds the results for one cluster size.
type swimSize struct {
	nodes     int
	detection []report.Sample // protocol periods until the first failed probe, by chunk
	updates   swimUpdates
}

// swimUpdates holds the results for updates in clusters of one size.
type swimUpdates struct {
	Load float64       `json:"load"` // packets sent per member and protocol period
	Half report.Sample `json:"half"`
	All  report.Sample `json:"all"` // protocol periods until all members have received an update
}

// chunks is the number of jobs over which the crashes of one cluster size are divided, so that they
// can run concurrently.
const chunks = 4

func planSWIM(s Setup) *work {
	r := &report.Report{Name: "swim", Title: "SWIM as published in 2002"}
	crashes := s.runs(4000, 16000)
	updates, groups := max(5, crashes/200), max(5, crashes/40)
	r.Setting = fmt.Sprintf("protocol period %v, one indirect ping, updates only in pings and acks; "+
		"%d silent hosts and %d updates per cluster size, %d groups with packet loss; seed %d", swimPeriod, crashes, updates, groups, s.Seed)
	var jobs []job
	sizes := make([]swimSize, 0, len(swimSizes))
	for _, n := range s.sizes(swimSizes...) {
		sizes = append(sizes, swimSize{nodes: n, detection: make([]report.Sample, chunks)})
	}
	for i := len(sizes) - 1; i >= 0; i-- { // the longest jobs start first
		f := &sizes[i]
		for k := range f.detection {
			seed, count := sim.Mix(s.Seed, 1, f.nodes, k), (crashes+chunks-1)/chunks
			jobs = append(jobs, job{fmt.Sprintf("first detections among %d", f.nodes), float64(count * (f.nodes/f.victims() + 20)), func(ctx context.Context) (err error) {
				f.detection[k], err = firstDetections(ctx, seed, f.nodes, f.victims(), count)
				return err
			}, &f.detection[k]})
		}
		jobs = append(jobs, job{fmt.Sprintf("updates among %d", f.nodes), float64(updates * (f.nodes + 20)), func(ctx context.Context) error {
			return f.infect(ctx, sim.Mix(s.Seed, 2, f.nodes), updates)
		}, &f.updates})
	}
	lossy := newLossyGroups(s.Seed, groups)
	return &work{append(jobs, lossy.jobs()...), func() *report.Report {
		swimFigures(r, sizes)
		lossy.figures(r)
		return r
	}}
}

// victims returns the number of members that crash concurrently. It is small enough that the
// crashes do not influence each other.
func (f *swimSize) victims() int { return max(1, f.nodes/128) }

// swimFigures writes the results for all cluster sizes to r.
func swimFigures(r *report.Report, sizes []swimSize) {
	var fit trend
	for i := range sizes {
		f := &sizes[i]
		var periods report.Sample
		for _, chunk := range f.detection {
			periods.Values = append(periods.Values, chunk.Values...)
		}
		if len(periods.Values) > 0 {
			r.Figures = append(r.Figures, periods.Figure(fmt.Sprintf("first detection of a crash among %d", f.nodes), "periods").
				As(fmt.Sprintf("detection_%d", f.nodes), fmt.Sprintf("%d members: until the first probe of a silent host fails", f.nodes)).
				Expect(firstDetection(f.nodes, f.victims()), "probes in random order; e/(e-1) = 1.582 in large groups, SWIM §3.1"))
		}
	}
	for i := range sizes {
		f := &sizes[i]
		if len(f.updates.All.Values) > 0 {
			r.Figures = append(r.Figures,
				report.Figure{Name: fmt.Sprintf("packets that a member of %d sends", f.nodes), Value: f.updates.Load, Unit: "1/period"}.
					As(fmt.Sprintf("packets_%d", f.nodes), fmt.Sprintf("%d members: packets sent per member", f.nodes)).
					Expect(2, "one ping and one ack at any size, SWIM §3"))
		}
	}
	for i := range sizes {
		f := &sizes[i]
		if len(f.updates.All.Values) > 0 {
			n := float64(f.nodes)
			fit.add(math.Log(n), f.updates.Half.Mean())
			r.Figures = append(r.Figures,
				f.updates.Half.Figure(fmt.Sprintf("until half of %d know of an update", f.nodes), "periods").
					As(fmt.Sprintf("update_half_%d", f.nodes), fmt.Sprintf("%d members: from an update until half of them have it", f.nodes)).
					Expect(math.Log(n-1)/2, "contact rate 2, SWIM §4.1"),
				f.updates.All.Figure(fmt.Sprintf("until all %d do", f.nodes), "periods").
					As(fmt.Sprintf("update_all_%d", f.nodes), fmt.Sprintf("%d members: from an update until all have it", f.nodes)).
					Expect(math.Log(2*n*(n-1))/2, "contact rate 2, until less than half a member is expected to be missing it"))
		}
	}
	if slope, share := fit.slope(); len(fit.x) > 2 {
		r.Figures = append(r.Figures,
			report.Figure{Name: "what the time to half grows by when the size grows e-fold", Value: slope, Unit: "periods"}.
				As("update_half_slope", "increase in the time until half have an update, per ln(size)").
				Expect(0.5, "logistic growth with contact rate 2"),
			report.Figure{Name: "the share of that time's variance that log n explains", Value: share}.
				As("update_half_r2", "coefficient of determination (R²) of this fit"))
	}
	r.Charts = append(r.Charts, swimChart(r, sizes, "detection", "Until the first probe of a silent host fails"),
		swimChart(r, sizes, "update_half", "From an update until half of the members have it"))
	r.Notes = append(r.Notes,
		"The analysis in the SWIM paper assumes large groups in which each probe goes to a random member. Here, as in SWIM §4.3, each member probes all others once in "+
			"random order, and then starts again. Small groups therefore detect a silent host earlier. The expected values include this effect.",
		"The analysis of updates assumes no transmit limit. To approximate that, updates are sent 4·⌈log10(n+1)⌉ times; the experiment with packet loss uses the paper's factor of 3.")
}

// swimChart draws the figures with a key and their expected values over the cluster size.
func swimChart(r *report.Report, sizes []swimSize, key, title string) chart.Chart {
	measured, expected := chart.Series{Name: "measured"}, chart.Series{Name: "expected", Expected: true}
	for i := range sizes {
		n := sizes[i].nodes
		if k := slices.IndexFunc(r.Figures, func(f report.Figure) bool { return f.Key == fmt.Sprint(key, "_", n) }); k >= 0 {
			f := &r.Figures[k]
			measured.Points = append(measured.Points, chart.Point{X: float64(n), Y: f.Value, Low: f.Low, High: f.High})
			expected.Points = append(expected.Points, chart.Point{X: float64(n), Y: f.Expected})
		}
	}
	for _, s := range []chart.Series{measured, expected} {
		slices.SortFunc(s.Points, func(a, b chart.Point) int { return cmp.Compare(a.X, b.X) })
	}
	return chart.Chart{
		Key: key, Title: title, X: chart.Axis{Label: "members", Log: true}, Y: chart.Axis{Label: "time", Unit: "periods"},
		Series: []chart.Series{measured, expected},
	}
}

// firstDetection returns the expected number of protocol periods until the first probe of a crashed
// member, including the period of the crash. Each member probes all others in random order.
func firstDetection(nodes, crashed int) float64 {
	m := nodes - 1 // length of a probe round
	probers := float64(nodes - crashed)
	periods := 0.0
	for k := 0; ; k++ {
		// missed is the probability that one member probes no crashed member in k periods, summed
		// over all positions in its probe round.
		missed := 0.0
		for left := 1; left <= m; left++ {
			switch {
			case k <= left:
				missed += 1 - float64(k)/float64(m)
			case k-left < m:
				missed += (1 - float64(left)/float64(m)) * (1 - float64(k-left)/float64(m))
			}
		}
		share := math.Pow(missed/float64(m), probers)
		if share < 1e-12 {
			return periods
		}
		periods += share
	}
}

// infect measures how many protocol periods updates take to spread, and the packets that members
// send in an idle cluster.
func (f *swimSize) infect(ctx context.Context, seed uint64, updates int) error {
	c := swim2002()
	// The expected values come from an analysis without a transmit limit. With the paper's limit,
	// updates in small groups would often end before all members have them.
	c.Swim.RetransmitMult = agentRetransmitMult
	w, err := joinedWorld(ctx, seed, f.nodes, c)
	if err != nil {
		return err
	}
	// Gossip about the initial state ends.
	if err := harness.Advance(ctx, w, 40*swimPeriod); err != nil {
		return err
	}
	before := w.Counts().Packets
	if err := harness.Advance(ctx, w, quietPeriods*swimPeriod); err != nil {
		return err
	}
	load := float64(w.Counts().Packets-before) / quietPeriods / float64(f.nodes)
	var half, all report.Sample
	for k := range updates {
		informed, at, origin := 1, w.Now(), (k*7)%f.nodes
		watchUpdates(w, func() {
			informed++
			if informed == (f.nodes+1)/2 {
				half.Add(periodsSince(w, at))
			}
			if informed == f.nodes {
				all.Add(periodsSince(w, at))
			}
		})
		if err := w.SetTags(origin, map[string]string{"update": fmt.Sprint(k)}); err != nil {
			return err
		}
		err := harness.AdvanceUntil(ctx, w, 60*swimPeriod, swimPeriod, func() bool { return informed == f.nodes })
		if err == nil {
			// The updates start at different points of a period.
			err = harness.Advance(ctx, w, 5*swimPeriod+time.Duration(k)*swimPeriod/time.Duration(updates))
		}
		if err != nil {
			return err
		}
	}
	f.updates = swimUpdates{load, half, all}
	return nil
}

// quietPeriods is the number of protocol periods for which the load is measured.
const quietPeriods = 20

// periodsSince returns the number of protocol periods since the given time.
func periodsSince(w *sim.World, at time.Duration) float64 {
	return float64(w.Now()-at) / float64(swimPeriod)
}
