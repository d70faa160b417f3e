package agent

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
	"serf/transport/memnet"
)

func rawKey(b byte) []byte { return bytes.Repeat([]byte{b}, 16) }

// withOldKey gives a member the key 'a', and lets it share values.
func (w *world) withOldKey(c *Config) {
	c.Keyring = testKeyring(w.t, 'a')
	c.SharesValues = true
}

// withNewKey is withOldKey for the key 'b'.
func (w *world) withNewKey(c *Config) {
	w.withOldKey(c)
	c.Keyring = testKeyring(w.t, 'b')
}

// expect lets the agents expect the key 'b'.
func (w *world) expect(agents ...*Agent) {
	w.t.Helper()
	for _, a := range agents {
		testutil.Require(w.t, a.ExpectKey(w.t.Context(), key64('b')))
	}
}

// expectingCluster returns n members with the key 'a'. All but the last expect the key 'b'.
func (w *world) expectingCluster(n int, change ...func(*Config)) (trusted []*Agent, excluded *Agent) {
	agents := w.cluster(n, append([]func(*Config){w.withOldKey}, change...)...)
	w.expect(agents[:n-1]...)
	return agents[:n-1], agents[n-1]
}

// lockOut runs a switch that must succeed.
func (w *world) lockOut(a *Agent, without ...string) *KeyResult {
	w.t.Helper()
	r, err := a.SwitchKey(w.t.Context(), without...)
	if err != nil {
		w.t.Fatalf("switch without %q: %+v, %v", without, r, err)
	}
	return r
}

// wantRefusal runs a switch on the first agent. It must fail with want and the objections, and
// change the key of none of the agents.
func (w *world) wantRefusal(agents []*Agent, want error, objections map[string]string, without ...string) {
	w.t.Helper()
	r, err := agents[0].SwitchKey(w.t.Context(), without...)
	if !errors.Is(err, want) || !maps.Equal(r.Messages, objections) {
		w.t.Errorf("switch without %q: got %+v, %v, want %v, %v", without, r, err, objections, want)
	}
	w.pass(5 * time.Second)
	w.wantOnlyKey('a', agents...)
}

func (w *world) wantOnlyKey(key byte, agents ...*Agent) {
	w.t.Helper()
	for _, a := range agents {
		testutil.WantEqual(w.t, "the keys of "+a.Name(), a.Keyring().Keys(), [][]byte{rawKey(key)})
	}
}

// wantKnown requires that each agent knows exactly these agents, whatever their status.
func (w *world) wantKnown(agents ...*Agent) {
	w.t.Helper()
	want := namesOf(agents)
	for _, a := range agents {
		var got []string
		for _, m := range a.View().Known() {
			got = append(got, m.Name)
		}
		slices.Sort(got)
		testutil.WantEqual(w.t, "the members of "+a.Name(), got, want)
	}
}

// namesOf returns the sorted names of agents.
func namesOf(agents []*Agent) (names []string) {
	for _, a := range agents {
		names = append(names, a.Name())
	}
	slices.Sort(names)
	return names
}

func (w *world) setValue(a *Agent, text string) {
	w.t.Helper()
	_, err := a.SetValues(w.t.Context(), map[string]string{"db": text})
	testutil.Require(w.t, err)
}

func (w *world) value(a *Agent) string {
	w.t.Helper()
	values, _, err := a.Values(w.t.Context())
	testutil.Require(w.t, err)
	return values["db"].Value
}

func TestLockOutRemovesTheHostFromAllLists(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		trusted, excluded := w.expectingCluster(4)
		w.setValue(trusted[0], "good")
		r := w.lockOut(trusted[0], "n4")
		testutil.WantEqual(t, "removed", r.Failed, []string{"n4"})
		testutil.Want(t, "confirmations", r.NumResp, 3)
		testutil.Want(t, "members when the switch returns", len(trusted[0].View().Known()), 3)

		// A host that starts now must not be handed the excluded one as a departed member.
		added := w.start(5, w.withNewKey)
		w.join(added, addr(2).String())
		trusted = append(trusted, added)
		w.pass(10 * time.Second)
		w.wantKnown(trusted...)
		w.wantOnlyKey('b', trusted...)
		w.wantOnlyKey('a', excluded)
		for _, a := range trusted {
			testutil.Want(t, "the value of "+a.Name(), w.value(a), "good")
		}
	})
}

