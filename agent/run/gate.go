package run

import (
	"cmp"
	"slices"
	"strconv"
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

	mu     sync.Mutex
	list   map[string]Member
	listed time.Time
}

// await returns the outcome of a member whose script has the given result.
func (g *gate) await(t *target, result *reply) *reply {
	r := g.runner
	if result.State != OK || r.Drain == 0 || r.WaitHealthy > 0 || g.waiting.Load() == 0 || r.starting.Err() != nil {
		return result
	}
	began := time.Now()
	for backoff := backoffMin; ; backoff = min(2*backoff, r.caller.backoffMax) {
		switch problem := g.problem(t); {
		case problem == "" || r.preparing.Err() != nil:
			return result
		case time.Since(began) >= returnTimeout:
			result.State, result.Detail = Unhealthy, "not back after "+runlink.FormatDuration(returnTimeout)+": "+problem
			return result
		case time.Since(began) >= gossipDelay:
			r.noteProgress(t, "waiting for its services: "+problem)
		}
		pause(r.preparing, backoff, nil)
	}
}

// problem returns why a member is not back, or "". After a short drain, only the member may know
// that it is down. The list then shows when other members see it again.
func (g *gate) problem(t *target) string {
	r := g.runner
	if t.version >= serviceVersion {
		q := t.newRequest(stepHealth)
		q.Challenge = t.start.Challenge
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
	if service := serviceOut(m.Tags, r.Service); service != "" {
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

// describeOut returns reply.Down of this member.
func (s *Server) describeOut(service string) string {
	name := serviceOut(s.agent.View().Local.Tags, service)
	if name == "" {
		return ""
	}
	if checks := s.checksOf(name); slices.ContainsFunc(checks, isFailing) {
		return describeCheck(checks[0])
	}
	return name + " is down"
}
