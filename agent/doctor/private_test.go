package doctor

import (
	"bytes"
	"net/netip"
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
func TestPrivateMemberWithAnotherKeyIsFound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, dir := memnet.New(memnet.Config{}), t.TempDir()
		addrs := map[string]string{"n1": "10.0.0.1:7946", "n2": "10.0.0.2:7946", "n3": "10.0.0.3:7946", "n4": "10.0.0.4:7946"}
		run := func(name, seed string, key byte) *agent.Agent {
			endpoint, err := network.Listen(netip.MustParseAddrPort(addrs[name]))
			testutil.Require(t, err)
			cfg := agent.Default(name)
			cfg.Transport, cfg.Log = endpoint, journal.New(journal.Options{})
			cfg.SnapshotPath, cfg.RejoinAfterLeave = filepath.Join(dir, name), true
			cfg.Keyring, err = envelope.NewKeyring(nil, bytes.Repeat([]byte{key}, 16))
			testutil.Require(t, err)
			a, err := agent.Start(cfg)
			testutil.Require(t, err)
			t.Cleanup(func() { _ = a.Shutdown() })
			_, err = a.Join(t.Context(), []string{addrs[seed]}, false)
			testutil.Require(t, err)
			return a
		}
		const oldKey, newKey = 1, 2
		all := []*agent.Agent{run("n1", "n1", oldKey), run("n2", "n1", oldKey), run("n3", "n1", oldKey), run("n4", "n1", oldKey)}
		<-time.After(time.Minute)
		for _, a := range all {
			testutil.Require(t, a.Leave(t.Context()))
			testutil.Require(t, a.Shutdown())
		}
		run("n3", "n3", newKey)
		n1 := run("n1", "n1", oldKey)
		run("n2", "n1", oldKey)
		<-time.After(5 * time.Minute)

		wantFindings(t, n1, Options{}, "peer", `(?s).*warn peer: 2 members \(n3, n4\): in this agent's snapshot.*`)
		wantFindings(t, n1, Options{}, "key", `warn key: n3 \(10.0.0.3:7946\): another encryption key is in use there.*(\nok key: .*)?`)
		wantFindings(t, n1, Options{}, "cluster", "") // n3 must not be called dead
	})
}
