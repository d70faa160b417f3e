package runcmd

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"serf/agent/shared/servicetag"
	"serf/cmd/internal/run/caller"
	"serf/cmd/internal/run/runhost"
	"serf/cmd/internal/run/wire"
)

// drainBarrier keeps a run with batches from draining a member while the previous member is still
// down. Otherwise a service that needs 20 s to start would soon be down on all servers. It
// also waits if no drain follows, because a member that stays down must not be reported as ok.
type drainBarrier struct {
	runner *runner

	mu     sync.Mutex
	list   map[string]wire.Member
	listed time.Time
}

// isNeeded reports whether members have to wait for the drains of other members. With
// Command.WaitHealthy, the outcome of a member already shows that its services are back.
func (b *drainBarrier) isNeeded() bool {
	r := b.runner
	return r.Batch > 0 && r.Drain > 0 && r.WaitHealthy == 0
}

// takeTurn runs the script of a member, and returns its outcome when its services are back.
func (b *drainBarrier) takeTurn(t *target) *wire.Reply {
	r := b.runner
	if !b.isNeeded() {
		return t.takeTurn()
	}
	var before map[string]string
	if r.Service == "" && r.List != nil {
		before = b.recentList()[t.name].Tags
	}
	result := t.takeTurn()
	if result.State != wire.OK {
		return result
	}
	awaited, excused := chooseAwaited(before, t.working)
	if excused != "" {
		result.Detail = excused + " was already down, so the run did not wait for it"
	}
	return b.await(t, result, awaited)
}

// chooseAwaited returns the services that must come back after a drain, and the first service that
// need not. An API that has been down for days must not stop the deploy of the web server. listed
// has the tags of the member before its drain, and working is its wire.Reply.Working.
//
// If no service was up, the run is probably a repair. awaited is then empty, which means all.
func chooseAwaited(listed map[string]string, working []string) (awaited []string, excused string) {
	for _, s := range servicetag.Tags(listed).Services() {
		switch {
		case s.IsUp():
			awaited = append(awaited, s.Name)
		case slices.Contains(working, s.Name):
			// Directly after another deploy, the list still shows a working service as drained.
			awaited = append(awaited, s.Name)
		case s.State != servicetag.Drained:
			excused = cmp.Or(excused, s.Name)
		}
	}
	if len(awaited) == 0 {
		return nil, ""
	}
	return awaited, excused
}

// await returns the outcome of a member whose script has succeeded with the given result.
func (b *drainBarrier) await(t *target, result *wire.Reply, awaited []string) *wire.Reply {
	r := b.runner
	began := time.Now()
	var seen *wire.Reply
	for backoff := caller.BackoffMin; ; backoff = min(2*backoff, r.caller.BackoffMax) {
		problem := b.problem(t, awaited)
		switch {
		case problem == nil:
			return result
		case r.preparing.Err() != nil && seen == nil:
			result.State, result.Detail = wire.Unknown, wire.DetailEndedBefore+"the member was back in service"
			return result.Because(wire.Cause{Unconfirmed: true})
		case r.preparing.Err() != nil:
			// After Ctrl-C, the service may come back or stay down. The interruption may itself
			// have caused the latest problem, so the previous problem is reported.
			result.State, result.Detail = wire.Unknown, wire.DetailEndedBefore+"the member was back in service: "+seen.Detail
			result.Cause = seen.Cause
			result.Cause.Unconfirmed = true
			return result
		case time.Since(began) >= wire.ReturnTimeout:
			result.State, result.Detail = wire.Unhealthy, "not back after "+runhost.FormatDuration(wire.ReturnTimeout)+": "+problem.Detail
			return result.Because(problem.Cause.Cause)
		case time.Since(began) >= gossipDelay:
			// A shorter wait is normal while gossip spreads, and is not worth a line of output.
			r.noteProgress(t, "waiting for its services: "+problem.Detail)
		}
		seen = problem
		wire.Pause(r.preparing, backoff, nil)
	}
}

// problem returns why a member is not back, or nil. After a short drain, only the member may know
// that it is down. The list then shows when other members see it again.
func (b *drainBarrier) problem(t *target, awaited []string) *wire.Reply {
	r := b.runner
	q := t.newRequest(wire.StepHealth)
	q.Challenge, q.Awaited = t.start.Challenge, awaited
	switch answer := r.caller.Call(r.preparing, q, caller.AttemptTimeout, r.caller.Others); {
	case answer.Reply == nil:
		return &wire.Reply{Detail: cmp.Or(answer.Last.Error, "no contact"), Cause: answer.Last.Cause}
	case answer.IsRefusal():
		// Another agent may have taken the address. Its reply says nothing about the services.
		return &wire.Reply{Detail: cmp.Or(answer.Detail, "unexpected reply"), Cause: answer.Cause}
	case answer.Down != "":
		return wire.Refusal(wire.Unhealthy, "%s", answer.Down).Because(wire.Cause{CheckPaused: answer.Cause.CheckPaused})
	}
	if r.List == nil {
		return nil
	}
	m := b.recentList()[t.name]
	if m.Status != "alive" {
		return wire.Absent(wire.Unhealthy, m.Status)
	}
	if service := wire.ServiceOut(m.Tags, r.Service, awaited); service != "" {
		return wire.Refusal(wire.Unhealthy, "%s is down", service)
	}
	return nil
}

// recentList returns the member list. The members of a batch share it, because it can be long.
func (b *drainBarrier) recentList() map[string]wire.Member {
	b.mu.Lock()
	defer b.mu.Unlock()
	if time.Since(b.listed) >= b.runner.caller.BackoffMax/4 {
		b.list, b.listed = b.runner.list(), time.Now()
	}
	return b.list
}
