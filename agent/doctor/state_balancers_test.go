package doctor

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"serf/sim/testutil"
)

func TestDepartedBalancerIsNamedUntilItIsPruned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cut atomic.Value
		agents, quick := start(t, 3, &cut), Options{Quick: true}
		a, balancer, server := agents[0], agents[1], agents[2]
		announce(t, "lists_http=web.conf lists_owner=ops", balancer)
		announce(t, offered, server)
		wantFindings(t, a, quick, "render", "")

		cut.Store(there)
		<-time.After(time.Minute)
		const prune = " => .*gone for good: serf force-leave -prune n2"
		wantFindings(t, a, quick, "render", "warn render: releases of http will fail, because the load balancer n2 has failed and .*"+prune)
		wantFindings(t, a, Options{}, "peer", "(?s).*warn peer: n2 .*"+prune)

		testutil.Require(t, a.ForceLeave(t.Context(), "n2", false))
		wantFindings(t, a, quick, "render", "warn render: .* n2 has left and .*"+prune)
		announce(t, "down_http=80", server)
		wantFindings(t, a, quick, "render", "warn render: releases of http will fail, once a server is up, because .*"+prune)
		announce(t, "role=web", server)
		wantFindings(t, a, quick, "render", "")
		announce(t, offered, server)

		testutil.Require(t, a.ForceLeave(t.Context(), "n2", true))
		<-time.After(time.Minute)
		wantFindings(t, a, quick, "render", "")
	})
}

func TestIsolatedAgentDoesNotJudgeBalancers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cut atomic.Value
		agents := start(t, 3, &cut)
		announce(t, offered, agents[0])
		announce(t, "lists_http=web.conf", agents[1])
		cut.Store(here)
		<-time.After(time.Minute)
		wantFindings(t, agents[0], Options{Quick: true}, "render", "")
	})
}
