package agent_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent"
	"serf/agent/agenttest"
	"serf/sim/testutil"
)

// The application of Example_voters runs on five servers. n5 is a member without the tag.
func TestVotersFollowJoinsAndLeavesButNotFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		w := agenttest.Cluster(t, 6, func(i int, c *agent.Config) {
			if i < 5 {
				c.Cluster.Tags = map[string]string{"raft": fmt.Sprint("addr", i)}
			}
		})
		raft := &fakeRaft{leader: "n0", voters: map[string]string{"n0": "addr0", "unlisted": "addr9"}, changes: make(chan string, 64)}
		keep := func(a *agent.Agent) { go KeepVoters(ctx, a, fakeServer{raft, a.Name()}) }
		elect := func(leader string) {
			raft.mu.Lock()
			defer raft.mu.Unlock()
			raft.leader = leader
		}
		want := func(after time.Duration, changes ...string) {
			t.Helper()
			w.Pass(after)
			var got []string
			for len(raft.changes) > 0 {
				got = append(got, <-raft.changes)
			}
			slices.Sort(got)
			testutil.WantList(t, "changes", got, changes...)
		}
		for _, a := range w.Agents[:5] {
			keep(a)
		}
		want(0, "n0 sets n1 to addr1", "n0 sets n2 to addr2", "n0 sets n3 to addr3", "n0 sets n4 to addr4")

		testutil.Require(t, w.Agents[1].SetTags(ctx, map[string]string{"raft": "moved"}))
		want(time.Second, "n0 sets n1 to moved")

		w.Isolate(0, 1)
		want(5 * time.Minute)
		w.Isolate()
		want(5 * time.Minute)

		w.Crash(4)
		want(time.Minute)
		testutil.Require(t, w.Agents[2].ForceLeave(ctx, "n4", false))
		want(time.Second, "n0 removes n4")
		keep(w.Start(4))
		want(10*time.Second, "n0 sets n4 to addr4")

		// The next leader removes one that has left while there was none.
		elect("")
		testutil.Require(t, w.Agents[0].Leave(ctx))
		want(time.Minute)
		elect("n2")
		want(10*time.Second, "n2 removes n0")
	})
}
