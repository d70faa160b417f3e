package wire

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"strconv"
	"time"

	"serf/cmd/internal/run/release"
)

const (
	// ReleasePrefix and the service are the name in the manifest of a release.
	ReleasePrefix = "release:"
	// QuestionTimeout is how long a question is repeated before the server counts as silent.
	QuestionTimeout = 5 * time.Second
	// DurationMax keeps sums of the durations in a manifest from overflowing.
	DurationMax = 20 * 365 * 24 * time.Hour
	// BalancersMax limits the names of load balancers in a message, and the former ones that a
	// server remembers. One that has left or failed is enough to stop a release.
	BalancersMax = 32
)

// ReleaseTerms is the part of a manifest that only releases have. All of it is signed, because
// servers follow it long after the command has ended.
//
// Only the fields in releaseHead are signed. Stored records are verified again, so the bytes for
// existing terms must never change.
type ReleaseTerms struct {
	Stamp, Time             int64 // milliseconds; Time is the clock of the command
	Batch, MinUp            int32
	WaitHealthy, HealthyFor time.Duration
}

func (m *Manifest) isValidRelease() bool {
	t := m.Release
	hasDurations := min(m.Drain, t.WaitHealthy) > 0 && t.HealthyFor >= 0 && max(m.Drain, t.WaitHealthy, t.HealthyFor) <= DurationMax
	hasPlan := t.Stamp > 0 && t.Batch > 0 && t.MinUp >= 0 && hasDurations
	// The name is the namespace of the signature. A key for one service must not release another.
	return m.Name == ReleasePrefix+m.Service() && (m.Stop || hasPlan)
}

// releaseHead returns the beginning of the message of a release, which no run has.
func (m *Manifest) releaseHead() []byte {
	t := m.Release
	b := appendFields(nil, "serf release manifest 1", strconv.FormatBool(m.Stop))
	for _, n := range []int64{t.Stamp, t.Time, int64(t.Batch), int64(t.MinUp), int64(m.Drain), int64(t.WaitHealthy), int64(t.HealthyFor)} {
		b = appendFields(b, strconv.FormatInt(n, 10))
	}
	return b
}

// ToRelease returns the release that m describes. version is its payload.
func (m *Manifest) ToRelease(version []byte) release.Release {
	t := m.Release
	return release.Release{
		Version: string(version), Stamp: release.Stamp{Millis: t.Stamp, Digest: m.Digest()},
		Batch: int(t.Batch), MinUp: int(t.MinUp), Drain: m.Drain, WaitHealthy: t.WaitHealthy, HealthyFor: t.HealthyFor,
	}
}

// ProofMessage returns the bytes that the temporary key signs for a start or an undo. They differ,
// so that the relaying agent cannot turn one into the other.
func ProofMessage(s Step, run Digest, member string, challenge []byte) []byte {
	if s == StepUndo {
		return appendFields(nil, "serf release undo 1", string(run[:]), member, string(challenge))
	}
	return StartMessage(run, member, challenge)
}

func NewQuestion(service string, q release.Question) *Request {
	return &Request{Version: Version, Step: StepStatus, Member: q.Server, Service: service, PassAgeMax: q.PassAgeMax}
}

// DrainQuestion is a release.DrainQuestion on the wire.
type DrainQuestion struct {
	release.DrainQuestion
	Server string
}

// DrainReply is the reply of a load balancer. A reply without it confirms nothing.
type DrainReply struct {
	Cause string // why it does not confirm; may be empty
}

// These are the reasons of a load balancer that have a field in Cause. Their texts continue a
// sentence.
var (
	ErrLastServer      = errors.New("has no other working server")
	ErrOthersUnreached = errors.New("cannot connect to any other server")
)

// Preflight is the result of the tests that a server makes for the dry run of a release.
type Preflight struct {
	IsPending bool   // the command must ask again
	Obstacle  string // why the install would certainly fail; may be empty
	HasNoTurn bool   // that is the Obstacle
	Warnings  []string
	// Balancer is that of the Warnings which is an obstacle unless the server goes back, as in a
	// rollback. Only the command knows that.
	Balancer string

	ObstacleCause, BalancerCause FullCause
}

