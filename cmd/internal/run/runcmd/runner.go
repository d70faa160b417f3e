package runcmd

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/hex"
	"maps"
	"slices"
	"sync"
	"time"

	"serf/cmd/internal/run/caller"
	"serf/cmd/internal/run/wire"
)

// This file decides when each member takes its steps. target.go has the steps.

// surveyTimeout is how long independent members wait for the first replies of the others, which
// help to choose a key.
const surveyTimeout = 2 * time.Second

// runner is a Command in progress.
type runner struct {
	Command
	manifest wire.Manifest
	key      ed25519.PrivateKey // nil in a dry run
	caller   *caller.Caller
	signing  *signing
	targets  []*target // in the order of their turns
	watch    *watch    // nil unless the health of members matters after their outcomes
	barrier  drainBarrier

	// Each of these contexts also ends with the one before it.
	following context.Context // ends when the command no longer waits for scripts
	preparing context.Context // ends with Command.Stop
	starting  context.Context // ends when no more scripts may start
	halt      context.CancelFunc

	mu            sync.Mutex // also serializes the calls of the observer
	signed        bool
	hasAuthorized bool // a start has been signed
}

// isStrict reports whether a problem on one member stops the others.
func (r *runner) isStrict() bool { return r.Batch > 0 && !r.KeepGoing }

func (r *runner) run(ctx context.Context) error {
	ctx, abort := context.WithCancel(ctx)
	defer abort()
	r.open(ctx, abort)
	self, err := r.caller.AgentName(r.preparing)
	if err != nil && r.preparing.Err() == nil {
		return err
	}
	if r.WaitHealthy > 0 && r.List != nil && !r.DryRun {
		r.watch = newWatch(r)
	}
	var list map[string]wire.Member
	hasListForService := r.Service != "" && r.List != nil
	if r.watch != nil || hasListForService {
		list = r.list()
	}
	r.orderTargets(self, list)

	var wg sync.WaitGroup
	r.prepareAll(&wg)
	endWatch := r.watch.start()
	r.takeTurns(&wg)
	wg.Wait()
	// The watch ends after all turns, because its last examination covers every member that is ok.
	err = endWatch()

	err = cmp.Or(r.caller.Failure(), r.signing.failure(), err)
	// After an early error, such as a wrong passphrase, a list of skipped members is only noise.
	if err == nil || r.hasAuthorized {
		for _, t := range r.targets {
			r.finish(t, &wire.Reply{State: wire.Skipped})
		}
	}
	return err
}

func (r *runner) open(ctx context.Context, abort func()) {
	r.openContexts(ctx)
	r.caller = caller.New(r.Relay, abort, len(r.Members))
	r.signing = newSigning(r.preparing, r.Signer, &r.manifest)
}

// openContexts derives the contexts of r from ctx, which the caller must cancel in the end.
func (r *runner) openContexts(ctx context.Context) {
	preparing, stop := context.WithCancel(ctx)
	r.following, r.preparing = ctx, preparing
	r.starting, r.halt = context.WithCancel(preparing)
	go func() {
		defer stop()
		select {
		case <-r.Stop:
		case <-ctx.Done():
		}
	}()
}

// isHalted reports whether no more scripts may start. The contexts follow Stop only after a moment.
func (r *runner) isHalted() bool {
	select {
	case <-r.Stop:
		return true
	default:
		return r.starting.Err() != nil
	}
}

// list returns the member list by name. After an error it is nil, and the run has ended.
func (r *runner) list() map[string]wire.Member {
	members, err := r.List(r.following)
	if err != nil {
		if r.following.Err() == nil {
			r.caller.Fail(err)
		}
		return nil
	}
	byName := make(map[string]wire.Member, len(members))
	for _, m := range members {
		byName[m.Name] = m
	}
	return byName
}

// orderTargets sorts the members by name. The member of the agent comes last, because its script
// may restart the agent. Members whose service is down come first, because a bad release does no
// harm there.
func (r *runner) orderTargets(self string, list map[string]wire.Member) {
	names := slices.Sorted(maps.Keys(r.Members))
	if i := slices.Index(names, self); i >= 0 {
		names = append(slices.Delete(names, i, i+1), self)
	}
	byName := make(map[string]*target, len(names))
	for _, wantDown := range []bool{true, false} {
		for _, name := range names {
			if wantDown == (len(wire.ServicesDown(list[name].Tags, r.Service)) > 0) {
				byName[name] = &target{runner: r, name: name, surveyed: make(chan struct{}), prepared: make(chan struct{})}
				r.targets = append(r.targets, byName[name])
			}
		}
	}
	r.caller.OnSilence = func(member, reason string) { r.noteProgress(byName[member], "no contact: "+reason) }
}

