//go:build real

package conform

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"serf/sim/real/process"
)

// This file decides when a check starts, so that the checks do not overload the machine themselves.

const (
	// activeMax is the number of checks that compete for the processors. With more, agents on a
	// busy machine miss the stream timeout of the local profile.
	activeMax = 24
	// activeFor is the time after which a check only waits, and no longer counts as active.
	activeFor = 5 * time.Second
	// runningMax also counts the checks that only wait, so that their waits overlap.
	runningMax = 72
	// runningInStall replaces runningMax for calmAfter after each stall. On a slow machine, even
	// checks that only wait need more processor time than there is.
	runningInStall = 8
	calmAfter      = 2 * sampleInterval
	// activeInCalm is the number of active checks below which a repetition may start.
	activeInCalm = 4
	// rampStep is the time after a stall in which one more check may become active. Otherwise
	// activeMax checks would start together, and cause the next stall.
	rampStep = 250 * time.Millisecond
)

// turns counts the checks that have started. It is safe for concurrent use.
type turns struct {
	next            sync.Mutex // held by the check that starts next
	active, running atomic.Int32
	lastStall       atomic.Pointer[time.Time]
}

var allTurns turns

func (s *turns) noteStall() { s.lastStall.Store(new(time.Now())) }

// sinceStall returns the time since any check has had a stall.
func (s *turns) sinceStall() time.Duration {
	if last := s.lastStall.Load(); last != nil {
		return time.Since(*last)
	}
	return math.MaxInt64
}

// hasRoom reports whether another check may start.
func (s *turns) hasRoom() bool {
	calm := s.sinceStall()
	if calm < calmAfter {
		return s.running.Load() < runningInStall
	}
	return s.active.Load() < int32(min(activeMax, calm/rampStep))
}

// await waits until a check may start. The check must call done when it ends.
func (s *turns) await() (done func()) {
	s.next.Lock()
	defer s.next.Unlock()
	for pace := time.Tick(pollInterval / 5); !s.hasRoom(); {
		<-pace
	}
	s.active.Add(1)
	s.running.Add(1)
	release := sync.OnceFunc(func() { s.active.Add(-1) })
	timer := time.AfterFunc(activeFor, release)
	return func() {
		timer.Stop()
		release()
		s.running.Add(-1)
	}
}

// awaitCalm waits until few checks are active, and the stalls have ended. The checks
// themselves are much of the load that has caused a failure, and would cause it again. Other
// programs can cause stalls for good, so the wait has a limit.
func (s *turns) awaitCalm() {
	process.Poll(3*time.Minute, 5*pollInterval, func() bool {
		return s.active.Load() < activeInCalm && s.sinceStall() >= calmAfter
	})
}
