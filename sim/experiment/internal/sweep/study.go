package sweep

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"

	"serf/sim/experiment/internal/report"
	"serf/sim/experiment/internal/setting"
	"serf/sim/experiment/internal/study"
)

// completeStudy validates the options of a study and finds it by name.
func (s *Sweep) completeStudy() error {
	one, found := study.Find(s.Study)
	switch {
	case s.Scenario != "":
		return errors.New("specify a scenario or a study, not both")
	case !found:
		return fmt.Errorf("unknown study %q; see serfsim list", s.Study)
	case s.from != s.to:
		return errors.New("seeds: a study takes one seed; set runs to increase the number of runs")
	case s.Charts:
		return errors.New("charts: not supported for studies, which always have the same charts")
	}
	setup := study.Setup{Seed: s.from, Runs: s.Runs, Full: s.Full}
	for _, a := range s.axes() {
		if a.Name != "nodes" && a.Name != "set" && len(*a.values) > 0 {
			return fmt.Errorf("%s: not supported for studies; use seeds, nodes, runs, full or set", a.Name)
		}
	}
	for _, text := range s.Set {
		list, err := setting.Parse(text)
		if err != nil {
			return fmt.Errorf("set: %w", err)
		}
		setup.Settings = append(setup.Settings, list...)
	}
	for _, text := range s.Nodes {
		n, err := strconv.Atoi(text)
		if err != nil {
			return fmt.Errorf("nodes: %q is not a number", text)
		}
		setup.Nodes = append(setup.Nodes, n)
	}
	var err error
	if s.study, err = study.Split(one, setup); err != nil {
		return fmt.Errorf("study %s: %w", s.Study, err)
	}
	return nil
}

// studyLine runs point i of a study and returns its line, or nil if ctx is cancelled first.
func (s *Sweep) studyLine(ctx context.Context, i int) []byte {
	out := Result{Point: i, Seed: s.from, What: s.study.Name(i)}
	var err error
	out.Run, err = s.study.Run(ctx, i)
	if ctx.Err() != nil {
		return nil
	}
	if err != nil {
		out.Error = err.Error()
	}
	b, _ := line(&out) // cannot fail: out contains only text and valid JSON
	return b
}

// summarizeStudy reads the results of a study after the header and returns its report.
func (s *Sweep) summarizeStudy(lines *lineReader) (*report.Report, error) {
	points, completed, failed, failure := s.Points(), 0, 0, ""
	for {
		r, err := lines.decode(points)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		name := s.study.Name(r.Point)
		if r.Error != "" {
			failed++
			failure = fmt.Sprintf("%s: %s", r.What, r.Error)
			continue
		}
		if err := s.study.Restore(r.Point, r.Run); err != nil || r.What != name {
			return nil, fmt.Errorf("experiment: sweep: results: point %d is not run %q of study %s", r.Point, name, s.Study)
		}
		completed++
	}
	out := s.study.Report()
	if failed > 0 {
		out.Notes = append(out.Notes, fmt.Sprintf("%d runs failed; %s", failed, failure))
	}
	if completed+failed < points {
		out.Partial = fmt.Sprintf("%d of %d runs are complete", completed+failed, points)
	}
	return out, nil
}
