package agent

import (
	"encoding/base64"
	"maps"
	"slices"
	"strings"
	"testing"

	"serf/agent/internal/keystore"
	"serf/eventbus"
	"serf/sim/testutil"
	"serf/transport/envelope"
)

func TestRemovalNamesMembersThatDoNotConfirmTheKey(t *testing.T) {
	r := &KeyResult{NumNodes: 5, NumResp: 5, Messages: make(map[string]string)}
	noteUnconfirmed(r, []string{"confirms", "full", "lacks", "silent"}, keystore.Rings{
		"confirms": {Result: true},
		"full":     {Message: "Failed to write keyring file: no space"},
		"lacks":    {Message: "Requested key is not in the keyring"},
	})
	testutil.Want(t, "responses", r.NumResp, 4)
	testutil.Want(t, "errors", r.NumErr, 1)
	testutil.WantList(t, "named members", slices.Sorted(maps.Keys(r.Messages)), "lacks", "silent")
}

func TestPrimaryKeyIsConfirmedOnManyMembers(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		first, second := []byte("0123456789abcdef"), []byte("fedcba9876543210")
		started := 0
		agents := w.cluster(12, func(c *Config) {
			primary := second
			if started == 0 {
				primary = first
			}
			c.Keyring, _ = envelope.NewKeyring([][]byte{first, second}, primary)
			c.Cluster.Swim.Name = strings.Repeat(string(rune('a'+started)), 120)
			started++
		})
		rings := make(keystore.Rings)
		for i, a := range agents {
			rings[a.Name()] = eventbus.KeyResponse{Result: i < 2}
		}
		_, err := confirmWhereUnknown(t.Context(), agents[0], rings)
		testutil.Require(t, err)
		for i, a := range agents {
			// The second member has shown its keys, and keeps its primary key.
			testutil.Want(t, "uses the key of the first member", slices.Equal(a.Keyring().Primary(), first), i != 1)
		}
	})
}

func TestKeyThatAMemberRejectsIsNotUsed(t *testing.T) {
	for text, isInstalled := range map[string]bool{
		"keyring is full (1024 keys)":                false,
		"Failed to write keyring file: no space":     true,
		"failed to write the keyring file: no space": true,
	} {
		_, err := judgeInstallation(&KeyResult{NumNodes: 2, NumResp: 2, NumErr: 1, Messages: map[string]string{"old": text}})
		if (err == nil) != isInstalled {
			t.Errorf("%s: got %v", text, err)
		}
	}
}

func TestStalePrimaryKeyIsNotGivenToHashiCorpSerf(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		stale, current := []byte("0123456789abcdef"), []byte("fedcba9876543210")
		primary := stale
		agents := w.cluster(3, func(c *Config) {
			c.Keyring, _ = envelope.NewKeyring([][]byte{stale, current}, primary)
			primary = current
		})
		text := base64.StdEncoding.EncodeToString
		for _, other := range []eventbus.KeyResponse{
			{Result: true, PrimaryKey: text(current)},
			{Result: true, Keys: []string{text(current), text(stale)}},
		} {
			r, err := confirmWhereUnknown(t.Context(), agents[0], keystore.Rings{
				agents[0].Name(): {Result: true, PrimaryKey: text(stale)}, agents[1].Name(): other, agents[2].Name(): {},
			})
			testutil.Want(t, "HashiCorp Serf keeps its key", slices.Equal(agents[2].Keyring().Primary(), current), true)
			if err == nil {
				t.Fatal("the removal continues")
			}
			testutil.WantList(t, "named members", slices.Sorted(maps.Keys(r.Messages)), agents[1].Name())
		}
	})
}
