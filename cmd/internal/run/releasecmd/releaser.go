package releasecmd

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"serf/cmd/internal/run/caller"
	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/runhost"
	"serf/cmd/internal/run/wire"
)

// The member list is read every listInterval. A long list gets listIntervalPerMember for each
// entry.
const listInterval, listIntervalPerMember = 500 * time.Millisecond, 400 * time.Microsecond

// releaser drives the state machine of a Release. Only the goroutine of run uses the machine.
type releaser struct {
	session runcmd.Session
	service string
	caller  *caller.Caller
	output  *releaseOutput
	machine *release.Command
	notices *notifier
	waits   *waits
	options release.Options
	signer  string // the name that the servers have for the key

	balancers siteBalancers
	intent    intent // zero until the survey has ended
	bypass    *bypass

	// Other goroutines reach the machine, signer and cancels only through inputs; see post.
	inputs  chan func(now time.Time)
	ended   chan struct{} // closed when no more inputs are taken
	tasks   sync.WaitGroup
	listAt  time.Time                     // when the member list is due; zero means immediately
	cancels map[string]context.CancelFunc // of the starts in progress, by server
	record  []byte                        // nil until the commit is signed
}

func (r *releaser) run(ctx context.Context) (Summary, error) {
	r.inputs, r.ended, r.cancels = make(chan func(time.Time)), make(chan struct{}), make(map[string]context.CancelFunc)
	ctx, abort := context.WithCancel(ctx)
	// These run in reverse order. The wait comes last, because a task returns only after abort has
	// ended its request, and ended has released its post.
	defer r.tasks.Wait()
	defer close(r.ended)
	defer abort()
	r.waits = newWaits(r.options.HealthyFor)
	r.caller = r.session.Open(ctx, abort, func(member, reason string) {
		r.waits.noteRequest(member, reason)
		r.output.Progress(member, "no contact: "+reason)
	})
	r.notices = newNotifier(r.caller, r.service, func(status *release.Status) {
		r.tasks.Go(func() { r.post(func(time.Time) { r.machine.Noticed(status) }) })
	})
	r.bypass = &bypass{caller: r.caller, service: r.service, question: *r.options.DrainQuestion(false), note: r.output.note}
	if _, err := r.caller.AgentName(ctx); err != nil {
		return Summary{ExitStatus: release.ExitNotStarted}, err
	}
	r.machine = release.NewCommand(time.Now(), r.options, r.list(), rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())))
	r.tasks.Go(func() { r.notices.run(ctx) })
	done := r.loop(ctx)
	err := r.session.Failure()
	if notice := r.machine.Notice(); notice != nil && (!done.Committed || notice.GoesOn) {
		r.notices.sendLast(ctx)
	}
	r.bypass.wait()
	return Summary{Summary: *done}, err
}

// loop drives the machine until the command has ended.
func (r *releaser) loop(ctx context.Context) *release.Summary {
	for {
		if !time.Now().Before(r.listAt) {
			if members := r.list(); members != nil {
				r.machine.SetMembers(members)
			}
		}
		if r.session.IsInterrupted() {
			r.machine.Interrupt()
		}
		e := r.machine.Tick(time.Now())
		r.apply(ctx, e)
		if e.Done != nil {
			return e.Done
		}
		for _, line := range r.waits.notes(time.Now(), r.machine.Awaited()) {
			r.output.note(line)
		}
		r.output.noteStalled(r.waits.takeStalled())
		select {
		case input := <-r.inputs:
			// The input may follow from an interruption, and must not count as the cause.
			if r.session.IsInterrupted() {
				r.machine.Interrupt()
			}
			input(time.Now())
		case <-time.After(wire.PollInterval):
		}
	}
}

// list returns the members. After an error it returns nil, and the release is interrupted.
func (r *releaser) list() (members []release.Member) {
	list := r.session.List()
	for _, m := range list {
		members = append(members, wire.AsServer(m, r.service))
	}
	r.listAt = time.Now().Add(max(listInterval, time.Duration(len(members))*listIntervalPerMember))
	if members != nil {
		r.notices.setMembers(members)
		r.balancers.setMembers(list, r.service)
		r.waits.setMembers(time.Now(), list, r.service)
	}
	return members
}

