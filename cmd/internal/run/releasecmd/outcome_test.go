package releasecmd_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/agent/journal"
	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/releasecmd"
	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/runhost"
	"serf/cmd/internal/run/runtest"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

// These tests follow the results of the servers through the driver of a release to its caller.

func wantCauses(c *runtest.ReleaseTrial, causes ...wire.Cause) {
	c.World.T.Helper()
	var got []wire.Cause
	for _, name := range slices.Sorted(maps.Keys(c.Results)) {
		got = append(got, c.Results[name].Cause)
	}
	testutil.WantEqual(c.World.T, "the causes", got, causes)
}

func TestUndoOmitsAServerThatTheReleaseHasRepaired(t *testing.T) {
	runtest.InReleaseSite(t, 3, func(s *runtest.ReleaseSite) {
		s.Release("v1").Want(0, "n0 ok", "n1 ok", "n2 ok")
		s.Change(func() { s.Servers[1].Broken, s.Servers[2].Broken = "v1", "v2" })
		s.Pass(2 * time.Second)
		c := s.Release("v2")
		testutil.WantEqual(s.T, "the summary", c.Perform(s.T.Context()), releasecmd.Summary{
			ExitStatus: 2, Problem: "the install has failed on n2", Servers: 3, Installed: []string{"n1"}, IsLeased: true,
		})
		c.WantResults("n0 failed: undone: reverted to v1", "n1 ok", "n2 unhealthy: check http: status 503; reverted to v1")
		wantCauses(c, wire.Cause{Reverted: true}, wire.Cause{}, wire.Cause{Reverted: true})
		s.WantVersions("v1", "v2", "v1")
	})
}

// The service restarts between two looks of the command.
func TestServiceThatWasDownForAWhileFailsTheRelease(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		s.Release("v1").Want(0, "n0 ok", "n1 ok")
		c := s.Release("v2")
		c.OnResult = func(r runcmd.Result) {
			for _, broken := range []string{"v2", "bad"} {
				s.Change(func() { s.Servers[0].Broken = broken })
				time.Sleep(1500 * time.Millisecond)
			}
		}
		c.Want(2, "n0 unhealthy: was ok, but then: its service was down for a while; undone: reverted to v1", "n1 skipped")
		wantCauses(c, wire.Cause{BrokeLate: true, Reverted: true}, wire.Cause{})
	})
}

func TestSummaryNamesTheServersThatLackACommit(t *testing.T) {
	runtest.InReleaseSite(t, 4, func(s *runtest.ReleaseSite) {
		s.Change(func() {
			s.Servers[1].Fixed = []check.Status{{Name: "http", Up: true, Drain: "disk", Maintenance: "disk"}}
		})
		c := s.Release("v1")
		c.List = func(ctx context.Context) ([]wire.Member, error) {
			list, err := s.List(ctx)
			return append(list, wire.Member{Name: "n4", Status: "failed", Tags: map[string]string{"port_http": "80"}}), err
		}
		testutil.WantEqual(s.T, "the summary", c.Perform(s.T.Context()), releasecmd.Summary{
			ExitStatus: 3, Committed: true, Servers: 4, Installed: []string{"n0", "n2", "n3"}, Lacking: []string{"n4"},
		})
		wantCauses(c, wire.Cause{}, wire.Cause{}, wire.Cause{}, wire.Cause{}, wire.Cause{MemberFailed: true})
		testutil.WantEqual(s.T, "the state of n1", s.Servers[1].Status().State, "maintenance")
	})
}

func TestReleaseYieldsToALaterOneWithoutAnUndo(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		c, later := s.Release("v1"), s.Release("v2")
		later.Canaries = []string{"n1"}
		c.OnResult = func(r runcmd.Result) {
			if r.Member == "n0" {
				later.Want(0, "n1 ok")
			}
		}
		testutil.WantEqual(s.T, "the summary", c.Perform(s.T.Context()), releasecmd.Summary{
			ExitStatus: 2, Problem: "a later release has started", Servers: 2, Installed: []string{"n0"}, Cause: wire.Cause{Superseded: true},
		})
	})
}

func TestResultDescribesTheScriptAndNotItsRevert(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		s.Release("v1").Want(0, "n0 ok", "n1 ok")
		h := s.Hosts[0]
		s.Change(func() {
			h.Duration, h.Written, h.Omitted = 3*time.Second, []byte("x"), 5
			h.OnEnd = func(version string) {
				s.Change(func() {
					h.Duration, h.Exit = time.Second, runhost.Exit{}
					if version == "v2" {
						h.Exit = runhost.Exit{Status: 7, Failure: "exit status 7"}
					}
				})
			}
		})
		c := s.Release("v2")
		c.Want(2, "n0 failed: exit status 7; reverted to v1", "n1 skipped")
		r := c.Results["n0"]
		testutil.WantEqual(s.T, "the exit status", r.ExitStatus, new(7))
		testutil.WantEqual(s.T, "the duration", r.Duration, 3*time.Second)
		testutil.WantEqual(s.T, "the bytes of both outputs", r.Omitted+int64(len(r.Output)), 12)
		testutil.WantEqual(s.T, "the signers", []string{r.Signer, c.Results["n1"].Signer}, []string{"alice", "alice"})
		testutil.WantEqual(s.T, "whether both name one run", r.Run != "" && r.Run == c.Results["n1"].Run, true)
		for text, want := range map[string]journal.Level{"is installing v2": journal.Info, "failed to install v2": journal.Warn} {
			logs := func(l journal.Line) bool { return l.Level == want && strings.Contains(l.Body(), "this server "+text) }
			testutil.WantEqual(s.T, "whether the log has "+text, slices.ContainsFunc(h.Log.Tail(), logs), true)
		}
	})
}

