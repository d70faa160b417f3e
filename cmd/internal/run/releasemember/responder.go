// Package releasemember is the member of a release: it drives one release.Server for each service,
// and stores their states. Start with Responder for requests, and with installer for the rest.
//
// Its state is release_file, and the install in progress.
package releasemember

import (
	"context"
	"errors"
	"sync/atomic"

	"serf/agent"
	"serf/agent/journal"
	"serf/agent/shared/servicetag"
	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/runhost"
	"serf/cmd/internal/run/runmember"
	"serf/cmd/internal/run/wire"
)

// Responder takes the requests of "serf release" that a member gets, as a server or as a load
// balancer. It implements runmember.Releases, and is safe for concurrent use.
type Responder struct {
	agent    *agent.Agent
	runs     *runmember.Server
	relay    func(ctx context.Context, member string, request []byte) []byte // relay.Relay.Send
	log      *journal.Journal
	releases atomic.Pointer[Releases]    // may be nil
	lists    atomic.Pointer[confirmFunc] // may be nil
}

// Init prepares a zero Responder. That refuses releases until Releases.Serve is called.
func (s *Responder) Init(a *agent.Agent, runs *runmember.Server, relay func(context.Context, string, []byte) []byte, log *journal.Journal) {
	s.agent, s.runs, s.relay, s.log = a, runs, relay, log
}

func (s *Responder) Answer(q *wire.Request) *wire.Reply {
	i := s.releases.Load().find(q.Service)
	switch {
	case q.Drain != nil:
		return s.confirmDrain(q.Service, q.Drain)
	case i == nil || !i.hasHandler.Load():
		return refuseService(q.Service)
	}
	return i.answer(q)
}

func (s *Responder) Admit(q *wire.Request) *wire.Reply {
	service := q.Run.Service()
	i := s.releases.Load().find(service)
	switch {
	case i != nil && q.Run.Stop: // the script may have outlived its handler or check
		return nil
	case i == nil || !i.hasHandler.Load():
		return refuseService(service)
	}
	if refused := i.releases.checkSetup(service, s.runs.ChecksOf(service)); refused != nil {
		return refused
	}
	if err := release.CheckVersion(string(q.Payload)); err != nil && q.Step != wire.StepPrepare {
		return wire.Refusal(wire.Denied, "%v", err)
	}
	return nil
}

func (s *Responder) Preflight(q *wire.Request) *wire.Preflight {
	i := s.releases.Load().find(q.Run.Service())
	return i.preflights.get(q.Run.Digest(), func() *wire.Preflight { return i.preflight(q.Run.ToRelease(nil).Plan, q.Balancers) })
}

func (s *Responder) Start(q *wire.Request, script runhost.Script) runmember.Install {
	return s.releases.Load().find(q.Run.Service()).start(q, script)
}

func (s *Responder) Stop(m *wire.Manifest, cause error) []<-chan struct{} {
	return s.releases.Load().find(m.Service()).stop(m.Release.Stamp, cause)
}

type confirmFunc = func(file, service, member string, isDrained, mayKeep bool) error

// SetLists lets the member confirm drains; see run.Server.SetLists.
func (s *Responder) SetLists(confirm confirmFunc) { s.lists.Store(&confirm) }

// confirmDrain replies to a server.
func (s *Responder) confirmDrain(service string, q *wire.DrainQuestion) *wire.Reply {
	r := &wire.Reply{State: wire.OK, Drain: new(wire.DrainReply)}
	switch file, confirm := servicetag.Tags(s.agent.View().Local.Tags).ListFile(service), s.lists.Load(); {
	case file == "":
		// The operator has deleted the tag, and the server has not heard of that yet.
	case confirm == nil:
		r.Drain.Cause = "its agent does not accept reports from serf render; delete its tag"
	default:
		if err := (*confirm)(file, service, q.Server, q.IsDrained, q.MayKeep); err != nil {
			r.Drain.Cause = err.Error()
			r.Cause.LastServer, r.Cause.OthersUnreached = errors.Is(err, wire.ErrLastServer), errors.Is(err, wire.ErrOthersUnreached)
		}
	}
	return r
}
