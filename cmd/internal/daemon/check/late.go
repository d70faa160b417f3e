package check

import (
	"context"
	"time"
)

// This file tells a service that is busy from one that hangs, as "serf render" does. Busy servers
// take turns in a release and revert, but those that hang install a fix together.
//
// An attempt that reaches its limit counts as a timeout, but is left to finish. No attempt is added:
// it would wait for the lock of a script, or for a single worker, and so cause the next timeout.

// patience is the longest wait at a service that counts as busy, as in serverlist.Patience.
const patience = 30 * time.Second

// lateAttempt is an attempt that can outlast its time limit.
type lateAttempt struct {
	done chan struct{}
	// These are valid after done is closed.
	result Result
	isLate bool
}

// await reports whether a has ended within its time limit.
func (a *lateAttempt) await(ctx context.Context, timeout time.Duration) bool {
	select {
	case <-a.done:
		return !a.isLate
	case <-time.After(timeout):
	case <-ctx.Done():
	}
	return false
}

// needsPatience reports whether the next attempt of s is left to finish. The caller holds mu.
func (m *Monitor) needsPatience(s *service) bool {
	r, isReleased := m.releases[s.check.name]
	switch {
	case s.last.isLate() && !s.hasWorked:
		return true // the page behind a redirect may hang, and not only be slow
	case s.last.Kind != Slow && !s.last.isLate(), s.status.Up:
		return false
	case s.check.command != "":
		// A program never runs twice, so one that is stuck hides a recovery. Only a release that
		// has not restarted the service yet is worth that.
		return r.Watched && (r.Drained || !r.Deploying)
	}
	return isReleased
}

// lateAttempt returns the attempt that takes the place of an ordinary one, or nil. The caller holds mu.
func (m *Monitor) lateAttempt(ctx context.Context, s *service, attempt func(context.Context) Result) *lateAttempt {
	isProgram := s.check.command != ""
	switch {
	case ctx.Err() != nil:
		return nil // halt has already cleared s.late
	case s.late != nil && isProgram:
		return s.late
	case s.late != nil || !m.needsPatience(s):
		return nil
	}
	a, l, timeout := &lateAttempt{done: make(chan struct{})}, s.patient, m.interval
	if isProgram {
		l = s.busy
	}
	s.late = a
	m.wg.Go(func() {
		defer close(a.done)
		start := time.Now()
		a.result = l.within(ctx, max(timeout, patience), false, attempt)
		a.isLate = time.Since(start) >= timeout
		m.mu.Lock()
		defer m.mu.Unlock()
		if ctx.Err() != nil {
			return
		}
		s.late = nil
		s.noteResponse(a.result)
		s.hangs = time.Since(s.respondedAt) >= patience // a late error serves nobody either
	})
	return a
}

// noteRaw takes the result of each attempt, before resolve.
func (s *service) noteRaw(r Result) {
	s.last = r
	s.noteResponse(r)
}

func (s *service) noteResponse(r Result) {
	if r.Kind == Passed && r.Fault() == nil {
		s.respondedAt, s.hangs = time.Now(), false
	}
}
