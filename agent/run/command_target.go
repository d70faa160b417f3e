package run

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"slices"
	"time"

	"serf/agent/internal/release"
	"serf/agent/internal/runlink"
	"serf/agent/internal/servicetag"
)

const (
	// busyTimeout is how long a busy member is asked again, every busyInterval.
	busyTimeout  = 10 * time.Second
	busyInterval = 250 * time.Millisecond
	// preflightTimeout is how long the dry run of a release waits for the tests of a server.
	preflightTimeout = 30 * time.Second
	// lastPollTimeout is how long a poll may take beyond Command.Timeout.
	lastPollTimeout = 2 * time.Second
	// challengeAgeMax is the age up to which a challenge is signed. The start needs the rest of its
	// lifetime for retries, since no second one is signed.
	challengeAgeMax = 2 * time.Second
)

// target is the command's side of a run on one member. Its steps take place one after another.
// Replies are not trusted: each step accepts only the states that can follow it.
type target struct {
	runner    *runner
	name      string
	tags      map[string]string // in the member list at the start; nil if that was not needed
	isUndo    bool              // its start reverts a release
	purpose   release.Purpose   // of the start of a release
	hasWorked bool              // see release.Release
	balancers []string          // see request.Balancers
	onReply   func(*reply)      // gets the replies during an install; nil in a run

	surveyed, prepared chan struct{} // closed after survey, and after confirm if that is needed
	needsSignature     bool
	signer             string
	challenged         time.Time // when the last prepare had its reply
	announced          bool      // Observer.Started was called
	start              *request  // the only one that is ever signed for this member
	uncertain          bool      // start was sent without a reply, so it may still arrive
	cancelled          bool      // a cancel was signed
	version            int       // the latest that the member supports
	working            []string  // reply.Working of the last prepare
	output             outputTail

	// Guarded by runner.mu.
	finished bool
	progress string // the last text for Follower.Progress
}

func (t *target) newRequest(s step) *request {
	r := t.runner
	q := &request{Version: firstVersion, Step: s, Member: t.name, Run: r.manifest}
	if !r.manifest.isFirstVersion() || r.NeedsHealthyFor || s == stepHealth {
		// An older member must refuse. If it ignored the new fields, a stop would start the script.
		q.Version = drainVersion
	}
	if r.manifest.Release != nil {
		q.Version = releaseVersion
	}
	return q
}

func (t *target) startStep() step {
	if t.isUndo {
		return stepUndo
	}
	return stepStart
}

// newPrepare returns a prepare with the signature, if there is one yet.
func (t *target) newPrepare() *request {
	q := t.newRequest(stepPrepare)
	q.Signature, q.WaitHealthy, q.HealthyFor = t.runner.signing.result(), t.runner.WaitHealthy, t.runner.HealthyFor
	return q
}

// prepare sends q. The reply is a refusal, prepared, or skipped if ctx has ended.
func (t *target) prepare(ctx context.Context, q *request, limit semaphore) *reply {
	r := t.runner.caller.call(ctx, q, contactTimeout, limit)
	switch {
	case r.reply == nil && ctx.Err() != nil:
		// The run has ended, as after Ctrl-C. The member may well be reachable.
		return &reply{State: Skipped}
	case r.reply == nil && r.last.Closed && !r.last.Gone:
		return refusal(Unsupported, detailNoReply)
	case r.reply == nil:
		return refusal(Unreachable, "%s", r.last.Error)
	case r.State != statePrepared && !r.State.isRefusal():
		return refusal(Unsupported, "unexpected reply")
	case q.Version == releaseVersion && r.rejectsVersion():
		return refusal(Unsupported, detailNoReleases)
	case r.State == Unsupported && r.Detail == "the member supports only version 1 of serf run":
		return refusal(Unsupported, "an older version without -drain, -healthy-for and -stop")
	}
	if refused := t.refuseOlder(r.reply); refused != nil {
		return refused
	}
	t.challenged, t.version = time.Now(), r.Version
	t.working = r.Working
	if len(q.Signature) > 0 {
		t.signer = r.Signer
		t.runner.noteSigner(r.Signer)
	}
	return r.reply
}

