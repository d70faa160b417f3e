package run

import (
	"context"
	"fmt"
	"maps"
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
	network     runlink.Network
	scripts     runlink.Scripts
	checks      func() []check.Status
	log         *journal.Journal
	issuer      *issuer
	signersFile atomic.Pointer[string]

	mu      sync.Mutex
	ledger  ledger
	counts  map[Outcome]uint64
	sweeper *time.Timer // nil while there are no results

	recorded []string // IDs of the latest relayed runs; guarded by mu
}

// Serve makes a reply to commands until it stops. checks returns the state of its service checks.
// signersFile is the path of the allowed signers file; without one, no key is allowed.
func Serve(a *agent.Agent, h *handler.Handlers, checks func() []check.Status, signersFile string, log *journal.Journal) *Server {
	return serve(a, runlink.ScriptsOf(h), checks, signersFile, log)
}

func serve(a *agent.Agent, scripts runlink.Scripts, checks func() []check.Status, signersFile string, log *journal.Journal) *Server {
	s := &Server{
		agent: a, network: runlink.NetworkOf(a), scripts: scripts, checks: checks, log: log, issuer: newIssuer(),
		counts: map[Outcome]uint64{OK: 0, Failed: 0, Unhealthy: 0, Denied: 0, NoHandler: 0, Busy: 0},
	}
	s.SetSignersFile(signersFile)
	s.network.Serve(func(ctx context.Context, r runlink.Request) []byte { return encode(s.reply(ctx, r)) })
	return s
}

// SetSignersFile changes the path of the allowed signers file. The file is read for each request.
func (s *Server) SetSignersFile(path string) { s.signersFile.Store(&path) }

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

func (s *Server) reply(ctx context.Context, r runlink.Request) *reply {
	q, err := decode[request](r.Body)
	switch {
	case err == nil && q.Version != wireVersion:
		return refusal(Unsupported, "the member supports only version %d of serf run", wireVersion)
	case err != nil || !q.Run.isValid() || len(q.Keys) > offeredMax || len(q.Payload) > payloadBytesMax:
		return refusal(Unsupported, "the member cannot read the request")
	case q.Member != s.agent.Name():
		return refusal(Unreachable, "another member has its address")
	}
	in := &incoming{request: q, digest: q.Run.digest(), origin: r.Origin}
	switch q.Step {
	case stepPrepare:
		return s.noteRefusal(in, s.prepare(in))
	case stepStart:
		if refused := s.start(in); refused != nil {
			return s.noteRefusal(in, refused)
		}
		return s.wait(ctx, in, min(q.Hold, r.Hold))
	case stepWait:
		return s.wait(ctx, in, min(q.Hold, r.Hold))
	}
	return refusal(Unsupported, "the member does not know the step of the request")
}

func refusal(o Outcome, format string, args ...any) *reply {
	return &reply{State: o, Detail: fmt.Sprintf(format, args...)}
}

// noteRefusal counts r if it ends the run on this member, and logs a denial. It returns r.
func (s *Server) noteRefusal(in *incoming, r *reply) *reply {
	if r.State == Denied {
		s.log.PrintfLimitedFor(in.origin.Addr.String()+r.Detail, "run denied", journal.Warn, component,
			"Run '%s' %x denied from %v: %s", journal.QuoteUnprintable(in.Run.Name), in.Run.ID, in.origin.Addr, r.Detail)
	}
	if r.State == Denied || r.State == NoHandler || r.State == Busy && in.LastAttempt {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.counts[r.State]++
	}
	return r
}

// prepare replies with a refusal or a challenge.
func (s *Server) prepare(in *incoming) *reply {
	r := s.admit(in)
	if r.State != statePrepared {
		return r
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	r.Challenge = s.issuer.issue(in.digest, now)
	if s.ledger.isFull(now) || s.scripts.Find(in.Run.Name).Busy {
		r.State, r.Detail = Busy, s.describeBusy(in.Run.Name, now)
	}
	return r
}

// describeBusy returns why a handler cannot start now. The caller holds s.mu.
func (s *Server) describeBusy(name string, now time.Time) string {
	r := s.ledger.oldestRunning(name)
	switch {
	case s.ledger.isFull(now):
		return fmt.Sprintf("more than %d runs within %s", recordsMax, runlink.FormatDuration(challengeLifetime))
	case r == nil:
		return "running for an event or query"
	case r.reply.Signer == "":
		return fmt.Sprintf("running for %.0f s", now.Sub(r.started).Seconds())
	}
	return fmt.Sprintf("running for %.0f s, signed by %s", now.Sub(r.started).Seconds(), r.reply.Signer)
}

// wait returns the state of a run. It waits for the outcome, but no longer than hold.
func (s *Server) wait(ctx context.Context, in *incoming, hold time.Duration) *reply {
	s.mu.Lock()
	r := s.ledger.records[in.digest]
	s.mu.Unlock()
	if r != nil {
		pause(ctx, hold, r.done)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if r == nil || r.reply == nil {
		if !s.issuer.isOwn(in.Challenge) {
			return &reply{State: Unknown, Detail: detailRestarted}
		}
		return &reply{State: Unknown, Detail: "the member no longer has the result"}
	}
	state := *r.reply
	if state.State == stateRunning {
		state.Elapsed = time.Since(r.started)
	}
	return &state
}

const detailRestarted = "the agent restarted"

// pause waits for the duration d. It returns false if ctx ends or done is closed before.
func pause(ctx context.Context, d time.Duration, done <-chan struct{}) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-done:
	case <-ctx.Done():
	}
	return false
}
