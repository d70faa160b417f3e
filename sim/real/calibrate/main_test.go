//go:build real

package calibrate

import (
	"flag"
	"fmt"
	"os"
	"runtime"
	"testing"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

var (
	agentCount = flag.Int("agents", 30, "members of each cluster")
	eventCount = flag.Int("events", 20, "number of events to send")
	crashCount = flag.Int("crashes", 6, "number of agents to kill, one at a time")
)

// eventGap is the time between the last delivery of an event and the next event.
const eventGap = time.Second

func TestMain(m *testing.M) { process.Suite{}.Main(m.Run) }

// plan holds the size of the measurements.
type plan struct {
	agents, events, crashes int
	idle                    time.Duration // of the measurement without events
}

// cluster is a cluster of real agents.
type cluster struct {
	*process.Cluster
	plan
	t *testing.T
}

func TestCompareSimulationWithAgents(t *testing.T) {
	testutil.Measurement(t)
	p := plan{*agentCount, *eventCount, *crashCount, 20 * time.Second}
	if testing.Short() {
		p = plan{agents: 5, events: 2, crashes: 1, idle: 2 * time.Second}
	}
	if p.agents < 3 || p.events < 1 || p.crashes < 1 {
		t.Fatalf("-agents=%d -events=%d -crashes=%d: want at least 3, 1 and 1", p.agents, p.events, p.crashes)
	}
	c := &cluster{process.NewCluster(t), p, t}
	for i := range p.agents {
		c.Join(c.Add(process.Ours, fmt.Sprintf("-node=n%05d", i), "-log-level=debug", metricsFlag(t)))
	}
	awaitIdle(t, c.Cluster)
	before := c.usage()
	time.Sleep(p.idle)
	idle := c.usage()
	spread := c.spread()
	m := newMachine(runtime.NumCPU(), before, idle, c.usage(), p.events)
	detected := c.detect()
	c.Stop() // so that the simulations have all processors
	if err := compare(t.Context(), os.Stdout, p.agents, p.events, &m, spread, detected); err != nil {
		t.Fatal(err)
	}
}

// delays is Delays for a text that all n agents must log. To omit the slowest ones would distort
// the distributions.
func (c *cluster) delays(text string, n int, act func()) []time.Duration {
	c.t.Helper()
	list := c.Delays(text, n, process.Timeout, act)
	if len(list) < n {
		c.t.Fatalf("%d of %d agents logged %q within %v", len(list), n, text, process.Timeout)
	}
	return list
}

// spread sends events and returns the seconds until each agent received each of them. It leaves out
// the first agent to log an event, which is usually the sender.
func (c *cluster) spread() (list []float64) {
	for i := range c.events {
		name, sender := fmt.Sprintf("calibrate-%d", i), c.Agents[(i*13)%c.agents]
		delays := c.delays("user-event: "+name, c.agents, func() { sender.MustRun(c.t, "event", name) })
		for _, d := range delays[1:] {
			list = append(list, (d - delays[0]).Seconds())
		}
		// The agents' CPU time is being measured, and requests for their queues would add to it.
		time.Sleep(eventGap)
	}
	return list
}

// detect kills agents one at a time and returns the seconds until another agent reported each as
// failed.
func (c *cluster) detect() (list []float64) {
	for i := range c.crashes {
		victim := c.Agents[1+(i*7)%(c.agents-1)]
		delays := c.delays("EventMemberFailed: "+victim.Node, c.agents-1, victim.Kill)
		list = append(list, delays[0].Seconds())
		c.Join(victim)
		c.AwaitAgreement()
		awaitEmptyQueues(c.t, c.Running())
	}
	return list
}
