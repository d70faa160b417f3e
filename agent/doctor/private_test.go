package doctor

import (
	"bytes"
	"fmt"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent"
	"serf/agent/journal"
	"serf/sim/testutil"
	"serf/transport/envelope"
	"serf/transport/memnet"
)

// Two hosts are stopped during a rotation, and then form a cluster of their own.
func TestPrivateMembersWithAnotherKeyAreFound(t *testing.T) {
	oldKey, newKey := bytes.Repeat([]byte{1}, 16), bytes.Repeat([]byte{2}, 16)
	for text, installed := range map[string][][]byte{
		"another encryption key is in use there, not this agent's":                      nil,
		"this agent's primary key is not installed there: one side missed a key change": {newKey},
	} {
		synctest.Test(t, func(t *testing.T) {
			network, dir := memnet.New(memnet.Config{}), t.TempDir()
			run := func(i, seed int, primary []byte, others ...[]byte) *agent.Agent {
				endpoint, err := network.Listen(address(i))
				testutil.Require(t, err)
				name := fmt.Sprint("n", i)
				cfg := agent.Default(name)
				cfg.Transport, cfg.Log = endpoint, journal.New(journal.Options{})
				cfg.SnapshotPath, cfg.RejoinAfterLeave = filepath.Join(dir, name), true
				cfg.Keyring, err = envelope.NewKeyring(others, primary)
				testutil.Require(t, err)
				a, err := agent.Start(cfg)
				testutil.Require(t, err)
				t.Cleanup(func() { _ = a.Shutdown() })
				_, err = a.Join(t.Context(), []string{address(seed).String()}, false)
				testutil.Require(t, err)
				return a
			}
			var all []*agent.Agent
			for i := 1; i <= 6; i++ {
				all = append(all, run(i, 1, oldKey))
			}
			<-time.After(time.Minute)
			for _, a := range all {
				testutil.Require(t, a.Leave(t.Context()))
				testutil.Require(t, a.Shutdown())
			}
			run(3, 3, newKey)
			run(4, 3, newKey)
			n1 := run(1, 1, oldKey, installed...)
			run(2, 1, oldKey, installed...)
			<-time.After(5 * time.Minute)

			wantFindings(t, n1, Options{}, "peer", `(?s).*warn peer: 4 members \(n3, n4, n5, n6\): in this agent's snapshot.*`)
			wantFindings(t, n1, Options{}, "key", `(?s)warn key: 2 members \(n3, n4\): `+text+` => .*`)
			wantFindings(t, n1, Options{}, "cluster", "") // no command prunes them all
		})
	}
}
