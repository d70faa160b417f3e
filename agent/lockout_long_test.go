//go:build long

package agent

import (
	"net/netip"
	"testing"
	"time"

	"serf/sim/testutil"
	"serf/swim"
)

func TestThousandMembersSwitchWithinFiveSeconds(t *testing.T) {
	testutil.Long(t)
	const n = 1000
	withWorld(t, func(t *testing.T, w *world) {
		var agents []*Agent
		for i := range n {
			endpoint, err := w.net.Listen(netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 1, byte(i / 250), byte(1 + i%250)}), 7946))
			testutil.Require(t, err)
			agents = append(agents, w.start(i, w.withOldKey, func(c *Config) { c.Transport = endpoint }))
		}
		w.introduce(agents)
		trusted := agents[:n-1]
		w.expect(trusted...)
		w.lose(0.02)
		start := time.Now()
		r := w.lockOut(trusted[0], agents[n-1].Name())
		testutil.Want(t, "confirmations", r.NumResp, n-1)
		w.wantOnlyKey('b', trusted...)
		var spread time.Duration
		for _, a := range trusted {
			spread = max(spread, a.keySwitchedAt.Load().Sub(*trusted[0].keySwitchedAt.Load()))
		}
		t.Logf("all members switched within %v of the first; the command took %v", spread, time.Since(start))
		if spread > 5*time.Second {
			t.Error("want at most 5 s")
		}
	})
}

// introduce gives each agent a push/pull with all members. The gossip about a thousand joins would
// take minutes of processor time.
func (w *world) introduce(agents []*Agent) {
	state := &swim.State{Join: true}
	for _, a := range agents {
		self, err := ask(w.t.Context(), a, func(l *loop, _ time.Time) (swim.MemberState, error) {
			self, _ := l.cluster.Detected(a.name)
			return self, nil
		})
		testutil.Require(w.t, err)
		state.Members = append(state.Members, self)
	}
	for _, a := range agents {
		_, err := a.do(w.t.Context(), command{run: func(l *loop, now time.Time) error {
			return l.cluster.HandleState(now, swim.Accepted(a.accepted.Add(1)), state)
		}})
		testutil.Require(w.t, err)
		testutil.Want(w.t, "members", len(a.Members()), len(agents))
	}
}
