package runcmd

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"time"

	"serf/cmd/internal/run/caller"
	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/runhost"
	"serf/cmd/internal/run/wire"
)

const (
	// busyTimeout is how long a busy member is asked again, every busyInterval.
	busyTimeout  = 10 * time.Second
	busyInterval = 250 * time.Millisecond
	// preflightTimeout is how long the dry run of a release waits for the tests of a server.
	preflightTimeout = 30 * time.Second
	// LastPollTimeout is how long a poll may take beyond Command.Timeout.
	LastPollTimeout = 2 * time.Second
	// challengeAgeMax is the age up to which a challenge is signed. The start needs the rest of its
	// lifetime for retries, since no second one is signed.
	challengeAgeMax = 2 * time.Second
)

// target is the command's side of a run on one member. Its steps take place one after another.
// Replies are not trusted: each step accepts only the states that can follow it.
type target struct {
	runner    *runner
	name      string
	install   release.Start     // zero in a run
	balancers []string          // see wire.Request.Balancers
	onReply   func(*wire.Reply) // gets the replies during an install; nil in a run

	surveyed, prepared chan struct{} // closed after survey, and after confirm if that is needed
	needsSignature     bool
	signer             string
	challenged         time.Time     // when the last prepare had its reply
	announced          bool          // Observer.Started was called
	start              *wire.Request // nil until signed; the only one for this member
	uncertain          bool          // start was sent without a reply, so it may still arrive
	cancelled          bool          // a cancel was signed
	working            []string      // wire.Reply.Working of the last prepare
	output             wire.OutputTail

	// Guarded by runner.mu.
	finished bool
	progress string // the last text for Observer.Progress
}

func (t *target) newRequest(s wire.Step) *wire.Request {
	return &wire.Request{Version: wire.Version, Step: s, Member: t.name, Run: t.runner.manifest}
}

func (t *target) startStep() wire.Step {
	if t.install.IsUndo {
		return wire.StepUndo
	}
	return wire.StepStart
}

// newPrepare returns a prepare with the signature, if there is one yet.
func (t *target) newPrepare() *wire.Request {
	q := t.newRequest(wire.StepPrepare)
	q.Signature, q.WaitHealthy, q.HealthyFor = t.runner.signing.result(), t.runner.WaitHealthy, t.runner.HealthyFor
	return q
}

// prepare sends q. The reply is a refusal, prepared, or skipped if ctx has ended.
func (t *target) prepare(ctx context.Context, q *wire.Request, limit caller.Semaphore) *wire.Reply {
	r := t.runner.caller.Call(ctx, q, wire.ContactTimeout, limit)
	switch {
	case r.Reply == nil && ctx.Err() != nil:
		// The run has ended, as after Ctrl-C. The member may well be reachable.
		return &wire.Reply{State: wire.Skipped}
	case r.Reply == nil && r.Last.Closed && !r.Last.Gone:
		return wire.Refusal(wire.Unsupported, wire.DetailNoReply).Because(wire.Cause{NoReply: true})
	case r.Reply == nil:
		return r.Last.AsReply(wire.Unreachable)
	case r.State != wire.StatePrepared && !r.IsRefusal():
		return wire.Refusal(wire.Unsupported, "unexpected reply")
	}
	t.challenged, t.working = time.Now(), r.Working
	if len(q.Signature) > 0 {
		t.signer = r.Signer
		t.runner.noteSigner(r.Signer)
	}
	return r.Reply
}

// survey asks whether the member would run the handler, and which keys it allows.
func (t *target) survey() *wire.Reply {
	r := t.runner
	if status := r.Members[t.name]; wire.GoneDetail(status) != "" {
		return wire.Absent(wire.Unreachable, status)
	}
	q := t.newPrepare()
	answer := whileBusy(r.preparing, func(last bool) *wire.Reply {
		q.LastAttempt = last
		answer := t.prepare(r.preparing, q, r.caller.Others)
		if !r.isStrict() {
			return ignoreBusy(answer)
		}
		return answer
	})
	if answer.State != wire.StatePrepared || !answer.NeedsSignature {
		return answer
	}
	q.Keys, q.Offer = r.signing.keys()
	if q.Offer {
		q.LastAttempt = false
		answer = ignoreBusy(t.prepare(r.preparing, q, r.caller.Others))
	}
	t.needsSignature = answer.State == wire.StatePrepared
	if t.needsSignature {
		r.signing.vote(answer.Allowed)
	}
	return answer
}

