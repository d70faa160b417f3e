package run

import (
	"flag"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent"
	"serf/agent/agenttest"
	"serf/cmd/internal/run/runtest"
	"serf/cmd/internal/run/wire"
	"serf/membership"
	"serf/sim/testutil"
	"serf/swim"
)

// By default there are more members than the agent has streams for. 1,000 need 2 GB.
var membersFlag = flag.Int("members", 70, "size of the cluster in TestManyMembersDelayNoProbe")

func TestManyMembersDelayNoProbe(t *testing.T) {
	testutil.Slow(t)
	n := *membersFlag
	synctest.Test(t, func(t *testing.T) {
		const scriptTime = 6 * time.Second
		w := runtest.NewWorld(t, formedCluster(t, n))
		for _, h := range w.Hosts {
			h.Duration = scriptTime
		}
		w.Pass(time.Second)
		before := probes(t, w.Agents)
		c := w.Command("deploy")
		c.Began = time.Now()
		if err := c.Run(t.Context()); err != nil || len(c.Results) != n || len(w.Starts) != n || w.RunningMax != n {
			t.Fatalf("%d outcomes, %d starts, up to %d concurrently; error %v", len(c.Results), len(w.Starts), w.RunningMax, err)
		}
		took := time.Since(c.Began)
		for _, r := range c.Results {
			if r.Outcome != wire.OK {
				t.Errorf("result %+v", r)
			}
		}
		for i, after := range probes(t, w.Agents) {
			if got, want := after-before[i], uint64(took/time.Second); got < want {
				t.Errorf("n%d has completed %d probes in %v", i, got, took)
			}
		}
		t.Logf("%d scripts of %v took %v", n, scriptTime, took)
		if took > scriptTime+4*time.Second {
			t.Error("outcomes are late")
		}
	})
}

// formedCluster starts members that know each other from the start. To join would take minutes.
func formedCluster(t *testing.T, n int) *agenttest.World {
	var members []swim.Info
	var configs []agent.Config
	w := agenttest.Cluster(t, 0)
	for i := range n {
		configs = append(configs, w.Config(i))
		configs[i].Cluster.Swim.Advertise = netip.MustParseAddrPort(w.Addr(i))
		members = append(members, configs[i].Cluster.Identity())
	}
	for _, cfg := range configs {
		cfg.Logger = nil
		cfg.Cluster.Shared, cfg.Cluster.Populated = membership.NewSharedState(), true
		cfg.Cluster.Shared.Populate(members)
		a, err := agent.Start(cfg)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = a.Shutdown() })
		w.Agents = append(w.Agents, a)
	}
	return w
}

// probes returns how many probes each agent has completed. All of them must have been in time.
func probes(t *testing.T, agents []*agent.Agent) (acked []uint64) {
	for _, a := range agents {
		m, err := a.Metrics(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		s := m.Cluster.Swim
		if s.ProbeLateAcks+s.ProbeStreamAcks+s.ProbeFailures+s.PushPullFailures > 0 {
			t.Errorf("%s: %+v", a.Name(), s)
		}
		acked = append(acked, s.ProbeAcks)
	}
	return acked
}
