// Package runmember is the member of a run: it admits a request, runs the script, and judges the
// checks. Start with Server.Reply.
//
// Its state is the challenges and the recent runs.
package runmember

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"serf/agent"
	"serf/agent/journal"
	"serf/agent/shared/access"
	"serf/agent/shared/runlink"
	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/run/runhost"
	"serf/cmd/internal/run/wire"
)

// Component is the component in log lines.
const Component = "agent"

// Server runs handlers for commands. It has no goroutine while nothing runs. Its methods are safe
// for concurrent use.
type Server struct {
	agent       *agent.Agent
	scripts     runhost.RunScripts
	releases    Releases
	checks      func() []check.Status
	log         *journal.Journal
	issuer      *issuer
	signersFile atomic.Pointer[string]
	services    atomic.Pointer[runhost.Services] // may be nil

	// mu guards the following fields, and the records in the ledger. Methods of scripts, releases
	// and checks are called while it is held, so those must not call back into a method that locks
	// it.
	mu       sync.Mutex
	ledger   ledger
	routines routines
	counts   map[wire.Outcome]uint64
	sweeper  *time.Timer // nil while there are no results
}

// Serve makes a reply to requests until it stops. checks returns the state of its service checks.
// Call it once on a zero Server, after SetSignersFile.
func (s *Server) Serve(a *agent.Agent, scripts runhost.RunScripts, releases Releases, checks func() []check.Status, log *journal.Journal) {
	s.agent, s.scripts, s.releases, s.checks, s.log = a, scripts, releases, checks, log
	s.issuer, s.routines = newIssuer(), routines{}
	s.counts = map[wire.Outcome]uint64{wire.OK: 0, wire.Failed: 0, wire.Unhealthy: 0, wire.Denied: 0, wire.NoHandler: 0, wire.Busy: 0}
	access.To(a).Runs().Serve(func(ctx context.Context, r runlink.Request) []byte { return wire.Encode(s.Reply(ctx, r)) })
}

// SetSignersFile changes the path of the allowed signers file. The file is read for each request.
func (s *Server) SetSignersFile(path string) { s.signersFile.Store(&path) }

// SetServices lets runs drain the services of the member, and repeat their checks quickly.
func (s *Server) SetServices(services runhost.Services) { s.services.Store(&services) }

// Counts returns the number of runs on this member by their outcome.
func (s *Server) Counts() map[wire.Outcome]uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.counts)
}

// incoming is a decoded request.
type incoming struct {
	wire.Request
	digest wire.Digest
	origin runlink.Origin
}

// key identifies the run in the ledger. A release starts several times on one member, each time
// with a new challenge: until the member has a turn, and for an undo.
func (in *incoming) key() wire.Digest {
	if in.Run.Release == nil {
		return in.digest
	}
	return sha256.Sum256(slices.Concat(in.digest[:], in.Challenge))
}

// Reply handles one request.
func (s *Server) Reply(ctx context.Context, r runlink.Request) *wire.Reply {
	q, err := wire.Decode[wire.Request](r.Body)
	isQuestion := q.Step == wire.StepStatus || q.Step == wire.StepCommit
	isTooLong := len(q.Keys) > wire.OfferedMax || len(q.Payload) > wire.PayloadBytesMax
	switch {
	case err == nil && q.Version != wire.Version:
		return wire.Refusal(wire.Unsupported, "the member supports only version %d of serf run", wire.Version)
	case err != nil || (!isQuestion && !q.Run.IsValid()) || isTooLong:
		return wire.Refusal(wire.Unsupported, "the member cannot read the request")
	case q.Member != s.agent.Name():
		// A new host has taken the address of a member that is still in the list.
		return wire.Refusal(wire.Unreachable, "another member has its address")
	}
	in := &incoming{Request: q, digest: q.Run.Digest(), origin: r.Origin}
	switch q.Step {
	case wire.StepPrepare:
		return s.noteRefusal(in, s.prepare(in))
	case wire.StepStart, wire.StepUndo:
		if refused := s.start(in); refused != nil {
			return s.noteRefusal(in, refused)
		}
		return s.wait(ctx, in, min(q.Hold, r.Hold))
	case wire.StepCancel:
		if refused := s.cancel(in); refused != nil {
			return s.noteRefusal(in, refused)
		}
		return s.wait(ctx, in, min(q.Hold, r.Hold))
	case wire.StepWait:
		return s.wait(ctx, in, min(q.Hold, r.Hold))
	case wire.StepHealth:
		return s.health(in)
	case wire.StepStatus, wire.StepCommit:
		return s.releases.Answer(&q)
	}
	return wire.Refusal(wire.Unsupported, "the member does not support the requested step")
}

