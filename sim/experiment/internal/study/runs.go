package study

import (
	"context"
	"encoding/json"
	"sync"

	"serf/sim/experiment/internal/report"
)

// Runs are the runs of a study, for callers that run them one by one and store the results.
type Runs struct {
	setup Setup
	plan  func() *work
}

// Split returns the runs of a study, or an error if setup is invalid. It does not plan them yet.
func Split(s Study, setup Setup) (*Runs, error) {
	if err := s.check(&setup); err != nil {
		return nil, err
	}
	return &Runs{setup, sync.OnceValue(func() *work { return s.plan(setup) })}, nil
}

// Len returns the number of runs.
func (r *Runs) Len() int { return len(r.plan().jobs) }

// Name returns the name of run i.
func (r *Runs) Name(i int) string { return r.plan().jobs[i].what }

// Run does run i, and returns its result as JSON. Different runs may be done concurrently.
func (r *Runs) Run(ctx context.Context, i int) ([]byte, error) {
	j := &r.plan().jobs[i]
	if err := j.run(withSettings(ctx, r.setup.Settings)); err != nil {
		return nil, err
	}
	return json.Marshal(j.found)
}

// Restore takes a result of Run in place of doing run i.
func (r *Runs) Restore(i int, result []byte) error {
	return json.Unmarshal(result, r.plan().jobs[i].found)
}

// Report returns the report of the runs that were done or restored.
func (r *Runs) Report() *report.Report { return r.setup.report(r.plan()) }
