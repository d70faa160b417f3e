//go:build real

package soak

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"serf/agent/rpc"
)

const (
	sampleInterval = 2 * time.Second
	// warmUpMax is the time in which agents allocate their buffers. Short tests use a quarter of
	// their duration.
	warmUpMax = 5 * time.Minute
	// samplesMin is the number of samples after the warm-up that a line needs.
	samplesMin = 10
	// rememberedMax is the number of events that a snapshot remembers, so that none runs twice.
	rememberedMax = 28 << 10
)

// metrics are the sampled values. tolerance is the largest accepted rise of the fitted line, and
// each remembered event adds perEvent to it.
var metrics = []struct {
	name                string
	unit                string
	tolerance, perEvent float64
}{
	{"resident memory", "KiB", 4096, 0},
	{"goroutines", "", 8, 0},
	{"open files", "", 8, 0},
	{"disk", "KiB", 256, 80.0 / 1024},
}

type sample struct {
	at     time.Time
	values [4]float64 // in the order of metrics
}

// takeSamples measures the permanent agents until ctx ends.
func (c *cluster) takeSamples(ctx context.Context) {
	for sleepContext(ctx, sampleInterval) {
		for i, a := range c.agents[:permanentCount] {
			s, err := a.measure(ctx)
			c.record("sample", ignoreEnd(ctx, err))
			if err == nil {
				c.mu.Lock()
				c.samples[i] = append(c.samples[i], s)
				c.mu.Unlock()
			}
		}
	}
}

func (a *agent) measure(ctx context.Context) (s sample, err error) {
	s.at = time.Now()
	resident, err := a.MemoryKiB("VmRSS")
	if err != nil {
		return s, err
	}
	err = a.withClient(ctx, func(client *rpc.Client) error {
		stats, err := client.Stats(ctx)
		if err != nil {
			return err
		}
		s.values[1], err = strconv.ParseFloat(stats["runtime"]["goroutines"], 64)
		return err
	})
	if err != nil {
		return s, err
	}
	openFiles, err := a.OpenFiles()
	if err != nil {
		return s, err
	}
	s.values[0], s.values[2] = float64(resident), float64(openFiles)
	s.values[3], err = diskUse(a.dir)
	return s, err
}

// diskUse returns the size of all files in dir in KiB.
func diskUse(dir string) (kib float64, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		info, err := os.Stat(filepath.Join(dir, e.Name()))
		if os.IsNotExist(err) {
			continue // renamed since ReadDir
		}
		if err != nil {
			return 0, err
		}
		kib += float64(info.Size()) / 1024
	}
	return kib, err
}

// line is the line fitted to the samples of one metric, and their range.
type line struct {
	first, last, min, max float64
	perHour, rise         float64
}

// fit fits a line to the samples of a metric after the warm-up, by least squares. It returns false
// if there are too few.
func fit(samples []sample, metric int) (l line, ok bool) {
	if len(samples) == 0 {
		return l, false
	}
	begin, end := samples[0].at, samples[len(samples)-1].at
	begin = begin.Add(min(warmUpMax, end.Sub(begin)/4))
	var n, sx, sy, sxx, sxy float64
	for _, s := range samples {
		if s.at.Before(begin) {
			continue
		}
		x, y := s.at.Sub(begin).Hours(), s.values[metric]
		if n == 0 {
			l.first, l.min = y, y
		}
		l.last, l.min, l.max = y, min(l.min, y), max(l.max, y)
		n, sx, sy, sxx, sxy = n+1, sx+x, sy+y, sxx+x*x, sxy+x*y
	}
	d := n*sxx - sx*sx
	if n < samplesMin || d <= 0 {
		return l, false
	}
	l.perHour = (n*sxy - sx*sy) / d
	l.rise = l.perHour * end.Sub(begin).Hours()
	return l, true
}
