package run

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"serf/agent/internal/diag"
	"serf/agent/internal/runlink"
)

// gate keeps a run with batches from draining a member while the one before it is still down. With
// Command.WaitHealthy, the outcome of that member already says so.
type gate struct {
	runner  *runner
	waiting atomic.Int64 // members for which the batch has no room yet
	excused atomic.Bool  // a service was not awaited, so the last members must show that the release works

	mu     sync.Mutex
	list   map[string]Member
	listed time.Time
}

// takeTurn runs the script of a member, and returns its outcome when the next one may be drained.
// Without Command.Service, that depends on the services that were up before the drain. If none was,
// it depends on all of them.
func (g *gate) takeTurn(t *target) *reply {
	r := g.runner
	if r.Drain == 0 || r.WaitHealthy > 0 || r.Batch == 0 || r.Batch >= len(r.targets) {
		return t.takeTurn()
	}
	var before map[string]string
	if r.Service == "" && r.List != nil {
		before = g.recentList()[t.name].Tags
	}
	awaited, result := servicesUp(before), t.takeTurn()
	isLast := g.waiting.Load() == 0
	if result.State != OK || r.starting.Err() != nil || isLast && (!g.excused.Load() || len(awaited) == 0) {
		return result
	}
	if name := serviceOut(before, ""); name != "" && len(awaited) > 0 {
		g.excused.Store(true)
		result.Detail = name + " was already down, and was not awaited"
	}
	return g.await(t, result, awaited)
}

// await returns the outcome of a member whose script has succeeded with the given result.
func (g *gate) await(t *target, result *reply, awaited []string) *reply {
	r := g.runner
	began, seen := time.Now(), ""
	for backoff := backoffMin; ; backoff = min(2*backoff, r.caller.backoffMax) {
		problem := g.problem(t, awaited)
		switch {
		case problem == "":
			return result
		case r.preparing.Err() != nil: // that may also be the cause of this problem
			result.State, result.Detail = Unknown, "the run ended before it was back: "+cmp.Or(seen, problem)
			return result
		case time.Since(began) >= returnTimeout:
			result.State, result.Detail = Unhealthy, "not back after "+runlink.FormatDuration(returnTimeout)+": "+problem
			return result
		case time.Since(began) >= gossipDelay:
			r.noteProgress(t, "waiting for its services: "+problem)
		}
		seen = problem
		pause(r.preparing, backoff, nil)
	}
}

// problem returns why a member is not back, or "". After a short drain, only the member may know
// that it is down. The list then shows when other members see it again.
func (g *gate) problem(t *target, awaited []string) string {
	r := g.runner
	if t.version >= serviceVersion {
		q := t.newRequest(stepHealth)
		q.Challenge, q.Awaited = t.start.Challenge, awaited
		switch answer := r.caller.call(r.preparing, q, attemptTimeout, r.caller.others); {
		case answer.reply == nil:
			return cmp.Or(answer.last.Error, "no contact")
		case answer.Down != "":
			return answer.Down
		}
	}
	if r.List == nil {
		return ""
	}
	m := g.recentList()[t.name]
	if m.Status != "alive" {
		return describeStatus(m.Status)
	}
	if service := serviceOut(onlyAwaited(m.Tags, awaited), r.Service); service != "" {
		return service + " is down"
	}
	return ""
}

// recentList returns the member list. The members of a batch share it, because it can be long.
func (g *gate) recentList() map[string]Member {
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Since(g.listed) >= g.runner.caller.backoffMax/4 {
		g.list, g.listed = g.runner.list(), time.Now()
	}
	return g.list
}

// serviceOut returns the first of servicesDown that is not in maintenance, or "". It ignores a tag
// such as down_reason, which has no port and so never comes back.
func serviceOut(tags map[string]string, service string) string {
	for _, name := range servicesDown(tags, service) {
		_, err := strconv.ParseUint(tags[diag.DownPrefix+name], 10, 16)
		if _, inMaintenance := tags[diag.DrainPrefix+name]; err == nil && !inMaintenance {
			return name
		}
	}
	return ""
}

// servicesUp returns the sorted services that tags announce as up.
func servicesUp(tags map[string]string) (names []string) {
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		if name, ok := strings.CutPrefix(key, upPrefix); ok {
			names = append(names, name)
		}
	}
	return names
}

// onlyAwaited returns tags without those that announce other services as down. If awaited is empty,
// it omits nothing.
func onlyAwaited(tags map[string]string, awaited []string) map[string]string {
	tags = maps.Clone(tags)
	maps.DeleteFunc(tags, func(key, _ string) bool {
		name, isDown := strings.CutPrefix(key, diag.DownPrefix)
		return isDown && len(awaited) > 0 && !slices.Contains(awaited, name)
	})
	return tags
}

// describeOut returns reply.Down of this member.
func (s *Server) describeOut(service string, awaited []string) string {
	name := serviceOut(onlyAwaited(s.agent.View().Local.Tags, awaited), service)
	if name == "" {
		return ""
	}
	if checks := s.checksOf(name); slices.ContainsFunc(checks, isFailing) {
		return describeCheck(checks[0])
	}
	return name + " is down"
}
