package serf

import (
	"path/filepath"
	"testing"
	"time"

	"serf/agent/compat/memberlist"
	"serf/sim/testutil"
)

func withNewName(c *Config) { c.NodeName = "new" }

func withSnapshotIn(dir string) option {
	return func(c *Config) { c.SnapshotPath = filepath.Join(dir, c.NodeName) }
}

func TestRestartedMemberIsFoundUnderANewName(t *testing.T) {
	for _, down := range []time.Duration{0, 10 * time.Second, 20 * time.Minute} {
		inWorld(t, func(t *testing.T, w *world) {
			a, b := w.pair()
			testutil.Require(t, a.Shutdown())
			w.Pass(down)
			w.start(0, withNewName)
			w.Pass(4 * settleTime)
			b.wantMembers("n0:failed", "n1:alive", "new:alive")
		})
	}
}

func TestAddressOfALeftMemberStaysApart(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, b := w.pair()
		testutil.Require(t, a.Leave())
		testutil.Require(t, a.Shutdown())
		w.Pass(settleTime)
		w.start(0, withNewName)
		w.Pass(4 * settleTime)
		b.wantMembers("n0:left", "n1:alive")
	})
}

func TestSnapshotLeadsToANewNameOnlyAtTheStart(t *testing.T) {
	for delay, want := range map[time.Duration][]string{
		0:           {"n1:alive", "new:alive"},
		time.Minute: {"n1:alive"},
	} {
		inWorld(t, func(t *testing.T, w *world) {
			withSnapshot := withSnapshotIn(t.TempDir())
			for _, m := range w.cluster(2, withSnapshot) {
				testutil.Require(t, m.Shutdown())
			}
			b := w.start(1, withSnapshot)
			w.Pass(delay)
			w.start(0, withNewName)
			w.Pass(4 * settleTime)
			b.wantMembers(want...)
		})
	}
}

func TestRestartWithinTheSuspicionIsNotAFailure(t *testing.T) {
	for name, timing := range map[string]option{
		"SuspicionMult": func(c *Config) { c.MemberlistConfig.SuspicionMult = 30 },
		"WAN": func(c *Config) {
			wan := memberlist.DefaultWANConfig()
			wan.BindAddr, wan.LogOutput = c.MemberlistConfig.BindAddr, c.LogOutput
			c.MemberlistConfig = wan
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				members := w.cluster(3, timing)
				for i := 1; i < len(members); i++ {
					testutil.Require(t, members[i].Shutdown())
					w.Pass(25 * time.Second)
					members[i] = w.start(i, timing)
					members[i].join(0)
					w.Pass(3 * time.Second)
				}
				members[0].wantEvents()

				testutil.Require(t, members[2].Shutdown())
				w.Pass(settleTime)
				members[0].wantEvents("member-failed n2:failed")
			})
		})
	}
}

func TestFailedMemberInASnapshotLeadsToNoNewName(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		withSnapshot := withSnapshotIn(t.TempDir())
		for _, m := range w.cluster(2, withSnapshot) {
			testutil.Require(t, m.Shutdown())
			w.Pass(settleTime)
		}
		w.start(0, withNewName)
		b := w.start(1, withSnapshot)
		w.Pass(4 * settleTime)
		b.wantMembers("n1:alive")
	})
}
