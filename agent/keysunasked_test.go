package agent

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/internal/keystore"
	"serf/agent/journal"
	"serf/membership"
	"serf/transport/envelope"
)

func TestConfirmationOfAKeyEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second := bytes.Repeat([]byte{1}, 16), bytes.Repeat([]byte{2}, 16)
		ring, err := envelope.NewKeyring([][]byte{first, second}, first)
		if err != nil {
			t.Fatal(err)
		}
		keys := keystore.Open(keystore.Config{Ring: ring, Log: journal.New(journal.Options{})}, nil)
		defer keys.Close()
		members := []*Member{{Name: "old"}}
		c := confirmKey(keys, first, members)
		allows := func(when string, want bool) {
			t.Helper()
			if _, err := c.judgeRemoval(keys, members, keystore.Rings{"old": {}}); (err == nil) != want {
				t.Errorf("%s: got %v, want a removal: %v", when, err, want)
			}
		}
		for range 3 {
			time.Sleep(confirmationLifetime - time.Second)
			allows("during a long rotation", true)
			c.extend()
		}
		time.Sleep(confirmationLifetime)
		c.extend()
		allows("after the lifetime and a forced removal", false)

		c = confirmKey(keys, second, members)
		allows("after a concurrent change", false)

		c = confirmKey(keys, first, members)
		keys.Apply(membership.KeyChange{Keys: [][]byte{second, first}})
		keys.Apply(membership.KeyChange{Keys: [][]byte{first, second}})
		allows("after other commands have changed the key and changed it back", false)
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
