//go:build real

package sidebyside

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"serf/agent/rpc"
	"serf/sim/real/process"
	"serf/sim/testutil"
)

const (
	// joinTimeout is the time in which all agents must list each other.
	joinTimeout = 5 * time.Minute
	// rejoinInterval is the time between two joins of an agent that lacks members.
	rejoinInterval = 2 * time.Second
)

// cluster is a running cluster of agents with one binary.
type cluster struct {
	*process.Cluster
	plan
	t *testing.T
}

func startCluster(t *testing.T, p plan, path string, args ...string) *cluster {
	c := &cluster{process.NewCluster(t), p, t}
	c.startAgents(path, args...)
	return c
}

// startAgents starts the agents of the plan, and waits until their joins have settled.
func (c *cluster) startAgents(path string, args ...string) {
	for i := range c.agents {
		c.Join(c.Add(path, append([]string{fmt.Sprintf("-node=n%03d", i)}, args...)...))
	}
	c.completeLists()
	time.Sleep(c.settle)
}

// completeLists makes agents join again until they list all members. An agent of HashiCorp Serf
// that missed the gossip about a join would wait minutes for a push/pull with the right member.
func (c *cluster) completeLists() {
	deadline := time.Now().Add(joinTimeout)
	for _, a := range c.Agents {
		for {
			err := a.AwaitMembers(c.t.Context(), c.agents, rejoinInterval)
			if err == nil {
				break
			}
			if !a.Running() || time.Now().After(deadline) {
				c.t.Fatalf("%s: %v", a.Path, err)
			}
			a.Run(c.t, "join", c.Agents[0].Bind)
		}
	}
}

// isOurs reports whether the agents are those of this project. They must not miss anything,
// whereas the losses of HashiCorp Serf are part of the results.
func (c *cluster) isOurs() bool { return c.Agents[0].Path == process.Ours }

// delays is Delays with the timeout as the value of each agent that has not logged text.
func (c *cluster) delays(text string, n int, timeout time.Duration, act func()) []time.Duration {
	list := c.Delays(text, n, timeout, act)
	if len(list) == 0 || (c.isOurs() && len(list) < n) {
		c.t.Errorf("%d of %d agents logged %q within %v", len(list), n, text, timeout)
	}
	for len(list) < n {
		list = append(list, timeout)
	}
	return list
}

// last returns the last running agent and the number of the others.
func (c *cluster) last() (a *process.Agent, others int) {
	running := c.Running()
	return running[len(running)-1], len(running) - 1
}

// call connects to an agent for the duration of do.
func (c *cluster) call(a *process.Agent, do func(*rpc.Client) error) {
	c.t.Helper()
	client, err := rpc.Dial(c.t.Context(), rpc.Options{Addr: a.RPC, Timeout: process.Timeout})
	testutil.Require(c.t, err)
	defer client.Close()
	testutil.Require(c.t, do(client))
}

// percentile returns a percentile in milliseconds.
func percentile(list []time.Duration, percent int) float64 {
	return milliseconds(slices.Sorted(slices.Values(list))[len(list)*percent/100])
}

func median(list []time.Duration) float64 { return percentile(list, 50) }

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
