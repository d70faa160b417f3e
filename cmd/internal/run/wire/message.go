// Package wire defines the messages and signatures of runs and releases, and what the command and
// the member must agree on. It has no state, and imports neither side.
//
// The command sends each request to its agent, which relays it to one member. That agent is not
// trusted, and replies are not signed. A run has four steps:
//
//  1. Prepare. The member replies with a refusal or a challenge, and stores nothing.
//  2. Sign. An SSH key signs the manifest of the run, which contains a temporary key.
//  3. Start. The temporary key signs the manifest, the member's name and a new challenge.
//  4. Wait. The command polls the state and the output. With -wait-healthy, it also requests the
//     check results of a member that was ok: whenever the member list shows one of that member's
//     services as down, and at the end of the run.
//
// A signed handler runs only as the manifest says, because the SSH signature covers all of it. It
// runs only on members that the command has chosen, because the temporary key stays in its memory.
//
// It runs at most once on each member. The command signs one challenge for each name. Only the
// process that has issued a challenge accepts it, and that process remembers the run until the
// challenge has expired.
//
// It starts within ChallengeLifetime or never, because the challenge is older than its signature.
// A member is skipped only if no start was signed for it, or if its run has ended during the drain.
package wire

import (
	"context"
	"errors"
	"time"

	"github.com/ugorji/go/codec"

	"serf/cmd/internal/run/release"
	"serf/swim/msgpack"
)

const (
	// Version is that of each request. Members refuse requests with another one.
	Version = 4
	// PayloadBytesMax limits the payload of a run.
	PayloadBytesMax = 64 << 10
	// OutputBytesMax is how much of the end of its output a result has.
	OutputBytesMax = 64 << 10
	// FailedOutputBytesMax is how much of the end of a failed script's output survives its revert.
	FailedOutputBytesMax = 16 << 10
	// NameBytesMax limits the name of a handler. No query has a longer one by default.
	NameBytesMax = 1 << 10
	// RequestBytesMax limits a request, and a reply. It leaves room for a payload or the output.
	RequestBytesMax = 100_000
	// SignatureBytesMax is the room in a request for the signature, the member's name and small
	// fields. It also limits the record of a release.
	SignatureBytesMax = 16 << 10
	// OfferedMax limits the keys that a command offers.
	OfferedMax = 64
	// IDBytes is the length of the ID of a run.
	IDBytes = 8
)

// The command and the member both rely on these durations.
const (
	// ContactTimeout is how long a request is repeated without a reply.
	ContactTimeout = time.Minute
	// HoldMax is how long a member may delay its reply to a poll.
	HoldMax = 5 * time.Second
	// CancelHoldMin is how long the first attempt of a cancel may take. That time doubles up to
	// HoldMax, so that silent members make room for the others, and distant ones are still reached.
	CancelHoldMin = 200 * time.Millisecond
	// ChallengeLifetime is how long a member accepts its challenge.
	ChallengeLifetime = 30 * time.Second
	// ReturnTimeout is how long a drained service may take to come back without -wait-healthy.
	ReturnTimeout = time.Minute
	// PollInterval is the time between two polls of the output, the results of the checks, or the
	// state machine of a release in progress.
	PollInterval = 100 * time.Millisecond
)

// Step is the kind of a request.
type Step string

const (
	StepPrepare Step = "prepare"
	StepStart   Step = "start"
	StepWait    Step = "wait"
	StepHealth  Step = "health"
	StepCancel  Step = "cancel" // a wait that first ends the run if it is still draining

	// Only for releases.
	StepStatus Step = "status" // has no manifest
	StepCommit Step = "commit" // a status that first stores a record
	StepUndo   Step = "undo"   // a start that reverts the release
)

