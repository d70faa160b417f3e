package agent_test

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent"
	"serf/agent/agenttest"
	"serf/eventbus"
)

func TestOperationsForAllMembersNeedACertainView(t *testing.T) {
	for want, prepare := range map[agent.ViewQuality]func(*testing.T, *agenttest.World) *agent.Agent{
		agent.ViewJoining: func(t *testing.T, w *agenttest.World) *agent.Agent {
			w.Crash(0)
			w.Isolate(0)
			return startUnjoined(t, w, 0, func(*agent.Config) {})
		},
		agent.ViewRejected: func(t *testing.T, w *agenttest.World) *agent.Agent {
			w.Crash(0)
			a := startUnjoined(t, w, 0, func(c *agent.Config) { withKeys(c, 9, 2) })
			_, _ = a.Join(t.Context(), []string{"n1"}, false)
			return a
		},
		agent.ViewIsolated: func(_ *testing.T, w *agenttest.World) *agent.Agent {
			w.Isolate(0)
			w.Pass(3 * time.Minute)
			return w.Agents[0]
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			a := prepare(t, agenttest.Cluster(t, 3, func(_ int, c *agent.Config) {
				withKeys(c, 1, 2)
				c.SnapshotPath = filepath.Join(dir, c.Cluster.Swim.Name)
			}))
			checkQuality(t, "before the operations", a, want)
			_, err := a.Query(t.Context(), agent.QueryParams{Name: eventbus.QueryPing, Ack: true})
			if !errors.Is(err, agent.ErrDoubtfulView) {
				t.Errorf("%v: ping of all members: got %v", want, err)
			}
			for i, operation := range []func(context.Context) (*agent.KeyResult, error){
				a.ListKeys,
				func(ctx context.Context) (*agent.KeyResult, error) { return a.InstallKey(ctx, keyText(3)) },
				func(ctx context.Context) (*agent.KeyResult, error) { return a.UseKey(ctx, keyText(3)) },
				func(ctx context.Context) (*agent.KeyResult, error) { return a.RemoveKey(ctx, keyText(2)) },
			} {
				before := a.Keyring()
				result, err := operation(t.Context())
				if !errors.Is(err, agent.ErrDoubtfulView) || a.Keyring() != before {
					t.Fatalf("%v: operation %d: got %v, want no effect", want, i, err)
				}
				if got := slices.Sorted(maps.Keys(result.Messages)); !slices.Equal(got, []string{"n1", "n2"}) {
					t.Errorf("%v: operation %d names %v", want, i, got)
				}
				if _, err := operation(agent.ForceKeys(t.Context())); err != nil {
					t.Errorf("%v: forced operation %d: %v", want, i, err)
				}
			}
			if ring := a.Keyring(); ring.Len() != 2 || ring.Primary()[0] != 3 {
				t.Errorf("%v: the forced operations had no effect", want)
			}
		})
	}
}

func TestKeyChangeStopsIfTheAgentIsCutOffDuringItsCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := agenttest.Cluster(t, 2, func(_ int, c *agent.Config) {
			withKeys(c, 1, 2)
			c.Cluster.QueryTimeoutMult = 1000 // the other member fails before the check ends
		})
		w.Isolate(0)
		if _, err := w.Agents[0].UseKey(t.Context(), keyText(2)); !errors.Is(err, agent.ErrDoubtfulView) {
			t.Errorf("got %v, want ErrDoubtfulView", err)
		}
	})
}

func TestMembersThatOnlyTheSnapshotKnowsAreNamed(t *testing.T) {
	withPrograms(t, 5, func(_ int, c *agent.Config) { withKeys(c, 1, 2) }, func(t *testing.T, w programs) {
		w.Crash(0)
		w.Crash(1)
		w.Crash(4)
		w.Isolate(0, 1)
		w.restart(1)
		a := w.restart(0)
		check := func(when, want string) {
			t.Helper()
			if got := a.Stats()["serf"]["lost_names"]; got != want {
				t.Errorf("%s: got %q as lost, want %q", when, got, want)
			}
		}
		check("after the restart", "n2, n3, n4")
		_, err := a.UseKey(t.Context(), keyText(2))
		if _, _, log := w.of[0].got(); err != nil || !strings.Contains(log, "may be locked out: n2, n3, n4") {
			t.Errorf("got %v and the log %s", err, log)
		}
		if err := w.Agents[1].ForceLeave(t.Context(), "n4", false); err != nil {
			t.Fatal(err)
		}
		w.Pass(5 * time.Second)
		check("after a forced leave", "n2, n3")
		w.Isolate()
		w.Pass(3 * time.Minute)
		check("after the partition", "")
	})
}

func TestForceRemovesAKeyDespiteASilentMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := agenttest.Cluster(t, 4, func(i int, c *agent.Config) {
			withKeys(c, [][]byte{{1, 2, 3}, {3, 2, 1}, {1, 2, 3}, {1, 2, 3}}[i]...)
			c.Cluster.Swim.ProbeInterval = time.Minute // a silent member stays alive
		})
		w.Isolate(3)
		ctx := agent.ForceKeys(t.Context())
		if result, err := w.Agents[0].RemoveKey(ctx, keyText(3)); err == nil || !strings.Contains(result.Messages["n1"], "primary") {
			t.Errorf("removal of a key that n1 encrypts with: got %+v, %v", result, err)
		}
		if result, err := w.Agents[0].RemoveKey(ctx, keyText(2)); err == nil || result.NumResp != 3 {
			t.Errorf("got %+v, %v, want an error about the silent member", result, err)
		}
		for i, want := range []int{2, 2, 2, 3} {
			if got := w.Agents[i].Keyring().Len(); got != want {
				t.Errorf("n%d has %d keys, want %d", i, got, want)
			}
		}
	})
}

func TestMembersThatHaveNotStoredTheirKeysAreNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		files := []string{filepath.Join(dir, "keys"), "", filepath.Join(dir, "later", "keys")}
		w := agenttest.Cluster(t, 3, func(i int, c *agent.Config) {
			withKeys(c, 1)
			c.KeyringFile = files[i]
			if ring, err := agent.ReadKeyringFile(files[i]); err == nil {
				c.Keyring = ring
			}
		})
		a := w.Agents[0]
		check := func(when string, want ...string) {
			t.Helper()
			if result, err := a.ListKeys(t.Context()); err != nil || !slices.Equal(result.NotStored, want) {
				t.Errorf("%s: got %+v, %v, want %v as not stored", when, result, err, want)
			}
		}
		check("before a change")
		result, err := a.InstallKey(t.Context(), keyText(2))
		if err == nil || len(result.Messages) != 1 || !slices.Equal(result.NotStored, []string{"n1", "n2"}) {
			t.Errorf("got %+v, %v, want an error of n2", result, err)
		}
		w.Pass(time.Minute)
		check("while a file cannot be written", "n1", "n2")
		if err := os.Mkdir(filepath.Dir(files[2]), 0o700); err != nil {
			t.Fatal(err)
		}
		w.Pass(2 * time.Second)
		check("when it can be written", "n1")
		w.Crash(2)
		if got := w.Start(2).Keyring().Len(); got != 2 {
			t.Errorf("n2 has %d keys after a restart, want 2", got)
		}
		w.Pass(10 * time.Second)
		if _, err := a.RemoveKey(t.Context(), keyText(2)); err != nil {
			t.Error(err)
		}
		check("with the keys of the start")
	})
}

func TestTagsFileIsWrittenAsSoonAsPossible(t *testing.T) {
	for _, wait := range []time.Duration{2 * time.Second, 0} { // 0: only the shutdown can write it
		synctest.Test(t, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "later", "tags")
			w := agenttest.Cluster(t, 1, func(_ int, c *agent.Config) { c.TagsFile = path })
			if err := w.Agents[0].SetTags(t.Context(), map[string]string{"role": "web"}); err == nil {
				t.Error("SetTags has not reported the error")
			}
			w.Pass(time.Minute + time.Second/2)
			if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			w.Pass(wait)
			if _, err := os.Stat(path); (err == nil) != (wait > 0) {
				t.Errorf("after %v: got %v", wait, err)
			}
			w.Crash(0)
			if got := w.Start(0).Tags(); got["role"] != "web" {
				t.Errorf("after %v and a restart, the tags are %v", wait, got)
			}
		})
	}
}
