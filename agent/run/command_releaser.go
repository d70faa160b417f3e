package run

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"sync"
	"time"

	"serf/agent/internal/release"
	"serf/agent/internal/runlink"
)

// The member list is read every listInterval. A long list gets listIntervalPerMember for each
// entry.
const listInterval, listIntervalPerMember = 500 * time.Millisecond, 400 * time.Microsecond

// releaser drives the state machine of a Release. Each start is a run on one member, with the steps
// of command_target.go. Only the goroutine of run uses the machine.
type releaser struct {
	base    *runner // has the manifest, the signature and the connection
	output  *releaseOutput
	machine *release.Command

	inputs  chan func(now time.Time)
	ended   chan struct{} // closed when no more inputs are taken
	tasks   sync.WaitGroup
	listAt  time.Time
	cancels map[string]context.CancelFunc // of the starts in progress, by server
	record  []byte                        // nil until the commit is signed
}

func (r *releaser) run(ctx context.Context, options release.Options) (ReleaseSummary, error) {
	r.inputs, r.ended, r.cancels = make(chan func(time.Time)), make(chan struct{}), make(map[string]context.CancelFunc)
	ctx, abort := context.WithCancel(ctx)
	defer r.tasks.Wait()
	defer close(r.ended)
	defer abort()
	b := r.base
	b.openContexts(ctx)
	b.caller = newCaller(b.Relay, abort, 0)
	b.caller.onSilence = func(member, reason string) { r.output.Progress(member, "no contact: "+reason) }
	b.signing = newSigning(b.preparing, b.Signer, &b.manifest)
	if _, err := b.caller.agentName(ctx); err != nil {
		return ReleaseSummary{ExitStatus: release.ExitNotStarted}, err
	}
	r.machine = release.NewCommand(time.Now(), options, r.list(), newRandom())
	for {
		if !time.Now().Before(r.listAt) {
			if members := r.list(); members != nil {
				r.machine.SetMembers(members)
			}
		}
		if r.isInterrupted() {
			r.machine.Interrupt()
		}
		e := r.machine.Tick(time.Now())
		r.apply(e)
		if e.Done != nil {
			return newReleaseSummary(e.Done), cmp.Or(b.caller.failure(), b.signing.failure())
		}
		select {
		case input := <-r.inputs:
			// The input may follow from an interruption, and must not count as the cause.
			if r.isInterrupted() {
				r.machine.Interrupt()
			}
			input(time.Now())
		case <-time.After(lookInterval):
		}
	}
}

// isInterrupted also reports a lost agent, and a key that has not signed.
func (r *releaser) isInterrupted() bool {
	select {
	case <-r.base.Stop:
		return true
	default:
		return r.base.starting.Err() != nil
	}
}

// list returns the members. After an error it returns nil, and the release is interrupted.
func (r *releaser) list() (members []release.Member) {
	for _, m := range r.base.list() {
		members = append(members, m.asServer(r.base.Service))
	}
	r.listAt = time.Now().Add(max(listInterval, time.Duration(len(members))*listIntervalPerMember))
	return members
}

// post has the goroutine of run call input, unless the release has ended.
func (r *releaser) post(input func(now time.Time)) {
	select {
	case r.inputs <- input:
	case <-r.ended:
	}
}

func (r *releaser) apply(e release.CommandEffects) {
	if e.Cancel {
		for _, cancel := range r.cancels {
			cancel()
		}
	}
	for _, report := range e.Reports {
		r.output.report(report)
	}
	for _, q := range e.Ask {
		r.ask(q)
	}
	if e.Sign != nil {
		r.base.manifest.Release.Stamp, r.base.manifest.Release.Time = e.Sign.Millis, time.Now().UnixMilli()
		r.tasks.Go(func() { r.sign(e.Sign.Servers) })
	}
	for _, start := range e.Start {
		r.start(start)
	}
}

