package sweep

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"

	"serf/sim/experiment/internal/report"
)

// Runner runs the points of a shard.
type Runner struct {
	Sweep *Sweep
	Shard Shard
	// Skip is the number of points that are already done. Neither their results nor the header are
	// written again.
	Skip int
	// Workers is the number of concurrent points.
	Workers int
	// Done, if not nil, is called after each point with the number of completed points and the
	// total.
	Done func(done, of int)
}

// Points returns the number of points in the shard.
func (r *Runner) Points() int { return r.Shard.count(r.Sweep.Points()) }

// Run runs the points and writes a line for each one, in order. It returns the number of completed
// points, including skipped ones. When ctx is cancelled, it discards unfinished points and returns.
// The line of a failed point contains the error.
func (r *Runner) Run(ctx context.Context, w io.Writer) (done int, err error) {
	if r.Skip == 0 {
		head, err := r.Sweep.header(r.Shard)
		if err == nil {
			_, err = w.Write(head)
		}
		if err != nil {
			return 0, fmt.Errorf("experiment: sweep: %w", err)
		}
	}
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	done = r.Skip
	of := r.Points()
	for result := range r.results(ctx, &running) {
		b := <-result
		if b == nil {
			return done, nil // ctx was cancelled
		}
		if _, err := w.Write(b); err != nil {
			return done, fmt.Errorf("experiment: sweep: %w", err)
		}
		done++
		if r.Done != nil {
			r.Done(done, of)
		}
	}
	return done, nil
}

// results starts up to r.Workers points concurrently. For each point, in order, it sends a channel
// that will receive the point's line, or nil if ctx is cancelled first. After that, no further
// points are started.
func (r *Runner) results(ctx context.Context, running *sync.WaitGroup) <-chan chan []byte {
	workers := max(1, r.Workers)
	list := make(chan chan []byte, workers)
	free := make(chan struct{}, workers)
	points := r.Sweep.Points()
	running.Go(func() {
		defer close(list)
		for i := r.Shard.first() + r.Skip*r.Shard.step(); i < points; i += r.Shard.step() {
			select {
			case free <- struct{}{}:
			case <-ctx.Done():
				return
			}
			result := make(chan []byte, 1)
			select {
			case list <- result:
			case <-ctx.Done():
				return
			}
			running.Go(func() {
				result <- r.Sweep.line(ctx, i)
				<-free
			})
		}
	})
	return list
}

// line runs point i and returns its line, or nil if ctx is cancelled first.
func (s *Sweep) line(ctx context.Context, i int) []byte {
	if s.study != nil {
		return s.studyLine(ctx, i)
	}
	p := s.point(i)
	out := storedResult{Result{Point: i, Seed: p.Seed}, s.scenario.Revision(p)}
	err := s.scenario.Check(p)
	var found *report.Report
	if err == nil {
		found, err = s.scenario.Run(ctx, p)
	}
	if ctx.Err() != nil {
		return nil
	}
	if err != nil {
		out.Error = err.Error()
	} else {
		found.Figures = slices.DeleteFunc(found.Figures, func(f report.Figure) bool { return f.Clocked })
		out.Found = found
	}
	b, err := line(&out)
	if err != nil { // JSON has no representation for some numbers
		// This cannot fail, because the result has no report.
		b, _ = line(&Result{Point: i, Seed: p.Seed, Error: err.Error()})
	}
	return b
}
