package agent_test

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent"
	"serf/agent/agenttest"
	"serf/sim/testutil"
	"serf/transport/memnet"
)

// twoSites returns members with the keys 1 and 2. n0 and n1 are 160 ms away from n2 and n3. The
// results of cut, if it is not nil, drop packets.
func twoSites(t *testing.T, cut func(from, to int) bool) *agenttest.World {
	number := func(addr netip.AddrPort) int { return int(addr.Addr().As4()[3]) }
	network := memnet.New(memnet.Config{
		Latency: func(from, to netip.AddrPort) time.Duration {
			if number(from)/2 == number(to)/2 {
				return time.Millisecond
			}
			return 80 * time.Millisecond
		},
		Lose: func(from, to netip.AddrPort) bool { return cut != nil && cut(number(from), number(to)) },
	})
	w := agenttest.Cluster(t, 4, func(i int, c *agent.Config) {
		withKeys(c, 1, 2)
		endpoint, err := network.Listen(netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), agent.DefaultPort))
		testutil.Require(t, err)
		c.Transport = endpoint
	})
	w.Pass(2 * time.Second)
	return w
}

// keyChange is a method of Agent with its key.
type keyChange struct {
	run func(*agent.Agent, context.Context, string) (*agent.KeyResult, error)
	key byte
}

var (
	useSecond    = keyChange{(*agent.Agent).UseKey, 2}
	removeSecond = keyChange{(*agent.Agent).RemoveKey, 2}
)

// race starts a change on n0, and another one on n3 after gap. It checks that all members can still
// read each other, and returns the errors.
func race(ctx context.Context, t *testing.T, w *agenttest.World, first, second keyChange, gap time.Duration) (errs [2]error) {
	t.Helper()
	var both sync.WaitGroup
	both.Go(func() { _, errs[0] = first.run(w.Agents[0], ctx, keyText(first.key)) })
	time.Sleep(gap)
	_, errs[1] = second.run(w.Agents[3], ctx, keyText(second.key))
	both.Wait()
	w.Pass(time.Second)
	for _, a := range w.Agents {
		isPrimary := func(key []byte) bool { return bytes.Equal(key, a.Keyring().Primary()) }
		for _, b := range w.Agents {
			if !slices.ContainsFunc(b.Keyring().Keys(), isPrimary) {
				t.Fatalf("gap %v, errors %v: %s cannot read %s", gap, errs, b.Name(), a.Name())
			}
		}
	}
	return errs
}

func TestUseAndRemovalOfOneKeyExcludeEachOther(t *testing.T) {
	for _, order := range [][2]keyChange{{useSecond, removeSecond}, {removeSecond, useSecond}} {
		for gap := time.Duration(0); gap <= 400*time.Millisecond; gap += 50 * time.Millisecond {
			synctest.Test(t, func(t *testing.T) {
				w := twoSites(t, nil)
				errs := race(t.Context(), t, w, order[0], order[1], gap)
				if errs[1] == nil || (gap == 0 && !strings.Contains(errs[1].Error(), "a command on n0 is changing the same key")) {
					t.Errorf("gap %v: the second command returned %v", gap, errs[1])
				}
				if _, err := order[0].run(w.Agents[1], t.Context(), keyText(2)); err != nil {
					t.Errorf("gap %v: a repetition of the first command: %v", gap, err)
				}
			})
		}
	}
}

func TestForcedChangesExcludeEachOtherWithoutALink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := twoSites(t, func(from, to int) bool { return from+to == 3 && from*to == 0 })
		errs := race(agent.ForceKeys(t.Context()), t, w, useSecond, removeSecond, time.Second)
		if errs[1] == nil || !strings.Contains(errs[1].Error(), "is changing the same key") {
			t.Errorf("the removal returned %v", errs[1])
		}
	})
}