func TestLockOutTimeDoesNotGrowWithExcludedMembers(t *testing.T) {
	for _, excluded := range []int{1, 5, 40, 100} {
		withWorld(t, func(t *testing.T, w *world) {
			if excluded > 5 {
				testutil.Slow(t)
			}
			agents := w.cluster(2+excluded, w.withOldKey)
			w.pass(10 * time.Second)
			w.expect(agents[:2]...)
			start := time.Now()
			w.lockOut(agents[0], namesOf(agents[2:])...)
			took := time.Since(start)
			t.Logf("%d excluded members: %v", excluded, took)
			if took > 4*time.Second {
				t.Errorf("%d excluded members took %v", excluded, took)
			}
			w.pass(10*time.Second - took)
			w.wantKnown(agents[:2]...)
		})
	}
}

// An agent that is still pinging the excluded member when the command prunes it for the last time
// must not wait for that prune's own deadline.
func TestAllMembersDropTheHostSoonAfterTheSwitch(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		var start atomic.Pointer[time.Time]
		// Only the first prune reaches n2 late.
		w.net = memnet.New(memnet.Config{Latency: func(_, to netip.AddrPort) time.Duration {
			began := start.Load()
			if to == addr(2) && began != nil && time.Since(*began) < confirmDelay {
				return 100 * time.Millisecond
			}
			return time.Millisecond
		}})
		// Without keyring files, the command would wait longer for the confirmations.
		dir := t.TempDir()
		trusted, _ := w.expectingCluster(4, func(c *Config) { c.KeyringFile = filepath.Join(dir, c.Cluster.Swim.Name) })
		start.Store(new(time.Now()))
		w.lockOut(trusted[0], "n4")
		w.pass(time.Second)
		w.wantKnown(trusted...)
	})
}

func TestSwitchRefusesToStrandATrustedHost(t *testing.T) {
	for name, c := range map[string]struct {
		happen    func(w *world, n3 *Agent)
		objection string
	}{
		"the loop has omitted it": {func(*world, *Agent) {}, textNotExpecting},
		"it has got another key": {func(w *world, n3 *Agent) {
			testutil.Require(w.t, n3.ExpectKey(w.t.Context(), key64('c')))
		}, textNotExpecting},
		"it has restarted": {func(w *world, n3 *Agent) {
			w.expect(n3)
			_ = n3.Shutdown()
			w.join(w.start(3, w.withOldKey), addr(1).String())
		}, textNotExpecting},
		"its hour is about to end": {func(w *world, n3 *Agent) {
			w.expect(n3)
			w.pass(time.Hour - time.Minute)
		}, textNotExpecting},
		"it has failed": {func(w *world, n3 *Agent) {
			w.isolate(3, true)
			w.pass(time.Minute)
		}, textFailed},
	} {
		t.Run(name, func(t *testing.T) {
			withWorld(t, func(t *testing.T, w *world) {
				agents := w.cluster(4, w.withOldKey)
				c.happen(w, agents[2])
				w.expect(agents[:2]...)
				w.wantRefusal(agents, errOthersOmitted, map[string]string{"n3": c.objection}, "n4")
				w.pass(time.Minute)
				testutil.WantEqual(t, "removed", w.lockOut(agents[0], "n3", "n4").Failed, []string{"n3", "n4"})
			})
		})
	}
}

func TestMemberThatHasLeftDoesNotStopTheSwitch(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		trusted, gone := w.expectingCluster(3)
		testutil.Require(t, gone.Leave(t.Context()))
		_ = gone.Shutdown()
		w.pass(5 * time.Second)
		testutil.WantEqual(t, "left", w.lockOut(trusted[0]).Left, []string{"n3"})
		w.pass(10 * time.Second)
		w.wantKnown(trusted...)
	})
}

// n3 has joined after n4 failed, so n3 only remembers that member.
func TestRememberedMemberStopsTheSwitch(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		agents := w.cluster(2, w.withOldKey)
		failed := w.start(4, w.withOldKey)
		w.join(failed, addr(1).String())
		w.pass(5 * time.Second)
		_ = failed.Shutdown()
		w.pass(time.Minute)
		agents = slices.Insert(agents, 0, w.start(3, w.withOldKey))
		w.join(agents[0], addr(1).String())
		w.pass(15 * time.Second)
		w.expect(agents...)
		w.wantRefusal(agents, errOthersOmitted, map[string]string{"n4": textFailed})
		w.lockOut(agents[0], "n4")
		w.pass(10 * time.Second)
		w.wantKnown(agents...)
	})
}