// survey asks whether the member would run the handler, and which keys it allows.
func (t *target) survey() *reply {
	r := t.runner
	if detail := goneDetail(r.Members[t.name]); detail != "" {
		return refusal(Unreachable, "%s", detail)
	}
	q := t.newPrepare()
	answer := whileBusy(r.preparing, func(last bool) *reply {
		q.LastAttempt = last
		answer := t.prepare(r.preparing, q, r.caller.others)
		if !r.isStrict() {
			return ignoreBusy(answer)
		}
		return answer
	})
	if answer.State != statePrepared || !answer.NeedsSignature {
		return answer
	}
	q.Keys, q.Offer = r.signing.keys()
	if q.Offer {
		q.LastAttempt = false
		answer = ignoreBusy(t.prepare(r.preparing, q, r.caller.others))
	}
	t.needsSignature = answer.State == statePrepared
	if t.needsSignature {
		r.signing.vote(answer.Allowed)
	}
	return answer
}

// confirm asks whether the member accepts the signature. In the dry run of a release, it also waits
// for the member's preflight.
func (t *target) confirm() *reply {
	r, q := t.runner, t.newPrepare()
	q.Preflight = r.DryRun && r.manifest.Release != nil && !r.manifest.Stop
	q.Balancers = t.balancers
	deadline := time.Now().Add(preflightTimeout)
	for backoff := backoffMin; ; backoff = min(2*backoff, r.caller.backoffMax) {
		answer := ignoreBusy(t.prepare(r.preparing, q, r.caller.others))
		isPending := q.Preflight && answer.Preflight != nil && answer.Preflight.IsPending
		if !isPending || !time.Now().Before(deadline) {
			return answer
		}
		pause(r.preparing, backoff, nil)
	}
}

// ignoreBusy treats a busy member as prepared, because its handler may be free when its turn comes.
func ignoreBusy(r *reply) *reply {
	if r.State == Busy {
		r.State = statePrepared
	}
	return r
}

// whileBusy repeats try while it returns busy, for busyTimeout or until ctx ends.
func whileBusy(ctx context.Context, try func(last bool) *reply) *reply {
	r := try(false)
	deadline := time.Now().Add(busyTimeout)
	for last := false; r.State == Busy && !last && pause(ctx, busyInterval, nil); {
		last = !time.Now().Before(deadline)
		r = try(last)
	}
	return r
}

// takeTurn starts the script and returns the outcome. It is skipped only if no start was signed, or
// if the member reports that the run has ended during its drain.
func (t *target) takeTurn() *reply {
	r := whileBusy(t.runner.starting, t.tryStart)
	switch {
	case t.uncertain && r.State == Unreachable:
		// A start without a reply may have run the script, for example before the agent restarted.
		// A refusal would tell the user that repeating the run is safe.
		return &reply{State: Unknown, Detail: r.Detail}
	case t.uncertain && r.State.isRefusal():
		return &reply{State: Unknown, Detail: "no reply to the start, and then: " + r.Detail}
	case t.start == nil || r.State.isRefusal():
		return r
	}
	return t.follow(r)
}

// tryStart gets a challenge and signs it, unless that has been done, and sends the start.
func (t *target) tryStart(last bool) *reply {
	r := t.runner
	ctx := r.starting
	if t.start != nil {
		// A signed start may already have arrived, so its outcome is needed even after Ctrl-C.
		ctx = r.following
	}
	entered := r.caller.starts.enter(ctx)
	if !entered {
		return t.withoutReply(0, relayed{})
	}
	defer r.caller.starts.leave()
	if t.start == nil {
		answer := t.authorizeStart(last)
		if t.start == nil {
			return answer
		}
	}
	timeout := t.replyTimeout(r.Timeout)
	answer := r.caller.call(r.following, t.start, timeout, nil)
	t.uncertain = t.uncertain || answer.repeated
	if answer.reply == nil {
		return warnOfStart(t.withoutReply(timeout, answer.last), r.Drain > 0 && answer.last.Error != release.DetailLeft)
	}
	return answer.reply
}

