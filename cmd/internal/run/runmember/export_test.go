package runmember

import (
	"crypto/sha256"
	"fmt"
	"time"

	"serf/cmd/internal/run/wire"
)

func (s *Server) IssueChallenge(run wire.Digest) []byte { return s.issuer.issue(run, time.Now()) }

// Remembered returns the size of the ledger, and whether a sweep is scheduled.
func (s *Server) Remembered() (records, results int, sweeps bool) {
	return len(s.ledger.records), len(s.ledger.results), s.sweeper != nil
}

// Fill adds n finished runs to the ledger.
func (s *Server) Fill(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for j := range n {
		r := &record{expires: time.Now().Add(wire.ChallengeLifetime), done: make(chan struct{}), reply: new(wire.Reply)}
		s.ledger.add(sha256.Sum256(fmt.Append(nil, j)), r)
		if j <= resultsMax {
			s.finish(r, &wire.Reply{State: wire.OK})
		} else {
			r.reply = nil
		}
	}
}

// These names serve the tests that use package runtest, which imports this one.

const (
	AbandonTimeout = abandonTimeout
	ChallengeBytes = challengeBytes
	HeadBytes      = headBytes
	InstanceBytes  = instanceBytes
	RecordsMax     = recordsMax
	ResultLifetime = resultLifetime
	ResultsMax     = resultsMax
	StopTimeout    = stopTimeout
)

var (
	ErrReplaced = errReplaced
)
