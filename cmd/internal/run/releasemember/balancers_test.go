package releasemember_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/agent/shared/runlink"
	"serf/cmd/internal/run/runtest"
	"serf/cmd/internal/run/wire"
	"serf/eventbus"
	"serf/sim/testutil"
)

// makeBalancer gives a server the tag of a load balancer instead of its service. cause returns its
// reply to a question.
func makeBalancer(s *runtest.ReleaseSite, i int, cause func(isDrained bool) string) {
	s.Hosts[i].Responder.SetLists(func(file, service, member string, isDrained, mayKeep bool) error {
		if file != "web.conf" || service != "http" || member == "" || mayKeep {
			s.T.Errorf("got a question about %q in %q for %q, which may be kept: %v", service, file, member, mayKeep)
		}
		if text := cause(isDrained); text != "" {
			return errors.New(text)
		}
		return nil
	})
	testutil.Require(s.T, s.Hosts[i].Agent.SetTags(s.T.Context(), map[string]string{"lists_http": "web.conf"}))
	s.Pass(2 * time.Second)
}

// wantUnconfirmed runs a release that must fail at the first server because of a load balancer.
func wantUnconfirmed(s *runtest.ReleaseSite, c *runtest.ReleaseTrial, cause string) {
	s.T.Helper()
	summary, err := c.Request().Run(s.T.Context())
	r := c.Results[s.Hosts[0].Name]
	if err != nil || summary.ExitStatus != 1 || !r.Cause.Balancer || !strings.Contains(r.Detail, s.Hosts[2].Name+" did not confirm the drain: "+cause) {
		s.T.Errorf("got %+v, %v and %+v; want status 1 because of %q", summary, err, r, cause)
	}
	testutil.WantEqual(s.T, "drained", s.Servers[0].IsDrained(), false)
}

func wantSuccess(s *runtest.ReleaseSite, c *runtest.ReleaseTrial) {
	s.T.Helper()
	if summary, err := c.Request().Run(s.T.Context()); err != nil || summary.ExitStatus != 0 {
		s.T.Errorf("got %+v, %v, %+v", summary, err, c.Results)
	}
}

func TestBalancerStopsReleasesButNoRollback(t *testing.T) {
	runtest.InReleaseSite(t, 3, func(s *runtest.ReleaseSite) {
		makeBalancer(s, 2, func(bool) string { return "" })
		wantSuccess(s, s.DryRun("v1"))
		wantSuccess(s, s.Release("v1"))
		wantSuccess(s, s.Release("v2"))

		makeBalancer(s, 2, func(isDrained bool) string { return map[bool]string{true: "cannot reload"}[isDrained] })
		c := s.Release("v3")
		wantUnconfirmed(s, c, "cannot reload")
		testutil.WantEqual(s.T, "a note names the wait", strings.Contains(strings.Join(c.Notes, "\n"), "still waiting for the load balancer"), true)

		makeBalancer(s, 2, func(bool) string { return "render has exited" })
		wantUnconfirmed(s, s.DryRun("v3"), "render has exited")
		wantUnconfirmed(s, s.Release("v3"), "render has exited")
		wantSuccess(s, s.DryRun("v1"))
		wantSuccess(s, s.Release("v1"))

		testutil.Require(s.T, s.Hosts[2].Agent.SetTags(s.T.Context(), nil))
		wantSuccess(s, s.Release("v3"))
	})
}

func TestAbsentOrConfusedBalancerIsNamed(t *testing.T) {
	for cause, fault := range map[string]func(*runtest.ReleaseSite){
		"its agent is not responding": func(s *runtest.ReleaseSite) { s.Crash(2) },
		"unexpected reply": func(s *runtest.ReleaseSite) {
			h := s.Hosts[2]
			h.Network.Serve(func(ctx context.Context, r runlink.Request) []byte {
				q, _ := wire.Decode[wire.Request](r.Body)
				q.Drain = nil // it replies as a server
				r.Body = wire.Encode(q)
				return wire.Encode(h.Reply(ctx, r))
			})
		},
	} {
		runtest.InReleaseSite(t, 3, func(s *runtest.ReleaseSite) {
			makeBalancer(s, 2, func(bool) string { return "" })
			fault(s)
			s.Pass(time.Minute)
			wantUnconfirmed(s, s.DryRun("v1"), cause)
			wantUnconfirmed(s, s.Release("v1"), cause)
		})
	}
}

// loseBalancer releases v1 and v2, lets the load balancer n2 fail, and restarts some other agents.
func loseBalancer(s *runtest.ReleaseSite, restarted ...int) {
	makeBalancer(s, 2, func(bool) string { return "" })
	wantSuccess(s, s.Release("v1"))
	wantSuccess(s, s.Release("v2"))
	s.Crash(2)
	s.Pass(time.Minute)
	for _, i := range restarted {
		s.RestartServer(i)
		s.Pass(20 * time.Second)
		testutil.WantEqual(s.T, "a restarted agent knows n2", slices.ContainsFunc(s.Agents[i].Members(), func(m *eventbus.Member) bool { return m.Name == "n2" }), false)
	}
}

func pruneBalancer(s *runtest.ReleaseSite, at int) {
	if err := s.Hosts[at].Agent.ForceLeave(s.T.Context(), "n2", true); err != nil {
		s.T.Error(err)
	}
}

func TestRestartedAgentsDoNotOverlookABalancer(t *testing.T) {
	// The command uses the agent n0, and only the canary installs.
	for name, c := range map[string]struct {
		restarted []int
		canary    string
	}{
		"only the command knows it":    {[]int{1, 3}, "n1"},
		"only another server knows it": {[]int{0, 1}, "n0"},
	} {
		t.Run(name, func(t *testing.T) {
			runtest.InReleaseSite(t, 4, func(s *runtest.ReleaseSite) {
				loseBalancer(s, c.restarted...)
				for _, trial := range []*runtest.ReleaseTrial{s.DryRun("v3"), s.Release("v3")} {
					trial.Canaries = []string{c.canary}
					trial.Intercept = func(q *wire.Request, pass func(*wire.Request) *wire.Reply) *wire.Reply {
						r := pass(q)
						if q.Member == "n0" {
							r.Balancers = nil // as if n0 were not a server
						}
						return r
					}
					summary, err := trial.Request().Run(s.T.Context())
					r := trial.Results[c.canary]
					if err != nil || summary.ExitStatus != 1 || !strings.Contains(r.Detail, "n2 did not confirm the drain: its agent is not responding") {
						s.T.Errorf("got %+v, %v and %+v; want status 1 because of n2", summary, err, r)
					}
				}
				wantSuccess(s, s.DryRun("v1"))
				wantSuccess(s, s.Release("v1"))
				pruneBalancer(s, 0)
				s.Pass(5 * time.Second)
				wantSuccess(s, s.DryRun("v3"))
				wantSuccess(s, s.Release("v3"))
			})
		})
	}
}

func TestPruneEndsTheWaitForABalancer(t *testing.T) {
	for _, isDryRun := range []bool{true, false} {
		for _, restarted := range [][]int{nil, {0}} {
			runtest.InReleaseSite(t, 4, func(s *runtest.ReleaseSite) {
				loseBalancer(s, restarted...)
				c := s.Release("v3")
				if restarted != nil {
					// The command has the name only from replies, which the prune makes stale.
					c.Canaries = []string{"n1", "n3"}
				}
				c.DryRun = isDryRun
				defer runtest.After(5*time.Second, func() { pruneBalancer(s, 1) })()
				wantSuccess(s, c)
			})
		}
	}
}