// Add adds a problem, as the obstacle if it is the first that is certain.
func (p *Preflight) Add(text string, isCertain bool) {
	if isCertain && p.Obstacle == "" {
		p.Obstacle = text
		return
	}
	p.Warnings = append(p.Warnings, text)
}

// CommitMessage returns the bytes that the temporary key signs to make a release the wanted one.
//
// The manifest, the version, the SSH signature and this signature form the record, which any server
// can verify and pass on.
func CommitMessage(run Digest) []byte {
	return appendFields(nil, "serf release commit 1", string(run[:]))
}

// SignedRecord is a record on the wire and in the file.
type SignedRecord struct {
	Run       Manifest
	Version   []byte
	Signature []byte // of the manifest, by an SSH key
	Commit    []byte // signature of CommitMessage
}

// DecodeRecord decodes the record of a service, and checks all of it except the SSH signature.
func DecodeRecord(b []byte, service string) (*SignedRecord, error) {
	r, err := Decode[SignedRecord](b)
	hash := sha256.Sum256(r.Version)
	switch {
	case err != nil, len(b) > SignatureBytesMax, r.Run.Release == nil, r.Run.Stop, !r.Run.IsValid():
		return nil, errors.New("malformed record")
	case r.Run.Service() != service:
		return nil, errors.New("the record is for another service")
	case !bytes.Equal(hash[:], r.Run.PayloadHash), release.CheckVersion(string(r.Version)) != nil:
		return nil, errors.New("the version of the record was changed")
	case !ed25519.Verify(r.Run.Key, CommitMessage(r.Run.Digest()), r.Commit):
		// Each server has seen the signed manifest of a broken release, or of a canary.
		return nil, errors.New("the release was not committed")
	}
	return &r, nil
}

func (r *SignedRecord) ToRecord(signer string) *release.Record {
	return &release.Record{Release: r.Run.ToRelease(r.Version), Signer: signer, Released: r.Run.Release.Time, Signed: Encode(r)}
}

// ReleaseStatus describes one service on one server. Other hosts may have chosen its texts.
type ReleaseStatus struct {
	Member, Service string
	// Version is the installed version, "unfinished", or empty if it is not known.
	Version string
	// State is serving, down, checking, drained, installing, held or maintenance. Without a reply
	// of the server it is left, unreachable or unsupported.
	State string
	// Behind reports that the server has yet to install the wanted version.
	Behind bool
	// Error is the last error, why the server waits for a turn, or why there is no reply.
	Error string
	// NoReleases reports that the server has refused because it has no handler or no release_file.
	NoReleases bool

	// These describe the server's record. Wanted is empty without one.
	Wanted, Signer string
	Stamp          int64     // milliseconds
	Released       time.Time // by the clock of the command

	// RecordError is why its record, or a later one of another server, cannot be verified.
	RecordError string
	// FileError is why release_file was ignored, or cannot be written.
	FileError string
	// FailedVersion is the version whose check has failed in its last failed install. It is empty
	// once that version has succeeded there, or is committed.
	FailedVersion string
}

// NewReleaseStatus combines a status with the record of its server, which may be nil.
func NewReleaseStatus(member, service string, status release.Status, record *release.Record) ReleaseStatus {
	s := ReleaseStatus{
		Member: member, Service: service, Version: status.Version, State: string(status.Health), Behind: status.Behind,
		Error:       cmp.Or(status.RecordError, status.StoreError, status.LastError, status.Problem),
		RecordError: status.RecordError, FileError: status.StoreError,
	}
	if status.FailedCheck {
		s.FailedVersion = status.FailedVersion
	}
	if record != nil {
		s.Wanted, s.Signer, s.Stamp, s.Released = record.Version, record.Signer, record.Stamp.Millis, time.UnixMilli(record.Released)
	}
	return s
}
