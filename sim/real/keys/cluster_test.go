//go:build real

package keys

import (
	"encoding/base64"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

var pairs = flag.Int("pairs", 10, "number of pairs of concurrent commands")

func TestConcurrentCommandsDoNotSplitTheCluster(t *testing.T) {
	s := newSite(t, 4)
	for i := range *pairs {
		key := newKey()
		args := []string{"-rotate=" + key, "-rotate=" + newKey()}
		if i%2 == 1 {
			s.keys(s.Agents[0], "-install="+key, 0)
			args = []string{"-use=" + key, "-remove=" + key}
		}
		var both sync.WaitGroup
		for j, arg := range args {
			both.Go(func() {
				if _, err := process.Run(s.Agents[j].Command(t.Context(), "keys", arg)); err != nil {
					t.Error(err)
				}
			})
		}
		both.Wait()
		// Every error advises running one of the commands again. That fails in a split cluster.
		s.keys(s.Agents[i/2%2], "-rotate="+key, 0, "All members use the new key")
		s.wantOnly(key, 4)
	}
}

func TestRotationRemovesMoreKeysThanFitIntoAList(t *testing.T) {
	s := newSite(t, 2)
	for range 30 {
		s.keys(s.Agents[0], "-install="+newKey(), 0)
	}
	s.keys(s.Agents[0], "-list", 0, "warning: these members have more keys than this list shows: n1, n2\n")
	key := newKey()
	s.keys(s.Agents[0], "-rotate="+key, 0, "removed 31 old keys")
	s.wantOnly(key, 2)
}

// Debian's serf panics if it is asked for about 20 keys.
func TestManyKeysDoNotCrashHashiCorpSerf(t *testing.T) {
	s, key := newSite(t, 0), newKey()
	keys := []string{s.key}
	for i := range 23 {
		keys = append(keys, base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%32d", i)))
	}
	for _, path := range []string{process.Ours, process.Ours, process.Theirs} {
		a, held := s.Add(path), keys
		if path == process.Theirs { // it has missed the installation of the next primary key
			held = keys[:23]
		}
		testutil.WriteFile(t, s.keyringFile(a), `["`+strings.Join(held, `","`)+`"]`)
		a.Args = append(a.Args, "-keyring-file="+s.keyringFile(a))
		s.Join(a)
	}
	s.AwaitAgreement()
	n1 := s.Agents[0]
	process.Eventually(t, "n1 has probed n3", func() error {
		if out, err := n1.Command(t.Context(), "rtt", "n3").CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	s.keys(n1, "-list", 0, s.key+"  ", "[2/3]", "more keys than this list shows: n1, n2\n",
		"were not queried, because this many keys can crash HashiCorp Serf: n3\n")
	s.keys(n1, "-use="+keys[23], 0)
	s.keys(n1, "-remove="+keys[23], 1, "no key was changed")
	s.keys(n1, "-remove="+s.key, 0)
	s.keys(n1, "-rotate="+key, 0, "All members use the new key")
	s.wantOnly(key, 3)
}

// The responses of this program name a member that has left, and its checks have a plan. Other
// programs must ignore both.
func TestCommandsWorkOnEveryHostOfAMixedCluster(t *testing.T) {
	s := newSite(t, 2)
	gone := s.Agents[1]
	a := s.Add(process.Theirs)
	testutil.WriteFile(t, s.keyringFile(a), fmt.Sprintf("[%q]", s.key))
	a.Args = append(a.Args, "-keyring-file="+s.keyringFile(a))
	s.Join(a)
	s.AwaitAgreement()
	gone.MustRun(t, "leave")
	_, err := gone.Wait(process.Timeout)
	testutil.Require(t, err)
	s.awaitStatus(gone, "left")
	old := s.key
	for _, a := range s.Running() {
		key := newKey()
		for _, step := range []string{"-install=" + key, "-use=" + key, "-list", "-remove=" + old} {
			s.keys(a, step, 0)
		}
		s.keys(a, "-remove="+key, 1, "primary key is not allowed")
		old = newKey()
		s.keysWith(process.Ours, a, "-rotate="+old, 0, "need the new key before they return: n2\n")
		for _, member := range s.Running() {
			if got := s.keyring(member); !slices.Equal(got, []string{old}) {
				t.Fatalf("after the commands on %s, %s has stored %v", a.Node, member.Node, got)
			}
		}
	}
}