// authorizeStart sets t.start, or returns why the member does not start.
func (t *target) authorizeStart(last bool) *reply {
	r := t.runner
	q := t.newPrepare()
	q.LastAttempt, q.Offer = last, true // denied if a reload has made a signature necessary
	answer := t.prepare(r.starting, q, nil)
	switch {
	case answer.State != statePrepared:
		return answer
	case r.DryRun && t.signer != "":
		return &reply{State: Ready, Detail: "signed by " + t.signer}
	case r.DryRun:
		return &reply{State: Ready, Detail: "needs no signature"}
	}
	proof, stale := r.authorizeStart(t, answer.Challenge)
	if stale {
		// The output was blocked, as by a pager, and the challenge might expire on its way.
		return t.authorizeStart(last)
	}
	if proof == nil {
		return &reply{State: Skipped}
	}
	t.start = t.newRequest(t.startStep())
	t.start.Signature, t.start.WaitHealthy, t.start.HealthyFor = q.Signature, q.WaitHealthy, q.HealthyFor
	t.start.Challenge, t.start.Payload, t.start.Proof = answer.Challenge, r.Payload, proof
	t.start.Purpose, t.start.HasWorked, t.start.Balancers = t.purpose, t.hasWorked, t.balancers
	return nil
}

// follow polls until the script has an outcome. last is the reply to the start.
func (t *target) follow(last *reply) *reply {
	r := t.runner
	q := t.newRequest(stepWait)
	q.Challenge = t.start.Challenge
	var deadline, next time.Time
	for backoff := backoffMin; ; backoff = min(2*backoff, r.caller.backoffMax) {
		hasOutput := t.takeOutput(last)
		if hasOutput && r.Follow {
			backoff = backoffMin
		}
		if !last.State.inProgress() {
			break
		}
		r.noteProgress(t, describeProgress(last))
		if t.onReply != nil {
			t.onReply(last)
		}
		if deadline.IsZero() && last.State == stateRunning {
			// Command.Timeout limits only the script, and neither the drain nor the wait for
			// checks.
			deadline = time.Now().Add(r.Timeout - max(0, last.Elapsed))
		}
		timed := r.Timeout > 0 && last.State == stateRunning
		if timed && !time.Now().Before(deadline) {
			return &reply{State: Unknown, Detail: "still running after " + runlink.FormatDuration(r.Timeout), Elapsed: last.Elapsed}
		}
		isDraining := last.State == stateDraining
		if isDraining && !t.cancelled {
			// If the run stops, the cancel must go out before the drain ends.
			pause(r.starting, time.Until(next), nil)
		} else {
			pause(r.following, time.Until(next), nil)
		}
		timeout := contactTimeout
		q.Hold, q.Seen = holdMax, &seen{State: last.State, Detail: last.Detail, Output: t.output.total}
		if left := max(0, time.Until(deadline)); timed {
			timeout, q.Hold = t.replyTimeout(left), min(holdMax, left)
		}
		next = time.Now().Add(min(backoff, q.Hold))
		answer := t.poll(q, timeout, isDraining)
		if answer.reply == nil && isDraining && answer.last.Error == release.DetailLeft {
			// The script may just have started.
			return &reply{State: Unknown, Detail: release.DetailLeft}
		}
		last = answer.reply
		if last == nil {
			return warnOfStart(t.withoutReply(timeout, answer.last), isDraining)
		}
	}
	switch {
	case last.State == Skipped && r.Drain > 0:
		// The run was stopped during the drain, so the script has not started. The reply stands.
	case last.State.isRefusal() && t.cancelled:
		// The member has rejected the cancel, so its drain goes on.
		return warnOfStart(&reply{State: Unknown, Detail: last.Detail}, true)
	case !last.State.Started():
		return &reply{State: Unknown, Detail: "unexpected reply: " + last.Detail}
	case last.State == OK && r.HealthyFor > 0 && t.version < drainVersion:
		last.Detail = "an older version: its checks have passed once"
	}
	return last
}

// poll sends the wait q. It cancels the run on a member that is draining as soon as no more scripts
// may start.
func (t *target) poll(q *request, timeout time.Duration, isDraining bool) response {
	r := t.runner
	if !isDraining {
		return r.caller.call(r.following, q, timeout, r.caller.others)
	}
	if r.starting.Err() == nil {
		if answer := r.caller.call(r.starting, q, timeout, r.caller.others); answer.reply != nil || r.starting.Err() == nil {
			return answer
		}
	}
	return t.cancel(*q, timeout)
}

