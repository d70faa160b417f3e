package runmember

import (
	"sync"
	"time"

	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/runhost"
	"serf/cmd/internal/run/wire"
)

// This file presents an install or undo to its command as a run, which it can poll and cancel.

// Releases is the part of a member that serves "serf release". The Server checks signatures and
// challenges for it, and holds its lock during Start, Stop and Install.Cancel.
type Releases interface {
	// Answer replies to a status or a commit.
	Answer(q *wire.Request) *wire.Reply
	// Admit returns a refusal, or nil. The following methods get only requests that it has
	// admitted.
	Admit(q *wire.Request) *wire.Reply
	// Preflight returns the state of the tests for a dry run, and starts them if necessary.
	Preflight(q *wire.Request) *wire.Preflight
	// Start begins an install or an undo. script lacks its name and payload.
	Start(q *wire.Request, script runhost.Script) Install
	// Stop stops the releases up to that of m. It returns a channel for the end of each script.
	Stop(m *wire.Manifest, cause error) []<-chan struct{}
}

// Install is an install or an undo that a command has started.
type Install interface {
	// State returns the progress, or the outcome as soon as Done is closed. Until a script has
	// begun, it is draining or skipped.
	State() *wire.Reply
	Done() <-chan struct{}
	// Cancel ends it unless its script has begun.
	Cancel()
}

// launchInstall starts an admitted install or undo. r has no slot, so no run can stop or replace
// it. by describes the signer. The caller holds s.mu.
func (s *Server) launchInstall(r *record, q *incoming, by string) {
	in := s.releases.Start(&q.Request, runhost.Script{ID: r.id, Signer: r.reply.Signer, Origin: q.origin})
	r.reply.State, r.reply.Detail = wire.StateDraining, release.WaitsForTurn
	r.stop = func(error) { in.Cancel() }
	// A command repeats its start until the server has a turn. Only a start with a script is
	// logged.
	logStart := sync.OnceFunc(func() {
		s.logRun(r, "received the %s request %s from %v: %s", q.Step, by, q.origin.Addr, describePayload(&q.Request))
	})
	go s.followInstall(r, in, logStart)
}

// followInstall keeps the state of r current until the install has its outcome.
func (s *Server) followInstall(r *record, in Install, logStart func()) {
	for hasEnded := false; !hasEnded; {
		select {
		case <-in.Done():
		case <-time.After(wire.PollInterval):
		case <-s.agent.Done():
			return
		}
		state := in.State()
		hasEnded = !state.InProgress()
		if state.State != wire.StateDraining && state.State != wire.Skipped {
			logStart()
		}
		s.mu.Lock()
		switch {
		case hasEnded:
			s.finish(r, state)
		case state.State == wire.StateDraining:
			r.reply, r.began = state, time.Now()
		default:
			r.reply = state
		}
		s.mu.Unlock()
	}
}

// NoteInstallScript keeps a run that waits for the checks of the service from being ok because of
// this script, and notes in c the runs that may make the install ok. The caller calls end when the
// script has ended.
func (s *Server) NoteInstallScript(script runhost.Script, c *OtherCauses) (end func()) {
	r := &record{id: script.ID, name: wire.ReleasePrefix + script.Name, service: script.Name, began: time.Now(), otherCauses: c}
	r.reply = &wire.Reply{State: wire.StateRunning, Signer: script.Signer}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ledger.setInstall(r)
	s.noteStart(r)
	return func() { s.noteEnd(r) }
}
