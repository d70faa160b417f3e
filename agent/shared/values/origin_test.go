package values_test

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/agent"
	. "serf/agent/shared/values"
	"serf/membership/valuetable"
	"serf/sim/testutil"
)

// These tests have hosts and tables that meet after they were apart.

func keyOf(letter string) []byte { return bytes.Repeat([]byte(letter), 32) }

func withKey(letter string) func(*agent.Config) {
	return func(c *agent.Config) { c.Keyring, _ = agent.NewKeyring(nil, keyOf(letter)) }
}

func withoutSeeds(c *agent.Config) { c.Seeds = nil }

func (s *site) setAll(i int, texts map[string]string) {
	s.t.Helper()
	_, err := s.hosts[i].agent.SetValues(s.t.Context(), texts)
	testutil.Require(s.t, err)
}

// wantAll checks all values of each running host.
func (s *site) wantAll(want map[string]string) {
	s.t.Helper()
	for i, h := range s.hosts {
		all, _, err := h.Read(s.t.Context())
		testutil.Require(s.t, err)
		got := map[string]string{}
		for name, v := range all {
			got[name] = v.Value
		}
		testutil.WantEqual(s.t, fmt.Sprint("the values of host ", i), got, want)
	}
}

func (s *site) join(i, other int) {
	s.t.Helper()
	_, err := s.hosts[i].agent.Join(s.t.Context(), []string{s.Addr(other)}, false)
	testutil.Require(s.t, err)
}

// wipe removes the files of a host that is down.
func (s *site) wipe(i int) {
	testutil.Require(s.t, os.Remove(s.snapshot(i)))
	testutil.Require(s.t, os.Remove(s.snapshot(i)+suffix))
}

func TestMovedHostSetsItsValuesAside(t *testing.T) {
	withSite(t, 0, func(s *site) {
		s.start(0, withKey("p"))
		s.start(1, withKey("p"))
		s.set(0, "production")
		s.Pass(time.Minute)
		s.start(2, withKey("s"), withoutSeeds)
		staging := map[string]string{"x": "staging", "debug": "on"}
		s.setAll(2, staging)
		s.crash(2)

		moved := s.start(2, withKey("p"))
		s.Pass(time.Minute)
		s.wantAll(map[string]string{"x": "production"})
		testutil.WantList(s.t, "runs on the moved host", moved.history(), "production")
		testutil.WantList(s.t, "runs in production", s.hosts[1].history(), "", "production")
		content, err := os.ReadFile(moved.Status().Moved)
		testutil.Require(s.t, err)
		kept, err := DecodeBackup(content)
		testutil.Require(s.t, err)
		testutil.WantEqual(s.t, "the values that were set aside", kept, staging)
	})
}

// A playbook sets a value on each host, and only then joins them.
func TestMovedHostThatWritesFirstStillYields(t *testing.T) {
	withSite(t, 0, func(s *site) {
		s.start(0, withKey("p"))
		s.set(0, "production")
		s.start(1, withKey("s"), withoutSeeds)
		s.set(1, "staging")
		s.crash(1)
		moved := s.start(1, withKey("p"), withoutSeeds)
		s.setAll(1, map[string]string{"cluster": "production"})
		s.join(1, 0)
		s.Pass(time.Minute)
		s.wantAll(map[string]string{"x": "production"})
		testutil.Want(s.t, "has set its values aside", moved.Status().Moved != "", true)
	})
}

func TestJoiningHostWithManyDeletionsDeletesNothing(t *testing.T) {
	withSite(t, 2, func(s *site) {
		s.set(0, "production")
		s.Pass(time.Minute)
		s.start(2, withoutSeeds)
		for batch := range 26 {
			deleted := map[string]string{}
			for n := range 10 {
				deleted[fmt.Sprint("pr-", 10*batch+n)] = ""
			}
			s.setAll(2, deleted)
		}
		testutil.Want(s.t, "has dropped deletions", s.hosts[2].Replica().Table.Floor > 0, true)
		s.join(2, 0)
		s.Pass(time.Minute)
		s.want("production")
		testutil.WantList(s.t, "runs in production", s.hosts[1].history(), "", "production")
	}, withoutDisks)
}

