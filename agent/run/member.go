package run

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
	"serf/agent/check"
	"serf/agent/handler"
	"serf/agent/internal/runlink"
	"serf/agent/journal"
)

// component is the component in log lines.
const component = "agent"

// Server is the part of an agent that runs handlers for commands, and relays their requests. It
// has no goroutine while nothing runs. Its methods are safe for concurrent use.
type Server struct {
	agent       *agent.Agent
	network     *runlink.Streams
	scripts     runlink.RunScripts
	installs    runlink.ReleaseScripts // for Releases.Serve
	checks      func() []check.Status
	log         *journal.Journal
	issuer      *issuer
	signersFile atomic.Pointer[string]
	services    atomic.Pointer[runlink.Services] // may be nil
	releases    atomic.Pointer[Releases]         // may be nil
	lists       atomic.Pointer[confirmFunc]      // may be nil

	mu       sync.Mutex
	ledger   ledger
	routines routines
	counts   map[Outcome]uint64
	sweeper  *time.Timer // nil while there are no results

	recorded []string // IDs of the latest relayed runs; guarded by mu
}

// Serve makes a reply to commands until it stops. checks returns the state of its service checks.
// signersFile is the path of the allowed signers file; without one, no key is allowed.
func Serve(a *agent.Agent, h *handler.Handlers, checks func() []check.Status, signersFile string, log *journal.Journal) *Server {
	s := serve(a, h.ForRuns(), checks, signersFile, log)
	s.installs = h.ForRuns()
	return s
}

func serve(a *agent.Agent, scripts runlink.RunScripts, checks func() []check.Status, signersFile string, log *journal.Journal) *Server {
	s := &Server{
		agent: a, network: a.ForRuns(), scripts: scripts, checks: checks, log: log, issuer: newIssuer(), routines: routines{},
		counts: map[Outcome]uint64{OK: 0, Failed: 0, Unhealthy: 0, Denied: 0, NoHandler: 0, Busy: 0},
	}
	s.SetSignersFile(signersFile)
	s.network.Serve(func(ctx context.Context, r runlink.Request) []byte { return encode(s.reply(ctx, r)) })
	return s
}

// SetSignersFile changes the path of the allowed signers file. The file is read for each request.
func (s *Server) SetSignersFile(path string) { s.signersFile.Store(&path) }

// SetServices lets runs drain the services of the member, and repeat their checks quickly. services
// is the result of [check.Monitor.ForRuns].
func (s *Server) SetServices(services runlink.Services) { s.services.Store(&services) }

// SetDrain is like SetServices with [check.Monitor.Drain] alone. Runs can then drain only all
// services together, and other members do not see that as a deploy.
func (s *Server) SetDrain(drain func(reason string) (endDrain func(), err error)) {
	s.SetServices(drainFunc(drain))
}

// drainFunc is the argument of SetDrain. It implements runlink.Services.
type drainFunc func(reason string) (endDrain func(), err error)

func (f drainFunc) Drain(handler, _ string) (func(), error) { return f(runlink.DrainReason(handler)) }
func (drainFunc) Watch(string, time.Duration) func()        { return func() {} }

// Counts returns the number of runs on this member by their outcome.
func (s *Server) Counts() map[Outcome]uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.counts)
}

// incoming is a decoded request.
type incoming struct {
	request
	digest digest
	origin runlink.Origin
}

// key identifies the run in the ledger. A release starts several times on one member, each time
// with a new challenge: until the member has a turn, and for an undo.
func (in *incoming) key() digest {
	if in.Run.Release == nil {
		return in.digest
	}
	return sha256.Sum256(slices.Concat(in.digest[:], in.Challenge))
}

