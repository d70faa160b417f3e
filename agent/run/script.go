package run

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"time"

	"serf/agent/internal/runlink"
	"serf/agent/journal"
)

// This file follows a script on a member from its start to its outcome.

const (
	// loggedBytesMax is how much of a payload is logged.
	loggedBytesMax = 256
	// healthInterval is the time between two looks at the results of the checks.
	healthInterval = 100 * time.Millisecond
)

// start starts the script of a request. It returns nil if the run has started, now or earlier, and
// otherwise a refusal.
func (s *Server) start(in *incoming) *reply {
	valid, isOwn := s.issuer.open(in.Challenge, in.digest)
	switch hash := sha256.Sum256(in.Payload); {
	case !ed25519.Verify(in.Run.Key, startMessage(in.digest, s.agent.Name(), in.Challenge), in.Proof):
		return refusal(Denied, "the command has not released this member")
	case !bytes.Equal(hash[:], in.Run.PayloadHash):
		return refusal(Denied, "the payload was changed")
	case !s.issuer.isOwn(in.Challenge):
		return refusal(Unreachable, detailRestarted)
	case !isOwn:
		return refusal(Denied, "invalid challenge")
	}
	admitted := s.admit(in) // it reads a file, so the time is checked afterwards

	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	switch {
	case s.ledger.records[in.digest] != nil:
		return nil
	case valid.expired(now):
		return refusal(Denied, "the start arrived after more than %s", runlink.FormatDuration(challengeLifetime))
	case admitted.State != statePrepared:
		return admitted
	case s.ledger.isFull(now) || !s.launch(in, admitted.Signer, valid.expires):
		return refusal(Busy, "%s", s.describeBusy(in.Run.Name, now))
	}
	return nil
}

// launch starts a script and records it, unless its handler is busy. The caller holds s.mu.
func (s *Server) launch(in *incoming, signer string, expires time.Time) bool {
	r := &record{
		id: hex.EncodeToString(in.Run.ID), name: in.Run.Name, expires: expires, started: time.Now(),
		done: make(chan struct{}), reply: &reply{State: stateRunning, Signer: signer},
	}
	script := runlink.Script{Name: r.name, ID: r.id, Payload: in.Payload, Signer: signer, Origin: in.origin}
	waitHealthy := in.WaitHealthy
	if !s.scripts.Start(script, func(exit runlink.Exit) { s.onExit(r, exit, waitHealthy) }) {
		return false
	}
	s.ledger.add(in.digest, r)
	by := "without a signature"
	if signer != "" {
		by = fmt.Sprintf("by %s (%s)", journal.QuoteUnprintable(signer), fingerprintOf(in.Signature))
	}
	s.logRun(r, "started %s from %v: %s", by, in.origin.Addr, quotePayload(in.Payload))
	return true
}

func quotePayload(payload []byte) string {
	if len(payload) > loggedBytesMax {
		return fmt.Sprintf("%q and %d more bytes", payload[:loggedBytesMax], len(payload)-loggedBytesMax)
	}
	return fmt.Sprintf("%q", payload)
}

func (s *Server) logRun(r *record, format string, args ...any) {
	s.log.Printf(journal.Info, component, "Run '%s' %s %s", journal.QuoteUnprintable(r.name), r.id, fmt.Sprintf(format, args...))
}

// onExit records the end of a script.
func (s *Server) onExit(r *record, exit runlink.Exit, waitHealthy time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ended := time.Now()
	result := reply{
		State: OK, Detail: exit.Failure, Signer: r.reply.Signer, Elapsed: ended.Sub(r.started),
		Output: exit.Output, Omitted: exit.Omitted,
	}
	if exit.Status >= 0 {
		result.ExitStatus = &exit.Status
	}
	s.logRun(r, "ended after %.1fs: %s", result.Elapsed.Seconds(), cmp.Or(exit.Failure, "exit status 0"))
	switch {
	case exit.Failure != "":
		result.State = Failed
	case waitHealthy > 0:
		r.reply = &reply{State: stateChecking, Signer: result.Signer, Elapsed: result.Elapsed}
		go s.awaitChecks(r, result, ended, waitHealthy)
		return
	}
	s.finish(r, &result)
}

// awaitChecks finishes a run when all checks have passed since its script ended, or after the
// timeout.
func (s *Server) awaitChecks(r *record, result reply, ended time.Time, timeout time.Duration) {
	problem := s.healthProblem(ended)
	for ; problem != "" && time.Since(ended) < timeout; problem = s.healthProblem(ended) {
		if !pause(context.Background(), min(healthInterval, timeout-time.Since(ended)), s.agent.Done()) {
			return
		}
	}
	if problem != "" {
		result.State, result.Detail = Unhealthy, problem
		s.logRun(r, "is unhealthy after %s: %s", runlink.FormatDuration(timeout), problem)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.finish(r, &result)
}

// healthProblem describes a check that is not up, or has not passed since the given time. It
// returns "" if there is none.
func (s *Server) healthProblem(since time.Time) (problem string) {
	statuses := s.checks()
	if len(statuses) == 0 {
		return "its checks were removed"
	}
	for _, c := range statuses {
		switch {
		case c.Up && c.PassedAt.After(since):
		case c.Reason != "":
			return fmt.Sprintf("check %s: %s", c.Name, c.Reason)
		default:
			problem = fmt.Sprintf("check %s: has not passed since the script ended", c.Name)
		}
	}
	return problem
}

// finish stores and counts the outcome of a run. The caller holds s.mu.
func (s *Server) finish(r *record, result *reply) {
	s.counts[result.State]++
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
