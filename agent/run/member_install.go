package run

import (
	"context"
	"sync"
	"time"

	"serf/agent/internal/release"
	"serf/agent/internal/runlink"
)

// This file presents an install or undo to its command as a run, which it can poll and cancel.

// admitRelease is admit for a release. A release is always signed.
func (s *Server) admitRelease(in *incoming) *reply {
	releases, service := s.releases.Load(), in.Run.service()
	i := releases.find(service)
	switch {
	case i != nil && in.Run.Stop: // the script may have outlived its handler or check
		return s.authorize(in)
	case i == nil || !i.hasHandler.Load():
		return refuseService(service)
	}
	if err := releases.checkSetup(service, s.checksOf(service)); err != nil {
		return refusal(Unsupported, "%v", err)
	}
	if err := release.CheckVersion(string(in.Payload)); err != nil && in.Step != stepPrepare {
		return refusal(Denied, "%v", err)
	}
	return s.authorize(in)
}

// install collects the results of the scripts of one start: its own, and that of a revert.
type install struct {
	script    runlink.Script
	result    chan release.Result // has room for the only one
	balancers []string            // see request.Balancers

	mu      sync.Mutex
	slots   []runlink.Slot
	began   time.Time // of the first script
	elapsed time.Duration
	exit    *runlink.Exit // of the first script; nil until it has ended
}

func (in *install) run(ctx context.Context, slot runlink.Slot) runlink.Exit {
	in.mu.Lock()
	in.slots = append(in.slots, slot)
	if in.exit == nil {
		in.began = time.Now()
	}
	in.mu.Unlock()
	exit := slot.Run(ctx)
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.exit == nil {
		in.exit, in.elapsed = &exit, time.Since(in.began)
	}
	return exit
}

// describe returns a reply without a state.
func (in *install) describe() *reply {
	in.mu.Lock()
	defer in.mu.Unlock()
	var output outputTail
	for _, slot := range in.slots {
		end, omitted := slot.Output()
		output.add(end, output.total+omitted)
	}
	r := &reply{Signer: in.script.Signer, Elapsed: in.elapsed, Output: output.end, Omitted: output.omitted()}
	if in.exit != nil && in.exit.Status >= 0 {
		r.ExitStatus = &in.exit.Status
	}
	return r
}

// failedOutput returns the value for Result.FailedOutput.
func (in *install) failedOutput() []byte {
	in.mu.Lock()
	defer in.mu.Unlock()
	if len(in.slots) < 2 {
		return nil
	}
	if revert, _ := in.slots[1].Output(); len(revert) == 0 {
		return nil
	}
	end, _ := in.slots[0].Output()
	return end[max(0, len(end)-failedOutputBytesMax):]
}

// launchInstall passes an admitted start or undo to the state machine. r has no slot, so no run can
// stop or replace it. by describes the signer. The caller holds s.mu.
func (s *Server) launchInstall(r *record, q *incoming, by string) {
	i := s.releases.Load().find(r.service)
	in := &install{script: runlink.Script{ID: r.id, Signer: r.reply.Signer, Origin: q.origin}, result: make(chan release.Result, 1)}
	in.balancers = q.Balancers
	i.step(func(now time.Time) {
		begin := i.machine.Start
		if q.Step == stepUndo {
			begin = i.machine.Undo
		}
		wanted := q.Run.toRelease(q.Payload)
		wanted.Purpose, wanted.HasWorked = q.Purpose, q.HasWorked
		i.setBalancers(in)
		if refused := begin(now, wanted); refused != nil {
			i.setBalancers(i.install)
			in.result <- *refused
			return
		}
		i.install = in
	})
	r.reply.State, r.reply.Detail = stateDraining, release.WaitsForTurn
	r.stop = func(error) {
		i.step(func(now time.Time) {
			if i.install == in {
				i.machine.Cancel(now)
			}
		})
	}
	// A command repeats its start until the server has a turn. Only a start with a script is
	// logged.
	logStart := sync.OnceFunc(func() {
		s.logRun(r, "got the %s %s from %v: %s", q.Step, by, q.origin.Addr, quotePayload(q.Payload))
	})
	go s.followInstall(r, i, in, logStart)
}

// followInstall keeps the state of r current until the install has its result.
func (s *Server) followInstall(r *record, i *installer, in *install, logStart func()) {
	for {
		select {
		case result := <-in.result:
			last := in.describe()
			last.State, last.Detail, last.Install = Skipped, result.Detail, &result
			last.FailedOutput = in.failedOutput()
			if result.Outcome.Started() {
				last.State = Outcome(result.Outcome)
				logStart()
			}
			s.mu.Lock()
			s.finish(r, last)
			s.mu.Unlock()
			return
		case <-time.After(pollInterval):
			hasBegun := s.updateInstall(r, i, in)
			if hasBegun {
				logStart()
			}
		case <-s.agent.Done():
			return
		}
	}
}

// updateInstall copies the progress of an install to r, and reports whether a script has begun.
func (s *Server) updateInstall(r *record, i *installer, in *install) bool {
	i.mu.Lock()
	hasRun, waitsFor := i.machine.Progress()
	reverts, hasPassed, hasEnded := i.machine.IsReverting(), i.machine.HasPassed(), i.install != in
	i.mu.Unlock()
	if hasEnded {
		return false
	}
	state := in.describe()
	state.Detail, state.Reverts, state.HasPassed = waitsFor, reverts, hasPassed
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case !hasRun:
		state.State, r.began = stateDraining, time.Now()
	case waitsFor == "":
		state.State = stateRunning
	default:
		state.State = stateChecking
	}
	r.reply = state
	return hasRun
}

// noteInstallScript keeps a run that waits for the checks of the service from being ok because of
// this script, and notes in c the runs that may make the install ok. The caller calls end when the
// script has ended.
func (s *Server) noteInstallScript(script runlink.Script, c *otherCauses) (end func()) {
	r := &record{id: script.ID, name: releasePrefix + script.Name, service: script.Name, began: time.Now(), otherCauses: c}
	r.reply = &reply{State: stateRunning, Signer: script.Signer}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ledger.setInstall(r)
	s.noteStart(r)
	return func() { s.noteEnd(r) }
}
