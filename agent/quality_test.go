package agent_test

import (
	"bytes"
	"encoding/base64"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent"
	"serf/agent/agenttest"
	"serf/transport/envelope"
	"serf/transport/memnet"
)

func checkQuality(t *testing.T, when string, a *agent.Agent, want agent.ViewQuality) {
	t.Helper()
	if v := a.RatedView(); v.Quality != want {
		t.Errorf("%s: the view is %v with %v missing, want %v", when, v.Quality, v.Missing, want)
	}
}

// startUnjoined starts member i without a join.
func startUnjoined(t *testing.T, w *agenttest.World, i int, change func(*agent.Config)) *agent.Agent {
	t.Helper()
	cfg := w.Config(i)
	change(&cfg)
	a, err := agent.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = a.Shutdown() })
	return a
}

// withKeys gives a member keys of 16 equal bytes, the primary key first.
func withKeys(c *agent.Config, fills ...byte) {
	var keys [][]byte
	for _, fill := range fills {
		keys = append(keys, bytes.Repeat([]byte{fill}, 16))
	}
	c.Keyring, _ = envelope.NewKeyring(keys, keys[0])
}

func keyText(fill byte) string {
	return base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{fill}, 16))
}

func TestViewIsDoubtfulUntilAPeerIsJoined(t *testing.T) {
	for _, c := range []struct {
		name  string
		seeds []string // n0 is running, n1 is the agent, n7 is down
		key   byte     // 0: none
		want  agent.ViewQuality
	}{
		{"no seeds", nil, 1, agent.ViewJoined},
		{"a peer", []string{"n0", "n7"}, 1, agent.ViewJoined},
		{"only itself", []string{"n1"}, 1, agent.ViewJoined},
		{"a host that is down", []string{"n7"}, 1, agent.ViewJoining},
		{"itself and a host that is down", []string{"n1", "n7"}, 1, agent.ViewJoining},
		{"itself and a list of such hosts", []string{"n1", "dns+n7"}, 1, agent.ViewJoining},
		{"a list with only itself", []string{"dns+n1"}, 1, agent.ViewJoined},
		{"another key", []string{"n0"}, 2, agent.ViewRejected},
		{"no key", []string{"n0"}, 0, agent.ViewRejected},
		{"itself and another key", []string{"n1", "n0"}, 2, agent.ViewRejected},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := agenttest.Cluster(t, 1, func(i int, cfg *agent.Config) {
				if key := []byte{1, c.key}[i]; key != 0 {
					withKeys(cfg, key)
				}
			})
			a := startUnjoined(t, w, 1, func(cfg *agent.Config) { cfg.Seeds = c.seeds })
			if len(c.seeds) > 0 {
				checkQuality(t, c.name+", before the join", a, agent.ViewJoining)
			}
			_, _ = a.Join(t.Context(), c.seeds, false)
			w.Pass(10 * time.Minute)
			checkQuality(t, c.name, a, c.want)
			if doubt := a.RatedView().Doubt(1); (doubt == nil) != (c.want == agent.ViewJoined) {
				t.Errorf("%s: got the doubt %v", c.name, doubt)
			}
		})
	}
}

func TestMembersOfTheSnapshotAreMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "snapshot")
		w := agenttest.Cluster(t, 2, func(i int, c *agent.Config) { c.SnapshotPath = []string{path, ""}[i] })
		w.Crash(0)
		w.Crash(1)
		a := w.Start(0)
		w.Pass(time.Minute)
		checkQuality(t, "after a restart", a, agent.ViewJoining)
		if err := a.ForceLeave(t.Context(), "n1", false); err != nil {
			t.Fatal(err)
		}
		checkQuality(t, "after a force-leave", a, agent.ViewJoined)
	})
}

// No view may show a live member as failed without a doubt, neither at the start of an isolation
// nor at its end.
func TestIsolatedAgentDoubtsEveryFailure(t *testing.T) {
	for _, n := range []int{3, 12} {
		synctest.Test(t, func(t *testing.T) {
			w := agenttest.Cluster(t, n)
			a := w.Agents[0]
			watch := func(d time.Duration) {
				for end := time.Now().Add(d); time.Now().Before(end); w.Pass(50 * time.Millisecond) {
					v := a.RatedView()
					failed := slices.ContainsFunc(v.Members, func(m *agent.Member) bool { return m.Status == agent.StatusFailed })
					if failed && v.Doubt(1) == nil {
						t.Fatalf("%d members: a view with a failed member is %v, without a doubt", n, v.Quality)
					}
				}
			}
			w.Pass(20 * time.Second)
			w.Isolate(0)
			watch(4 * time.Minute)
			checkQuality(t, "cut off", a, agent.ViewIsolated)
			checkQuality(t, "the majority", w.Agents[1], agent.ViewJoined)
			w.Isolate()
			watch(time.Minute)
			checkQuality(t, "after the repair", a, agent.ViewJoined)
		})
	}
}

// cutCluster starts n members. After the returned function is called, the network drops the packets
// between members for which isCut is true.
func cutCluster(t *testing.T, n int, isCut func(from, to int) bool) (w *agenttest.World, cut func()) {
	var isOn atomic.Bool
	index := func(a netip.AddrPort) int { return int(a.Addr().As4()[3]) }
	network := memnet.New(memnet.Config{Cut: func(from, to netip.AddrPort) bool { return isOn.Load() && isCut(index(from), index(to)) }})
	w = agenttest.Cluster(t, n, func(_ int, c *agent.Config) {
		endpoint, err := network.Listen(c.Transport.LocalAddr())
		if err != nil {
			t.Fatal(err)
		}
		c.Transport = endpoint
	})
	w.Pass(20 * time.Second)
	return w, func() { isOn.Store(true) }
}

