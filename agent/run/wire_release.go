package run

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"strconv"
	"strings"
	"time"

	"serf/agent/internal/release"
	"serf/agent/internal/servicetag"
	"serf/eventbus"
)

// This file has the messages of "serf release", which commands and servers both send.

const (
	// releasePrefix and the service are the name in the manifest of a release.
	releasePrefix = "release:"
	// questionTimeout is how long a question is repeated before the server counts as silent.
	questionTimeout = 5 * time.Second
	// durationMax keeps sums of the durations in a manifest from overflowing.
	durationMax = 20 * 365 * 24 * time.Hour

	detailNoReleases = "an older version without serf release"
)

// releaseTerms is the part of a manifest that only releases have. All of it is signed, because
// servers follow it long after the command has ended.
type releaseTerms struct {
	Stamp, Time             int64 // milliseconds; Time is the clock of the command
	Batch, MinUp            int32
	WaitHealthy, HealthyFor time.Duration
}

func (m *manifest) isValidRelease() bool {
	t := m.Release
	hasDurations := min(m.Drain, t.WaitHealthy) > 0 && t.HealthyFor >= 0 && max(m.Drain, t.WaitHealthy, t.HealthyFor) <= durationMax
	hasPlan := t.Stamp > 0 && t.Batch > 0 && t.MinUp >= 0 && hasDurations
	// The name is the namespace of the signature. A key for one service must not release another.
	return m.Name == releasePrefix+m.service() && (m.Stop || hasPlan)
}

// releaseHead returns the beginning of the message of a release, which no run has.
func (m *manifest) releaseHead() []byte {
	t := m.Release
	b := appendFields(nil, "serf release manifest 1", strconv.FormatBool(m.Stop))
	for _, n := range []int64{t.Stamp, t.Time, int64(t.Batch), int64(t.MinUp), int64(m.Drain), int64(t.WaitHealthy), int64(t.HealthyFor)} {
		b = appendFields(b, strconv.FormatInt(n, 10))
	}
	return b
}

// toRelease returns the release that m describes. version is its payload.
func (m *manifest) toRelease(version []byte) release.Release {
	t := m.Release
	return release.Release{
		Version: string(version), Stamp: release.Stamp{Millis: t.Stamp, Digest: m.digest()},
		Plan: release.Plan{Batch: int(t.Batch), MinUp: int(t.MinUp), Drain: m.Drain, WaitHealthy: t.WaitHealthy, HealthyFor: t.HealthyFor},
	}
}

// proofMessage returns the bytes that the temporary key signs for a start or an undo. They differ,
// so that the relaying agent cannot turn one into the other.
func proofMessage(s step, run digest, member string, challenge []byte) []byte {
	if s == stepUndo {
		return appendFields(nil, "serf release undo 1", string(run[:]), member, string(challenge))
	}
	return startMessage(run, member, challenge)
}

// commitMessage returns the bytes that the temporary key signs to make a release the wanted one.
func commitMessage(run digest) []byte {
	return appendFields(nil, "serf release commit 1", string(run[:]))
}

// signedRecord is a record on the wire and in the file.
type signedRecord struct {
	Run       manifest
	Version   []byte
	Signature []byte // of the manifest, by an SSH key
	Commit    []byte // signature of commitMessage
}

// decodeRecord decodes the record of a service, and checks all of it except the SSH signature.
func decodeRecord(b []byte, service string) (*signedRecord, error) {
	r, err := decode[signedRecord](b)
	hash := sha256.Sum256(r.Version)
	switch {
	case err != nil, len(b) > signatureBytesMax, r.Run.Release == nil, r.Run.Stop, !r.Run.isValid():
		return nil, errors.New("malformed record")
	case r.Run.service() != service:
		return nil, errors.New("the record is for another service")
	case !bytes.Equal(hash[:], r.Run.PayloadHash), release.CheckVersion(string(r.Version)) != nil:
		return nil, errors.New("the version of the record was changed")
	case !ed25519.Verify(r.Run.Key, commitMessage(r.Run.digest()), r.Commit):
		// Each server has seen the signed manifest of a broken release, or of a canary.
		return nil, errors.New("the release was not committed")
	}
	return &r, nil
}

func (r *signedRecord) toRecord(signer string) *release.Record {
	return &release.Record{Release: r.Run.toRelease(r.Version), Signer: signer, Released: r.Run.Release.Time, Signed: encode(r)}
}

func newQuestion(service string, q release.Question) *request {
	return &request{Version: releaseVersion, Step: stepStatus, Member: q.Server, Service: service, PassAgeMax: q.PassAgeMax}
}

// askServer sends a status or a commit. The raw reply is empty unless there is a status.
func (c *caller) askServer(ctx context.Context, q *request) (_ release.Reply, raw reply) {
	r := c.call(ctx, q, questionTimeout, c.others)
	refused := release.Result{Outcome: release.Unsupported}
	switch {
	case r.reply == nil && r.last.Closed && !r.last.Gone:
		refused.Detail = detailNoReply
	case r.reply == nil:
		refused = release.Result{Outcome: release.Unreachable, Detail: r.last.Error}
	case r.Status != nil:
		return release.Reply{Status: r.Status}, *r.reply
	case r.rejectsVersion():
		refused.Detail = detailNoReleases
	case r.State.isRefusal():
		refused = release.Result{Outcome: release.Outcome(r.State), Detail: r.Detail}
	default:
		refused.Detail = "unexpected reply"
	}
	return release.Reply{Refusal: refused}, reply{}
}

// rejectsVersion reports whether the member does not know the version of the request.
func (r *reply) rejectsVersion() bool {
	return r.State == Unsupported && strings.HasPrefix(r.Detail, "the member supports only version")
}

// asServer returns what m announces about a service.
func (m Member) asServer(service string) release.Member {
	tags := servicetag.Tags(m.Tags)
	s := tags.Service(service)
	// The tag drains nothing on a member without a check, such as HashiCorp Serf. Nor does it while
	// a mistyped port has paused the check.
	server := release.Member{Name: m.Name, Up: s.IsUp(), Maintenance: s.HasDrain && !s.HasIdleDrain()}
	switch {
	case s.State == servicetag.Absent && !tags.IsServer(service):
		// It is not a server. One with a mistyped port is, and a release must not omit it silently.
		server.Presence = release.NotAServer
	case m.Status == eventbus.StatusAlive.String():
		server.Presence = release.Alive
	case m.Status == eventbus.StatusFailed.String():
		server.Presence = release.HasFailed
	default:
		server.Presence = release.HasLeft
	}
	return server
}
