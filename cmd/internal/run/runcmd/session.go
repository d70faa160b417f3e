package runcmd

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"sync"

	"serf/cmd/internal/run/caller"
	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/wire"
)

// Session lets the command of a release take servers through the steps of a run in its own order.
// Each of its starts is a run on one member. The temporary key stays in the session.
type Session struct{ r *runner }

// NewSession returns the session for a release.
func NewSession(c Command, terms *wire.ReleaseTerms) (Session, error) {
	r, err := newRunner(c)
	r.manifest.Release = terms
	if err == nil && (c.Service == "" || !r.manifest.IsValid()) {
		err = errors.New("a release needs a service, and its batch size, drain time and wait for the check must be positive")
	}
	return Session{r}, err
}

// ID returns the value for Result.Run.
func (s Session) ID() string { return hex.EncodeToString(s.r.manifest.ID) }

// Release returns the release without its version.
func (s Session) Release() release.Release { return s.r.manifest.ToRelease(nil) }

// SetStamp changes these terms, in milliseconds. Call it before they are signed.
func (s Session) SetStamp(stamp, clock int64) {
	s.r.manifest.Release.Stamp, s.r.manifest.Release.Time = stamp, clock
}

// RunOn is Command.Run for the given Command.Members. It replaces all following methods.
func (s Session) RunOn(ctx context.Context, members map[string]string) error {
	s.r.Members = members
	return s.r.run(ctx)
}

// Open prepares the following methods, which work until ctx ends. abort must end ctx.
func (s Session) Open(ctx context.Context, abort func(), onSilence func(member, reason string)) *caller.Caller {
	s.r.open(ctx, abort)
	s.r.caller.OnSilence = onSilence
	return s.r.caller
}

// List returns the member list by name. After an error it is nil, and the session is interrupted.
func (s Session) List() map[string]wire.Member { return s.r.list() }

// IsInterrupted reports a signal, a lost agent, or a key that has not signed.
func (s Session) IsInterrupted() bool { return s.r.isHalted() }

// Failure returns the error of the agent or the key that has interrupted the session, or nil.
func (s Session) Failure() error { return cmp.Or(s.r.caller.Failure(), s.r.signing.failure()) }

// Sign chooses a key that the servers allow, signs, and returns the last reply of each server. It
// calls onAsk before it asks a server, and end after the reply. See wire.Request.Balancers.
func (s Session) Sign(servers, balancers []string, onAsk func(server string) (end func())) []*wire.Reply {
	answers := make([]*wire.Reply, len(servers))
	askAll := func(step func(*target) *wire.Reply) {
		var wg sync.WaitGroup
		for n, name := range servers {
			if answers[n] != nil && answers[n].State != wire.StatePrepared {
				continue
			}
			wg.Go(func() {
				defer onAsk(name)()
				answers[n] = step(&target{runner: s.r, name: name, balancers: balancers})
			})
		}
		wg.Wait()
	}
	askAll((*target).survey)
	if s.r.signing.isNeeded() {
		signed := s.r.sign()
		if signed {
			askAll((*target).confirm)
		}
	}
	return answers
}

// Commit signs the commit, and returns the value for wire.Request.Record.
func (s Session) Commit() []byte {
	r := s.r
	proof := ed25519.Sign(r.key, wire.CommitMessage(r.manifest.Digest()))
	return wire.Encode(wire.SignedRecord{Run: r.manifest, Version: r.Payload, Signature: r.signing.result(), Commit: proof})
}

// Start returns a function that runs an install or an undo until ctx ends, which must happen in
// the end. That returns the last reply, and a result with only the details of the script. onReply
// gets the earlier replies. cancel takes the start back unless its script has begun.
func (s Session) Start(ctx context.Context, start release.Start, balancers []string, onReply func(*wire.Reply)) (run func() (*wire.Reply, Result), cancel func()) {
	r := s.r
	one := &runner{Command: r.Command, manifest: r.manifest, key: r.key, caller: r.caller, signing: r.signing, signed: true}
	one.Timeout = start.Timeout
	one.openContexts(ctx)
	t := &target{runner: one, name: start.Server, install: start, balancers: balancers, onReply: onReply}
	return func() (*wire.Reply, Result) {
		last := t.takeTurn()
		return last, t.describeScript(last)
	}, one.halt
}
