//go:build real

package keys

import (
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// The test makes each mistake once, and follows the advice in its error.
func TestLockOutRefusesMistakesAndThenSucceeds(t *testing.T) {
	s := newSite(t, 4)
	n1, n2, n3, n4 := s.Agents[0], s.Agents[1], s.Agents[2], s.Agents[3]
	s.keys(n1, "-switch -without=n4", 1, "is not expecting a key", "run serf keys -expect")
	s.keys(n1, "-expect="+s.key, 1, "already had that key", "generate a new one")

	leaked := newKey()
	s.keys(n1, "-expect="+leaked, 0, "ready to switch to the new key")
	s.keys(n1, "-rotate="+leaked+" -without=n4", 1, "-without requires -switch")
	s.keys(n1, "-rotate="+leaked, 1, "use serf keys -switch")
	s.keys(n1, "-switch -without=n4", 1, "no other member expects the key", "n2  does not expect the key")
	s.keys(n4, "-expect="+leaked, 0)
	s.keys(n1, "-switch -force -without=n4", 1, "n4  has the new key", "generate another key")

	key := newKey()
	s.keys(n1, "-expect="+key, 0)
	s.keys(n2, "-expect="+key, 0)
	s.keys(n1, "-switch -without=n4", 1, "n3  does not expect the key", "run serf keys -expect on their hosts")
	s.wantOnly(s.key, 4)

	s.keys(n3, "-expect="+key, 0)
	s.keys(n2, "-switch -without=n4", 0, "Locked out and removed: n4\n", "only key on 3 members",
		"keys.md#if-a-host-missed-the-lock-out\n", "serf values -history\n")
	testutil.WantEqual(t, "the keys of n4", s.keyring(n4), []string{s.key})
	n4.Kill()
	s.restart(n3) // with its old key file
	s.wantOnly(key, 3)
}

func TestHashiCorpSerfIsNamedAndRestartedForALockOut(t *testing.T) {
	s := newSite(t, 2)
	theirs := s.Add(process.Theirs, "-encrypt="+s.key)
	s.Join(theirs)
	s.AwaitAgreement()
	key := newKey()
	s.keysWith(process.Ours, theirs, "-expect="+key, 1, "cannot take part in a lock-out", "-without=NAME")
	for _, a := range s.Agents[:2] {
		s.keys(a, "-expect="+key, 0)
	}
	s.keys(s.Agents[0], "-switch", 1, "n3  does not expect the key")
	s.keys(s.Agents[0], "-switch -without=n3 -format=json", 0, `"removed"`, `"n3"`)
	theirs.Args = append(theirs.Args, "-encrypt="+key)
	s.restart(theirs)
	s.wantOnly(key, 3)
}