func TestForceLocksOutMembersThatAreNotNamed(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		trusted, _ := w.expectingCluster(3)
		r, err := trusted[0].SwitchKey(ForceKeys(t.Context()))
		testutil.Require(t, err)
		testutil.WantEqual(t, "removed", r.Failed, []string{"n3"})
		w.wantOnlyKey('b', trusted...)
	})
}

func TestSwitchRefusesIfANamedHostHasTheKey(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		trusted, excluded := w.expectingCluster(3)
		w.expect(excluded)
		// The first responses of that host are lost.
		w.isolate(3, true)
		time.AfterFunc(2*time.Second, func() { w.isolate(3, false) })
		w.wantRefusal(append(trusted, excluded), errNamedHasKey, map[string]string{"n3": textHasKey}, "n3")
		if _, err := trusted[0].SwitchKey(ForceKeys(t.Context()), "n3"); !errors.Is(err, errNamedHasKey) {
			t.Errorf("with force: %v", err)
		}
	})
}

func TestSwitchRefusesANameThatNoMemberHas(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		trusted, excluded := w.expectingCluster(3)
		w.expect(excluded)
		w.wantRefusal(trusted, errUnknownName, map[string]string{"m3": textUnknown}, "m3")
		r, err := trusted[0].SwitchKey(ForceKeys(t.Context()), "m3")
		testutil.Require(t, err)
		testutil.Want(t, "removed members", len(r.Failed), 0)
	})
}

// n3 was down during the lock-out, and has since rejoined the excluded host.
func TestLateHostCannotSwitchWithItsValues(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		path := filepath.Join(t.TempDir(), "snapshot")
		withDisk := func(c *Config) {
			if c.Cluster.Swim.Name == "n3" {
				c.SnapshotPath = path
			}
		}
		trusted, excluded := w.expectingCluster(4, withDisk)
		w.setValue(trusted[0], "good")
		_ = trusted[2].Shutdown()
		w.lockOut(trusted[0], "n3", "n4")
		late := w.start(3, w.withOldKey, withDisk)
		w.join(late, addr(4).String())
		w.pass(time.Minute)
		for _, name := range []string{"n1", "n2"} {
			testutil.Require(t, excluded.ForceLeave(t.Context(), name, true))
		}
		w.pass(time.Minute)
		w.setValue(excluded, "bad")
		testutil.Want(t, "the value of the late host", w.value(late), "bad")
		w.expect(late)
		w.wantRefusal([]*Agent{late}, errOnlyMember, nil, "n4")

		// The operator gives it the key, but forgets to delete its files.
		_ = late.Shutdown()
		late = w.start(3, w.withNewKey, withDisk)
		w.join(late, addr(1).String())
		w.pass(time.Minute)
		for _, a := range []*Agent{trusted[0], trusted[1], late} {
			testutil.Want(t, "the value of "+a.Name(), w.value(a), "good")
		}
	})
}

func TestTwoOperatorsSwitchConcurrently(t *testing.T) {
	for _, delay := range []time.Duration{0, 50 * time.Millisecond, 200 * time.Millisecond} {
		withWorld(t, func(t *testing.T, w *world) {
			trusted, _ := w.expectingCluster(5)
			var both sync.WaitGroup
			for _, a := range trusted[:2] {
				both.Go(func() {
					// The second command may find that its agent has already followed.
					if r, err := a.SwitchKey(t.Context(), "n5"); err != nil && !errors.Is(err, errNotExpected) {
						t.Errorf("after %v: %+v, %v", delay, r, err)
					}
				})
				w.pass(delay)
			}
			both.Wait()
			w.pass(10 * time.Second)
			w.wantOnlyKey('b', trusted...)
			w.wantKnown(trusted...)
		})
	}
}

func TestLockOutNamesMembersWithAFullDisk(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		dir := t.TempDir()
		trusted, _ := w.expectingCluster(4, func(c *Config) {
			c.KeyringFile = filepath.Join(dir, c.Cluster.Swim.Name)
			if c.Cluster.Swim.Name != "n2" {
				c.KeyringFile = filepath.Join(dir, "unwritable", c.Cluster.Swim.Name)
			}
		})
		testutil.WantEqual(t, "not stored", w.lockOut(trusted[0], "n4").NotStored, []string{"n1", "n3"})
		w.wantOnlyKey('b', trusted...)
		testutil.CheckFile(t, filepath.Join(dir, "n2"), "[\n  \""+key64('b')+"\"\n]")
	})
}