// confirm asks whether the member accepts the signature. In the dry run of a release, it also waits
// for the member's preflight.
func (t *target) confirm() *wire.Reply {
	r, q := t.runner, t.newPrepare()
	q.Preflight = r.DryRun && r.manifest.Release != nil && !r.manifest.Stop
	q.Balancers = t.balancers
	deadline := time.Now().Add(preflightTimeout)
	for backoff := caller.BackoffMin; ; backoff = min(2*backoff, r.caller.BackoffMax) {
		answer := ignoreBusy(t.prepare(r.preparing, q, r.caller.Others))
		isPending := q.Preflight && answer.Preflight != nil && answer.Preflight.IsPending
		if !isPending || !time.Now().Before(deadline) {
			return answer
		}
		wire.Pause(r.preparing, backoff, nil)
	}
}

// ignoreBusy treats a busy member as prepared, because its handler may be free when its turn comes.
func ignoreBusy(r *wire.Reply) *wire.Reply {
	if r.State == wire.Busy {
		r.State = wire.StatePrepared
	}
	return r
}

// whileBusy repeats try while it returns busy, for busyTimeout or until ctx ends.
func whileBusy(ctx context.Context, try func(last bool) *wire.Reply) *wire.Reply {
	r := try(false)
	deadline := time.Now().Add(busyTimeout)
	for last := false; r.State == wire.Busy && !last && wire.Pause(ctx, busyInterval, nil); {
		last = !time.Now().Before(deadline)
		r = try(last)
	}
	return r
}

// takeTurn starts the script and returns the outcome. It is skipped only if no start was signed, or
// if the member reports that the run has ended during its drain.
func (t *target) takeTurn() *wire.Reply {
	r := whileBusy(t.runner.starting, t.tryStart)
	// The cases for uncertain come first, because the third passes a refusal on as it is.
	switch {
	case t.uncertain && r.State == wire.Unreachable:
		// A start without a reply may have run the script, for example before the agent restarted.
		// A refusal would tell the user that repeating the run is safe.
		return &wire.Reply{State: wire.Unknown, Detail: r.Detail, Cause: r.Cause}
	case t.uncertain && r.IsRefusal():
		return wire.Refusal(wire.Unknown, "no reply to the start request, then: %s", r.Detail).Because(r.Cause.Cause)
	case t.start == nil || r.IsRefusal():
		return r
	}
	return t.follow(r)
}

// tryStart gets a challenge and signs it, unless that has been done, and sends the start.
func (t *target) tryStart(last bool) *wire.Reply {
	r := t.runner
	ctx := r.starting
	if t.start != nil {
		// A signed start may already have arrived, so its outcome is needed even after Ctrl-C.
		ctx = r.following
	}
	entered := r.caller.Starts.Enter(ctx)
	if !entered {
		return t.withoutReply(0, wire.Relayed{})
	}
	defer r.caller.Starts.Leave()
	if t.start == nil {
		answer := t.authorizeStart(last)
		if t.start == nil {
			return answer
		}
	}
	timeout := t.replyTimeout(r.Timeout)
	answer := r.caller.Call(r.following, t.start, timeout, nil)
	t.uncertain = t.uncertain || answer.Repeated
	if answer.Reply == nil {
		return warnOfStart(t.withoutReply(timeout, answer.Last), r.Drain > 0 && !answer.Last.Cause.TargetLeft)
	}
	return answer.Reply
}

