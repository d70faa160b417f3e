package values

import (
	"flag"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent"
	"serf/agent/agenttest"
	"serf/agent/journal"
	"serf/membership"
	"serf/sim/testutil"
	"serf/swim"
)

var membersFlag = flag.Int("members", 70, "size of the cluster of TestWriteReachesManyMembers")

// The time is virtual, and includes no disk. The first write of a cluster also asks all members for
// a current table.
func TestWriteReachesManyMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stores []*Store
		for _, a := range formedCluster(t, *membersFlag).Agents {
			stores = append(stores, Open(a, "", journal.New(journal.Options{})))
		}
		for _, text := range []string{"first", "second"} {
			began := time.Now()
			r, err := stores[0].Write(t.Context(), "x", text)
			took := time.Since(began)
			t.Logf("the %s write reached %d members in %v", text, r.Members, took)
			if err != nil || r.Members != len(stores) || took >= 2*time.Second {
				t.Errorf("got the error %v, want %d members within 2s", err, len(stores))
			}
			for _, s := range stores {
				testutil.Want(t, "the value on "+s.agent.Name(), s.state.Load().values["x"].Value, text)
			}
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
