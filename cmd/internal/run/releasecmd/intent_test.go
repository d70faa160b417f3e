package releasecmd_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/daemon/check/attempt"
	"serf/cmd/internal/run/runtest"
	"serf/sim/testutil"
)

const nothingUndoes = " A rollback is committed at its first good server, and will not be undone after that."

// wantPlan checks the plan of a dry run, and then of the release itself.
func wantPlan(s *runtest.ReleaseSite, c *runtest.ReleaseTrial, want ...string) {
	s.T.Helper()
	for _, c.DryRun = range []bool{true, false} {
		var plan []string
		starts, r := countStarts(s), c.Request()
		r.Note = func(line string) {
			if text, isPlan := strings.CutPrefix(line, "Plan: "); isPlan && countStarts(s) == starts {
				plan = append(plan, text)
			}
		}
		clear(c.Results)
		_, err := r.Run(s.T.Context())
		testutil.Require(s.T, err)
		testutil.WantList(s.T, "the plan before the first script", plan, want...)
	}
}

func countStarts(s *runtest.ReleaseSite) (n int) {
	s.Change(func() { n = len(s.Starts) })
	return n
}

// tagBalancer makes a load balancer of a server. It cannot confirm while isBroken returns true.
func tagBalancer(s *runtest.ReleaseSite, i int, isBroken func() bool) {
	// As a server, it would catch up, and replace its tags then.
	s.Change(func() { s.Servers[i].Services = nil })
	s.Hosts[i].Releases.Reload()
	s.Hosts[i].Responder.SetLists(func(_, _, _ string, _, _ bool) error {
		if isBroken() {
			return errors.New("cannot reload")
		}
		return nil
	})
	testutil.Require(s.T, s.Hosts[i].Agent.SetTags(s.T.Context(), map[string]string{"lists_http": "web.conf"}))
	s.Pass(2 * time.Second)
}

func never() bool { return false }

func TestPlanSaysWhatChanges(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		const noTag = "no load balancer will confirm drains, because none has the tag lists_http."
		const newName = " already; if this is a new build, give it a new name."
		wantPlan(s, s.Release("v1"), "install v1 on 2 servers.", noTag)
		wantPlan(s, s.Release("v1"), "install v1 on 2 servers. All of them have v1"+newName, noTag)
		canary := s.Release("v2")
		canary.Canaries = []string{"n1"}
		wantPlan(s, canary, "install v2 only on n1, without committing it.", noTag)
		wantPlan(s, canary, "install v2 only on n1, without committing it.", noTag) // with the published build
		wantPlan(s, s.Release("v2"), "replace v1 with v2 on 2 servers.", noTag)
		wantPlan(s, s.Release("v1"), "roll back from v2 to v1 on 2 servers."+nothingUndoes, noTag)
		wantPlan(s, s.Release("v2"), "replace v1 with v2 on 2 servers.", noTag) // a second try
	})
}

func TestPlanNamesWhoConfirmsDrains(t *testing.T) {
	runtest.InReleaseSite(t, 4, func(s *runtest.ReleaseSite) {
		tagBalancer(s, 3, never)
		tagBalancer(s, 2, never)
		const confirmed = "each drain must be confirmed by n2, n3"
		wantPlan(s, s.Release("v1"), "install v1 on 2 servers.", confirmed+".")
		wantPlan(s, s.Release("v2"), "replace v1 with v2 on 2 servers.", confirmed+".")
		s.CancelAfterFirst("v3")
		wantPlan(s, s.Release("v2"), "install v2 on 2 servers. Servers that have a copy of v2 reuse it; "+
			"if this is a new build, give it a new name.", confirmed+", except on n0 (going back).")

		s.Change(func() { s.Servers[0].Broken, s.Servers[1].Broken = "v2", "v2" })
		s.Pass(time.Minute)
		wantPlan(s, s.Release("v4"), "replace v2 with v4 on 2 servers.",
			"no load balancer will confirm drains, because no server waits for n2, n3: n0 (down), n1 (down).")
		s.Crash(3)
		s.Pass(time.Minute)
		wantPlan(s, s.Release("v1"), "roll back from v4 to v1 on 2 servers."+nothingUndoes,
			"servers will drain as usual, but no load balancer will confirm the drains: a rollback does not wait for n2, n3.")
	})
}