// authorizeStart sets t.start, or returns why the member does not start. It returns nil only in the
// first case. The command must never sign a second start for a member, because the script could
// then run twice.
func (t *target) authorizeStart(last bool) *wire.Reply {
	r := t.runner
	q := t.newPrepare()
	q.LastAttempt, q.Offer = last, true // denied if a reload has made a signature necessary
	answer := t.prepare(r.starting, q, nil)
	switch {
	case answer.State != wire.StatePrepared:
		return answer
	case r.DryRun && t.signer != "":
		return &wire.Reply{State: wire.Ready, Detail: "signed by " + t.signer}
	case r.DryRun:
		return &wire.Reply{State: wire.Ready, Detail: "needs no signature"}
	}
	proof, stale := r.authorizeStart(t, answer.Challenge)
	if stale {
		// The output was blocked, as by a pager, and the challenge might expire on its way.
		return t.authorizeStart(last)
	}
	if proof == nil {
		return &wire.Reply{State: wire.Skipped}
	}
	t.start = t.newRequest(t.startStep())
	t.start.Signature, t.start.WaitHealthy, t.start.HealthyFor = q.Signature, q.WaitHealthy, q.HealthyFor
	t.start.Challenge, t.start.Payload, t.start.Proof = answer.Challenge, r.Payload, proof
	t.start.IsPrivate = r.IsPrivate
	t.start.Purpose, t.start.HasWorked, t.start.Balancers = t.install.Purpose, t.install.HasWorked, t.balancers
	return nil
}

// follow polls until the script has an outcome. last is the reply to the start.
func (t *target) follow(last *wire.Reply) *wire.Reply {
	r := t.runner
	q := t.newRequest(wire.StepWait)
	q.Challenge = t.start.Challenge
	// deadline is the end of Command.Timeout, and is zero until a reply shows the script running.
	// next is the earliest start of the next poll, in case the member replies without delay.
	var deadline, next time.Time
	for backoff := caller.BackoffMin; ; backoff = min(2*backoff, r.caller.BackoffMax) {
		hasOutput := t.takeOutput(last)
		if hasOutput && r.Follow {
			backoff = caller.BackoffMin
		}
		if !last.InProgress() {
			break
		}
		r.noteProgress(t, describeProgress(last))
		if t.onReply != nil {
			t.onReply(last)
		}
		if deadline.IsZero() && last.State == wire.StateRunning {
			// Command.Timeout limits only the script, and neither the drain nor the wait for
			// checks.
			deadline = time.Now().Add(r.Timeout - max(0, last.Elapsed))
		}
		timed := r.Timeout > 0 && last.State == wire.StateRunning
		if timed && !time.Now().Before(deadline) {
			return &wire.Reply{State: wire.Unknown, Detail: "still running after " + runhost.FormatDuration(r.Timeout), Elapsed: last.Elapsed}
		}
		isDraining := last.State == wire.StateDraining
		if isDraining && !t.cancelled {
			// If the run stops, the cancel must go out before the drain ends.
			wire.Pause(r.starting, time.Until(next), nil)
		} else {
			wire.Pause(r.following, time.Until(next), nil)
		}
		timeout := wire.ContactTimeout
		q.Hold, q.Seen = wire.HoldMax, &wire.Seen{State: last.State, Detail: last.Detail, Output: t.output.Total}
		if left := max(0, time.Until(deadline)); timed {
			timeout, q.Hold = t.replyTimeout(left), min(wire.HoldMax, left)
		}
		next = time.Now().Add(min(backoff, q.Hold))
		answer := t.poll(q, timeout, isDraining)
		if answer.Reply == nil && isDraining && answer.Last.Cause.TargetLeft {
			// The script may just have started.
			return answer.Last.AsReply(wire.Unknown)
		}
		last = answer.Reply
		if last == nil {
			return warnOfStart(t.withoutReply(timeout, answer.Last), isDraining)
		}
	}
	switch {
	case last.State == wire.Skipped && r.Drain > 0:
		// The run was stopped during the drain, so the script has not started. The reply stands.
	case last.IsRefusal() && t.cancelled:
		// The member has rejected the cancel, so its drain goes on.
		return warnOfStart(&wire.Reply{State: wire.Unknown, Detail: last.Detail}, true)
	case !last.State.Started():
		return &wire.Reply{State: wire.Unknown, Detail: "unexpected reply: " + last.Detail}
	}
	return last
}

