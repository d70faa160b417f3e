//go:build real

package sidebyside

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	"serf/agent/rpc"
	"serf/sim/real/process"
	"serf/sim/testutil"
)

const (
	// A group of joinGroup agents starts every joinInterval, so that the news of their joins shares
	// packets. Evenly spaced joins keep all agents gossiping, which can overload two cores.
	joinGroup, joinInterval = 20, 4 * time.Second
	// The next group also waits until the processors are idle for idleMin of an idleInterval.
	idleMin, idleInterval, idleTimeout = 0.25, 500 * time.Millisecond, time.Minute
	// statsInterval is the time between two requests to an agent whose counts are not right yet.
	statsInterval = 500 * time.Millisecond
	// memoryInterval is the time between two checks of the available memory.
	memoryInterval = 250 * time.Millisecond
)

// crowd is a cluster of this project's agents that is large enough to strain the machine. Its
// methods read logs and counts, because fetching member lists would distort the measurement.
type crowd struct {
	cluster
	ctx      context.Context // ends with the test, or if memory runs low
	failures failureLog
	crashed  int // number of killed agents, which are the last ones

	mu sync.Mutex // keeps join from starting an agent during killAll
}

// newCrowd returns a crowd without agents. It ends the test if the machine is too small.
func newCrowd(t *testing.T, p plan) *crowd {
	free, err := readResources()
	testutil.Require(t, err)
	testutil.Require(t, free.check(p.agents))
	ctx, cancel := context.WithCancel(t.Context())
	c := &crowd{cluster: cluster{process.NewCluster(t), p, t}, ctx: ctx}
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := watchMemory(ctx); err != nil {
			t.Error(err)
		}
		cancel()
		c.killAll()
	})
	var history loadHistory
	wg.Go(func() {
		var err error
		if history, err = watchLoad(ctx); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(func() {
		// The context of the test ends before this function is called.
		endedAt := time.Now()
		wg.Wait()
		c.Stop()
		if reports := c.failures.falseReports(); len(reports) > 0 {
			t.Errorf("%d false reports of a failure, the first: %s", len(reports), reports[0])
		}
		if cause := history.explain(cmp.Or(c.failures.firstReportAt(), endedAt)); t.Failed() && cause != "" {
			t.Log(cause)
		}
	})
	return c
}

// watchMemory returns nil when ctx ends, and an error when less than reserveMiB are available.
func watchMemory(ctx context.Context) error {
	for tick := time.Tick(memoryInterval); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-tick:
		}
		mib, err := availableMiB(os.DirFS("/"))
		if err != nil {
			return err
		}
		if mib < reserveMiB {
			return fmt.Errorf("stopping all agents: only %d MiB of memory are left; choose fewer agents with -alone", mib)
		}
	}
}

// killAll kills the agents without waiting for each. The remaining ones would otherwise be busy
// with hundreds of failures.
func (c *crowd) killAll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, a := range c.Agents {
		c.failures.expect(a.Node)
		_ = a.Signal(os.Kill) // fails if the agent has exited
	}
}

// must ends the test after an error. It omits errors that follow from a reported lack of memory.
func (c *crowd) must(err error) {
	c.t.Helper()
	if c.ctx.Err() != nil {
		c.t.FailNow()
	}
	testutil.Require(c.t, err)
}

func (c *crowd) sleep(d time.Duration) {
	c.t.Helper()
	select {
	case <-time.After(d):
	case <-c.ctx.Done():
	}
	c.must(nil)
}

// join starts the agents. They join the first one.
func (c *crowd) join() {
	var subnet string
	var args []string
	began, next := time.Now(), time.Now()
	for i := range c.agents {
		if i%joinGroup == 0 {
			c.sleep(time.Until(next) - idleInterval)
			c.awaitIdle()
			next = time.Now().Add(joinInterval)
		}
		if i%process.AgentsMax == 0 {
			subnet = process.LoopbackSubnet(c.t)
		}
		a, err := process.NewAgent(process.Ours, fmt.Sprintf("n%03d", i), fmt.Sprintf("%s.%d", subnet, i%process.AgentsMax+1), args...)
		c.must(err)
		c.must(c.start(a))
		c.must(a.AwaitReady(c.ctx))
		args = []string{"-retry-join=" + c.Agents[0].Bind, "-retry-interval=1s"}
		if (i+1)%100 == 0 {
			c.t.Logf("%d agents have started after %v", i+1, time.Since(began).Round(time.Second))
		}
	}
}

// awaitIdle waits until the machine has room for more agents. Overloaded agents suspect each other,
// which adds to the load, so the cluster would never recover.
func (c *crowd) awaitIdle() {
	for deadline := time.Now().Add(idleTimeout); time.Now().Before(deadline); {
		before, err := readLoad()
		c.must(err)
		c.sleep(idleInterval)
		after, err := readLoad()
		c.must(err)
		if after.wasIdleFor(idleMin, before) {
			return
		}
	}
	c.t.Fatalf("no results: the machine stays busy with %d agents; stop other programs, or choose fewer agents with -alone", len(c.Agents))
}

// start does not use Launch, which would print the logs of all agents after a failure.
func (c *crowd) start(a *process.Agent) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.ctx.Err(); err != nil {
		return err
	}
	a.OnLine = func(line string) { c.failures.read(a.Node, line) }
	if err := a.Start(); err != nil {
		return err
	}
	c.Agents = append(c.Agents, a)
	return nil
}

// survivors returns the agents that should be running.
func (c *crowd) survivors() []*process.Agent { return c.Agents[:c.agents-c.crashed] }

// requireRunning ends the test if one of the survivors has exited.
func (c *crowd) requireRunning() {
	for _, a := range c.survivors() {
		if !a.Running() {
			c.must(fmt.Errorf("agent %s exited (%s):\n%s", a.Node, a.State(), a.Tail()))
		}
	}
}

// awaitComplete waits until each agent counts all members, and only the killed ones as failed. It
// asks one agent at a time.
func (c *crowd) awaitComplete() {
	c.requireRunning()
	want := [...]string{strconv.Itoa(c.agents), strconv.Itoa(c.crashed), "0"}
	deadline := time.Now().Add(joinTimeout)
	for _, a := range c.survivors() {
		for got := c.counts(a); got != want; got = c.counts(a) {
			if time.Now().After(deadline) {
				c.t.Fatalf("no results: after %v, %s counts %v members, failed and left ones, want %v", joinTimeout, a.Node, got, want)
			}
			c.sleep(statsInterval)
			c.requireRunning()
		}
	}
}

// counts returns an agent's numbers of all members, failed members and members that have left.
func (c *crowd) counts(a *process.Agent) [3]string {
	client, err := rpc.Dial(c.ctx, rpc.Options{Addr: a.RPC, Timeout: process.Timeout})
	c.must(err)
	defer client.Close()
	stats, err := client.Stats(c.ctx)
	c.must(err)
	return [...]string{stats["serf"]["members"], stats["serf"]["failed"], stats["serf"]["left"]}
}

// timeUntilAllLog calls act and returns the time until all survivors have logged text. It ends the
// test after the timeout.
func (c *crowd) timeUntilAllLog(text string, timeout time.Duration, act func()) time.Duration {
	c.requireRunning()
	n := len(c.survivors())
	delays := c.Delays(text, n, timeout, act)
	c.requireRunning()
	if len(delays) < n {
		c.t.Fatalf("no results: %d of %d agents logged %q within %v", len(delays), n, text, timeout)
	}
	return delays[n-1]
}
