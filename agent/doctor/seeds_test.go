package doctor

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"serf/agent"
	"serf/sim/testutil"
	"serf/transport/envelope"
	"serf/transport/memnet"
)

// seedFindings returns what a doctor reports about a list with the given addresses.
func seedFindings(t *testing.T, a *agent.Agent, addrs string) (text string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "members")
	testutil.WriteFile(t, path, addrs)
	checks := make(chan Check, 10)
	r := &run{Config: Config{Agent: a, Bind: a.LocalAddr(), Seeds: []string{"file:" + path}}, ctx: t.Context(), caller: t.Context(), checks: checks}
	r.checkSeeds()
	close(checks)
	for c := range checks {
		if c.ID == "seeds" {
			text += fmt.Sprintf("%s %s\n", c.Result, strings.ReplaceAll(c.Text, "file:"+path, "LIST"))
		}
	}
	return text
}

func TestDeadAddressesInListAreNotReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var addrs string
		for i := 100; i > 0; i-- {
			addrs += fmt.Sprintf("10.0.0.%d\n", i)
		}
		if got, want := seedFindings(t, start(t, 2, new(atomic.Value))[0], addrs), "ok 1 of 1 join addresses respond\n"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestAgentsOfOtherClustersInListAreReported(t *testing.T) {
	for labels, want := range map[[2]string]string{
		{"", ""}:   "warn LIST: an agent responds at 10.0.0.2:7946, where no member is known",
		{"a", "b"}: "fail LIST (10.0.0.2:7946) rejects the cluster label of this agent",
		{"a", ""}:  "fail LIST (10.0.0.2:7946) does not understand this agent: it possibly has no cluster label",
	} {
		synctest.Test(t, func(t *testing.T) {
			network := memnet.New(memnet.Config{})
			var agents []*agent.Agent
			for i, addr := range []netip.AddrPort{here, there} {
				endpoint, err := network.Listen(addr)
				if err != nil {
					t.Fatal(err)
				}
				cfg := agent.Default(fmt.Sprint("n", i))
				cfg.Transport, cfg.Envelope = endpoint, envelope.Config{Label: labels[i]}
				a, err := agent.Start(cfg)
				if err != nil {
					t.Fatal(err)
				}
				defer a.Shutdown()
				agents = append(agents, a)
			}
			if got := seedFindings(t, agents[0], "10.0.0.1\n10.0.0.2\n"); !strings.HasPrefix(got, want) {
				t.Errorf("labels %q: got %q, want %q", labels, got, want)
			}
		})
	}
}

func TestOnlyAddressesInFileMeanOtherHosts(t *testing.T) {
	for content, want := range map[string]bool{"127.0.0.2\n[::1]:7\n": false, "127.0.0.2\n10.0.0.2\n": true} {
		path := filepath.Join(t.TempDir(), "members")
		testutil.WriteFile(t, path, content)
		r := &run{Config: Config{Seeds: []string{"file:" + path}}, ctx: t.Context()}
		if got := r.expectsOthers(); got != want {
			t.Errorf("%q: got %v, want %v", content, got, want)
		}
	}
}
