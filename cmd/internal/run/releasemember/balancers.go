package releasemember

import (
	"context"
	"slices"
	"sync"
	"time"

	"serf/agent"
	"serf/agent/shared/servicetag"
	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/wire"
	"serf/eventbus"
)

// This file carries the questions of a server to the load balancers with the tag lists_NAME.

// readinessInterval is the time between two questions of a dry run, in which all servers ask.
const readinessInterval = time.Second

// knownBalancers holds the members that confirm the drains of a service. A member that has left or
// failed counts: its program still runs.
type knownBalancers struct {
	tagged   []string // sorted
	departed []string // those of tagged that have left or failed
	former   []string // pruned, reaped or no longer tagged; oldest first
}

func (k *knownBalancers) observe(view *agent.View, service string) {
	before := slices.Concat(k.former, k.tagged)
	k.tagged, k.departed = nil, nil
	for _, m := range view.Members {
		if servicetag.Tags(m.Tags).ListFile(service) == "" {
			continue
		}
		k.tagged = append(k.tagged, m.Name)
		if m.Status != eventbus.StatusAlive && len(k.departed) < wire.BalancersMax {
			k.departed = append(k.departed, m.Name)
		}
	}
	k.former = slices.DeleteFunc(before, func(name string) bool { return slices.Contains(k.tagged, name) })
	k.former = k.former[max(0, len(k.former)-wire.BalancersMax):]
}

// with returns the sorted load balancers, including those that a command has named. An agent does
// not learn of members that departed before it started.
func (k *knownBalancers) with(named []string) []string {
	names := slices.Clone(k.tagged)
	for _, name := range named[:min(len(named), wire.BalancersMax)] {
		// The command may have got the name before the prune.
		if !slices.Contains(k.former, name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// setBalancers passes the load balancers for in, which may be nil, to the machine.
func (i *installer) setBalancers(in *install) {
	var named []string
	if in != nil {
		named = in.balancers
	}
	i.machine.SetBalancers(i.balancers.with(named))
}

// currentBalancers is like knownBalancers.with. The caller does not hold i.mu.
func (i *installer) currentBalancers(named []string) (names []string) {
	i.step(func(time.Time) { names = i.balancers.with(named) })
	return names
}

// departedBalancers returns the value for wire.Reply.Balancers.
func (i *installer) departedBalancers() []string {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.balancers.departed
}

// askBalancer sends a question about the drain of this server. It returns the refusal, or the zero
// value.
func (i *installer) askBalancer(name string, q *release.DrainQuestion) release.Result {
	return i.caller.AskBalancer(context.Background(), name, i.service, wire.DrainQuestion{DrainQuestion: *q, Server: i.releases.server.agent.Name()})
}

// unreadyBalancer waits for the load balancers as an install would before its turn. It returns the
// result for the first that cannot confirm a drain, or the zero value.
func (i *installer) unreadyBalancer(plan release.Plan, named []string) release.Result {
	member, deadline := i.releases.server.agent, time.Now().Add(release.ReadinessTimeout)
	names := i.currentBalancers(named)
	refusals := make([]release.Result, len(names))
	// The operator may prune a load balancer during the wait.
	counts := func(name string) bool { return slices.Contains(i.currentBalancers(named), name) }
	var wg sync.WaitGroup
	for n, name := range names {
		wg.Go(func() {
			for counts(name) {
				refusals[n] = i.askBalancer(name, plan.DrainQuestion(false))
				if refusals[n].Outcome == "" || !time.Now().Before(deadline) || !wire.Pause(context.Background(), readinessInterval, member.Done()) {
					return
				}
			}
		})
	}
	wg.Wait()
	for n, refusal := range refusals {
		if refusal.Outcome != "" && counts(names[n]) {
			return release.UnconfirmedBy(names[n], refusal)
		}
	}
	return release.Result{}
}