// poll sends the wait q. It cancels the run on a member that is draining as soon as no more scripts
// may start.
func (t *target) poll(q *wire.Request, timeout time.Duration, isDraining bool) caller.Response {
	r := t.runner
	if !isDraining {
		return r.caller.Call(r.following, q, timeout, r.caller.Others)
	}
	if r.starting.Err() == nil {
		if answer := r.caller.Call(r.starting, q, timeout, r.caller.Others); answer.Reply != nil || r.starting.Err() == nil {
			return answer
		}
	}
	return t.cancel(*q, timeout)
}

// cancel sends the wait q as a cancel. It keeps trying briefly after the command has stopped
// waiting for scripts.
func (t *target) cancel(q wire.Request, timeout time.Duration) caller.Response {
	r := t.runner
	ctx, end := context.WithCancel(context.WithoutCancel(r.following))
	defer end()
	defer context.AfterFunc(r.following, func() {
		wire.Pause(ctx, LastPollTimeout, nil)
		end()
	})()
	t.cancelled, q.Hold = true, wire.CancelHoldMin
	q.Step, q.Proof = wire.StepCancel, ed25519.Sign(r.key, wire.CancelMessage(r.manifest.Digest(), t.name))
	return r.caller.Call(ctx, &q, timeout, r.caller.Cancels)
}

// warnOfStart returns the unknown outcome r of a member, with a warning if it may be draining.
func warnOfStart(r *wire.Reply, mayBeDraining bool) *wire.Reply {
	if mayBeDraining && r.State == wire.Unknown {
		// The member was cut off during its drain, so no cancel can reach it.
		r.Detail += "; not cancelled, so expect the script to start after the drain"
	}
	return r
}

// takeOutput keeps and reports the new output in a reply. It reports whether there was any.
func (t *target) takeOutput(r *wire.Reply) bool {
	omitted, output := t.output.Add(r.Output, r.Omitted)
	if len(output) > 0 {
		t.runner.mu.Lock()
		defer t.runner.mu.Unlock()
		t.runner.Observer.Output(t.name, omitted, output)
	}
	return len(output) > 0
}

// describeScript returns a result with only the details of the script.
func (t *target) describeScript(last *wire.Reply) Result {
	return Result{Signer: t.signer, ExitStatus: last.ExitStatus, Duration: last.Elapsed, Output: t.output.End, Omitted: t.output.Omitted()}
}

// describeProgress returns the text for Observer.Progress.
func describeProgress(r *wire.Reply) string {
	switch r.State {
	case wire.StateDraining:
		if r.Detail != "" { // an install before its drain
			return "waiting for " + r.Detail
		}
		return "draining"
	case wire.StateChecking:
		return "waiting for " + cmp.Or(r.Detail, "its checks")
	}
	return ""
}

// replyTimeout returns how long to wait for a reply if the given part of Command.Timeout is left.
func (t *target) replyTimeout(left time.Duration) time.Duration {
	if t.runner.Timeout == 0 {
		return wire.ContactTimeout
	}
	return min(wire.ContactTimeout-LastPollTimeout, left) + LastPollTimeout
}

// withoutReply returns the outcome of a member that has not replied within the timeout, or before
// the run ended.
func (t *target) withoutReply(timeout time.Duration, last wire.Relayed) *wire.Reply {
	switch {
	case t.start == nil:
		return &wire.Reply{State: wire.Skipped}
	case t.runner.caller.Failure() != nil:
		return &wire.Reply{State: wire.Unknown, Detail: "lost the connection to the agent"}
	case t.runner.following.Err() != nil:
		return &wire.Reply{State: wire.Unknown, Detail: "the command was interrupted"}
	case last.Cause.Overloaded:
		return &wire.Reply{State: wire.Unknown, Detail: last.Error}
	}
	return &wire.Reply{State: wire.Unknown, Detail: "no contact for " + runhost.FormatDuration(timeout.Round(time.Second))}
}
