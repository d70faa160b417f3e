//go:build real

package sidebyside

import (
	"fmt"
	"testing"
	"time"

	"serf/agent/rpc"
	"serf/sim/testutil"
)

const (
	clientsPerSecond = 16
	usedEventBytes   = 200
	// usedEventInterval is long enough that the events do not pile up in a queue.
	usedEventInterval = 2 * time.Millisecond
)

// measureUsed measures the memory of an agent that has served clients, and then also sent events.
// A young idle agent is smaller, because its heap has not yet grown to the first collection.
func measureUsed(t *testing.T, p plan, path string) []row {
	p.agents = 1
	c := startCluster(t, p, path)
	defer c.Stop()
	a := c.Agents[0]
	anonymousMiB := func() float64 {
		kib, err := a.MemoryKiB("RssAnon")
		testutil.Require(t, err)
		return float64(kib) / 1024
	}
	for range p.clients {
		c.call(a, func(client *rpc.Client) error {
			_, err := client.Stats(t.Context())
			return err
		})
		time.Sleep(time.Second / clientsPerSecond)
	}
	served := row{fmt.Sprintf("anonymous memory after %d RPC clients, MiB", p.clients), anonymousMiB()}

	c.Start(1, path) // without a peer, the events would stay queued
	c.call(a, func(client *rpc.Client) error {
		for i := range p.usedEvents {
			payload := fmt.Appendf(nil, "%0*d", usedEventBytes, i)
			if err := client.UserEvent(t.Context(), "used", payload, false); err != nil {
				return err
			}
			time.Sleep(usedEventInterval)
		}
		return nil
	})
	time.Sleep(p.settle)
	return []row{served, {fmt.Sprintf("and after %d events, MiB", p.usedEvents), anonymousMiB()}}
}
