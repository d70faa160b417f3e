package runcmd

import (
	"context"
	"slices"
	"sync"

	"serf/cmd/internal/run/wire"
)

// signing chooses an SSH key, and signs the manifest once. It is safe for concurrent use.
type signing struct {
	// keys returns the result of Signer.Keys.
	keys func() (fingerprints []string, choose bool)
	// sign signs unless that has been tried, and reports whether there is a signature.
	sign func() bool

	mu        sync.Mutex
	needed    bool
	votes     map[string]int // members that allow each key
	signature []byte
	err       error
}

func newSigning(ctx context.Context, signer Signer, m *wire.Manifest) *signing {
	s := &signing{votes: make(map[string]int)}
	s.keys = sync.OnceValues(func() ([]string, bool) {
		keys, choose := signer.Keys(ctx)
		return keys[:min(len(keys), wire.OfferedMax)], choose
	})
	s.sign = sync.OnceValue(func() bool {
		signature, err := signer.Sign(ctx, s.bestKey(), m.Namespace(), m.Message())
		s.mu.Lock()
		defer s.mu.Unlock()
		if err == nil {
			s.signature = signature
		} else if ctx.Err() == nil { // Ctrl-C at the prompt for a passphrase is not an error
			s.err = err
		}
		return err == nil
	})
	return s
}

// vote notes that a member needs a signature, and which of the offered keys it allows.
func (s *signing) vote(allowed []string) {
	keys, _ := s.keys()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.needed = true
	for _, key := range keys {
		if slices.Contains(allowed, key) {
			s.votes[key]++
		}
	}
}

// bestKey returns the first key that the most members allow, or "" if there is no choice.
func (s *signing) bestKey() string {
	keys, _ := s.keys()
	if len(keys) == 0 {
		return ""
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.MaxFunc(keys, func(a, b string) int { return s.votes[a] - s.votes[b] })
}

func (s *signing) isNeeded() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.needed
}

// result returns the signature, or nil if there is none yet.
func (s *signing) result() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.signature
}

func (s *signing) failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}