func (s *Server) reply(ctx context.Context, r runlink.Request) *reply {
	q, err := decode[request](r.Body)
	isQuestion := q.Step == stepStatus || q.Step == stepCommit
	isTooLong := len(q.Keys) > offeredMax || len(q.Payload) > payloadBytesMax
	switch {
	case err == nil && (q.Version < firstVersion || q.Version > wireVersion):
		return refusal(Unsupported, "the member supports only versions %d to %d of serf run", firstVersion, wireVersion)
	case err != nil || (!isQuestion && !q.Run.isValid()) || isTooLong:
		return refusal(Unsupported, "the member cannot read the request")
	case q.Member != s.agent.Name():
		// A new host has taken the address of a member that is still in the list.
		return refusal(Unreachable, "another member has its address")
	}
	in := &incoming{request: q, digest: q.Run.digest(), origin: r.Origin}
	switch q.Step {
	case stepPrepare:
		return s.noteRefusal(in, s.prepare(in))
	case stepStart, stepUndo:
		if refused := s.start(in); refused != nil {
			return s.noteRefusal(in, refused)
		}
		return s.wait(ctx, in, min(q.Hold, r.Hold))
	case stepCancel:
		if refused := s.cancel(in); refused != nil {
			return s.noteRefusal(in, refused)
		}
		return s.wait(ctx, in, min(q.Hold, r.Hold))
	case stepWait:
		return s.wait(ctx, in, min(q.Hold, r.Hold))
	case stepHealth:
		return s.health(in)
	case stepStatus, stepCommit:
		if q.Drain != nil {
			return s.confirmDrain(q.Service, q.Drain)
		}
		return s.releases.Load().answer(&q)
	}
	return refusal(Unsupported, "the member does not know the step of the request")
}

// noteRefusal counts r if it ends the run on this member, and logs a denial. It returns r.
func (s *Server) noteRefusal(in *incoming, r *reply) *reply {
	if r.State == Denied {
		s.log.PrintfLimitedFor(in.origin.Addr.String()+r.Detail, "run denied", journal.Warn, component,
			"Run '%s' %x denied from %v: %s", journal.QuoteUnprintable(in.Run.Name), in.Run.ID, in.origin.Addr, r.Detail)
	}
	// A command asks a busy member many times, but the run counts once.
	staysBusy := r.State == Busy && in.LastAttempt
	if r.State == Denied || r.State == NoHandler || staysBusy {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.counts[r.State]++
	}
	return r
}

// prepare replies with a refusal or a challenge.
func (s *Server) prepare(in *incoming) *reply {
	r := s.admit(in)
	r.Version = wireVersion
	if r.State != statePrepared {
		return r
	}
	if in.Run.Drain > 0 {
		r.Working = s.workingServices()
	}
	if in.Preflight && in.Run.Release != nil && len(in.Signature) > 0 {
		// The signature keeps other members from making this one write and ask.
		i := s.releases.Load().find(in.Run.service())
		r.Preflight = i.preflights.get(in.digest, func() *preflight { return i.preflight(in.Run.toRelease(nil).Plan, in.Balancers) })
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	r.Challenge = s.issuer.issue(in.digest, now)
	// An abandoned run ends only at the start of the next run, so that a dry run changes nothing.
	if s.isBusy(in, now) && s.ledger.abandoned(in.Run.Name, now) == nil {
		r.State, r.Detail = Busy, s.describeBusy(in.Run.Name, now)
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
		return fmt.Sprintf("more than %d runs within %s", recordsMax, runlink.FormatDuration(challengeLifetime))
	case len(runs) == 0:
		return "running for an event or query"
	}
	r := runs[0]
	text := fmt.Sprintf("running for %.0f s", now.Sub(r.started).Seconds())
	if r.reply.Signer != "" {
		text += ", signed by " + r.reply.Signer
	}
	if r.reply.State == stateChecking {
		text += ", now waiting for checks"
	}
	return text
}

// wait returns the state of a run. It waits for the outcome or for something that the command has
// not seen, but no longer than hold.
func (s *Server) wait(ctx context.Context, in *incoming, hold time.Duration) *reply {
	s.notePoll(in)
	deadline := time.Now().Add(hold)
	for {
		state, done := s.state(in)
		isNew := in.Seen != nil && (state.State != in.Seen.State || state.Detail != in.Seen.Detail || len(state.Output) > 0)
		left := time.Until(deadline)
		if !state.State.inProgress() || isNew || left <= 0 || ctx.Err() != nil {
			return state
		}
		pause(ctx, min(left, pollInterval), done)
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
func (s *Server) state(in *incoming) (*reply, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.ledger.records[in.key()]
	if r == nil || r.reply == nil {
		if !s.issuer.isOwn(in.Challenge) {
			return &reply{State: Unknown, Detail: detailRestarted}, nil
		}
		return &reply{State: Unknown, Detail: "the member no longer has the result"}, nil
	}
	state := *r.reply
	if state.State == stateRunning {
		state.Elapsed = time.Since(r.began)
	}
	if in.Seen != nil {
		if r.slot != nil {
			state.Output, state.Omitted = r.slot.Output()
		}
		state.Output, state.Omitted = outputAfter(in.Seen.Output, state.Output, state.Omitted)
	}
	return &state, r.done
}

const detailRestarted = "the agent restarted"
