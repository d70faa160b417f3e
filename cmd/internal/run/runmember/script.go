package runmember

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"serf/agent/journal"
	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/run/runhost"
	"serf/cmd/internal/run/wire"
)

// This file follows a script on a member from its start to its outcome.

const (
	// loggedBytesMax is how much of a payload is logged.
	loggedBytesMax = 256
	// stopTimeout is how long a request to stop scripts waits for their end.
	stopTimeout = 30 * time.Second
)

// start starts the script of a request. It returns nil if the run has started, now or earlier, and
// otherwise a refusal.
func (s *Server) start(in *incoming) *wire.Reply {
	valid, isOwn := s.issuer.open(in.Challenge, in.digest)
	switch hash := sha256.Sum256(in.Payload); {
	case !ed25519.Verify(in.Run.Key, wire.ProofMessage(in.Step, in.digest, s.agent.Name(), in.Challenge), in.Proof):
		return wire.Refusal(wire.Denied, "the command did not authorize a start on this member")
	case !bytes.Equal(hash[:], in.Run.PayloadHash):
		return wire.Refusal(wire.Denied, "the payload was changed")
	case !s.issuer.isOwn(in.Challenge):
		// The previous process may have run the script already, and its ledger is lost.
		return wire.Restarted(wire.Unreachable)
	case !isOwn:
		return wire.Refusal(wire.Denied, "invalid challenge")
	}
	admitted := s.admit(in) // it reads a file, so the time is checked afterwards
	if admitted.State == wire.StatePrepared && !in.Run.Stop && !valid.expired(time.Now()) {
		s.replaceAbandoned(in)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	// The order is the rule. A repeated start precedes the following refusals, because its script
	// has started, even if the challenge has expired or the key was removed since. The lookup and
	// launch share one hold of mu, so that two concurrent starts cannot both launch.
	switch {
	case s.ledger.records[in.key()] != nil:
		// The reply to the first start was lost. The script must not run twice.
		return nil
	case valid.expired(now):
		// A start that was held up must not install an old release after a newer one.
		return wire.Refusal(wire.Denied, "the start request arrived after more than %s", runhost.FormatDuration(wire.ChallengeLifetime))
	case admitted.State != wire.StatePrepared:
		return admitted
	case !s.isBusy(in, now):
		// An event or a query can still take the handler first.
		launched := s.launch(in, admitted.Signer, valid.expires)
		if launched {
			return nil
		}
	}
	return wire.Refusal(wire.Busy, "%s", s.describeBusy(in.Run.Name, now))
}

// errReplaced is why an abandoned run ends.
var errReplaced = errors.New(wire.DetailReplaced)

// replaceAbandoned ends the abandoned run that keeps the handler of a request busy, if any.
func (s *Server) replaceAbandoned(in *incoming) {
	s.mu.Lock()
	r := s.ledger.abandoned(in.Run.Name, time.Now())
	if r == nil || s.ledger.records[in.key()] != nil {
		// A start that is repeated after a lost reply must not end its own run, or a later one.
		s.mu.Unlock()
		return
	}
	r.stop(errReplaced)
	s.mu.Unlock()
	<-r.done
}

// errCancelled is why a run ends whose command has taken its start back.
var errCancelled = errors.New("cancelled")

// cancel ends the run of a request unless its script has started. It returns nil or a refusal.
func (s *Server) cancel(in *incoming) *wire.Reply {
	if !ed25519.Verify(in.Run.Key, wire.CancelMessage(in.digest, s.agent.Name()), in.Proof) {
		return wire.Refusal(wire.Denied, "the command did not authorize cancelling this run")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.ledger.records[in.key()]; r != nil && r.stop != nil && r.reply.State == wire.StateDraining {
		// Ctrl-C during the drain. A script that has begun is not killed halfway.
		r.stop(errCancelled)
	}
	return nil
}

// launch starts a run and records it, unless its handler is busy. The caller holds s.mu.
func (s *Server) launch(in *incoming, signer string, expires time.Time) bool {
	now := time.Now()
	r := &record{
		id: hex.EncodeToString(in.Run.ID), name: in.Run.Name, service: in.Run.Service(), expires: expires, started: now, began: now,
		done: make(chan struct{}), reply: &wire.Reply{State: wire.StateRunning, Signer: signer}, polled: now,
		isPlain: signer == "" && len(in.Payload) == 0 && in.Run.Drain == 0 && in.WaitHealthy == 0,
	}
	by := "without a signature"
	if signer != "" {
		by = fmt.Sprintf("by %s (%s)", journal.QuoteUnprintable(signer), wire.FingerprintOf(in.Signature))
	}
	if in.Run.Stop {
		s.ledger.add(in.key(), r)
		s.logRun(r, "is stopping the handler's scripts, as requested %s from %v", by, in.origin.Addr)
		if in.Run.Release != nil {
			go s.awaitEnds(r, s.releases.Stop(&in.Run, runhost.Stopped{By: signer}))
		} else {
			go s.awaitEnds(r, s.stopScripts(r.name, signer))
		}
		return true
	}
	if in.Run.Release != nil {
		s.ledger.add(in.key(), r)
		s.launchInstall(r, in, by)
		return true
	}
	r.slot = s.scripts.Reserve(runhost.Script{
		Name: r.name, ID: r.id, Payload: in.Payload, IsPrivate: in.IsPrivate,
		Signer: signer, Origin: in.origin, Exclusive: in.WaitHealthy > 0,
	})
	if r.slot == nil {
		return false
	}
	s.ledger.add(in.key(), r)
	s.logRun(r, "started %s from %v: %s", by, in.origin.Addr, describePayload(&in.Request))
	if in.WaitHealthy > 0 {
		r.otherCauses = new(OtherCauses)
	}
	if in.Run.Drain > 0 {
		r.reply.State = wire.StateDraining
	} else {
		s.noteStart(r)
	}
	ctx, stop := context.WithCancelCause(context.Background())
	r.stop = stop
	go func() {
		defer stop(nil)
		result := s.perform(ctx, r, &in.Request)
		result.Signer = signer
		result.Output, result.Omitted = r.slot.Output()
		s.mu.Lock()
		defer s.mu.Unlock()
		// The slot is released and the run finished under one hold of mu. Otherwise the next start
		// could find the handler free, but this run still in progress, or the reverse.
		r.slot.Release()
		if result.State != wire.Skipped {
			s.counts[result.State]++
		}
		s.finish(r, result)
	}()
	return true
}

// describePayload returns the payload of a request for the log.
func describePayload(q *wire.Request) string {
	payload := q.Payload
	if q.IsPrivate {
		return fmt.Sprintf("%d bytes from a file", len(payload))
	}
	if len(payload) > loggedBytesMax {
		return fmt.Sprintf("%q and %d more bytes", payload[:loggedBytesMax], len(payload)-loggedBytesMax)
	}
	return fmt.Sprintf("%q", payload)
}

func (s *Server) logRun(r *record, format string, args ...any) {
	s.log.Printf(journal.Info, Component, "Run '%s' %s %s", journal.QuoteUnprintable(r.name), r.id, fmt.Sprintf(format, args...))
}

// perform takes a run to its outcome. The cause of ctx is why it was stopped.
func (s *Server) perform(ctx context.Context, r *record, q *wire.Request) *wire.Reply {
	exit, elapsed, started, endDrain := s.runScript(ctx, r, q.Run.Drain)
	// The watch begins before the drain ends, so that other members see no outage in between.
	succeeded := started && exit.Failure == ""
	switch {
	case succeeded && q.WaitHealthy > 0:
		defer s.watchChecks(r.service, q.WaitHealthy)()
	case succeeded && q.Run.Drain > 0:
		// With a long check_interval, a service that starts slowly would stay drained for minutes.
		go s.awaitReturn(r, wire.ReturnTimeout, s.watchChecks(r.service, wire.ReturnTimeout))
	case q.Run.Drain > 0: // a service that works needs only one attempt
		go s.awaitReturn(r, check.DefaultInterval, s.watchChecks(r.service, wire.ReturnTimeout))
	}
	endDrain()
	result := &wire.Reply{State: wire.OK, Detail: exit.Failure, Elapsed: elapsed}
	if exit.Status >= 0 {
		result.ExitStatus = &exit.Status
	}
	s.logRun(r, "finished after %.1fs: %s", elapsed.Seconds(), cmp.Or(exit.Failure, "exit status 0"))
	switch {
	case !started:
		result.State = wire.Skipped
	case exit.Failure != "":
		result.State = wire.Failed
	case q.WaitHealthy > 0:
		verdict := s.awaitChecks(ctx, r, elapsed, newTrialPeriod(time.Now(), q.WaitHealthy, q.HealthyFor))
		result.State, result.Detail, result.Cause = verdict.State, verdict.Detail, verdict.Cause
		if result.State != wire.OK {
			s.logRun(r, "is %s: %s", result.State, result.Detail)
		}
	}
	return result
}

// runScript runs the script of r. With a drain time, the services are announced as down from that
// long before its start until the caller calls endDrain.
func (s *Server) runScript(ctx context.Context, r *record, drain time.Duration) (_ runhost.Exit, elapsed time.Duration, started bool, endDrain func()) {
	endDrain = func() {}
	if drain > 0 {
		end, err := (*s.services.Load()).Drain(r.name, r.service)
		if err != nil {
			return runhost.Exit{Failure: "cannot drain: " + err.Error(), Status: -1}, 0, false, endDrain
		}
		endDrain = end
		if wire.Pause(ctx, drain, s.agent.Done()) {
			started = s.beginScript(ctx, r)
		}
		if !started {
			why := cmp.Or(context.Cause(ctx), errors.New("the agent exited"))
			return runhost.Exit{Failure: why.Error() + " before the script started", Status: -1}, 0, false, endDrain
		}
	}
	defer s.noteEnd(r)
	return r.slot.Run(ctx), time.Since(r.began), true, endDrain
}

// watchChecks repeats the checks so often that a service can come up within the timeout.
func (s *Server) watchChecks(service string, timeout time.Duration) (end func()) {
	if services := s.services.Load(); services != nil {
		return (*services).Watch(service, min(check.DefaultInterval, timeout/4))
	}
	return func() {}
}

// awaitReturn calls end when the drained services are back, or after the timeout.
func (s *Server) awaitReturn(r *record, timeout time.Duration, end func()) {
	defer end()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	isInDeploy := func(c check.Status) bool { return c.Deploy != "" }
	for slices.ContainsFunc(s.ChecksOf(r.service), isInDeploy) {
		if !wire.Pause(ctx, wire.PollInterval, s.agent.Done()) {
			return
		}
	}
}

// beginScript ends the state draining, after which r cannot be cancelled. It returns false if ctx
// has ended.
func (s *Server) beginScript(ctx context.Context, r *record) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if ctx.Err() != nil {
		return false
	}
	r.began, r.reply.State = time.Now(), wire.StateRunning
	s.noteStart(r)
	return true
}

// awaitChecks returns the outcome of a run whose script has succeeded after elapsed.
func (s *Server) awaitChecks(ctx context.Context, r *record, elapsed time.Duration, p *trialPeriod) *wire.Reply {
	for {
		if verdict := s.judgeChecks(r, elapsed, p); verdict.State != wire.StateChecking {
			return verdict
		}
		switch {
		case wire.Pause(ctx, wire.PollInterval, s.agent.Done()):
			// The interval has passed, so the loop examines the checks again.
		case errors.Is(context.Cause(ctx), errReplaced):
			return wire.Refusal(wire.Unknown, "%v", errReplaced).Because(wire.Cause{Overtaken: true})
		case ctx.Err() != nil:
			return wire.Refusal(wire.Failed, "%v while waiting for checks; the script had succeeded", context.Cause(ctx))
		default:
			return wire.Refusal(wire.Unknown, "the agent exited")
		}
	}
}

// judgeChecks returns the outcome of r. Or it returns wire.StateChecking, and makes that its state.
func (s *Server) judgeChecks(r *record, elapsed time.Duration, p *trialPeriod) *wire.Reply {
	s.mu.Lock()
	defer s.mu.Unlock()
	statuses := s.ChecksOf(r.service)
	doubt := r.otherCauses.Update(statuses)
	verdict := p.judge(statuses, time.Now())
	switch {
	case doubt != "" && !p.passing.IsZero():
		// While the checks still fail, the other cause is irrelevant: the run may yet be Unhealthy.
		return wire.Refusal(wire.Unknown, "%s", doubt).Because(wire.Cause{Overtaken: true})
	case verdict.State == wire.StateChecking:
		r.reply.State, r.reply.Detail, r.reply.Cause = verdict.State, verdict.Detail, verdict.Cause
		r.reply.Elapsed = elapsed
	}
	return verdict
}

// stopScripts ends the runs and scripts of a handler, and returns a channel for the end of each.
// The caller holds s.mu.
func (s *Server) stopScripts(name, signer string) []<-chan struct{} {
	cause := runhost.Stopped{By: signer}
	ends := s.scripts.Stop(name)
	for _, r := range s.ledger.inProgress(name) {
		r.stop(cause)
		ends = append(ends, r.done)
	}
	return ends
}

// awaitEnds finishes a request to stop scripts.
func (s *Server) awaitEnds(r *record, ends []<-chan struct{}) {
	result := &wire.Reply{State: wire.OK, Detail: fmt.Sprintf("stopped %d scripts", len(ends))}
	switch len(ends) {
	case 0:
		result.Detail = "no script was running"
	case 1:
		result.Detail = "stopped 1 script"
	}
	for _, end := range ends {
		if wire.Pause(context.Background(), stopTimeout-time.Since(r.started), end) {
			result.State, result.Detail = wire.Failed, "a script is still running after "+runhost.FormatDuration(stopTimeout)
			result.Detail += s.scripts.Find(r.name).Remaining
			break
		}
	}
	s.logRun(r, "ended: %s", result.Detail)
	s.mu.Lock()
	defer s.mu.Unlock()
	result.Signer, result.Elapsed = r.reply.Signer, time.Since(r.started)
	s.finish(r, result)
}

// finish stores the outcome of a run. The caller holds s.mu.
func (s *Server) finish(r *record, result *wire.Reply) {
	s.ledger.finish(r, result, time.Now())
	s.scheduleSweep()
}

// scheduleSweep drops the oldest result when it expires. The caller holds s.mu.
func (s *Server) scheduleSweep() {
	if s.sweeper != nil || len(s.ledger.results) == 0 {
		return
	}
	s.sweeper = time.AfterFunc(resultLifetime-time.Since(s.ledger.results[0].ended), func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.sweeper = nil
		s.ledger.sweep(time.Now())
		s.scheduleSweep()
	})
}
