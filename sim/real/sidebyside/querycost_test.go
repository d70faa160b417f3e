//go:build real

package sidebyside

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"serf/sim/real/process"
)

const (
	queryInterval = time.Second
	// queryGossipTime is longer than a query is gossiped.
	queryGossipTime = 3 * time.Second
)

// queryCluster describes a cluster in which the cost of queries is measured.
type queryCluster struct {
	agents    int
	encrypted bool
}

// measureQueryCosts measures the UDP traffic of "serf query" in small clusters. It needs root.
func measureQueryCosts(t *testing.T, p plan, path string) (rows []row) {
	for _, q := range p.queryClusters {
		rows = append(rows, q.measure(t, p, path)...)
	}
	return rows
}

// measure returns the bytes that queries add to the idle traffic, including IP and UDP headers.
func (q queryCluster) measure(t *testing.T, p plan, path string) []row {
	name, args := fmt.Sprintf("%d members", q.agents), []string{"-event-handler=query:q=echo ok"}
	if q.encrypted {
		name, args = name+", encrypted", append(args, "-encrypt="+newKey())
	}
	p.agents = q.agents
	c := &cluster{process.NewNetwork(t).NewCluster(), p, t}
	defer c.Stop()
	c.startAgents(path, args...)
	for _, a := range c.Agents {
		a.Host.Filter("out meta l4proto udp counter")
	}
	responses := 0
	idle, idleFor := c.udpBytesDuring(func() { time.Sleep(time.Duration(p.queries) * queryInterval / 2) })
	busy, busyFor := c.udpBytesDuring(func() { responses = c.sendQueries() })
	if responses == 0 {
		t.Errorf("%s, %s: no query got a response", path, name)
	}
	added, runs := busy-idle*busyFor.Seconds()/idleFor.Seconds(), p.queries*p.agents
	return []row{
		{name + ": UDP per query and member, B", added / float64(runs)},
		{"responses missing", float64(runs - responses)},
	}
}

// sendQueries sends queries at fixed intervals, and waits until they are no longer gossiped.
func (c *cluster) sendQueries() (responses int) {
	var count atomic.Int64
	var wg sync.WaitGroup
	for range c.queries {
		wg.Go(func() {
			out, err := c.Agents[0].Command(c.t.Context(), "query", "q").CombinedOutput()
			if err != nil {
				c.t.Errorf("serf query: %v\n%s", err, out)
			}
			count.Add(int64(strings.Count(string(out), "Response from")))
		})
		time.Sleep(queryInterval)
	}
	time.Sleep(queryGossipTime)
	wg.Wait()
	return int(count.Load())
}

// udpBytesDuring returns what the firewalls of all hosts count during act, and for how long.
func (c *cluster) udpBytesDuring(act func()) (float64, time.Duration) {
	start, before := time.Now(), sum(c, countedBytes)
	act()
	took := time.Since(start)
	return float64(sum(c, countedBytes) - before), took
}

func countedBytes(a *process.Agent) (int, error) {
	nft := slices.Concat(a.Wrapper, []string{"nft", "list", "ruleset"})
	out, err := exec.Command(nft[0], nft[1:]...).CombinedOutput()
	if err != nil {
		return 0, fmt.Errorf("%v: %w: %s", nft, err, out)
	}
	return process.ProcField(string(out), " bytes ")
}
