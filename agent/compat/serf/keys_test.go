package serf

import (
	"path/filepath"
	"testing"

	"serf/agent"
	"serf/agent/compat/memberlist"
	"serf/sim/testutil"
)

func (m *member) wantKeys(want ...[]byte) {
	m.w.t.Helper()
	testutil.WantEqual(m.w.t, "keys of "+m.conf.NodeName, m.conf.MemberlistConfig.Keyring.GetKeys(), want)
}

func wantCounts(t *testing.T, r *KeyResponse, members, responses, errors int) {
	t.Helper()
	testutil.WantList(t, "members, responses and errors", []int{r.NumNodes, r.NumResp, r.NumErr}, members, responses, errors)
}

func TestKeyIsReplacedOnAllMembers(t *testing.T) {
	dir := t.TempDir()
	inWorld(t, func(t *testing.T, w *world) {
		a, b := w.pair(withKey(1), func(c *Config) { c.KeyringFile = filepath.Join(dir, c.NodeName) })
		keys := a.KeyManager()
		testutil.Require(t, errorOf(keys.InstallKey(keyText(2))))
		r, err := keys.ListKeys()
		testutil.Require(t, err)
		testutil.WantEqual(t, "list", r, &KeyResponse{
			Messages: map[string]string{}, NumNodes: 2, NumResp: 2,
			Keys: map[string]int{keyText(1): 2, keyText(2): 2}, PrimaryKeys: map[string]int{keyText(1): 2},
		})
		testutil.Require(t, errorOf(keys.UseKey(keyText(2))))
		b.wantKeys(key(2), key(1))
		testutil.Require(t, errorOf(keys.RemoveKey(keyText(1))))
		b.wantKeys(key(2))
		b.wantEvents()
		stored, err := agent.ReadKeyringFile(b.conf.KeyringFile)
		testutil.Require(t, err)
		testutil.WantEqual(t, "keys in the file", stored.Keys(), [][]byte{key(2)})
	})
}

func TestKeyErrorsComeWithAResult(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, _ := w.pair(withKey(1))
		r, err := a.KeyManager().RemoveKey(keyText(1))
		wantError(t, "removing the primary key", err, "2/2 nodes reported failure")
		wantCounts(t, r, 2, 2, 2)
		testutil.Want(t, "message", r.Messages["n1"], "removing the primary key is not allowed")
		r, err = a.KeyManager().InstallKey("not base64")
		wantError(t, "an invalid key", err, "base64")
		testutil.WantEqual(t, "result", r, &KeyResponse{Messages: map[string]string{}, Keys: map[string]int{}, PrimaryKeys: map[string]int{}})
	})
}

// The probes are so rare that the silent member stays listed as alive.
func TestSilentMemberDoesNotPreventKeyChanges(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		members := w.cluster(3, withKey(1), func(c *Config) { c.MemberlistConfig.ProbeInterval = 2 * settleTime })
		w.Isolate(2)
		keys := members[0].KeyManager()
		for _, operation := range []func() (*KeyResponse, error){
			func() (*KeyResponse, error) { return keys.InstallKey(keyText(2)) },
			func() (*KeyResponse, error) { return keys.UseKey(keyText(2)) },
			func() (*KeyResponse, error) { return keys.RemoveKey(keyText(1)) },
			keys.ListKeys,
		} {
			r, err := operation()
			wantError(t, "operation", err, "2/3 nodes reported success")
			wantCounts(t, r, 3, 2, 0)
		}
		members[0].wantKeys(key(2))
		members[1].wantKeys(key(2))
		members[2].wantKeys(key(1))
	})
}

// An agent would refuse these changes, because it cannot tell the failures from its own isolation.
func TestFailedMembersDoNotPreventKeyChanges(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a := w.cluster(3, withKey(1))[0]
		w.Isolate(0)
		w.Pass(10 * settleTime)
		a.wantMembers("n0:alive", "n1:failed", "n2:failed")
		for _, operation := range []func(string) (*KeyResponse, error){a.KeyManager().InstallKey, a.KeyManager().UseKey} {
			r, err := operation(keyText(2))
			testutil.Require(t, err)
			wantCounts(t, r, 1, 1, 0)
		}
		a.wantKeys(key(2), key(1))
	})
}

func TestSecretKeyBecomesThePrimaryKey(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		withRing := func(c *Config) {
			var err error
			c.MemberlistConfig.Keyring, err = memberlist.NewKeyring([][]byte{key(1), key(2)}, key(2))
			testutil.Require(t, err)
		}
		w.start(0, withRing).wantKeys(key(2), key(1))
		w.start(1, withRing, withKey(3)).wantKeys(key(3), key(2), key(1))
		testutil.Want(t, "keyring without a key", w.start(2).conf.MemberlistConfig.Keyring, nil)
	})
}

// A cluster introduces encryption in these steps, each on all members before the next.
func TestOnlyAdjacentStepsOfEncryptionCommunicate(t *testing.T) {
	verify := func(incoming, outgoing bool) option {
		return func(c *Config) {
			m := c.MemberlistConfig
			m.SecretKey, m.GossipVerifyIncoming, m.GossipVerifyOutgoing = key(1), incoming, outgoing
		}
	}
	steps := []option{func(*Config) {}, verify(false, false), verify(false, true), verify(true, true)}
	for i := range steps {
		for j := i + 1; j < len(steps); j++ {
			inWorld(t, func(t *testing.T, w *world) {
				a, _ := w.start(0, steps[i]), w.start(1, steps[j])
				testutil.Want(t, "EncryptionEnabled", a.EncryptionEnabled(), i > 0)
				if _, err := a.Join([]string{w.Addr(1)}, true); (err == nil) != (j == i+1) {
					t.Errorf("join from step %d to step %d: got the error %v", i, j, err)
				}
			})
		}
	}
}
