//go:build real

package keys

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// numberedKeys returns n keys of 32 bytes.
func numberedKeys(n int) (keys []string) {
	for i := range n {
		keys = append(keys, base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%32d", i)))
	}
	return keys
}

func (s *site) writeKeyring(a *process.Agent, keys []string) {
	testutil.WriteFile(s.t, s.keyringFile(a), `["`+strings.Join(keys, `","`)+`"]`)
}

// startMixed starts an agent of this project and one of HashiCorp Serf, with their keys.
func (s *site) startMixed(ourKeys, theirKeys []string) (ours, theirs *process.Agent) {
	ours, theirs = s.Add(process.Ours), s.Add(process.Theirs)
	s.writeKeyring(ours, ourKeys)
	s.writeKeyring(theirs, theirKeys)
	for _, a := range s.Agents {
		a.Args = append(a.Args, "-keyring-file="+s.keyringFile(a))
		s.Join(a)
	}
	s.AwaitAgreement()
	process.Eventually(s.t, "n1 has probed n2", func() error { return ours.Command(s.t.Context(), "rtt", "n2").Run() })
	return ours, theirs
}

func TestRemovalSparesAMemberThatCannotBeAsked(t *testing.T) {
	s, keys := newSite(t, 0), numberedKeys(18)
	swapped := slices.Concat(keys[1:], keys[:1])
	ours, theirs := s.startMixed(keys, swapped)
	// The other member still encrypts with the key, and is first given the primary key.
	s.keys(ours, "-remove="+keys[1], 0)
	if got := s.keyring(theirs); got[0] != keys[0] || slices.Contains(got, keys[1]) {
		t.Fatalf("got the keys %v, want %s first, and not %s", got, keys[0], keys[1])
	}

	// A tool for configuration management restores the keyring file after that removal.
	theirs.MustRun(t, "leave")
	_, err := theirs.Wait(process.Timeout)
	testutil.Require(t, err)
	s.writeKeyring(theirs, slices.Concat(keys[2:], keys[:1]))
	s.Join(theirs)
	s.AwaitAgreement()
	s.keys(ours, "-remove="+keys[2], 0)
	s.keys(ours, "-list", 0, keys[0]+"  [2/2]")
}

// This agent has few keys, so it asks. Debian's serf survives that with 50 keys.
func TestUseSparesAMemberWithATruncatedList(t *testing.T) {
	s, keys, next := newSite(t, 0), numberedKeys(50), newKey()
	ours, theirs := s.startMixed([]string{keys[0], next}, keys)
	s.keys(ours, "-use="+next, 0)
	if got := s.keyring(theirs)[0]; got != next {
		t.Errorf("got the primary key %s, want %s", got, next)
	}
}
