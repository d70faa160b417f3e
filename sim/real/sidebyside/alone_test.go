//go:build real

package sidebyside

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"serf/agent/rpc"
	"serf/sim/real/process"
	"serf/sim/testutil"
)

// TestAlone measures the agents of this project without a comparison.
func TestAlone(t *testing.T) {
	testutil.Measurement(t)
	few := plan{agents: agentsMin, settle: time.Minute, idle: 2 * time.Minute}
	many := plan{agents: *aloneCount, events: 11, crashes: 3, settle: 30 * time.Second, idle: *idleTime}
	fast := newPlan(*agentCount, *idleTime)
	if testing.Short() {
		fast = plan{agents: agentsMin, crashes: 1, idle: time.Second}
		few = plan{agents: agentsMin, idle: time.Second}
		many = plan{agents: agentsMin, events: 1, crashes: 1, idle: time.Second}
	}
	t.Run("idle", func(t *testing.T) { printRows(t, "5 agents with encryption", measureEncrypted(t, few)) })
	t.Run("fast-timing", func(t *testing.T) {
		testutil.Require(t, checkFlags(fast.agents, fast.idle))
		printRows(t, fmt.Sprintf("%d agents with %v", fast.agents, fastTiming), measureFastTiming(t, fast))
	})
	t.Run("thousand", func(t *testing.T) {
		if least := remainingMin + many.crashes; many.agents < least || many.idle <= 0 {
			t.Fatalf("-alone=%d -for=%v: want at least %d agents and a positive duration", many.agents, many.idle, least)
		}
		printRows(t, fmt.Sprintf("%d agents", many.agents), measureCrowd(t, many))
	})
}

// measureEncrypted measures idle agents that encrypt their messages.
func measureEncrypted(t *testing.T, p plan) []row {
	file := filepath.Join(t.TempDir(), "key")
	testutil.Require(t, os.WriteFile(file, []byte(newKey()), 0o600))
	return startCluster(t, p, process.Ours, "-encrypt-file="+file).measureIdle()
}

// newKey returns a random encryption key.
func newKey() string {
	key := make([]byte, 32)
	_, _ = rand.Read(key) // never fails
	return base64.StdEncoding.EncodeToString(key)
}

// measureCrowd measures a large cluster. It ends the test without results if an agent misses an
// event or a crash, or if the cluster is incomplete at any time after the joins.
func measureCrowd(t *testing.T, p plan) []row {
	c := newCrowd(t, p)
	start := time.Now()
	c.join()
	c.awaitComplete()
	rows := []row{{"first start until all list all members, s", time.Since(start).Seconds()}}
	c.sleep(p.settle)
	c.awaitComplete()
	early := len(c.failures.falseReports())

	rows = append(rows, c.measureIdle()...)
	var events, crashes []time.Duration
	for i := range p.events {
		events = append(events, c.timeEvent(c.Agents[i*p.agents/p.events], fmt.Sprintf("event-%03d", i)))
		c.sleep(p.settle / 10) // until the event is no longer gossiped
	}
	for range p.crashes {
		crashes = append(crashes, c.timeCrash())
		c.sleep(p.settle / 3)
	}
	c.awaitComplete()
	if len(c.failures.falseReports()) > early {
		t.Fatal("no results: running agents were reported as failed during the measurement")
	}
	return append(rows,
		row{fmt.Sprintf("event until all have it: median of %d, ms", p.events), median(events)},
		row{"slowest event, ms", milliseconds(slices.Max(events))},
		row{fmt.Sprintf("crash until all report it: median of %d, ms", p.crashes), median(crashes)},
		row{"slowest crash, ms", milliseconds(slices.Max(crashes))},
		row{"false reports of a failure", float64(early)},
	)
}

// timeEvent sends a user event and returns the time until all agents have it.
func (c *crowd) timeEvent(from *process.Agent, name string) time.Duration {
	return c.timeUntilAllLog("user-event: "+name, spreadTimeout, func() {
		c.call(from, func(client *rpc.Client) error { return client.UserEvent(c.ctx, name, []byte("payload"), false) })
	})
}

// timeCrash kills an agent and returns the time until all others report the failure.
func (c *crowd) timeCrash() time.Duration {
	c.crashed++
	victim := c.Agents[c.agents-c.crashed]
	return c.timeUntilAllLog(failedText+victim.Node, crashTimeout, func() {
		c.failures.expect(victim.Node)
		victim.Kill()
	})
}

func printRows(t *testing.T, title string, rows []row) {
	fmt.Printf("%s: %s\n", t.Name(), title)
	for _, r := range rows {
		fmt.Printf("%50s  %8.1f\n", r.name, r.value)
	}
}
