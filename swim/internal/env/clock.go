package env

import "time"

// ClockBase converts times to nanoseconds since a start time.
type ClockBase struct {
	unix  int64 // start in Unix nanoseconds
	wall  bool  // start has no monotonic clock reading
	start time.Time
}

// NewClockBase returns a ClockBase that starts at start.
func NewClockBase(start time.Time) ClockBase {
	return ClockBase{start.UnixNano(), start == start.Round(0), start}
}

// Since returns the time since the start, like now.Sub. For the times of a simulation, which have
// no monotonic clock reading, it is ten times as fast.
func (e *ClockBase) Since(now time.Time) int64 {
	if e.wall {
		return now.UnixNano() - e.unix
	}
	return int64(now.Sub(e.start))
}

// Suspended returns by how much the wall clock has advanced more than the monotonic clock since the
// start, because the host was suspended or its clock was set. It is 0 without a monotonic clock.
func (e *ClockBase) Suspended(now time.Time) time.Duration {
	if e.wall {
		return 0
	}
	return time.Duration(now.UnixNano()-e.unix) - now.Sub(e.start)
}

// At returns the time t nanoseconds after the start.
func (e *ClockBase) At(t int64) time.Time { return e.start.Add(time.Duration(t)) }