func TestUseOfAMissingKeyIsSafeDuringItsInstallation(t *testing.T) {
	for gap := time.Duration(0); gap <= 300*time.Millisecond; gap += 50 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			w := twoSites(t, nil)
			race(t.Context(), t, w, keyChange{(*agent.Agent).UseKey, 3}, keyChange{(*agent.Agent).InstallKey, 3}, gap)
			for _, a := range w.Agents {
				if got, want := a.Keyring().Primary()[0], w.Agents[0].Keyring().Primary()[0]; got != want {
					t.Errorf("gap %v: %s encrypts with key %d, and n0 with %d", gap, a.Name(), got, want)
				}
			}
		})
	}
}

func TestPlanOfACanceledChangeExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := twoSites(t, nil)
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		if _, err := w.Agents[0].UseKey(ctx, keyText(2)); err == nil {
			t.Fatal("the change has ended before its check")
		}
		w.Pass(15 * time.Second)
		if _, err := w.Agents[3].RemoveKey(t.Context(), keyText(2)); err != nil {
			t.Error(err)
		}
	})
}

func TestMissingKeyIsFoundInALongKeyring(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var fills []byte
		for fill := range byte(100) {
			fills = append(fills, fill)
		}
		w := agenttest.Cluster(t, 2, func(i int, c *agent.Config) { withKeys(c, fills[:100-i]...) })
		result, err := w.Agents[0].UseKey(t.Context(), keyText(99))
		if err == nil || len(result.Messages) != 1 || w.Agents[0].Keyring().Primary()[0] != 0 {
			t.Errorf("got %+v, %v, want no change because of n1", result, err)
		}
		if _, err := w.Agents[0].UseKey(t.Context(), keyText(98)); err != nil {
			t.Error(err)
		}
	})
}

func TestKeyResultsNameTheSameAbsentMembersOnEveryHost(t *testing.T) {
	withPrograms(t, 5, func(_ int, c *agent.Config) { withKeys(c, 1) }, func(t *testing.T, w programs) {
		check := func(when string, failed, left []string) {
			t.Helper()
			for _, a := range []*agent.Agent{w.Agents[0], w.Agents[1], w.Agents[5]} {
				list, listErr := a.ListKeys(t.Context())
				use, useErr := a.UseKey(t.Context(), keyText(1))
				testutil.Require(t, listErr)
				testutil.Require(t, useErr)
				for _, r := range []*agent.KeyResult{list, use} {
					if !slices.Equal(r.Failed, failed) || !slices.Equal(r.Left, left) || r.Unnamed != 0 {
						t.Errorf("%s, on %s: got %+v, want %v as failed and %v as left", when, a.Name(), r, failed, left)
					}
				}
			}
		}
		testutil.Require(t, w.Agents[4].Leave(t.Context()))
		w.Crash(4)
		w.Crash(3)
		w.Pass(time.Minute)
		w.Start(5)
		w.Pass(15 * time.Second)
		check("after a join", []string{"n3"}, []string{"n4"})
		for i := range 3 {
			w.Crash(i)
			w.restart(i)
		}
		check("when only snapshots know n3", []string{"n3"}, []string{"n4"})
		testutil.Require(t, w.Agents[5].ForceLeave(t.Context(), "n3", false))
		w.Pass(5 * time.Second)
		check("after a forced leave", nil, []string{"n3", "n4"})
	})
}

func TestAbsentMembersThatDoNotFitAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const absent = 12
		w := agenttest.Cluster(t, 2+absent, func(i int, c *agent.Config) {
			withKeys(c, 1)
			c.Cluster.Swim.Name = fmt.Sprintf("%0200d", i)
			if i == 2+absent { // it takes over no member that failed before its start
				c.Cluster.ReconnectTimeout = time.Minute
			}
		})
		for i := range absent {
			w.Crash(2 + i)
		}
		w.Pass(3 * time.Minute)
		a := w.Start(2 + absent)
		w.Pass(15 * time.Second)
		r, err := a.InstallKey(t.Context(), keyText(2))
		// Three names fit into a response, and the two members report different ones.
		if err != nil || len(r.Failed) != 6 || r.Unnamed != absent-6 {
			t.Errorf("got %d names, %d unnamed members and the error %v", len(r.Failed), r.Unnamed, err)
		}
	})
}