func TestCauseOfAnInstallThatMayGoOnSurvivesItsUndo(t *testing.T) {
	runtest.InReleaseSite(t, 1, func(s *runtest.ReleaseSite) {
		s.Change(func() { s.Hosts[0].Duration = time.Hour })
		c := s.Release("v1")
		c.Timeout, c.HealthyFor = 3*time.Second, 0
		testutil.WantEqual(s.T, "the problem", c.RunWith(0).Problem, "the outcome on n0 is unknown")
		wantCauses(c, wire.Cause{MayGoOn: true})
	})
}

// A stop has reached only n2, where no install is in progress. Only a notice can find that out.
func TestStopInTheReplyToANoticeCancelsEachDrain(t *testing.T) {
	runtest.InReleaseSite(t, 3, func(s *runtest.ReleaseSite) {
		c := s.Release("v1")
		c.Batch, c.Drain = 2, release.NoticeInterval+5*time.Second
		time.AfterFunc(time.Second, func() {
			s.Hosts[2].Responder.Stop(&wire.Manifest{Tags: wire.WithService(nil, "http"), Release: &wire.ReleaseTerms{Stamp: time.Now().UnixMilli()}}, errors.New("stopped by bob"))
		})
		testutil.WantEqual(s.T, "the problem", c.Perform(s.T.Context()).Problem, "the release was stopped by bob")
		c.WantResults("n0 skipped: cancelled before the script started", "n1 skipped: cancelled before the script started", "n2 skipped")
		s.WantStarts()
	})
}

func TestRelapseKeepsTheDetailsOfTheScript(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		s.Change(func() { s.Hosts[0].Written = []byte("done") })
		c := s.Release("v1")
		c.Follow, c.HealthyFor = true, 0
		c.OnResult = func(runcmd.Result) { s.Change(func() { s.Servers[0].Broken = "v1" }) }
		testutil.WantEqual(s.T, "the problem", c.Perform(s.T.Context()).Problem, "n0 is no longer serving the release")
		r := c.Results["n0"]
		testutil.WantEqual(s.T, "the result", r, runcmd.Result{
			Run: r.Run, Member: "n0", Outcome: wire.Unhealthy, Detail: r.Detail, Cause: wire.Cause{BrokeLate: true},
			Signer: "alice", ExitStatus: new(0), Duration: time.Second,
		})
		testutil.WantEqual(s.T, "whether the output was followed", slices.Contains(c.Followed, "n0 0 done"), true)
	})
}

func TestCommitUsesTheLatestMemberList(t *testing.T) {
	runtest.InReleaseSite(t, 1, func(s *runtest.ReleaseSite) {
		c, status := s.Release("v1"), "left"
		c.OnResult = func(runcmd.Result) { status = "failed" }
		c.List = func(ctx context.Context) ([]wire.Member, error) {
			list, err := s.List(ctx)
			return append(list, wire.Member{Name: "n9", Status: status, Tags: map[string]string{"down_http": "80"}}), err
		}
		testutil.WantEqual(s.T, "the servers that lack it", c.RunWith(0).Lacking, []string{"n9"})
	})
}

func TestResultsOfAReleaseHaveTheirCauses(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		s.Release("v1").Want(0, "n0 ok", "n1 ok")
		s.Change(func() { s.Servers[1].Broken = "v2" })
		c := s.Release("v2")
		c.Want(2, "n0 failed: undone: reverted to v1", "n1 unhealthy: check http: status 503; reverted to v1")
		testutil.WantEqual(s.T, "an undo", c.Results["n0"].Cause, wire.Cause{Reverted: true})
		testutil.WantEqual(s.T, "a revert", c.Results["n1"].Cause, wire.Cause{Reverted: true})

		c = s.Release("v3")
		later := make(chan struct{})
		time.AfterFunc(1500*time.Millisecond, func() {
			defer close(later)
			s.Release("v4").Want(0, "n0 ok", "n1 ok")
		})
		summary, _ := releasecmd.Release{Command: c.Command, MinUp: 1}.Run(s.T.Context())
		testutil.WantEqual(s.T, "an overtaken release", summary.Cause, wire.Cause{Superseded: true})
		<-later

		s.Change(func() { s.Hosts[0].Duration = time.Hour })
		c = s.Release("v5")
		c.Timeout = 10 * time.Second
		_, _ = releasecmd.Release{Command: c.Command}.Run(s.T.Context())
		testutil.WantEqual(s.T, "a hung script", c.Results["n0"].Cause, wire.Cause{MayGoOn: true})
	})
}
