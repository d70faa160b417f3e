//go:build unix

package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"time"
)

// A runner decides which tests run for a mutation, and whether they have found it.
type runner struct {
	options
	out          io.Writer
	dir, overlay string
	suites       map[string][]*test // by folder; the cheapest test comes first
	cutShort     int                // survivors for which the budget left out tests
}

// A verdict says whether and how the tests have found a mutation.
type verdict string

const (
	survived verdict = "SURVIVED"
	found    verdict = "found"   // by an assertion
	crashed  verdict = "crashed" // by a panic or a timeout, which needs no assertion
)

// try runs the tests that reach m, until one finds it or the budget is spent.
func (r *runner) try(ctx context.Context, m mutation) (v verdict, detail string, err error) {
	var spent time.Duration
	ran, reaching := 0, 0
	for _, folder := range m.suites {
		tests, err := r.reaching(ctx, folder, m)
		if err != nil {
			return survived, "", err
		}
		reaching += len(tests)
		// One package must not use up the time of those that follow.
		limit := spent + (r.budget-spent)*2/3
		for _, t := range tests {
			if spent+t.CPU > limit {
				break
			}
			spent += t.CPU
			ran++
			if v, err := judge(ctx, t, m); v != survived || err != nil {
				return v, t.String(), err
			}
		}
	}
	if ran < reaching {
		r.cutShort++
	}
	return survived, fmt.Sprintf("%d tests reach it, %d ran", reaching, ran), nil
}

// judge returns survived unless t fails because of m, rather than by chance or on a busy machine.
func judge(ctx context.Context, t *test, m mutation) (verdict, error) {
	timeout := 10*time.Second + 10*t.Elapsed
	if mutated, err := t.run(ctx, m.id, timeout); err != nil || mutated.Passed {
		return survived, err
	}
	control, err := t.run(ctx, 0, timeout)
	if err != nil || !control.Passed {
		return survived, err
	}
	mutated, err := t.run(ctx, m.id, 10*time.Second+10*control.Elapsed)
	switch {
	case err != nil || mutated.Passed:
		return survived, err
	case mutated.Crashed:
		return crashed, nil
	}
	return found, nil
}

func (r *runner) isReached(ctx context.Context, m mutation) (bool, error) {
	for _, folder := range m.suites {
		if tests, err := r.reaching(ctx, folder, m); len(tests) > 0 || err != nil {
			return err == nil, err
		}
	}
	return false, nil
}

// reaching returns the tests in folder to which m makes a difference, the cheapest first.
func (r *runner) reaching(ctx context.Context, folder string, m mutation) (reaching []*test, err error) {
	tests, ok := r.suites[folder]
	if !ok {
		if tests, err = r.load(ctx, folder); err != nil {
			return nil, err
		}
		r.suites[folder] = tests
	}
	for _, t := range tests {
		if _, ok := slices.BinarySearch(t.Reached, m.id); ok && t.Passed {
			reaching = append(reaching, t)
		}
	}
	return reaching, nil
}

// load builds and measures the selected tests in folder.
func (r *runner) load(ctx context.Context, folder string) ([]*test, error) {
	tests, err := selectTests(folder, r.tests)
	if err != nil || len(tests) == 0 {
		return nil, err
	}
	program := fmt.Sprintf("%s/%d.test", r.dir, len(r.suites))
	if _, err := goCommand(ctx, "test", "-c", "-vet=off", "-ldflags=-s -w", "-tags", r.tags, "-overlay", r.overlay, "-o", program, "./"+folder); err != nil {
		return nil, err
	}
	if err := measure(ctx, program, tests); err != nil {
		return nil, err
	}
	for _, t := range tests {
		if !t.Passed {
			fmt.Fprintf(r.out, "not used: %v fails without a mutation\n", t)
		}
	}
	slices.SortStableFunc(tests, func(a, b *test) int { return cmp.Compare(a.CPU, b.CPU) })
	return tests, nil
}

// selectTests returns the tests in folder that match pattern.
func selectTests(folder string, pattern *regexp.Regexp) (tests []*test, err error) {
	names, err := testNames(folder)
	for _, name := range names {
		if t := (&test{folder: folder, name: name}); pattern.MatchString(t.String()) {
			tests = append(tests, t)
		}
	}
	return tests, err
}

// printGaps prints why the selected tests may find more than the result says.
func (r *runner) printGaps() {
	for _, folder := range slices.Sorted(maps.Keys(r.suites)) {
		for _, t := range r.suites[folder] {
			if !t.Passed {
				fmt.Fprintf(r.out, "incomplete result: %v failed without a mutation; repair that first\n", t)
			}
		}
	}
	if r.cutShort > 0 {
		fmt.Fprintf(r.out, "incomplete result: the budget left out tests for %d of the survivors; raise BUDGET\n", r.cutShort)
	}
}
