//go:build real

package soak

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"path/filepath"
	"sync"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

const (
	agentsCount = 5
	// permanentCount is the number of agents that run all the time: the first ones.
	permanentCount = 2
	// failuresMax is the number of failures that the report lists. It counts all of them.
	failuresMax = 20
)

// cluster holds the agents and the results.
type cluster struct {
	agents   []*agent
	ledger   *ledger
	watchers sync.WaitGroup

	mu       sync.Mutex
	steps    map[string]int // by kind
	failures []error        // of steps
	failed   int
	samples  [permanentCount][]sample
}

// record counts a step of the test and its failure, if any.
func (c *cluster) record(kind string, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.steps == nil {
		c.steps = make(map[string]int)
	}
	c.steps[kind]++
	if err == nil {
		return
	}
	c.failed++
	if len(c.failures) < failuresMax {
		c.failures = append(c.failures, fmt.Errorf("%s: %w", kind, err))
	}
}

// startCluster starts all agents and waits until they have joined.
func startCluster(t *testing.T) *cluster {
	c, agents, key := &cluster{ledger: &ledger{}}, process.NewCluster(t), filepath.Join(t.TempDir(), "key")
	testutil.WriteFile(t, key, newKey())
	for range agentsCount {
		a := &agent{dir: t.TempDir()}
		a.Agent = agents.Add(process.Ours, "-profile=local", "-keyring-file="+filepath.Join(a.dir, "keyring"),
			"-snapshot="+filepath.Join(a.dir, "snapshot"), "-rejoin", "-event-handler=user:slow=sleep 2", "-retry-interval=1s")
		for _, seed := range c.agents[:min(len(c.agents), permanentCount)] {
			a.Args = append(a.Args, "-retry-join="+seed.Bind)
		}
		c.agents = append(c.agents, a)
		// The first start creates the keyring. Later ones must use the rotated keys in it.
		a.MustStart(t, "-encrypt-file="+key)
	}
	t.Cleanup(c.stop)
	for _, a := range c.agents {
		if err := c.awaitJoined(t.Context(), a); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

// awaitJoined waits until a and the permanent agents list all members, and starts a run of a.
func (c *cluster) awaitJoined(ctx context.Context, a *agent) error {
	for i, other := range c.agents {
		if i < permanentCount || other == a {
			if err := other.AwaitMembers(ctx, agentsCount, stateTimeout); err != nil {
				return err
			}
		}
	}
	return c.startRun(ctx, a)
}

func (c *cluster) stop() {
	for _, a := range c.agents {
		if a.unwatch != nil {
			a.unwatch()
		}
		a.Kill()
	}
	c.watchers.Wait()
}

func newKey() string {
	key := make([]byte, 32)
	_, _ = rand.Read(key) // never fails
	return base64.StdEncoding.EncodeToString(key)
}
