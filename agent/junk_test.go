package agent_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent"
	"serf/agent/agenttest"
	"serf/sim/testutil"
	"serf/transport"
)

func TestJunkOfANonMemberDoesNotHideAnIsolation(t *testing.T) {
	for _, kind := range []string{"packets", "streams"} {
		test := func(t *testing.T) {
			const nonMember = 9
			w := agenttest.Cluster(t, 6)
			a, sender := w.Agents[0], w.Config(nonMember).Transport
			defer sender.Close()
			w.Pass(20 * time.Second)
			w.Isolate(0, nonMember)
			for !slices.ContainsFunc(a.Members(), func(m *agent.Member) bool { return m.Status == agent.StatusFailed }) {
				if kind == "packets" {
					_, err := sender.WriteBatch([]transport.Outgoing{{To: a.LocalAddr(), Data: []byte("hello")}})
					testutil.Require(t, err)
				} else {
					conn, err := sender.Dial(t.Context(), a.LocalAddr())
					testutil.Require(t, err)
					_, _ = conn.Write([]byte("\x00\x01")) // a ping that cannot be decoded
					defer conn.Close()
				}
				w.Pass(time.Second)
			}
			checkQuality(t, "with junk in "+kind, a, agent.ViewIsolated)
		}
		t.Run(kind, func(t *testing.T) { synctest.Test(t, test) })
	}
}
