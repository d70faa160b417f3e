package releasemember_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"serf/cmd/internal/run/runtest"
	"serf/eventbus"
	"serf/sim/testutil"
)

// In these tests, n2 and n3 are load balancers. The command uses the agent n0.

// wantStoppedBy requires that a load balancer keeps n1 from installing, in a dry run and a release.
func wantStoppedBy(s *runtest.ReleaseSite, balancer int) {
	s.T.Helper()
	for _, c := range []*runtest.ReleaseTrial{s.DryRun("v2"), s.Release("v2")} {
		c.Canaries = []string{"n1"}
		summary, err := c.Request().Run(s.T.Context())
		name, r := s.Hosts[balancer].Name, c.Results["n1"]
		if err != nil || summary.ExitStatus != 1 || !strings.Contains(r.Detail, name+" did not confirm the drain") {
			s.T.Errorf("dry run %v: got %+v, %v and %+v; want status 1 because of %s", c.DryRun, summary, err, r, name)
		}
	}
}

func withTwoBalancers(t *testing.T, test func(s *runtest.ReleaseSite)) {
	runtest.InReleaseSite(t, 4, func(s *runtest.ReleaseSite) {
		makeBalancer(s, 2, func(bool) string { return "" })
		makeBalancer(s, 3, func(bool) string { return "" })
		wantSuccess(s, s.Release("v1"))
		test(s)
	})
}

func TestEitherOfTwoBalancersStopsARelease(t *testing.T) {
	for name, fault := range map[string]func(s *runtest.ReleaseSite, balancer int){
		"refuses": func(s *runtest.ReleaseSite, i int) { makeBalancer(s, i, func(bool) string { return "cannot reload" }) },
		"failed":  func(s *runtest.ReleaseSite, i int) { s.Crash(i) },
		"known only to the command": func(s *runtest.ReleaseSite, i int) {
			s.Crash(i)
			s.Pass(time.Minute)
			s.RestartServer(1)
			s.Pass(20 * time.Second)
			isKnown := slices.ContainsFunc(s.Agents[1].Members(), func(m *eventbus.Member) bool { return m.Name == s.Hosts[i].Name })
			testutil.WantEqual(s.T, "the restarted agent knows the load balancer", isKnown, false)
		},
	} {
		for position, balancer := range map[string]int{"first": 2, "second": 3} {
			t.Run(position+" "+name, func(t *testing.T) {
				withTwoBalancers(t, func(s *runtest.ReleaseSite) {
					fault(s, balancer)
					s.Pass(time.Minute)
					wantStoppedBy(s, balancer)
				})
			})
		}
	}
}

func TestPruneOfOneBalancerDoesNotRemoveTheOther(t *testing.T) {
	for _, order := range [][2]int{{2, 3}, {3, 2}} {
		withTwoBalancers(t, func(s *runtest.ReleaseSite) {
			prune := func(i int) {
				testutil.Require(s.T, s.Hosts[0].Agent.ForceLeave(s.T.Context(), s.Hosts[i].Name, true))
				s.Pass(5 * time.Second)
			}
			s.Crash(2)
			s.Crash(3)
			s.Pass(time.Minute)
			prune(order[0])
			wantStoppedBy(s, order[1])
			prune(order[1])
			wantSuccess(s, s.Release("v2"))
		})
	}
}
