package releasemember

import (
	"crypto/ed25519"
	"time"

	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/runhost"
	"serf/cmd/internal/run/sshsig/sshsigtest"
	"serf/cmd/internal/run/wire"
)

func (r *Releases) SetScripts(scripts runhost.ReleaseScripts) { r.scripts = scripts }

// NewRecord returns a record of v1 for http, and its temporary key.
func NewRecord(signer sshsigtest.Key) (*wire.SignedRecord, ed25519.PrivateKey) {
	c := runcmd.Command{Name: wire.ReleasePrefix + "http", Service: "http", Payload: []byte("v1"), Drain: time.Second}
	m, key, _ := runcmd.NewManifest(&c)
	m.Release = &wire.ReleaseTerms{Stamp: 1, Batch: 1, WaitHealthy: time.Second}
	return &wire.SignedRecord{Run: m, Version: c.Payload, Signature: signer.SignFile(m.Namespace(), m.Message()), Commit: ed25519.Sign(key, wire.CommitMessage(m.Digest()))}, key
}

// These names serve the tests that use package runtest, which imports this one.

const (
	DetailNoReleaseFile = detailNoReleaseFile
	VerifyInterval      = verifyInterval
)