func TestReadyMemberThatMissesTheSwitchIsNotPruned(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		trusted, _ := w.expectingCluster(4)
		// The check waits for n4, so n3 has responded when it is cut off.
		w.isolate(4, true)
		time.AfterFunc(time.Second, func() { w.isolate(3, true) })
		r, err := trusted[0].SwitchKey(t.Context(), "n4")
		testutil.Want(t, "error", err, errIncomplete)
		testutil.WantEqual(t, "messages", r.Messages, map[string]string{"n3": textNotConfirmed})
		testutil.WantEqual(t, "removed", r.Failed, []string{"n4"})
		w.pass(time.Minute)
		testutil.Want(t, "the status of n3", status(trusted[0], "n3"), eventbus.StatusFailed)
	})
}

// n3 expects the key, but is cut off with n4, which sends an event after the lock-out.
func TestSilentNamedMemberDoesNotFollowTheSwitch(t *testing.T) {
	// With 0, the link returns just before the switch.
	for _, delay := range []time.Duration{0, 100 * time.Millisecond, time.Second, 5 * time.Second, 25 * time.Second} {
		for _, cutFor := range []time.Duration{0, 15 * time.Second} {
			t.Run(fmt.Sprint("cut for ", cutFor, ", back after ", delay), func(t *testing.T) {
				withWorld(t, func(t *testing.T, w *world) { lockOutSilentMember(w, cutFor, delay) })
			})
		}
	}
}

// lockOutSilentMember cuts n3 and n4 off at cutFor before the command, until delay after the switch.
func lockOutSilentMember(w *world, cutFor, delay time.Duration) {
	agents := w.cluster(6, w.withOldKey)
	trusted, silent, excluded := []*Agent{agents[0], agents[1], agents[4], agents[5]}, agents[2], agents[3]
	w.expect(trusted...)
	w.expect(silent)
	events := collectEvents(trusted[1], eventbus.FilterTypes(eventbus.User), nil)
	w.partition(func(i int) bool { return i == 3 || i == 4 })
	w.pass(cutFor)
	var link sync.WaitGroup
	link.Go(func() {
		// The last query of the check is lost, but the first packet with the new key is not.
		time.Sleep(lockOutAttempts*namedTimeout - 10*time.Millisecond + delay)
		w.partition(nil)
	})
	testutil.WantEqual(w.t, "removed", w.lockOut(trusted[0], "n3", "n4").Failed, []string{"n3", "n4"})
	testutil.Require(w.t, excluded.UserEvent(w.t.Context(), "late", nil, false))
	link.Wait()
	for i := range 100 { // each change of a tag is an alive message
		testutil.Require(w.t, trusted[i%len(trusted)].SetTags(w.t.Context(), map[string]string{"n": fmt.Sprint(i)}))
		w.pass(2 * time.Second)
	}
	w.wantOnlyKey('a', silent, excluded)
	w.wantKnown(trusted...)
	testutil.Want(w.t, "events", len(events.all()), 0)
}

func TestMemberThatIsResetAfterALockOutGetsGossip(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		trusted, excluded := w.expectingCluster(3)
		_ = excluded.Shutdown()
		w.lockOut(trusted[0], "n3")
		reset := w.start(3, w.withNewKey)
		w.join(reset, addr(1).String())
		w.pass(2 * time.Second)
		testutil.Require(t, trusted[1].SetTags(t.Context(), map[string]string{"role": "web"}))
		w.pass(time.Second)
		testutil.Want(t, "the role of n2", membership.FindMember(reset.View(), "n2").Tags["role"], "web")
	})
}

func TestManyMembersThatHaveLeftAreNotPruned(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		trusted, _ := w.expectingCluster(3)
		for i := range leftPrunedMax + 1 {
			gone := w.start(10+i, w.withOldKey)
			w.join(gone, addr(1).String())
			testutil.Require(t, gone.Leave(t.Context()))
			_ = gone.Shutdown()
		}
		w.pass(5 * time.Second)
		r := w.lockOut(trusted[0], "n3")
		testutil.WantEqual(t, "removed", slices.Concat(r.Failed, r.Left), []string{"n3"})
		testutil.Want(t, "members that stay listed", r.Unnamed, leftPrunedMax+1)
		w.pass(10 * time.Second)
		testutil.Want(t, "members", len(trusted[0].View().Known()), len(trusted)+r.Unnamed)
	})
}