func TestRestartsInTurnWithoutSnapshotsLoseNothing(t *testing.T) {
	withSite(t, 3, func(s *site) {
		s.set(0, "on")
		for i := range 6 {
			s.crash(i % 3)
			s.start(i%3, func(c *agent.Config) { c.Seeds = []string{s.Addr((i + 1) % 3)} })
			s.Pass(time.Second)
		}
		s.wantAll(map[string]string{"x": "on"})
	}, withoutDisks, withoutHandlers)
}

// A playbook sets a value on each host, and only then joins them.
func TestHostsThatWriteBeforeTheyJoinFormOneCluster(t *testing.T) {
	withSite(t, 0, func(s *site) {
		for i := range 3 {
			s.start(i, withKey("k"), withoutSeeds)
			s.setAll(i, map[string]string{"cluster": "production"})
		}
		s.join(1, 0)
		s.join(2, 0)
		s.Pass(time.Second)
		s.wantResult(s.set(1, "on"), 3, 3, true)
		s.wantAll(map[string]string{"cluster": "production", "x": "on"})
	})
}

// The seed lists only itself, and sets a value when it boots.
func TestRebuiltSeedThatWritesFirstHidesNothing(t *testing.T) {
	for _, otherIsDown := range []bool{false, true} {
		withSite(t, 2, func(s *site) {
			s.set(0, "on")
			s.crash(0)
			s.wipe(0)
			if otherIsDown {
				s.crash(1)
			}
			s.Isolate(0)
			s.start(0)
			s.setAll(0, map[string]string{"boot": "2"})
			s.Isolate()
			if otherIsDown {
				s.start(1)
			}
			s.start(2)
			s.Pass(time.Minute)
			s.wantAll(map[string]string{"x": "on", "boot": "2"})
		})
	}
}

// All pods restart with new addresses. Two have lost their disks, and the third returns late.
func TestLateDiskMergesWithARebuiltCluster(t *testing.T) {
	withSite(t, 3, func(s *site) {
		s.set(0, "on")
		s.crash(0, 1, 2)
		pod := func(name string) func(*agent.Config) {
			return func(c *agent.Config) {
				c.Cluster.Swim.Name = name
				c.Seeds = []string{s.Addr(3)}
			}
		}
		s.start(3, pod("n0"), withoutSeeds)
		s.start(4, pod("n1"))
		s.setAll(3, map[string]string{"boot": "2"})
		s.start(5, pod("n2"), func(c *agent.Config) { c.SnapshotPath = s.snapshot(2) })
		s.Pass(time.Minute)
		s.wantAll(map[string]string{"x": "on", "boot": "2"})
	})
}

// Both sites start with files that have no origin, while the link between them is down.
func TestSitesThatUpgradeApartStayOneCluster(t *testing.T) {
	withSite(t, 0, func(s *site) {
		s.Isolate(0)
		s.startWithFile(0, sample)
		s.startWithFile(1, strings.Replace(sample, "n0", "n1", 1))
		s.Pass(time.Minute)
		s.Isolate()
		s.join(1, 0)
		s.Pass(time.Minute)
		s.wantResult(s.set(1, "failover"), 2, 2, true)
		s.want("failover")
	})
}

