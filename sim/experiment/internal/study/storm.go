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
	"serf/sim/internal/chart"
)

var stormStudy = Study{
	Name: "storm", Synopsis: "100 and 1,000 members (up to 10,000 with -full) join one seed at the same time: time until they agree, and cluster sizes seen along the way",
	RunsMax: 10_000, plan: planStorm,
}

// storm is the result of one run.
type storm struct {
	nodes    int
	Agreed   float64       `json:"agreed"`   // seconds until all members agreed
	Half     float64       `json:"half"`     // seconds until half of all table entries existed
	Sizes    int           `json:"sizes"`    // different cluster sizes that members reported
	Packets  float64       `json:"packets"`  // sent per member
	Streams  float64       `json:"streams"`  // bytes sent per member in streams
	Failures int           `json:"failures"` // times that a member was marked failed
	Curve    []chart.Point `json:"curve"`
	Done     bool          `json:"done"`
}

// These are the results of memberlist in the Rapid paper, by cluster size. The paper has no numbers
// for other sizes.
var (
	stormPublished      = map[int]float64{2000: 95} // average bootstrap, in seconds
	stormPublishedSizes = map[int]float64{1000: 901, 1500: 1383, 2000: 1858}
)

// stormLimit is the time after which a storm fails.
const stormLimit = 5 * time.Minute

func planStorm(s Setup) *work {
	runs := s.runs(2, 10)
	r := &report.Report{Name: "storm", Title: "Join storms", Setting: fmt.Sprintf("profile lan, latency 0.2 ms to 0.8 ms, all join one seed at the same time; %d runs of each size; seed %d",
		runs, s.Seed)}
	var jobs []job
	sizes := s.sizes(100, 1000)
	if s.Full {
		sizes = s.sizes(100, 1000, 2000, 10000)
	}
	found := make([][]storm, len(sizes))
	for i, n := range sizes {
		found[i] = make([]storm, runs)
		for k := range found[i] {
			f := &found[i][k]
			f.nodes = n
			jobs = append(jobs, job{fmt.Sprintf("%d join", n), float64(n * n), func(ctx context.Context) error { return f.run(ctx, sim.Mix(s.Seed, n, k)) }, f})
		}
	}
	r.Notes = append(r.Notes, "The Rapid paper (ATC'18) started the members within a few seconds, on shared machines. Its value for memberlist includes this startup time. "+
		"Here, all members start together, and hosts respond immediately.",
		"This study samples the sizes every 100 ms; the paper does so once a second. The storm scenario samples like the paper, and can also use HashiCorp Serf's rules"+
			report.CommandPrefix+"serfsim run -nodes 1000 -compare hashicorp=100% storm")
	return &work{jobs, func() *report.Report {
		curves := chart.Chart{Key: "entries_that_members_have_of_each_other", Title: "Completeness of the member tables",
			X: report.TimeAxis, Y: chart.Axis{Label: "entries present", Unit: "%"}}
		for i := range sizes {
			stormFigures(r, found[i])
			if found[i][0].Done {
				curves.Series = append(curves.Series, chart.Series{Name: fmt.Sprint(sizes[i]), Points: found[i][0].Curve})
			}
		}
		r.Charts = append(r.Charts, curves)
		return r
	}}
}

func stormFigures(r *report.Report, runs []storm) {
	var agreed, half, sizes, packets, streams, failures report.Sample
	for _, f := range runs {
		if !f.Done {
			continue
		}
		agreed.Add(f.Agreed)
		half.Add(f.Half)
		sizes.Add(float64(f.Sizes))
		packets.Add(f.Packets)
		streams.Add(f.Streams / 1e6)
		failures.Add(float64(f.Failures))
	}
	if len(agreed.Values) == 0 {
		return
	}
	n := runs[0].nodes
	describe := func(f report.Figure, key, text string) report.Figure {
		return f.As(fmt.Sprintf("%s_%d", key, n), fmt.Sprintf("%d members: %s", n, text))
	}
	whole := describe(agreed.Figure(fmt.Sprintf("until %d agree", n), "s"), "agreement", "until all agree")
	if published, known := stormPublished[n]; known {
		whole = whole.Expect(published, "memberlist's average bootstrap time in Rapid, ATC'18, section 7")
	}
	name := func(format string) string { return fmt.Sprintf(format, n) }
	seen := describe(sizes.Figure(name("different sizes reported on the way to %d"), ""), "sizes", "different cluster sizes seen before they agree")
	if published, known := stormPublishedSizes[n]; known {
		seen = seen.Expect(published, "memberlist in Rapid, ATC'18, table 1")
	}
	r.Figures = append(r.Figures, whole,
		describe(half.Figure(name("until %d have half of all entries"), "s"), "half_entries", "until the member tables have half of all entries"),
		seen,
		describe(packets.Figure(name("packets that one of %d sent"), ""), "packets", "packets sent per member"),
		describe(streams.Figure(name("what one of %d sent in streams"), "MB"), "streams", "data sent in streams per member"),
		describe(failures.Figure(name("times that one of %d was called failed"), ""), "failures", "failure reports about running members"))
}

func (f *storm) run(ctx context.Context, seed uint64) error {
	w, err := stoppedWorld(ctx, seed, f.nodes, membership.DefaultLAN())
	if err != nil {
		return err
	}
	known, entries, all := make([]int, f.nodes), 0, f.nodes*f.nodes
	reported := make(map[int]bool)
	w.Observe = func(host int, e *membership.Effect) {
		switch what, _ := harness.MemberEvent(w, e); what {
		case eventbus.MemberJoin:
			known[host]++
			entries++
		case eventbus.MemberFailed:
			known[host]--
			entries--
			f.Failures++
		}
	}
	for i := range f.nodes {
		if err := w.Start(i); err != nil {
			return err
		}
	}
	for i := 1; i < f.nodes; i++ {
		_ = w.Join(i, 0) // cannot fail: the host is up
	}
	for w.Now() < stormLimit && entries < all {
		if err := harness.Advance(ctx, w, 100*time.Millisecond); err != nil {
			return err
		}
		share := float64(entries) / float64(all)
		f.Curve = append(f.Curve, chart.Point{X: w.Now().Seconds(), Y: 100 * share})
		if f.Half == 0 && share >= 0.5 {
			f.Half = w.Now().Seconds()
		}
		for _, n := range known {
			reported[n] = true
		}
	}
	if err := w.Converged(); err != nil {
		return fmt.Errorf("%d members do not agree: %w", f.nodes, err)
	}
	c := w.Counts()
	f.Agreed, f.Sizes, f.Done = w.Now().Seconds(), len(reported), true
	f.Packets, f.Streams = float64(c.Packets)/float64(f.nodes), float64(c.WireStreamBytes)/float64(f.nodes)
	return nil
}
