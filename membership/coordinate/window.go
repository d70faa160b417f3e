package coordinate

import "time"

// adjustment contains the errors of the last estimates in seconds. Unused elements are 0.
type adjustment struct {
	size    int
	next    int
	samples [AdjustmentWindowMax]float64
}

// add replaces the oldest error and returns half the mean: both nodes add their half to an
// estimate.
func (a *adjustment) add(sample float64) float64 {
	a.samples[a.next] = sample
	a.next = (a.next + 1) % a.size
	sum := 0.0
	for _, s := range a.samples[:a.size] {
		sum += s
	}
	return sum / float64(2*a.size)
}

// latency contains the last round-trip times of a peer, the oldest first.
type latency struct {
	samples [3]time.Duration
	len     int
}

// add appends rtt and returns the median, or the larger of two.
//
// One ack that a busy host has delayed must not move the coordinate.
func (l *latency) add(rtt time.Duration) time.Duration {
	if l.len == len(l.samples) {
		copy(l.samples[:], l.samples[1:])
		l.len--
	}
	l.samples[l.len] = rtt
	l.len++
	a, b, c := l.samples[0], l.samples[1], l.samples[2]
	switch l.len {
	case 1:
		return a
	case 2:
		return max(a, b)
	}
	return max(min(a, b), min(max(a, b), c))
}
