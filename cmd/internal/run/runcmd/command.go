// Package runcmd is the command of a run: it takes each selected member through its steps, and
// reports an outcome for it. Start with Command.Run.
//
// Its state is the temporary key, and each member's step.
package runcmd

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"time"

	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/wire"
)

// Command is one call of "serf run".
type Command struct {
	Name    string
	Payload []byte
	// IsPrivate makes the members log only the size of Payload.
	IsPrivate bool
	// Members has the status of each selected member by its name.
	Members map[string]string
	// Tags are the filters that the members must match: see CompileFilter. Each checks them itself.
	Tags map[string]string
	// Service, if set, must be offered by the members. Drain and WaitHealthy concern no other, and
	// a filter on its port also matches while it is down.
	Service string

	// Batch limits the scripts that run concurrently; 0 means no limit. With a limit, no script
	// starts after an outcome other than ok, unless KeepGoing is set.
	Batch     int
	KeepGoing bool
	// DryRun reports members as ready instead of starting their scripts.
	DryRun bool
	// Timeout is how long to wait for each script; 0 means no limit.
	Timeout time.Duration
	// WaitHealthy is how long a member waits for its checks after its script; 0 means not at all.
	WaitHealthy time.Duration
	// HealthyFor is how long the checks must keep passing after WaitHealthy.
	HealthyFor time.Duration
	// Drain is how long a member announces its services as down before its script starts. With
	// Batch, the next member waits until they are back.
	Drain time.Duration
	// StopScripts ends the running scripts of the handler instead of starting one.
	StopScripts bool
	// Follow asks for output more often, so that less of it is omitted.
	Follow bool
	// Stop is closed to start no more scripts, also on members that are draining. It may be nil.
	Stop <-chan struct{}

	// Relay calls Server.Relay of an agent. Errors end the run, unless their context has ended.
	Relay func(ctx context.Context, member string, request []byte) ([]byte, error)
	// List returns the member list of the agent. Errors end the run. With it and WaitHealthy,
	// members with a service that is down go first, and no script starts after a member that was ok
	// has failed or gone down.
	List func(ctx context.Context) ([]wire.Member, error)

	Signer   Signer
	Observer Observer
}

// Signer signs with an SSH key. Each method is called at most once, and only if a member needs a
// signature.
type Signer interface {
	// Keys returns the SHA256 fingerprints of the keys to choose from, best first. If the user has
	// chosen a key, it returns false instead.
	Keys(ctx context.Context) (fingerprints []string, choose bool)
	// Sign returns a signature as "ssh-keygen -Y sign" writes it. fingerprint is empty if the user
	// has chosen the key.
	Sign(ctx context.Context, fingerprint, namespace string, message []byte) ([]byte, error)
}

// Observer follows a run. Its methods are called one at a time. While one blocks, no script starts.
type Observer interface {
	// Signed is called when the first member has accepted the signature, with its name for the key.
	Signed(name, fingerprint string)
	// Started is called before a start is sent to a member.
	Started(member string)
	// Finished is called once for each member.
	Finished(Result)
	// Progress is called when a member begins to wait for something else, such as "draining". The
	// text is empty while its script runs.
	Progress(member, text string)
	// Output is called with new output of a script. omitted bytes were lost before it.
	Output(member string, omitted int64, output []byte)
	// Relapsed is called at most once, after Finished, with the new result of a member that was ok.
	// It can be ok again, with a detail.
	Relapsed(Result)
}

// Run runs the handler, and returns when all members have an outcome. When ctx ends, scripts
// continue with the outcome unknown.
//
// The error is that of Relay, List or Signer.Sign, or describes a request that is too large. If it
// occurs before the first start, skipped members are not reported.
func (c Command) Run(ctx context.Context) error {
	r, err := newRunner(c)
	if err != nil {
		return err
	}
	return r.run(ctx)
}

func newRunner(c Command) (*runner, error) {
	m, key, err := NewManifest(&c)
	if c.DryRun {
		key = nil
	}
	return &runner{Command: c, manifest: m, key: key}, err
}

// NewManifest returns the manifest of a new run, and its temporary key.
func NewManifest(c *Command) (wire.Manifest, ed25519.PrivateKey, error) {
	public, private, err := ed25519.GenerateKey(nil)
	hash := sha256.Sum256(c.Payload)
	m := wire.Manifest{ID: make([]byte, wire.IDBytes), Name: c.Name, PayloadHash: hash[:], Tags: wire.WithService(c.Tags, c.Service), Key: public}
	m.Drain, m.Stop = c.Drain, c.StopScripts
	_, _ = rand.Read(m.ID) // never fails
	switch {
	case err != nil:
		// There is no key, and that error is returned.
	case c.Name == "" || len(c.Name) > wire.NameBytesMax:
		err = fmt.Errorf("the name must be 1 to %d bytes long", wire.NameBytesMax)
	case len(c.Payload) > wire.PayloadBytesMax:
		err = fmt.Errorf("the payload is %d bytes, but the limit is %d", len(c.Payload), wire.PayloadBytesMax)
	case len(wire.Encode(m))+wire.PayloadBytesMax+wire.SignatureBytesMax > wire.RequestBytesMax:
		err = fmt.Errorf("the tag filters are too long (%d bytes)", len(wire.Encode(m.Tags)))
	}
	return m, private, err
}

// Result describes the outcome of a run on one member. Other hosts have chosen its texts.
type Result struct {
	Run     string // ID
	Member  string
	Outcome release.Outcome
	Detail  string
	// ExitStatus is nil unless the script has exited.
	ExitStatus *int
	// Duration is how long the script has run.
	Duration time.Duration
	// Output is the end of the output. Omitted is the number of bytes before it.
	Output  []byte
	Omitted int64
	// FailedOutput is the end of the output of a failed install, if Output ends with that of its
	// revert. It is empty in a run.
	FailedOutput []byte
	// Signer is the name that the member has for the key. It is empty without a signature.
	Signer string
	// KeyRejected reports that the member has denied the run because it allows none of the keys.
	KeyRejected bool
	Cause       release.Cause
}
