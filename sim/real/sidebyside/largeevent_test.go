//go:build real

package sidebyside

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"serf/agent/rpc"
	"serf/sim/testutil"
)

const (
	largeEventBytes = 9000
	// largeEventTimeout is enough for several push/pulls, in which HashiCorp Serf spreads an event
	// that does not fit into a packet.
	largeEventTimeout = 5 * time.Minute
)

// measureLargeEvents measures how long events that do not fit into a packet need to reach all
// agents.
func measureLargeEvents(t *testing.T, p plan, path string) []row {
	config := filepath.Join(t.TempDir(), "config.json")
	testutil.Require(t, os.WriteFile(config, []byte(`{"user_event_size_limit": 9216}`), 0o600))
	c := startCluster(t, p, path, "-config-file="+config)
	defer c.Stop()
	payload := make([]byte, largeEventBytes)
	for i := range payload {
		payload[i] = byte(rand.Uint32()) // so that compression cannot shrink it
	}
	timeout := largeEventTimeout
	if testing.Short() && !c.isOurs() {
		timeout = time.Second // only the sender must have the event
	}
	var all []time.Duration
	for i := range p.largeEvents {
		name := fmt.Sprintf("large-%03d", i)
		delays := c.delays("user-event: "+name, c.agents, timeout, func() {
			c.call(c.Agents[i%c.agents], func(client *rpc.Client) error {
				return client.UserEvent(t.Context(), name, payload, false)
			})
		})
		all = append(all, delays[c.agents-1])
	}
	return []row{
		{"event of 9,000 bytes until all agents have it, ms", median(all)},
		{"the slowest of these events, ms", percentile(all, 99)},
	}
}
