package process

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// AgentsMax is the number of agents that a Cluster has addresses for.
const AgentsMax = 250

// Cluster is a group of agents, each with an address of its own. Their binaries can differ.
type Cluster struct {
	Agents []*Agent // in the order of Add, including those that are not running

	t        testing.TB
	newAgent func(path, node string, args ...string) *Agent
}

// NewCluster returns an empty cluster on loopback addresses.
func NewCluster(t testing.TB) *Cluster {
	t.Helper()
	c, subnet := &Cluster{t: t}, LoopbackSubnet(t)
	c.newAgent = func(path, node string, args ...string) *Agent {
		a, err := NewAgent(path, node, fmt.Sprintf("%s.%d", subnet, len(c.Agents)+1), args...)
		must(t, err)
		return a
	}
	return c
}

// NewCluster returns an empty cluster whose agents get new hosts of the network.
func (n *Network) NewCluster() *Cluster {
	return &Cluster{t: n.t, newAgent: func(path, node string, args ...string) *Agent {
		return n.NewHost().NewAgent(path, node, args...)
	}}
}

// Add prepares an agent of the binary at path, without starting it. Agents are named n1, n2 and so
// on, unless args contain -node=NAME.
func (c *Cluster) Add(path string, args ...string) *Agent {
	c.t.Helper()
	if len(c.Agents) == AgentsMax {
		c.t.Fatalf("a cluster has at most %d agents", AgentsMax)
	}
	a := c.newAgent(path, fmt.Sprintf("n%d", len(c.Agents)+1), args...)
	c.Agents = append(c.Agents, a)
	return a
}

// Start adds n agents, starts them and waits until all running agents list each other.
func (c *Cluster) Start(n int, path string, args ...string) []*Agent {
	c.t.Helper()
	var added []*Agent
	for range n {
		added = append(added, c.Add(path, args...))
	}
	c.Join(added...)
	c.AwaitAgreement()
	return added
}

// Join starts agents that were added or have exited, and waits until they are ready. They join the
// first running agent of the cluster, in the background.
func (c *Cluster) Join(agents ...*Agent) {
	c.t.Helper()
	for _, a := range agents {
		if running := c.Running(); len(running) > 0 {
			a.MustStart(c.t, "-retry-join="+running[0].Bind, "-retry-interval=1s")
		} else {
			a.MustStart(c.t)
		}
	}
}

// Running returns the agents whose processes are running.
func (c *Cluster) Running() []*Agent {
	return slices.DeleteFunc(slices.Clone(c.Agents), func(a *Agent) bool { return !a.Running() })
}

// AwaitAgreement waits until each running agent lists as many alive members as are running. Agents
// of HashiCorp Serf that miss the gossip about a join need a push/pull, which can take a minute.
func (c *Cluster) AwaitAgreement() {
	c.t.Helper()
	running := c.Running()
	for _, a := range running {
		must(c.t, a.AwaitMembers(c.t.Context(), len(running), 3*Timeout))
	}
}

// Delays calls act, and waits until n agents have logged text, followed by a blank or the end of
// the line: "EventMemberFailed: n1" does not match n10. It returns the time from the call until
// each agent did, in ascending order. After the timeout it returns fewer than n.
func (c *Cluster) Delays(text string, n int, timeout time.Duration, act func()) []time.Duration {
	matches := func(line string) bool { return strings.Contains(line+" ", text+" ") }
	var delays []time.Duration
	waiting, start := c.Running(), time.Now()
	act()
	Poll(timeout, pollInterval, func() bool {
		waiting = slices.DeleteFunc(waiting, func(a *Agent) bool {
			line, found := a.log.find(start, matches)
			if found {
				delays = append(delays, line.At.Sub(start))
			}
			return found
		})
		return len(delays) >= n
	})
	slices.Sort(delays)
	return delays
}

// Stop kills all agents. The end of the test also does that.
func (c *Cluster) Stop() {
	for _, a := range c.Agents {
		a.Kill()
	}
}
