package run

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/agent/internal/runlink"
	"serf/sim/testutil"
)

// makeBalancer gives a server the tag of a load balancer instead of its service. cause returns its
// reply to a question.
func (s *releaseSite) makeBalancer(i int, cause func(isDrained bool) string) {
	s.hosts[i].SetLists(func(file, service, member string, isDrained, mayKeep bool) error {
		if file != "web.conf" || service != "http" || member == "" || mayKeep {
			s.t.Errorf("got a question about %q in %q for %q, which may be kept: %v", service, file, member, mayKeep)
		}
		if text := cause(isDrained); text != "" {
			return errors.New(text)
		}
		return nil
	})
	testutil.Require(s.t, s.hosts[i].agent.SetTags(s.t.Context(), map[string]string{"lists_http": "web.conf"}))
	s.Pass(2 * time.Second)
}

// wantUnconfirmed runs a release that must fail at the first server because of a load balancer.
func (s *releaseSite) wantUnconfirmed(c *releaseTrial, cause string) {
	s.t.Helper()
	summary, err := c.request().Run(s.t.Context())
	r := c.results[s.hosts[0].name]
	if err != nil || summary.ExitStatus != 1 || !r.Cause.Balancer || !strings.Contains(r.Detail, s.hosts[2].name+" does not confirm the drain: "+cause) {
		s.t.Errorf("got %+v, %v and %+v; want status 1 because of %q", summary, err, r, cause)
	}
	wantValue(s.t, "drained", s.servers[0].isDrained(), false)
}

func (s *releaseSite) dryRun(version string) *releaseTrial {
	c := s.release(version)
	c.DryRun = true
	return c
}

func (s *releaseSite) wantSuccess(c *releaseTrial) {
	s.t.Helper()
	if summary, err := c.request().Run(s.t.Context()); err != nil || summary.ExitStatus != 0 {
		s.t.Errorf("got %+v, %v, %+v", summary, err, c.results)
	}
}

func TestBalancerStopsReleasesButNoRollback(t *testing.T) {
	inReleaseSite(t, 3, func(s *releaseSite) {
		s.makeBalancer(2, func(bool) string { return "" })
		s.wantSuccess(s.dryRun("v1"))
		s.wantSuccess(s.release("v1"))
		s.wantSuccess(s.release("v2"))

		s.makeBalancer(2, func(isDrained bool) string { return map[bool]string{true: "cannot reload"}[isDrained] })
		c := s.release("v3")
		s.wantUnconfirmed(c, "cannot reload")
		wantValue(s.t, "a note names the wait", strings.Contains(strings.Join(c.notes, "\n"), "still waiting for the load balancer"), true)

		s.makeBalancer(2, func(bool) string { return "render has exited" })
		s.wantUnconfirmed(s.dryRun("v3"), "render has exited")
		s.wantUnconfirmed(s.release("v3"), "render has exited")
		s.wantSuccess(s.dryRun("v1"))
		s.wantSuccess(s.release("v1"))

		testutil.Require(s.t, s.hosts[2].agent.SetTags(s.t.Context(), nil))
		s.wantSuccess(s.release("v3"))
	})
}

func TestAbsentOrOlderBalancerIsNamed(t *testing.T) {
	for cause, fault := range map[string]func(*releaseSite){
		"its agent does not reply": func(s *releaseSite) { s.Crash(2) },
		olderBalancer: func(s *releaseSite) {
			h := s.hosts[2]
			h.network.Serve(func(ctx context.Context, r runlink.Request) []byte {
				q, _ := decode[request](r.Body)
				q.Drain = nil // it replies as a server
				r.Body = encode(q)
				return encode(h.reply(ctx, r))
			})
		},
	} {
		inReleaseSite(t, 3, func(s *releaseSite) {
			s.makeBalancer(2, func(bool) string { return "" })
			fault(s)
			s.Pass(time.Minute)
			s.wantUnconfirmed(s.dryRun("v1"), cause)
			s.wantUnconfirmed(s.release("v1"), cause)
		})
	}
}

// loseBalancer releases v1 and v2, lets the load balancer n2 fail, and restarts some other agents.
func (s *releaseSite) loseBalancer(restarted ...int) {
	s.makeBalancer(2, func(bool) string { return "" })
	s.wantSuccess(s.release("v1"))
	s.wantSuccess(s.release("v2"))
	s.Crash(2)
	s.Pass(time.Minute)
	for _, i := range restarted {
		s.restartServer(i)
		s.Pass(20 * time.Second)
		wantValue(s.t, "a restarted agent knows n2", s.hosts[i].findMember("n2") != nil, false)
	}
}

func (s *releaseSite) pruneBalancer(at int) {
	if err := s.hosts[at].agent.ForceLeave(s.t.Context(), "n2", true); err != nil {
		s.t.Error(err)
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
			inReleaseSite(t, 4, func(s *releaseSite) {
				s.loseBalancer(c.restarted...)
				for _, trial := range []*releaseTrial{s.dryRun("v3"), s.release("v3")} {
					trial.canaries = []string{c.canary}
					trial.intercept = func(q *request, pass func(*request) *reply) *reply {
						r := pass(q)
						if q.Member == "n0" {
							r.Balancers = nil // as if n0 were not a server
						}
						return r
					}
					summary, err := trial.request().Run(s.t.Context())
					r := trial.results[c.canary]
					if err != nil || summary.ExitStatus != 1 || !strings.Contains(r.Detail, "n2 does not confirm the drain: its agent does not reply") {
						s.t.Errorf("got %+v, %v and %+v; want status 1 because of n2", summary, err, r)
					}
				}
				s.wantSuccess(s.dryRun("v1"))
				s.wantSuccess(s.release("v1"))
				s.pruneBalancer(0)
				s.Pass(5 * time.Second)
				s.wantSuccess(s.dryRun("v3"))
				s.wantSuccess(s.release("v3"))
			})
		})
	}
}

func TestPruneEndsTheWaitForABalancer(t *testing.T) {
	for _, isDryRun := range []bool{true, false} {
		for _, restarted := range [][]int{nil, {0}} {
			inReleaseSite(t, 4, func(s *releaseSite) {
				s.loseBalancer(restarted...)
				c := s.release("v3")
				if restarted != nil {
					// The command has the name only from replies, which the prune makes stale.
					c.canaries = []string{"n1", "n3"}
				}
				c.DryRun = isDryRun
				defer after(5*time.Second, func() { s.pruneBalancer(1) })()
				s.wantSuccess(c)
			})
		}
	}
}

func TestServersThatIgnoreBalancersGetAWarning(t *testing.T) {
	inReleaseSite(t, 3, func(s *releaseSite) {
		warnings := func(c *releaseTrial) (lines []string) {
			c.intercept = func(q *request, pass func(*request) *reply) *reply {
				r := pass(q)
				if r.Status != nil && q.Member == "n1" {
					r.Status.CommitsEarly = false
				}
				return r
			}
			s.wantSuccess(c)
			return slices.DeleteFunc(c.notes, func(line string) bool { return !strings.Contains(line, "load balancers") })
		}
		wantValue(s.t, "warnings without the tag", len(warnings(s.dryRun("v1"))), 0)
		s.makeBalancer(2, func(bool) string { return "" })
		want := []string{"warning: n1: an older agent does not wait for load balancers, so its script may run while it gets requests; upgrade it"}
		wantValue(s.t, "warnings of the dry run", warnings(s.dryRun("v1")), want)
		wantValue(s.t, "warnings of the release", warnings(s.release("v1")), want)
	})
}
