package run

import (
	"context"
	"strings"
	"sync"
	"time"

	"serf/agent"
	"serf/agent/internal/release"
	"serf/agent/internal/servicetag"
)

// This file carries the questions of a server to the load balancers with the tag lists_NAME.

const (
	// readinessInterval is the time between two questions of a dry run, in which all servers ask.
	readinessInterval = time.Second
	// causeBytesMax limits the reply of a load balancer, which ends in a result.
	causeBytesMax = 512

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

// balancers returns the sorted members that confirm the drains of a service. A member that has left
// or failed counts: its program still runs.
func balancers(view *agent.View, service string) (names []string) {
	for _, m := range view.Members {
		if servicetag.Tags(m.Tags).ListFile(service) != "" {
			names = append(names, m.Name)
		}
	}
	return names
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
func (i *installer) unreadyBalancer(plan release.Plan) string {
	member, deadline := i.releases.server.agent, time.Now().Add(release.ReadinessTimeout)
	names := balancers(member.View(), i.service)
	causes := make([]string, len(names))
	var wg sync.WaitGroup
	for n, name := range names {
		wg.Go(func() {
			for {
				causes[n] = i.askBalancer(name, plan.DrainQuestion(false)).Refusal.Detail
				if causes[n] == "" || !time.Now().Before(deadline) || !pause(context.Background(), readinessInterval, member.Done()) {
					return
				}
			}
		})
	}
	wg.Wait()
	for n, cause := range causes {
		if cause != "" {
			return release.DescribeBalancer(names[n], cause)
		}
	}
	return ""
}