func (r *releaser) ask(q release.Question) {
	b := r.base
	request := newQuestion(b.Service, q)
	if q.Commit {
		if r.record == nil {
			proof := ed25519.Sign(b.key, commitMessage(b.manifest.digest()))
			r.record = encode(signedRecord{Run: b.manifest, Version: b.Payload, Signature: b.signing.result(), Commit: proof})
			r.listAt = time.Time{} // the exit status must cover servers that have just joined
		}
		request.Step, request.Record = stepCommit, r.record
	}
	r.tasks.Go(func() {
		answer, _ := b.caller.askServer(b.following, request)
		r.post(func(now time.Time) { r.machine.Replied(now, q, answer) })
	})
}

// sign chooses a key that the servers allow, signs, and asks them whether they accept that.
func (r *releaser) sign(servers []string) {
	b := r.base
	answers := make([]*reply, len(servers))
	askAll := func(step func(*target) *reply) {
		var wg sync.WaitGroup
		for n, name := range servers {
			if answers[n] == nil || answers[n].State == statePrepared {
				wg.Go(func() { answers[n] = step(&target{runner: b, name: name}) })
			}
		}
		wg.Wait()
	}
	askAll((*target).survey)
	if b.signing.isNeeded() {
		signed := b.sign()
		if signed {
			askAll((*target).confirm)
		}
	}
	refusals := make(map[string]release.Result)
	for n, name := range servers {
		r.output.noteDetails(name, Result{Signer: answers[n].Signer})
		if answers[n].State.isRefusal() {
			refusals[name] = toInstallResult(answers[n])
		}
	}
	r.post(func(time.Time) { r.machine.Signed(b.manifest.toRelease(nil).Stamp, refusals) })
}

// start runs an install or undo in the background.
func (r *releaser) start(s release.Start) {
	b := r.base
	one := &runner{Command: b.Command, manifest: b.manifest, key: b.key, caller: b.caller, signing: b.signing, signed: true}
	// The runner limits only the script. The context also limits the checks and a revert, but
	// leaves time for -healthy-for after both scripts.
	one.Timeout = s.Timeout
	ctx, end := context.WithTimeout(b.following, cmp.Or(s.Timeout, durationMax)+2*b.HealthyFor)
	one.openContexts(ctx)
	r.cancels[s.Server] = one.halt
	r.tasks.Go(func() {
		defer end()
		t := &target{runner: one, name: s.Server, isUndo: s.IsUndo}
		t.onRevert = func() { r.post(func(time.Time) { r.machine.Reverting(s.Server) }) }
		began := time.Now()
		last := t.takeTurn()
		result := toInstallResult(last)
		hasExpired := errors.Is(ctx.Err(), context.DeadlineExceeded)
		isScriptLate := s.Timeout > 0 && time.Since(began) >= s.Timeout && last.Elapsed > 0
		mayGoOn := last.State == Unknown && last.Install == nil && (hasExpired || isScriptLate)
		switch limit := "-timeout=" + runlink.FormatDuration(b.Timeout); {
		case mayGoOn:
			result.Detail = "no outcome within " + limit + "; the install may go on"
		case result.Outcome == release.Skipped && hasExpired:
			result.Detail = "the script has not started within " + limit
		}
		if last.State.Started() {
			r.output.noteDetails(s.Server, Result{
				Signer: t.signer, ExitStatus: last.ExitStatus, Duration: last.Elapsed, Output: t.output.end, Omitted: t.output.omitted(),
				Cause: Cause{MayGoOn: mayGoOn},
			})
		}
		if result.Outcome == release.Busy {
			r.output.Progress(s.Server, progressTurn+": "+result.Detail)
		}
		r.post(func(now time.Time) {
			delete(r.cancels, s.Server)
			r.machine.Finished(now, s.Server, result)
		})
	})
}

// toInstallResult returns the result in the last reply of a start. Replies are not trusted, so the
// result can only refine a state that the steps of a run have accepted.
func toInstallResult(last *reply) release.Result {
	result := release.Result{Outcome: release.Outcome(last.State), Detail: last.Detail}
	if last.Install == nil {
		return result
	}
	result.WasDown, result.Revert = last.Install.WasDown, last.Install.Revert
	switch refined := last.Install.Outcome; refined {
	case release.Busy, release.InMaintenance, release.Superseded, release.NotInstalled:
		if last.State == Skipped {
			result.Outcome = refined
		}
	}
	return result
}