// cancel sends the wait q as a cancel. It keeps trying briefly after the command has stopped
// waiting for scripts.
func (t *target) cancel(q request, timeout time.Duration) response {
	r := t.runner
	ctx, end := context.WithCancel(context.WithoutCancel(r.following))
	defer end()
	defer context.AfterFunc(r.following, func() {
		pause(ctx, lastPollTimeout, nil)
		end()
	})()
	t.cancelled, q.Hold = true, cancelHoldMin
	q.Step, q.Proof = stepCancel, ed25519.Sign(r.key, cancelMessage(r.manifest.digest(), t.name))
	return r.caller.call(ctx, &q, timeout, r.caller.cancels)
}

// warnOfStart returns the unknown outcome r of a member, with a warning if it may be draining.
func warnOfStart(r *reply, mayBeDraining bool) *reply {
	if mayBeDraining && r.State == Unknown {
		// The member was cut off during its drain, so no cancel can reach it.
		r.Detail += "; not cancelled, so expect the script to start after the drain"
	}
	return r
}

// takeOutput keeps and reports the new output in a reply. It reports whether there was any.
func (t *target) takeOutput(r *reply) bool {
	omitted, output := t.output.add(r.Output, r.Omitted)
	if len(output) > 0 {
		t.runner.tell(func(f Follower) { f.Output(t.name, omitted, output) })
	}
	return len(output) > 0
}

// describeProgress returns the text for Follower.Progress.
func describeProgress(r *reply) string {
	switch r.State {
	case stateDraining:
		if r.Detail != "" { // an install before its drain
			return "waiting for " + r.Detail
		}
		return "draining"
	case stateChecking:
		return "waiting for " + cmp.Or(r.Detail, "its checks")
	}
	return ""
}

// replyTimeout returns how long to wait for a reply if the given part of Command.Timeout is left.
func (t *target) replyTimeout(left time.Duration) time.Duration {
	if t.runner.Timeout == 0 {
		return contactTimeout
	}
	return min(contactTimeout-lastPollTimeout, left) + lastPollTimeout
}

// withoutReply returns the outcome of a member that has not replied within the timeout, or before
// the run ended.
func (t *target) withoutReply(timeout time.Duration, last relayed) *reply {
	switch {
	case t.start == nil:
		return &reply{State: Skipped}
	case t.runner.caller.failure() != nil:
		return &reply{State: Unknown, Detail: "lost the connection to the agent"}
	case t.runner.following.Err() != nil:
		return &reply{State: Unknown, Detail: "the command was interrupted"}
	case last.isOverloaded():
		return &reply{State: Unknown, Detail: last.Error}
	}
	return &reply{State: Unknown, Detail: "no contact for " + runlink.FormatDuration(timeout.Round(time.Second))}
}

// refuseOlder returns the refusal of a member that does not know Command.Service, or nil if that
// makes no difference. answer is its reply to a prepare.
func (t *target) refuseOlder(answer *reply) *reply {
	r := t.runner
	if r.Service == "" || answer.Version >= serviceVersion {
		return nil
	}
	wouldRun := answer.State == statePrepared || answer.State == Busy
	usesChecks := r.Drain > 0 || r.WaitHealthy > 0
	switch {
	case answer.Detail == detailTagsDiffer && len(servicesDown(t.tags, r.Service)) > 0:
		// An operator repairs a service that is down. Without -node, the command adds a filter on
		// port_NAME, but the member now has down_NAME. An older member does not take one for the
		// other, and its "tags do not match" would hide the remedy.
		return refusal(Unsupported, "an older version: while %s is down there, -service needs -node", r.Service)
	case wouldRun && usesChecks && !offersOnly(t.tags, r.Service):
		// A deploy of the web server would also drain the API on that host, or wait for its check.
		return refusal(Unsupported, "an older version: -drain and -wait-healthy would concern its other services too")
	}
	return nil
}

// offersOnly reports whether tags announce the service, and no other.
func offersOnly(tags servicetag.Tags, service string) bool {
	isOther := func(s servicetag.Service) bool { return s.Name != service }
	return tags.IsServer(service) && !slices.ContainsFunc(tags.Services(), isOther)
}