func TestUnheardAgentDoubtsEveryFailure(t *testing.T) {
	for _, n := range []int{2, 3, 4, 5, 6, 12, 20} {
		synctest.Test(t, func(t *testing.T) {
			w, cut := cutCluster(t, n, func(from, _ int) bool { return from == 0 })
			cut()
			for range 720 {
				w.Pass(250 * time.Millisecond)
				v := w.Agents[0].RatedView()
				if v.Doubt(0) == nil && slices.ContainsFunc(v.Members, func(m *agent.Member) bool { return m.Status == agent.StatusFailed }) {
					t.Fatalf("%d members: a view with a failed member is %v, without a doubt", n, v.Quality)
				}
			}
			checkQuality(t, "unheard", w.Agents[0], agent.ViewIsolated)
		})
	}
}

func TestSurvivorsOfAPowerCutTrustTheirView(t *testing.T) {
	for _, n := range []int{6, 12, 20} {
		synctest.Test(t, func(t *testing.T) {
			w, cut := cutCluster(t, n, func(from, to int) bool { return from > 1 || to > 1 })
			cut()
			for range 180 {
				w.Pass(time.Second)
				for i, a := range w.Agents[:2] {
					if v := a.RatedView(); v.Doubt(1) != nil {
						t.Fatalf("%d members: the view is %v with %v missing", n, v.Quality, v.Missing)
					}
					// By chance, a survivor can get no packet at all for 3 s, which looks like an outage of
					// its own. These packets prevent that, and are not replies.
					if err := a.SendDatagram(t.Context(), w.Agents[1-i].Name(), []byte("x")); err != nil {
						t.Fatal(err)
					}
				}
			}
		})
	}
}

func TestSurvivorOfStoppedAgentsIsNotIsolated(t *testing.T) {
	for _, n := range []int{2, 3, 8} {
		synctest.Test(t, func(t *testing.T) {
			w := agenttest.Cluster(t, n, func(_ int, c *agent.Config) { c.Cluster.ReconnectTimeout = 2 * time.Minute })
			w.Pass(20 * time.Second)
			for i := 1; i < n; i++ {
				w.Crash(i)
			}
			for range 300 {
				w.Pass(time.Second)
				if v := w.Agents[0].RatedView(); v.Doubt(0) != nil {
					t.Fatalf("%d members: the view is %v with %v missing", n, v.Quality, v.Missing)
				}
			}
			if got := w.Agents[0].Members(); len(got) != 1 {
				t.Errorf("%d members: %v are left", n, got)
			}
		})
	}
}

func TestSurvivorOfTwoDoubtsOnlyEmptyLists(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := agenttest.Cluster(t, 3, func(_ int, c *agent.Config) { c.Cluster.ReconnectTimeout = 5 * time.Minute })
		a := w.Agents[0]
		w.Crash(2)
		w.Pass(time.Minute)
		checkQuality(t, "one of three has failed", a, agent.ViewJoined)
		w.Isolate(1)
		w.Crash(1)
		w.Pass(10 * time.Minute)
		checkQuality(t, "after the failed members were reaped", a, agent.ViewIsolated)
		if v := a.RatedView(); len(v.Members) != 1 || v.Doubt(1) != nil || v.Doubt(0) == nil {
			t.Errorf("got %d members and the doubts %v and %v", len(v.Members), v.Doubt(1), v.Doubt(0))
		}
		w.Isolate()
		w.Start(3)
		w.Pass(time.Second)
		checkQuality(t, "with a new peer", a, agent.ViewJoined)
		if err := w.Agents[3].Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		w.Crash(3)
		w.Pass(time.Minute)
		checkQuality(t, "after the last peer has left", a, agent.ViewJoined)
	})
}

func TestKeyChangesDoNotCutOffMembers(t *testing.T) {
	use, remove := (*agent.Agent).UseKey, (*agent.Agent).RemoveKey
	for _, c := range []struct {
		name   string
		last   []byte // keys of n2; the others have 1 and 2
		remove bool
		silent bool
		want   string // about n2
	}{
		{"use of a missing key", []byte{1}, false, false, "not in the keyring"},
		{"removal of a primary key", []byte{2, 1}, true, false, "primary key"},
		{"use without a response", []byte{1, 2}, false, true, "no response"},
		{"removal without a response", []byte{1, 2}, true, true, "no response"},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := agenttest.Cluster(t, 3, func(i int, cfg *agent.Config) {
				withKeys(cfg, [][]byte{{1, 2}, {1, 2}, c.last}[i]...)
				cfg.Cluster.Swim.ProbeInterval = time.Minute // a silent member stays alive
			})
			if c.silent {
				w.Isolate(2)
			}
			change := use
			if c.remove {
				change = remove
			}
			result, err := change(w.Agents[0], t.Context(), keyText(2))
			if err == nil || len(result.Messages) != 1 || !strings.Contains(result.Messages["n2"], c.want) {
				t.Fatalf("%s: got %+v, %v, want an error about n2", c.name, result, err)
			}
			for _, a := range w.Agents[:2] {
				if ring := a.Keyring(); ring.Len() != 2 || ring.Primary()[0] != 1 {
					t.Errorf("%s: the keys of %s were changed", c.name, a.Name())
				}
			}
		})
	}
}
