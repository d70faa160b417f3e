package run

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"serf/agent/check"
)

// This file watches the members that were ok for the rest of a run.
//
// To ask each of them before each start would take quadratic time, so only those with a problem in
// the member list are asked. The list cannot decide alone: it lags, and it also shows drained
// services as down. The first of them is always asked: it has had the release longest, and with a
// long check_interval the list lags by minutes. At the end of the run, all of them are asked.

const (
	// watchBackoffs is the time between two looks at the list, in units of caller.backoffMax.
	watchBackoffs = 2
	// gossipDelay is how long the list may still show a service as down after it has passed.
	gossipDelay = 5 * time.Second
)

// watch finds members that fail or go down after the outcome ok. A nil watch does nothing.
type watch struct {
	runner *runner

	looking lane      // has room for one look
	looked  time.Time // start of the last look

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
	return &watch{runner: r, looking: make(lane, 1), healthy: make(map[string]okMember)}
}

// add begins to watch a member. The caller holds runner.mu.
func (w *watch) add(t *target, result Result) {
	if w != nil {
		result.Output, result.Omitted = nil, 0
		w.healthy[t.name], w.first = okMember{t, result, time.Now()}, cmp.Or(w.first, t.name)
	}
}

// start looks at the list regularly. end stops that, and asks all members for the last time. It
// returns an error if all of them seem to be ok, but the run has ended before they were asked.
func (w *watch) start() (end func() error) {
	if w == nil {
		return func() error { return nil }
	}
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		for pause(w.runner.following, watchBackoffs*w.runner.caller.backoffMax, done) {
			w.look()
		}
	})
	return func() error {
		close(done)
		wg.Wait()
		if w.examineAll(true); w.runner.following.Err() != nil && len(w.healthy) == len(w.runner.targets) {
			return errors.New("interrupted before the members had confirmed that they are still healthy")
		}
		return nil
	}
}

// look examines the members that have a problem in the list. Concurrent calls share one look.
func (w *watch) look() {
	if w == nil {
		return
	}
	called := time.Now()
	if !w.looking.enter(w.runner.following) {
		return
	}
	defer w.looking.leave()
	if !w.looked.After(called) {
		w.looked = time.Now()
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
		if listed := list[m.name]; isLast || m.name == first || listed.Status != "alive" || len(servicesDown(listed.Tags, r.Service)) > 0 {
			wg.Go(func() {
				if state := w.examine(r.following, m, listed); r.following.Err() == nil && (state.State != OK || isLast && state.Detail != "") {
					w.relapse(m, state)
				}
			})
		}
	}
	wg.Wait()
}

// examine returns the current state of m, which the list describes as listed. The result means
// nothing if ctx has ended.
func (w *watch) examine(ctx context.Context, m okMember, listed Member) *reply {
	down := servicesDown(listed.Tags, w.runner.Service)
	switch lag := gossipDelay - time.Since(m.since); {
	case ctx.Err() != nil:
		return nil
	case listed.Status != "alive":
		return refusal(Unhealthy, "%s", describeStatus(listed.Status))
	case m.version >= drainVersion:
		return w.ask(ctx, m)
	case len(down) == 0:
		return &reply{State: OK}
	case lag > 0:
		pause(ctx, min(lag, w.runner.caller.backoffMax), nil)
		return w.examine(ctx, m, w.runner.list()[m.name])
	}
	return refusal(Unhealthy, "%s is down", down[0])
}

// describeStatus describes a member that is not alive. status is empty if it is not in the list.
func describeStatus(status string) string {
	return cmp.Or(goneDetail(status), "member is "+cmp.Or(status, "not known"))
}

// ask asks m for the state of its checks. While one is about to go down, it waits for the decision.
func (w *watch) ask(ctx context.Context, m okMember) *reply {
	q := m.newRequest(stepHealth)
	q.Challenge = m.start.Challenge
	began := time.Now()
	for deadline := began.Add(max(contactTimeout, w.runner.WaitHealthy)); ; pause(ctx, w.runner.caller.backoffMax, nil) {
		q.Age, q.PassAgeMax = time.Since(m.since), time.Since(began)+check.DefaultInterval
		switch answer := w.runner.caller.call(ctx, q, contactTimeout, w.runner.caller.others); {
		case answer.reply == nil && answer.last.Gone:
			return refusal(Unhealthy, "%s", answer.last.Error)
		case answer.reply == nil:
			return m.withoutReply(contactTimeout, answer.last)
		case answer.State == OK || answer.State == Unknown:
			return answer.reply
		case answer.State != stateChecking || !time.Now().Before(deadline):
			return refusal(Unhealthy, "%s", answer.Detail)
		}
	}
}

// relapse reports the state of m. Unless that is ok, it stops the run.
func (w *watch) relapse(m okMember, state *reply) {
	r := w.runner
	if state.State != OK {
		if !r.KeepGoing {
			r.halt()
		}
		r.mu.Lock()
		delete(w.healthy, m.name)
		r.mu.Unlock()
	}
	m.result.Outcome, m.result.Detail = state.State, "was ok, but then: "+state.Detail
	r.tell(func(f Follower) { f.Relapsed(m.result) })
}
