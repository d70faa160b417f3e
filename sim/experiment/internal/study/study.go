// Package study repeats published experiments, and compares variants of the protocol. A study plans
// independent runs, holds their results and makes a report of them. It builds its own clusters, and
// knows nothing of scenarios, or of the sweeps that store its runs.
package study

import (
	"context"
	"fmt"
	"sync"

	"serf/sim/experiment/internal/harness"
	"serf/sim/experiment/internal/report"
	"serf/sim/experiment/internal/setting"

	"serf/membership"
)

// Study compares many runs with published results or with each other.
type Study struct {
	Name     string
	Synopsis string
	// RunsMax is the maximum number of runs for each measurement, over all sizes. It limits the
	// memory for results.
	RunsMax int

	plan func(s Setup) *work
}

// SizeMin is the smallest cluster size of a study. Smaller clusters have too few members to have
// both faulty and healthy ones.
const SizeMin = 4

// work holds the runs of a study.
type work struct {
	// A sweep stores each result under the index of its job. Another order or number of jobs makes
	// the existing files of that study unusable.
	jobs   []job
	report func() *report.Report // creates the report from the completed runs
}

// Run runs the study. If ctx is cancelled, it returns early with a report of the completed runs,
// whose Partial field is set.
func (s *Study) Run(ctx context.Context, setup Setup) (*report.Report, error) {
	if err := s.check(&setup); err != nil {
		return nil, fmt.Errorf("experiment: study %s: %w", s.Name, err)
	}
	w := s.plan(setup)
	partial, err := setup.do(withSettings(ctx, setup.Settings), w.jobs)
	if err != nil {
		return nil, err
	}
	r := setup.report(w)
	r.Partial = partial
	return r, nil
}

// report returns the report of the completed runs.
func (s *Setup) report(w *work) *report.Report {
	r := w.report()
	r.Seed = fmt.Sprint(s.Seed)
	for _, one := range s.Settings {
		r.Setting += fmt.Sprintf(", %s=%s", one.Name, one.Value)
	}
	return r
}

// check returns an error for invalid cluster sizes, for more runs than RunsMax allows, and for
// settings that do not fit together.
func (s *Study) check(setup *Setup) error {
	for _, n := range setup.Nodes {
		if n < SizeMin || n > harness.NodesMax {
			return fmt.Errorf("cluster size %d is not between %d and %d", n, SizeMin, harness.NodesMax)
		}
	}
	if most := s.RunsMax / max(1, len(setup.Nodes)); setup.Runs < 0 || setup.Runs > most {
		return fmt.Errorf("run count %d is not between 0 and %d", setup.Runs, most)
	}
	return setting.CheckTogether(setup.Settings.Tuned(membership.DefaultLAN()))
}

// Setup configures a study. Zero fields select the defaults of the study.
type Setup struct {
	Seed uint64
	// Nodes lists the cluster sizes.
	Nodes []int
	// Runs is the number of runs for each measurement.
	Runs int
	// Full selects the scale of the published experiment, which takes longer.
	Full bool
	// Settings replace protocol parameters of the study.
	Settings setting.Settings
	// Workers is the number of concurrent runs. Each needs one processor. It does not affect the
	// results.
	Workers int
	// Progress, if not nil, is called after each run with the completed share of the work. Calls
	// are never concurrent.
	Progress func(harness.Progress)
}

// All returns all studies, in the order in which to list them.
func All() []Study {
	return []Study{swimStudy, lifeguardStudy, lifeguardReferenceStudy, serfStudy, stormStudy, flipflopStudy, hardeningStudy, detectionStudy}
}

// Find returns the study with the given name.
func Find(name string) (Study, bool) {
	for _, s := range All() {
		if s.Name == name {
			return s, true
		}
	}
	return Study{}, false
}

// runs returns the configured number of runs, or the study's default for a short or full run.
func (s *Setup) runs(short, full int) int {
	switch {
	case s.Runs > 0:
		return s.Runs
	case s.Full:
		return full
	}
	return short
}

// sizes returns the configured cluster sizes, or the study's defaults.
func (s *Setup) sizes(defaults ...int) []int {
	if len(s.Nodes) > 0 {
		return s.Nodes
	}
	return defaults
}

// job is one run of a study. It uses one goroutine.
type job struct {
	what string  // for progress; also identifies the run in result files, so it must not change
	cost float64 // estimated run time, relative to other jobs
	run  func(ctx context.Context) error
	// found points to the result of run. No other job uses it. A sweep stores it as JSON.
	found any
}

// do runs the jobs with s.Workers goroutines. When ctx is cancelled, it starts no further jobs and
// partial states how many were completed. partial is empty if all were. If a job fails for another
// reason, do cancels the others and returns its error.
func (s *Setup) do(ctx context.Context, jobs []job) (partial string, err error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	progress := func(harness.Progress) {}
	if s.Progress != nil {
		progress = s.Progress
	}
	var mu sync.Mutex
	completed, done, total := 0, 0.0, 0.0
	for i := range jobs {
		total += jobs[i].cost
	}
	progress(harness.Progress{What: fmt.Sprintf("0 of %d runs", len(jobs))})
	harness.InParallel(ctx, s.Workers, len(jobs), func(i int) {
		j := &jobs[i]
		failed := j.run(ctx)
		mu.Lock()
		defer mu.Unlock()
		switch {
		case failed == nil:
			completed++
			done += j.cost
			progress(harness.Progress{What: fmt.Sprintf("%d of %d runs, %s", completed, len(jobs), j.what), Done: done / total})
		case ctx.Err() == nil:
			err = fmt.Errorf("%s: %w", j.what, failed)
			stop()
		}
	})
	if completed < len(jobs) {
		partial = fmt.Sprintf("after %d of %d runs", completed, len(jobs))
	}
	return partial, err
}