// post has the goroutine of run call input, unless the release has ended.
func (r *releaser) post(input func(now time.Time)) {
	select {
	case r.inputs <- input:
	case <-r.ended:
	}
}

// apply carries out the effects. The notice comes first, and the cancels precede the reports,
// because the output can block. The cancels also precede the starts, which they must not hit.
func (r *releaser) apply(ctx context.Context, e release.CommandEffects) {
	if notice := r.machine.Notice(); notice != nil {
		notice.Signer = r.signer
		r.notices.set(*notice)
	}
	if e.Cancel {
		r.waits.endTurns()
		for _, cancel := range r.cancels {
			cancel()
		}
	}
	for _, report := range e.Reports {
		r.waits.end(report.Server)
		r.output.report(report)
	}
	if e.Relist {
		r.listAt = time.Time{}
	}
	for _, q := range e.Ask {
		r.ask(ctx, q)
	}
	if e.Sign != nil {
		r.session.SetStamp(e.Sign.Millis, time.Now().UnixMilli())
		r.intent = newIntent(r.service, r.options, e.Sign, r.balancers.statuses())
		for _, line := range r.intent.notes(r.balancers.all()) {
			r.output.note(line)
		}
		balancers := r.balancers.departed()
		r.tasks.Go(func() { r.sign(e.Sign.Servers, balancers) })
	}
	for _, start := range e.Start {
		r.start(ctx, start)
	}
}

func (r *releaser) ask(ctx context.Context, q release.Question) {
	request := wire.NewQuestion(r.service, q)
	if q.Commit {
		if r.record == nil {
			r.record = r.session.Commit()
		}
		request.Step, request.Record = wire.StepCommit, r.record
	}
	r.tasks.Go(func() {
		answer, raw := r.caller.AskServer(ctx, request)
		r.post(func(now time.Time) {
			r.balancers.noteReply(q.Server, raw)
			r.machine.Replied(now, q, answer)
		})
	})
}

// sign signs the manifest, and tells the machine which servers reject it.
func (r *releaser) sign(servers, balancers []string) {
	answers := r.session.Sign(servers, balancers, func(server string) func() {
		r.waits.noteRequest(server, "")
		return func() { r.waits.end(server) }
	})
	refusals, signer := make(map[string]release.Result), ""
	for n, name := range servers {
		answer := answers[n]
		signer = cmp.Or(signer, answer.Signer)
		r.output.noteDetails(name, runcmd.Result{Signer: answer.Signer})
		if answer.IsRefusal() {
			refusals[name] = toInstallResult(answer)
		} else if obstacle := r.reportPreflight(name, answer); obstacle.Detail != "" {
			refusals[name] = obstacle
		}
	}
	r.post(func(time.Time) {
		r.signer = signer
		r.machine.Signed(r.session.Release().Stamp, refusals)
	})
}

// reportPreflight reports the warnings of a dry run in the reply of a server that accepts the
// signature. It returns why the install would certainly fail, or a result without a detail.
func (r *releaser) reportPreflight(server string, answer *wire.Reply) release.Result {
	isSelected := len(r.options.Canaries) == 0 || slices.Contains(r.options.Canaries, server)
	if !r.options.DryRun || !isSelected || answer.Signer == "" {
		return release.Result{}
	}
	p := cmp.Or(answer.Preflight, &wire.Preflight{Warnings: []string{"it did not report its test results"}})
	if p.IsPending {
		p.Warnings = []string{"its tests did not finish, possibly because of a hung disk"}
	}
	obstacle := release.Result{Outcome: release.Skipped, Detail: p.Obstacle, Cause: p.ObstacleCause, Unanswered: p.HasNoTurn}
	if p.Obstacle == "" && !r.intent.goesBack(server) {
		obstacle.Detail, obstacle.Cause = p.Balancer, p.BalancerCause
	}
	for _, warning := range p.Warnings {
		if warning != obstacle.Detail {
			r.output.note("warning: " + server + ": " + warning)
		}
	}
	return obstacle
}

