package run

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"serf/agent"
	"serf/agent/internal/release"
	"serf/agent/internal/servicetag"
	"serf/eventbus"
)

// This file carries the questions of a server to the load balancers with the tag lists_NAME.

const (
	// readinessInterval is the time between two questions of a dry run, in which all servers ask.
	readinessInterval = time.Second
	// causeBytesMax limits the reply of a load balancer, which ends in a result.
	causeBytesMax = 512
	// balancersMax limits the names of load balancers in a message, and the former ones that a
	// server remembers. One that has left or failed is enough to stop a release.
	balancersMax = 32

	olderBalancer = "it has an older agent; upgrade it, or delete its tag"
)

// drainQuestion is a release.DrainQuestion on the wire.
type drainQuestion struct {
	release.DrainQuestion
	Server string
}

// drainReply tells the reply of a load balancer from the status that an older server would send.
type drainReply struct {
	Cause string // why it does not confirm; may be empty
}

// confirmFunc is the argument of SetLists.
type confirmFunc = func(file, service, member string, isDrained, mayKeep bool) error

// SetLists lets a member with the tag lists_SERVICE=FILE confirm the drains of releases. With
// isDrained, confirm returns nil if the program that reads file has loaded a list of the service
// without member. Otherwise it returns nil unless something would prevent that. With mayKeep, a
// list may keep member as its last server. The error names the cause and its remedy. confirm is
// called concurrently.
func (s *Server) SetLists(confirm confirmFunc) { s.lists.Store(&confirm) }

// confirmDrain replies to a server.
func (s *Server) confirmDrain(service string, q *drainQuestion) *reply {
	r := &reply{State: OK, Drain: new(drainReply)}
	switch file, confirm := servicetag.Tags(s.agent.View().Local.Tags).ListFile(service), s.lists.Load(); {
	case file == "":
		// The operator has deleted the tag, and the server has not heard of that yet.
	case confirm == nil:
		r.Drain.Cause = "its agent takes no reports of serf render; delete its tag"
	default:
		if err := (*confirm)(file, service, q.Server, q.IsDrained, q.MayKeep); err != nil {
			r.Drain.Cause = err.Error()
		}
	}
	return r
}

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
		if m.Status != eventbus.StatusAlive && len(k.departed) < balancersMax {
			k.departed = append(k.departed, m.Name)
		}
	}
	k.former = slices.DeleteFunc(before, func(name string) bool { return slices.Contains(k.tagged, name) })
	k.former = k.former[max(0, len(k.former)-balancersMax):]
}

// with returns the sorted load balancers, including those that a command has named. An agent does
// not learn of members that departed before it started.
func (k *knownBalancers) with(named []string) []string {
	names := slices.Clone(k.tagged)
	for _, name := range named[:min(len(named), balancersMax)] {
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

// departedBalancers returns the value for reply.Balancers.
func (i *installer) departedBalancers() []string {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.balancers.departed
}

// askBalancer sends a question about the drain of this server.
func (i *installer) askBalancer(name string, q *release.DrainQuestion) release.Reply {
	request := newQuestion(i.service, release.Question{Server: name})
	request.Drain = &drainQuestion{*q, i.releases.server.agent.Name()}
	r := i.caller.call(context.Background(), request, questionTimeout, i.caller.others)
	silent := func(why string) string {
		return "its agent does not reply (" + why + "); start it, or prune the member if it is gone for good"
	}
	var cause string
	switch {
	case r.reply == nil && r.last.Closed && !r.last.Gone:
		// HashiCorp Serf closes the stream, and so does an agent that has too many.
		cause = "it closes the connection, as an older agent does; upgrade it, or delete its tag"
	case r.reply == nil && r.last.Error == detailNotKnown:
		cause = silent("member has left or failed")
	case r.reply == nil:
		cause = silent(r.last.Error)
	case r.State == Unreachable:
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
				if causes[n] == "" || !time.Now().Before(deadline) || !pause(context.Background(), readinessInterval, member.Done()) {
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