func TestHostThatWasDownDuringARotationStillMerges(t *testing.T) {
	withSite(t, 0, func(s *site) {
		for i := range 3 {
			s.start(i, withKey("o"))
		}
		s.set(0, "on")
		s.writeLocally(2, "only here", time.Now())
		s.Isolate(2)
		s.Pass(time.Second)
		s.crash(2)
		s.Isolate()
		s.Pass(time.Minute)
		a, ctx := s.hosts[0].agent, s.t.Context()
		testutil.Require(s.t, a.ForceLeave(ctx, "n2", true))
		s.Pass(time.Minute)
		text := func(letter string) string { return base64.StdEncoding.EncodeToString(keyOf(letter)) }
		_, err := a.InstallKey(ctx, text("n"))
		testutil.Require(s.t, err)
		_, err = a.UseKey(ctx, text("n"))
		testutil.Require(s.t, err)
		_, err = a.RemoveKey(ctx, text("o"))
		testutil.Require(s.t, err)

		late := s.start(2, withKey("n"))
		s.Pass(time.Minute)
		s.want("only here")
		testutil.Want(s.t, "the file that was set aside", late.Status().Moved, "")
	})
}

func TestKeyThatIsReplacedByHandKeepsTheValues(t *testing.T) {
	for _, oldHosts := range []int{1, 2} {
		withSite(t, 0, func(s *site) {
			for i := range oldHosts {
				s.start(i, withKey("o"))
			}
			s.set(0, "on")
			for i := range oldHosts {
				s.crash(i)
			}
			for i := range 3 {
				s.start(i, withKey("n"))
				if i+1 >= oldHosts { // an old host waits for its former peer before it writes
					s.setAll(i, map[string]string{"cluster": "production"})
				}
			}
			s.Pass(time.Minute)
			s.wantAll(map[string]string{"x": "on", "cluster": "production"})
			for _, h := range s.hosts {
				testutil.WantList(s.t, "runs", h.history(), "on")
				testutil.Want(s.t, "the file that was set aside", h.Status().Moved, "")
			}
		})
	}
}

// The offer of the values and the departed members both follow the state in a push/pull.
func TestNewHostGetsBothValuesAndDepartedMembers(t *testing.T) {
	withSite(t, 3, func(s *site) {
		s.set(0, "on")
		s.crash(2)
		s.Pass(2 * time.Minute)
		h := s.start(3)
		s.Pass(100 * time.Millisecond) // neither a digest nor a handler has asked yet
		testutil.Want(s.t, "the value", h.Replica().Table.Values()["x"], valuetable.Value{Value: "on", By: "n0"})
		s.Pass(15 * time.Second)
		isDeparted := func(m *agent.Member) bool { return m.Name == "n2" && m.Status == agent.StatusFailed }
		testutil.Want(s.t, "knows the failed member", slices.ContainsFunc(h.agent.View().Known(), isDeparted), true)
		s.wantResult(s.set(3, "off"), 3, 3, true, "n2")
	}, withoutHandlers)
}

// The seed has left, so it does not contact its former peers. They find it within a moment.
func TestLoneSeedRunsNoHandlerWithAnOutdatedValue(t *testing.T) {
	withSite(t, 3, func(s *site) {
		s.set(0, "old")
		testutil.Require(s.t, s.hosts[0].agent.Leave(s.t.Context()))
		s.crash(0)
		s.set(1, "new")
		s.Pass(10 * time.Second)
		seed := s.start(0)
		s.Pass(time.Minute)
		testutil.WantList(s.t, "runs", seed.history(), "new")
	})
}

func TestRestartedSurvivorWritesAfterAForcedLeave(t *testing.T) {
	withSite(t, 2, func(s *site) {
		s.set(0, "on")
		s.crash(0, 1)
		survivor := s.start(1)
		s.Pass(time.Minute)
		if _, err := survivor.Write(s.t.Context(), "x", "off"); err == nil {
			s.t.Error("a host that has not joined has accepted a write")
		}
		testutil.Require(s.t, survivor.agent.ForceLeave(s.t.Context(), "n0", false))
		s.Pass(time.Second)
		testutil.Want(s.t, "confirmed", s.set(1, "off").Confirmed, true)
		s.want("off")
	})
}
