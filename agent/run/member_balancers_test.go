package run

import (
	"context"
	"errors"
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