// Request is a message from the command to a member.
type Request struct {
	_struct struct{} `codec:",omitempty"` //lint:ignore U1000 options of the library

	Version int
	Step    Step
	Member  string
	Run     Manifest

	// Prepare and start.
	Signature   []byte        // of the manifest, as ssh-keygen writes it
	WaitHealthy time.Duration // how long the member waits for its checks after the script
	HealthyFor  time.Duration // how long the checks must then keep passing
	LastAttempt bool          // prepare: the command gives up if the member is busy

	// Prepare without a signature. With Offer, the member denies a signed handler unless it allows
	// one of Keys, which are fingerprints.
	Offer bool
	Keys  []string

	// Start, wait and health.
	Challenge []byte
	Hold      time.Duration // limits the delay of the reply; in a cancel, the whole exchange

	// Start.
	Payload   []byte
	IsPrivate bool   // the payload must not be logged
	Proof     []byte // signature of StartMessage; in a cancel, of CancelMessage

	// Wait. With Seen, the member sends output while the script runs, and replies as soon as it has
	// something new.
	Seen *Seen

	// Health.
	Age        time.Duration // since the outcome of the member
	PassAgeMax time.Duration // an attempt that began earlier does not count as a pass; 0: no limit
	Awaited    []string      // the only services for Reply.Down; empty: all

	// Status and commit. They also use PassAgeMax; without it, the reply is only about the record.
	Service string
	Have    *release.Stamp // asks for the record if that has a higher stamp
	Record  []byte         // to commit; an encoded SignedRecord

	// Only for releases.
	Notice    *release.Notice // status
	Purpose   release.Purpose // start
	HasWorked bool            // start
	Preflight bool            // prepare with a signature: test what an install needs
	Drain     *DrainQuestion  // status: asks a load balancer instead
	Balancers []string        // start and preflight: load balancers that have left or failed
}

// Seen is what the command knows of a run on a member.
type Seen struct {
	State  Outcome
	Detail string
	Output int64 // bytes
}

// Reply is a message from a member to the command.
type Reply struct {
	_struct struct{} `codec:",omitempty"` //lint:ignore U1000 options of the library

	State  Outcome
	Detail string
	Signer string // first field of the line that allows the key

	Cause FullCause // of Detail, or of Drain

	// After a prepare, in the state prepared or busy.
	Challenge      []byte
	NeedsSignature bool
	Allowed        []string // those of Request.Keys
	Working        []string // for a drain: services whose check is up, even if they are drained

	// After a start.
	Elapsed    time.Duration // for which the script has run
	ExitStatus *int
	Output     []byte
	Omitted    int64 // bytes before Output

	// After a question about health.
	Down  string // describes a service that is announced as down, except for maintenance
	Stale bool   // the state is checking only because a pass is older than Request.PassAgeMax

	// Only for releases.
	Reverts      bool            // the install has failed, and its outcome follows after the revert
	Install      *release.Result // with the outcome of an install or undo
	Status       *release.Status // after a status or commit
	Record       []byte          // see Request.Have
	HasPassed    bool            // the release has passed the check once
	FailedOutput []byte          // with the outcome; see Result.FailedOutput
	Preflight    *Preflight      // see Request.Preflight
	Drain        *DrainReply     // see Request.Drain
	Balancers    []string        // in a status for a command; see Request.Balancers
}

// Relayed is a message from its agent to the command.
type Relayed struct {
	_struct struct{} `codec:",omitempty"` //lint:ignore U1000 options of the library

	Agent  string // name of the agent
	Reply  []byte // of the member; empty after an error
	Error  string
	Closed bool // the member has closed the stream without a reply
	Gone   bool // the member has failed, has left or is not known

	Cause FullCause // of Error
}

// AsReply returns the reason why there is no reply as the detail of an outcome.
func (r Relayed) AsReply(o Outcome) *Reply { return &Reply{State: o, Detail: r.Error, Cause: r.Cause} }

// wireFormat is MessagePack with different types for strings and bytes.
var wireFormat = &codec.MsgpackHandle{WriteExt: true}

func Encode(message any) (b []byte) {
	codec.NewEncoderBytes(&b, wireFormat).MustEncode(message)
	return b
}

var ErrMalformed = errors.New("malformed message")

// Decode decodes a message. It first checks that b is complete and not nested too deeply, because
// the library trusts declared lengths.
func Decode[T any](b []byte) (message T, err error) {
	r := msgpack.NewReader(b)
	if len(b) > RequestBytesMax || r.Skip() != nil || codec.NewDecoderBytes(b, wireFormat).Decode(&message) != nil {
		return *new(T), ErrMalformed
	}
	return message, nil
}

// Pause waits for the duration d. It returns false if ctx ends or done is closed before.
func Pause(ctx context.Context, d time.Duration, done <-chan struct{}) bool {
	select {
	case <-time.After(d):
		return true
	case <-done:
	case <-ctx.Done():
	}
	return false
}
