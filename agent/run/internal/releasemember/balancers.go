package releasemember

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"serf/agent"
	"serf/agent/internal/release"
	"serf/agent/internal/servicetag"
	"serf/agent/run/internal/wire"
	"serf/eventbus"
)

// This file carries the questions of a server to the load balancers with the tag lists_NAME.

const (
	// readinessInterval is the time between two questions of a dry run, in which all servers ask.
	readinessInterval = time.Second
	// causeBytesMax limits the reply of a load balancer, which ends in a result.
	causeBytesMax = 512

	olderBalancer = "it has an older agent; upgrade it, or delete its tag"
)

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

// askBalancer sends a question about the drain of this server.
func (i *installer) askBalancer(name string, q *release.DrainQuestion) release.Reply {
	request := wire.NewQuestion(i.service, release.Question{Server: name})
	request.Drain = &wire.DrainQuestion{DrainQuestion: *q, Server: i.releases.server.agent.Name()}
	r := i.caller.Call(context.Background(), request, wire.QuestionTimeout, i.caller.Others)
	silent := func(why string) string {
		return wire.DetailSilentBalancer + " (" + why + "); start it, or prune the member if it is gone for good"
	}
	var cause string
	switch {
	case r.Reply == nil && r.Last.Closed && !r.Last.Gone:
		// HashiCorp Serf closes the stream, and so does an agent that has too many.
		cause = "it closes the connection, as an older agent does; upgrade it, or delete its tag"
	case r.Reply == nil && r.Last.Error == wire.DetailNotKnown:
		cause = silent("member has left or failed")
	case r.Reply == nil:
		cause = silent(r.Last.Error)
	case r.State == wire.Unreachable:
		cause = silent(r.Detail)
	case r.Drain == nil:
		cause = olderBalancer
	case r.Drain.Cause == "":
		return release.Reply{}
	default:
		cause = r.Drain.Cause
	}
	cause = strings.ToValidUTF8(cause[:min(len(cause), causeBytesMax)], "")
	return release.Reply{Refusal: release.Result{Outcome: release.Skipped, Detail: cause}}
}

// unreadyBalancer waits for the load balancers as an install would before its turn. It returns the
// detail for the first that cannot confirm a drain, or "".
func (i *installer) unreadyBalancer(plan release.Plan, named []string) string {
	member, deadline := i.releases.server.agent, time.Now().Add(release.ReadinessTimeout)
	names := i.currentBalancers(named)
	causes := make([]string, len(names))
	// The operator may prune a load balancer during the wait.
	counts := func(name string) bool { return slices.Contains(i.currentBalancers(named), name) }
	var wg sync.WaitGroup
	for n, name := range names {
		wg.Go(func() {
			for counts(name) {
				causes[n] = i.askBalancer(name, plan.DrainQuestion(false)).Refusal.Detail
				if causes[n] == "" || !time.Now().Before(deadline) || !wire.Pause(context.Background(), readinessInterval, member.Done()) {
					return
				}
			}
		})
	}
	wg.Wait()
	for n, cause := range causes {
		if cause != "" && counts(names[n]) {
			return release.DescribeBalancer(names[n], cause)
		}
	}
	return ""
}