func TestPlanDoesNotExemptABusyServerFromConfirmations(t *testing.T) {
	runtest.InReleaseSite(t, 3, func(s *runtest.ReleaseSite) {
		tagBalancer(s, 2, never)
		for i, kind := range []attempt.Kind{attempt.Slow, attempt.Hung} {
			late := check.Status{Name: "http", Reason: "no result", Failure: kind, FailedAt: time.Now().Add(time.Hour)}
			s.Change(func() { s.Servers[i].Fixed = []check.Status{late} })
		}
		s.Pass(time.Minute)
		wantPlan(s, s.DryRun("v1"), "install v1 on 2 servers.", "each drain must be confirmed by n2, except on n1 (down).")
	})
}

func TestRollbackWarnsOfEachBalancerThatItPasses(t *testing.T) {
	const passed = "warning: requests may have failed, because the rollback bypassed the load balancer "
	const cannotReload = passed + "n2, which could not confirm drains: cannot reload"
	for name, c := range map[string]struct {
		version string
		fault   func(*runtest.ReleaseSite)
		want    []string // the beginning of each note
	}{
		"both work": {"v1", func(*runtest.ReleaseSite) {}, nil},
		"reload fails only after a drain": {"v1", func(s *runtest.ReleaseSite) {
			tagBalancer(s, 2, s.Servers[1].IsDrained)
		}, []string{cannotReload}},
		"one is dead": {"v1", func(s *runtest.ReleaseSite) {
			s.Crash(3)
			s.Pass(time.Minute)
		}, []string{passed + "n3, which could not confirm drains: its agent is not responding"}},
		"wanted version ends a cancelled release": {"v2", func(s *runtest.ReleaseSite) {
			s.CancelAfterFirst("v3")
			tagBalancer(s, 2, s.Servers[0].IsDrained)
		}, []string{strings.Replace(cannotReload, "the rollback", "this release", 1)}},
		"no server had requests": {"v1", func(s *runtest.ReleaseSite) {
			tagBalancer(s, 2, func() bool { return true })
			s.Change(func() { s.Servers[0].Broken, s.Servers[1].Broken = "v2", "v2" })
			s.Pass(time.Minute)
		}, nil},
	} {
		runtest.InReleaseSite(t, 4, func(s *runtest.ReleaseSite) {
			tagBalancer(s, 2, never)
			tagBalancer(s, 3, never)
			s.Release("v1").Want(0, "n0 ok", "n1 ok")
			s.Release("v2").Want(0, "n0 ok", "n1 ok")
			c.fault(s)
			back := s.Release(c.version)
			back.HealthyFor = 3 * time.Second
			back.Want(0, "n0 ok", "n1 ok")
			if !slices.EqualFunc(back.Notes, c.want, strings.HasPrefix) {
				s.T.Errorf("%s: got %q, want %q", name, back.Notes, c.want)
			}
		})
	}
}

func TestDryRunPassesABalancerIfTheReleaseWould(t *testing.T) {
	runtest.InReleaseSite(t, 3, func(s *runtest.ReleaseSite) {
		tagBalancer(s, 2, never)
		s.Release("v1").Want(0, "n0 ok", "n1 ok")
		onN0 := func(version string, isDryRun bool) int {
			c := s.Release(version)
			c.Canaries, c.DryRun = []string{"n0"}, isDryRun
			return c.Perform(s.T.Context()).ExitStatus
		}
		testutil.Want(s.T, "the status of the canary", onN0("v2", false), 0)
		tagBalancer(s, 2, func() bool { return true })
		testutil.WantList(s.T, "the statuses of another canary", []int{onN0("v3", true), onN0("v3", false)}, 1, 1)
		testutil.WantList(s.T, "the statuses of its end", []int{onN0("v1", true), onN0("v1", false)}, 0, 0)
	})
}
