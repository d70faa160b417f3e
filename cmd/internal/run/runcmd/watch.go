package runcmd

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/run/caller"
	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/wire"
)

// A release passes its checks on web1, and crashes there while web2 installs it. The run must stop,
// and must not exit with 0. So this file watches the members that were ok for the rest of a run.
//
// To ask each member before each start would take quadratic time. So the watch asks:
//
//   - members with a problem in the member list. The list cannot decide alone: it lags, and it also
//     shows drained services as down.
//   - the first member that was ok, which has had the release longest. With a long check_interval,
//     the list would show its crash only after the release had reached all servers.
//   - all members, at the end of the run.

const (
	// watchBackoffs is the time between two examinations, in units of Caller.BackoffMax.
	watchBackoffs = 2
	// gossipDelay is how long the list may still show a service as down after it has passed.
	gossipDelay = 5 * time.Second
	// passAgeMax is how long before a question about health a pass may have begun. With the default
	// check_interval, a healthy member can reply without another attempt.
	passAgeMax = check.DefaultInterval
)

// watch finds members that fail or go down after the outcome ok. A nil watch does nothing.
type watch struct {
	runner *runner

	examining  caller.Semaphore // has room for one call of examineList
	examinedAt time.Time        // start of the last examination

	healthy map[string]okMember // by name; guarded by runner.mu
	first   string              // the first that was added; guarded by runner.mu
}

// okMember is a member whose outcome is ok so far.
type okMember struct {
	*target
	result Result
	since  time.Time
}

func newWatch(r *runner) *watch {
	return &watch{runner: r, examining: make(caller.Semaphore, 1), healthy: make(map[string]okMember)}
}

// add begins to watch a member. The caller holds runner.mu.
func (w *watch) add(t *target, result Result) {
	if w != nil {
		result.Output, result.Omitted = nil, 0
		w.healthy[t.name] = okMember{t, result, time.Now()}
		w.first = cmp.Or(w.first, t.name)
	}
}

// start examines the list regularly. end stops that, and asks all members for the last time. It
// returns an error if all of them seem to be ok, but the run has ended before they were asked.
func (w *watch) start() (end func() error) {
	if w == nil {
		return func() error { return nil }
	}
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		for wire.Pause(w.runner.following, watchBackoffs*w.runner.caller.BackoffMax, done) {
			w.examineList()
		}
	})
	return func() error {
		close(done)
		wg.Wait()
		w.examineAll(true)
		allSeemOK := len(w.healthy) == len(w.runner.targets)
		if allSeemOK && w.runner.following.Err() != nil {
			return errors.New("interrupted before the members confirmed that they are still healthy")
		}
		return nil
	}
}

// examineList examines the members that have a problem in the list. Concurrent calls share one
// examination.
func (w *watch) examineList() {
	if w == nil {
		return
	}
	called := time.Now()
	entered := w.examining.Enter(w.runner.following)
	if !entered {
		return
	}
	defer w.examining.Leave()
	if !w.examinedAt.After(called) {
		w.examinedAt = time.Now()
		w.examineAll(false)
	}
}

// examineAll reports the members that are no longer ok.
func (w *watch) examineAll(isLast bool) {
	r := w.runner
	r.mu.Lock()
	members, first := slices.Collect(maps.Values(w.healthy)), w.first
	r.mu.Unlock()
	if len(members) == 0 {
		return
	}
	list := r.list()
	var wg sync.WaitGroup
	for _, m := range members {
		listed := list[m.name]
		hasProblem := listed.Status != "alive" || len(wire.ServicesDown(listed.Tags, r.Service)) > 0
		if !isLast && !hasProblem && m.name != first {
			continue
		}
		wg.Go(func() {
			state := w.examine(r.following, m, listed)
			if state == nil {
				return
			}
			// A member relapses only once, so a mere warning waits for the end of the run.
			hasWarning := isLast && state.Detail != ""
			if state.State != wire.OK || hasWarning {
				w.relapse(m, state)
			}
		})
	}
	wg.Wait()
}

// examine returns the current state of m, which the list describes as listed. It returns nil if
// ctx ends before there is a sign of a problem.
func (w *watch) examine(ctx context.Context, m okMember, listed wire.Member) *wire.Reply {
	switch {
	case ctx.Err() != nil:
		return nil
	case listed.Status != "alive":
		return wire.Absent(wire.Unhealthy, listed.Status)
	}
	return w.ask(ctx, m)
}

// ask asks m for the state of its checks. It waits while a check is about to go down, or has no
// recent pass. It returns nil if ctx ends before there is a sign of a problem.
func (w *watch) ask(ctx context.Context, m okMember) *wire.Reply {
	c := w.runner.caller
	q := m.newRequest(wire.StepHealth)
	q.Challenge = m.start.Challenge
	began := time.Now()
	var ifInterrupted *wire.Reply
	for {
		// The limit grows with the wait. Otherwise a check that takes 4 s would never be recent.
		q.PassAgeMax = passAgeMax + time.Since(began)
		q.Age = time.Since(m.since)
		answer := c.Call(ctx, q, wire.ContactTimeout, c.Others)
		waited := time.Since(began)
		switch {
		case ctx.Err() != nil:
			return ifInterrupted
		case answer.Reply == nil && answer.Last.Gone:
			return answer.Last.AsReply(wire.Unhealthy)
		case answer.Reply == nil:
			return m.withoutReply(wire.ContactTimeout, answer.Last)
		case answer.State == wire.OK || answer.State == wire.Unknown:
			return answer.Reply
		case answer.State != wire.StateChecking || waited >= w.decisionTimeout(answer.Reply):
			return wire.Refusal(wire.Unhealthy, "%s", answer.Detail).Because(answer.Cause.Cause)
		case !answer.Stale || waited > passAgeMax:
			// An attempt has failed or seems to hang. Ctrl-C must not leave this member ok.
			ifInterrupted = wire.Refusal(wire.Unknown, "%sits checks had a result: %s", wire.DetailEndedBefore, answer.Detail)
			ifInterrupted.Because(wire.Cause{Unconfirmed: true, CheckPaused: answer.Cause.CheckPaused})
		}
		wire.Pause(ctx, c.BackoffMax, nil)
	}
}

// decisionTimeout returns how long a member may keep giving a reply in the state checking.
func (w *watch) decisionTimeout(checking *wire.Reply) time.Duration {
	if checking.Stale {
		// A healthy check may take almost as long as WaitHealthy. The attempt in progress may have
		// begun too early to count, so there must be time for two attempts.
		return max(wire.ContactTimeout, 2*w.runner.WaitHealthy)
	}
	return wire.ContactTimeout
}

// relapse reports the state of m. Unless that is ok, it stops the run.
func (w *watch) relapse(m okMember, state *wire.Reply) {
	r := w.runner
	// After an interruption, the member stays in w.healthy, so that Run returns an error.
	if state.State != wire.OK && r.following.Err() == nil {
		if !r.KeepGoing {
			r.halt()
		}
		r.mu.Lock()
		delete(w.healthy, m.name)
		r.mu.Unlock()
	}
	m.result.Outcome, m.result.Detail = state.State, release.DetailRelapse+state.Detail
	m.result.Cause = state.Cause.Cause
	m.result.Cause.BrokeLate = true
	r.mu.Lock()
	defer r.mu.Unlock()
	r.Observer.Relapsed(m.result)
}