// prepareAll asks all members whether they would run the handler, and signs if one needs it. It
// returns when the first member may start. Independent members may still be preparing then.
func (r *runner) prepareAll(wg *sync.WaitGroup) {
	for _, t := range r.targets {
		wg.Go(func() {
			defer close(t.surveyed)
			r.finishIfRefused(t, t.survey())
		})
	}
	r.awaitSurveys()
	if r.starting.Err() == nil && r.signing.isNeeded() {
		r.sign()
	}
	for _, t := range r.targets {
		wg.Go(func() {
			defer close(t.prepared)
			<-t.surveyed
			if !t.needsSignature || r.starting.Err() != nil {
				return
			}
			// A slow member may be the first to need the signature.
			signed := r.sign()
			if signed {
				r.finishIfRefused(t, t.confirm())
			}
		})
	}
	if r.isStrict() {
		// If the last member rejects the key, the first must not have the new release already.
		wg.Wait()
	}
}

func (r *runner) awaitSurveys() {
	var timeout <-chan time.Time
	if !r.isStrict() {
		// One silent member must not delay all other scripts by wire.ContactTimeout.
		timeout = time.After(surveyTimeout)
	}
	for _, t := range r.targets {
		select {
		case <-t.surveyed:
		case <-timeout:
			return
		}
	}
}

// sign reports whether the run is signed. It halts the run if that is not possible.
func (r *runner) sign() bool {
	signed := r.signing.sign()
	if !signed {
		r.halt()
	}
	return signed
}

// takeTurns gives each member its turn as soon as the batch has room.
func (r *runner) takeTurns(wg *sync.WaitGroup) {
	room := make(chan struct{}, len(r.targets))
	if r.Batch > 0 {
		room = make(chan struct{}, min(r.Batch, len(r.targets)))
	}
	r.barrier.runner = r
	for _, t := range r.targets {
		// The room is taken here, and not in the goroutine, so that members get room in their
		// order.
		room <- struct{}{}
		wg.Go(func() {
			defer func() { <-room }()
			<-t.prepared
			// Only survey and confirm can have finished t so far, and both have ended, so this
			// needs no lock.
			if t.finished || r.starting.Err() != nil {
				return
			}
			// If the release has crashed on an earlier member, this halts the run.
			r.watch.examineList()
			result := r.barrier.takeTurn(t)
			// Members that were never started are reported as skipped at the end of the run.
			if result.State != wire.Skipped || t.start != nil {
				r.finish(t, result)
			}
		})
	}
}

// authorizeStart returns the signature that lets a member start, or nil if no more scripts may
// start. It signs nothing and reports stale if the challenge has waited too long for the
// observer.
func (r *runner) authorizeStart(t *target, challenge []byte) (proof []byte, stale bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.isHalted() {
		return nil, false
	}
	if !t.announced {
		t.announced = true
		r.Observer.Started(t.name)
	}
	if time.Since(t.challenged) > challengeAgeMax {
		return nil, true
	}
	r.hasAuthorized = true
	return ed25519.Sign(r.key, wire.ProofMessage(t.startStep(), r.manifest.Digest(), t.name, challenge)), false
}

// noteSigner reports the first name that a member has for the key.
func (r *runner) noteSigner(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if name != "" && !r.signed {
		r.signed = true
		r.Observer.Signed(name, wire.FingerprintOf(r.signing.result()))
	}
}

// noteProgress reports what a member waits for, if that has changed.
func (r *runner) noteProgress(t *target, text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if text != t.progress {
		t.progress = text
		r.Observer.Progress(t.name, text)
	}
}

func (r *runner) finishIfRefused(t *target, answer *wire.Reply) {
	if answer.IsRefusal() {
		r.finish(t, answer)
	}
}

// finish reports the outcome of a member, unless it has one.
func (r *runner) finish(t *target, last *wire.Reply) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if t.finished {
		return
	}
	t.finished = true
	if r.isStrict() && !last.State.Succeeded() {
		// A deploy that has broken one member must not reach the next.
		r.halt()
	}
	var result Result
	if last.State.Started() || last.State == wire.Ready {
		result = t.describeScript(last)
	}
	result.Run, result.Member, result.Outcome, result.Detail = hex.EncodeToString(r.manifest.ID), t.name, last.State, last.Detail
	result.KeyRejected, result.Cause = last.RejectsKey(), last.Cause.Cause
	if last.State == wire.OK {
		r.watch.add(t, result)
	}
	r.Observer.Finished(result)
}
