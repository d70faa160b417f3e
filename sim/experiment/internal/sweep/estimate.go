package sweep

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"serf/sim/experiment/internal/report"
)

// This file computes the figures of one combination, and their intervals, from all its seeds.

// figure returns f, which must be from s.order, for all seeds that measured it. With a single seed,
// it returns f itself.
func (s *summary) figure(f report.Figure) report.Figure {
	all, seedsMin := s.estimate(f)
	if s.lacksSeeds(f, seedsMin) {
		return report.WithoutInterval(all)
	}
	return all
}

func (s *summary) lacksSeeds(f report.Figure, seedsMin int) bool {
	return len(s.figures[f.Name].Values) < seedsMin
}

// intervalNotes returns a note for each interval that is omitted for lack of seeds.
func (s *summary) intervalNotes() (notes []string) {
	const format = "The figure %q needs %d seeds for an interval."
	for _, f := range s.order {
		if all, seedsMin := s.estimate(f); all.Bounded() && s.lacksSeeds(f, seedsMin) {
			notes = append(notes, fmt.Sprintf(format, f.Label(), seedsMin))
		}
	}
	return notes
}

// samplesPerSeed returns the mean of the figure that is a Count, or 0 if there is none.
func (s *summary) samplesPerSeed() int {
	for _, f := range s.order {
		if s.pooled[f.Key].As == Count && f.Measured() {
			return int(math.Round(s.figures[f.Name].Mean()))
		}
	}
	return 0
}

// estimate returns f for all seeds that measured it, and how many seeds its interval needs.
func (s *summary) estimate(f report.Figure) (all report.Figure, seedsMin int) {
	seedsMin = s.scenario.SeedsForInterval(s.point, f.Key, s.samplesPerSeed())
	seeds, how := s.figures[f.Name], s.pooled[f.Key]
	samples := s.samples(how.Of)
	// The default is the mean of the seeds.
	all = seeds.Figure(f.Name, f.Unit)
	switch n := float64(len(seeds.Values)); {
	case how.As == NineInTen && samples != nil && s.seeds > 1:
		// This precedes the next case, because all seeds together can have enough samples for a
		// percentile although only one has enough by itself.
		all = withSpread(samples.NineInTen(f.Name, f.Unit), seeds.Values)
		// The spread of two seeds gives an interval that is many times too wide.
		if low, high, ok := samples.NineInTenBounds(); ok && s.hasIndependent(how.Of) && low < high {
			all.Low, all.High = low, high
			seedsMin = 0 // these bounds hold for any distribution
		}
	case n < 2 && f.Measured():
		// f is the only measurement, so it keeps its own interval.
		return f, seedsMin
	case how.As == Count:
		// The label changes, to differ from that of the sum in totals.
		f.Text = f.Label() + ", per seed"
		all.Of = s.allCases(f) / max(n, 1)
	case how.As == Mean && samples != nil && samples.hasAllValues():
		// Each sample has the same weight, even if its seed has fewer samples than others.
		all = samples.Figure(f.Name, f.Unit)
		if seedsMin > 0 {
			// With periodic gossip, the key rotations of one run resemble each other.
			all = withSpread(all, seeds.Values)
		}
	case all.Value == 0 && !all.Bounded() && f.Bounded():
		// No seed has seen a rare event. That does not prove a rate of 0, but its upper bound falls
		// with the time that was observed.
		all.High = f.High / n
	}
	return all.As(f.Key, f.Text).Expect(f.Expected, f.Source), seedsMin
}

// hasIndependent reports whether a distribution has all its samples, and whether they are
// independent. That holds for those whose mean is pooled, but not for the responses to one query.
func (s *summary) hasIndependent(key string) bool {
	isMeanPooled := slices.Contains(slices.Collect(maps.Values(s.pooled)), Pooling{Mean, key})
	return s.samples(key).hasAllValues() && isMeanPooled
}

// withSpread gives a mean or percentile of all samples an interval, from the distances to those
// of single seeds. This needs two seeds with enough samples of their own.
func withSpread(f report.Figure, seeds []float64) report.Figure {
	if n := len(seeds); n > 1 {
		var squares float64
		for _, v := range seeds {
			squares += float64((v - f.Value) * (v - f.Value))
		}
		half := report.Student(n-1) * math.Sqrt(squares/float64(n*(n-1)))
		f.Low, f.High = max(0, f.Value-half), f.Value+half
	}
	return f
}

// totals returns a further figure for each number of samples: its sum over several seeds.
func (s *summary) totals() (list []report.Figure) {
	for _, f := range s.order {
		if seeds := s.figures[f.Name]; s.pooled[f.Key].As == Count && len(seeds.Values) > 1 {
			sum := math.Round(seeds.Mean() * float64(len(seeds.Values)))
			list = append(list, report.Figure{
				Key: f.Key + "_total", Name: f.Name + ", in all seeds",
				Text: f.Label() + ", across all seeds", Value: sum, Of: s.allCases(f),
			})
		}
	}
	return list
}

// allCases returns the sum of f.Of over the seeds, or 0 if one lacks it. In a resumed sweep whose
// stored results lack that field, the sum of the other seeds would give "20 of 10".
func (s *summary) allCases(f report.Figure) (sum float64) {
	for _, of := range s.cases[f.Name] {
		if of == 0 {
			return 0
		}
		sum += of
	}
	return sum
}

// samples returns the values of the distribution with a key, or nil if there is none. s.first must
// not be nil.
func (s *summary) samples(key string) *pool {
	for _, d := range s.first.Distributions {
		if key != "" && d.Key == key {
			return s.distributions[d.Name]
		}
	}
	return nil
}