// start runs an install or undo in the background.
func (r *releaser) start(ctx context.Context, s release.Start) {
	checkBypass := r.bypassCheck(ctx, s)
	// The start limits only the script. The context also limits the checks and a revert, but
	// leaves time for -healthy-for after both scripts.
	ctx, end := context.WithTimeout(ctx, cmp.Or(s.Timeout, wire.DurationMax)+2*r.options.HealthyFor)
	var isInScript bool // by the last reply; needs no lock, because run calls the function below
	run, cancel := r.session.Start(ctx, s, r.balancers.departed(), func(answer *wire.Reply) {
		r.waits.noteReply(s.Server, answer)
		isInScript = answer.State == wire.StateRunning || answer.Reverts
		if answer.State == wire.StateRunning || answer.State == wire.StateChecking {
			checkBypass()
		}
		switch {
		case answer.Reverts:
			r.post(func(time.Time) { r.machine.Reverting(s.Server) })
		case answer.HasPassed:
			r.post(func(time.Time) { r.machine.Passing() })
		}
	})
	r.cancels[s.Server] = cancel
	r.waits.noteStart(s.Server)
	r.tasks.Go(func() {
		defer end()
		began := time.Now()
		last, details := run()
		// A cancelled job leaves its script running, and a hung script would hold up the rollback.
		details.Cause.MayGoOn = isInScript && lacksOutcome(last) && ctx.Err() != nil
		result := r.conclude(ctx, s, began, last, details)
		if result.Outcome.Started() {
			checkBypass() // a quick script may have ended between two replies
		}
		r.post(func(now time.Time) {
			delete(r.cancels, s.Server)
			r.machine.Finished(now, s.Server, result)
		})
	})
}

// bypassCheck returns the function to call when the script of s has started. Only its first call
// has an effect.
func (r *releaser) bypassCheck(ctx context.Context, s release.Start) func() {
	if s.IsUndo || !r.intent.goesBack(s.Server) || r.intent.isDown(s.Server) {
		return func() {}
	}
	balancers := r.balancers.all()
	return sync.OnceFunc(func() { r.bypass.check(ctx, s.Server, balancers, r.intent.isRollback) })
}

// lacksOutcome reports whether the last reply of a start is not from its server, but says that the
// command has stopped waiting.
func lacksOutcome(last *wire.Reply) bool { return last.State == wire.Unknown && last.Install == nil }

// conclude returns the result of the start for s, which has ended with the reply last. ctx is the
// context of that start.
func (r *releaser) conclude(ctx context.Context, s release.Start, began time.Time, last *wire.Reply, details runcmd.Result) release.Result {
	result := toInstallResult(last)
	if result.Outcome == release.Busy {
		r.waits.noteBusy(s.Server, result)
		r.output.noteUnanswered(s.Server, result.Unanswered)
		r.output.Progress(s.Server, progressTurn+": "+result.Detail)
		return result
	}
	refusal := r.waits.end(s.Server)
	hasExpired := errors.Is(ctx.Err(), context.DeadlineExceeded)
	isScriptLate := s.Timeout > 0 && time.Since(began) >= s.Timeout && last.Elapsed > 0
	hasTimedOut := lacksOutcome(last) && (hasExpired || isScriptLate)
	switch limit := "-timeout=" + runhost.FormatDuration(r.options.Timeout); {
	case hasTimedOut:
		result.Detail, result.Cause = "no outcome within "+limit+"; the install may still be running", wire.FullCause{}
	case result.Outcome == release.Skipped && hasExpired:
		result.Detail, result.Cause = "the script did not start within "+limit, refusal.Cause
		if refusal.Detail != "" {
			result.Detail += ": " + refusal.Detail
		}
	}
	if last.State.Started() {
		details.FailedOutput, details.Cause.MayGoOn = last.FailedOutput, details.Cause.MayGoOn || hasTimedOut
		r.output.noteDetails(s.Server, details)
	}
	return result
}

// toInstallResult returns the result in the last reply of a start. Replies are not trusted, so the
// result can only refine a state that the steps of a run have accepted.
func toInstallResult(last *wire.Reply) release.Result {
	result := last.AsResult()
	if last.Install == nil {
		return result
	}
	result.WasDown, result.Revert, result.Unanswered = last.Install.WasDown, last.Install.Revert, last.Install.Unanswered
	switch refined := last.Install.Outcome; refined {
	case release.Busy, release.InMaintenance, release.Superseded, release.NotInstalled:
		if last.State == wire.Skipped {
			result.Outcome = refined
		}
	}
	return result
}
