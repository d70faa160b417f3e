package releasemember

import (
	"context"
	"sync"
	"time"

	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/runhost"
	"serf/cmd/internal/run/wire"
)

// install collects the results of the scripts of one start: its own, and that of a revert. It
// implements runmember.Install.
type install struct {
	installer *installer
	script    runhost.Script
	balancers []string // see wire.Request.Balancers
	done      chan struct{}
	result    *release.Result // set when done is closed; guarded by installer.mu

	mu      sync.Mutex
	slots   []runhost.Slot
	began   time.Time // of the first script
	elapsed time.Duration
	exit    *runhost.Exit // of the first script; nil until it has ended
}

func (in *install) run(ctx context.Context, slot runhost.Slot) runhost.Exit {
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
func (in *install) describe() *wire.Reply {
	in.mu.Lock()
	defer in.mu.Unlock()
	var output wire.OutputTail
	for _, slot := range in.slots {
		end, omitted := slot.Output()
		output.Add(end, output.Total+omitted)
	}
	r := &wire.Reply{Signer: in.script.Signer, Elapsed: in.elapsed, Output: output.End, Omitted: output.Omitted()}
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
	return end[max(0, len(end)-wire.FailedOutputBytesMax):]
}

// start passes an admitted start or undo to the state machine.
func (i *installer) start(q *wire.Request, script runhost.Script) *install {
	in := &install{installer: i, script: script, balancers: q.Balancers, done: make(chan struct{})}
	i.step(func(now time.Time) {
		begin := i.machine.Start
		if q.Step == wire.StepUndo {
			begin = i.machine.Undo
		}
		wanted := q.Run.ToRelease(q.Payload)
		wanted.Purpose, wanted.HasWorked = q.Purpose, q.HasWorked
		i.setBalancers(in)
		if refused := begin(now, wanted); refused != nil {
			i.setBalancers(i.install)
			in.finish(*refused)
			return
		}
		i.install = in
	})
	return in
}

func (in *install) finish(result release.Result) {
	in.result = &result
	close(in.done)
}

func (in *install) Done() <-chan struct{} { return in.done }

func (in *install) Cancel() {
	i := in.installer
	i.step(func(now time.Time) {
		if i.install == in {
			i.machine.Cancel(now)
		}
	})
}

func (in *install) State() *wire.Reply {
	i := in.installer
	i.mu.Lock()
	hasRun, waitsFor, cause := i.machine.Progress()
	reverts, hasPassed, result := i.machine.IsReverting(), i.machine.HasPassed(), in.result
	i.mu.Unlock()
	state := in.describe()
	if result != nil {
		state.State, state.Detail, state.Cause = wire.Skipped, result.Detail, result.Cause
		state.Install, state.FailedOutput = result, in.failedOutput()
		if result.Outcome.Started() {
			state.State = result.Outcome
		}
		return state
	}
	state.Detail, state.Cause, state.Reverts, state.HasPassed = waitsFor, cause, reverts, hasPassed
	switch {
	case !hasRun:
		state.State = wire.StateDraining
	case waitsFor == "":
		state.State = wire.StateRunning
	default:
		state.State = wire.StateChecking
	}
	return state
}
