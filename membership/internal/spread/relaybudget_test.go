package spread_test

import (
	"testing"
	"time"

	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/membership/internal/spread"
	"serf/sim/testutil"
)

func TestRelayBacklogAddsUpToALimit(t *testing.T) {
	for nodes, want := range map[int]string{3: "1.6s", 0: "4.8s"} {
		p := parttest.New(2, func(c *env.Settings) { c.GossipNodes = nodes })
		at := int64(time.Hour)
		p.Gossip.ChargeRelay(at, 1400)
		p.Gossip.ChargeRelay(at, 1400)
		testutil.Want(t, "backlog", p.Gossip.RelayBacklog(at).String(), want)
		p.Gossip.ChargeRelay(at, 1<<20)
		testutil.Want(t, "longest backlog", p.Gossip.RelayBacklog(at), 2*spread.RelayBurst)
	}
}