// noteRefusal counts r if it ends the run on this member, and logs a denial. It returns r.
func (s *Server) noteRefusal(in *incoming, r *wire.Reply) *wire.Reply {
	if r.State == wire.Denied {
		s.log.PrintfLimitedFor(in.origin.Addr.String()+r.Detail, "run denied", journal.Warn, Component,
			"Run '%s' %x denied from %v: %s", journal.QuoteUnprintable(in.Run.Name), in.Run.ID, in.origin.Addr, r.Detail)
	}
	// A command asks a busy member many times, but the run counts once.
	staysBusy := r.State == wire.Busy && in.LastAttempt
	if r.State == wire.Denied || r.State == wire.NoHandler || staysBusy {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.counts[r.State]++
	}
	return r
}

// prepare replies with a refusal or a challenge.
func (s *Server) prepare(in *incoming) *wire.Reply {
	r := s.admit(in)
	if r.State != wire.StatePrepared {
		return r
	}
	if in.Run.Drain > 0 {
		r.Working = s.workingServices()
	}
	if in.Preflight && in.Run.Release != nil && len(in.Signature) > 0 {
		// The signature keeps other members from making this one write and ask.
		r.Preflight = s.releases.Preflight(&in.Request)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	r.Challenge = s.issuer.issue(in.digest, now)
	// An abandoned run ends only at the start of the next run, so that a dry run changes nothing.
	if s.isBusy(in, now) && s.ledger.abandoned(in.Run.Name, now) == nil {
		r.State, r.Detail = wire.Busy, s.describeBusy(in.Run.Name, now)
	}
	return r
}

// isBusy reports whether a request cannot start now. The caller holds s.mu.
func (s *Server) isBusy(in *incoming, now time.Time) bool {
	if s.ledger.isFull(now) {
		return true
	}
	if in.Run.Stop || in.Run.Release != nil {
		// A stop is meant for a handler that is busy. A release asks for its turn after its start.
		return false
	}
	// Whatever the concurrency of the handler, checks could not tell the effects of two runs apart.
	conflicts := func(r *record) bool { return r.otherCauses != nil || in.WaitHealthy > 0 }
	return s.scripts.Find(in.Run.Name).Busy || slices.ContainsFunc(s.ledger.inProgress(in.Run.Name), conflicts)
}

// describeBusy returns why a handler cannot start now. The caller holds s.mu.
func (s *Server) describeBusy(name string, now time.Time) string {
	runs := s.ledger.inProgress(name)
	switch {
	case s.ledger.isFull(now):
		return fmt.Sprintf("more than %d runs within %s", recordsMax, runhost.FormatDuration(wire.ChallengeLifetime))
	case len(runs) == 0:
		return "running for an event or query"
	}
	r := runs[0]
	text := fmt.Sprintf("running for %.0f s", now.Sub(r.started).Seconds())
	if r.reply.Signer != "" {
		text += ", signed by " + r.reply.Signer
	}
	if r.reply.State == wire.StateChecking {
		text += ", now waiting for checks"
	}
	return text
}

// wait returns the state of a run. It waits for the outcome or for something that the command has
// not seen, but no longer than hold.
func (s *Server) wait(ctx context.Context, in *incoming, hold time.Duration) *wire.Reply {
	s.notePoll(in)
	deadline := time.Now().Add(hold)
	for {
		state, done := s.state(in)
		isNew := in.Seen != nil && (state.State != in.Seen.State || state.Detail != in.Seen.Detail || len(state.Output) > 0)
		left := time.Until(deadline)
		if !state.InProgress() || isNew || left <= 0 || ctx.Err() != nil {
			return state
		}
		wire.Pause(ctx, min(left, wire.PollInterval), done)
	}
}

func (s *Server) notePoll(in *incoming) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.ledger.records[in.key()]; r != nil {
		r.polled = time.Now()
	}
}

// state returns the current state of a run, and a channel that is closed when it has an outcome.
func (s *Server) state(in *incoming) (*wire.Reply, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.ledger.records[in.key()]
	if r == nil || r.reply == nil {
		if !s.issuer.isOwn(in.Challenge) {
			return wire.Restarted(wire.Unknown), nil
		}
		return &wire.Reply{State: wire.Unknown, Detail: "the member no longer has the result"}, nil
	}
	state := *r.reply
	if state.State == wire.StateRunning {
		state.Elapsed = time.Since(r.began)
	}
	if in.Seen != nil {
		if r.slot != nil {
			state.Output, state.Omitted = r.slot.Output()
		}
		state.Output, state.Omitted = wire.OutputAfter(in.Seen.Output, state.Output, state.Omitted)
	}
	return &state, r.done
}
