package releasecmd_test

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/releasecmd"
	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/runtest"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

// inRollbackSite has three servers that have released v1, and then v2.
func inRollbackSite(t *testing.T, test func(s *runtest.ReleaseSite)) {
	t.Helper()
	runtest.InReleaseSite(t, 3, func(s *runtest.ReleaseSite) {
		s.Release("v1").Want(0, "n0 ok", "n1 ok", "n2 ok")
		s.Release("v2").Want(0, "n0 ok", "n1 ok", "n2 ok")
		test(s)
	})
}

func TestCancelledRollbackIsFinishedByCatchUps(t *testing.T) {
	inRollbackSite(t, func(s *runtest.ReleaseSite) {
		ctx, cancel := context.WithCancel(s.T.Context())
		c := s.Release("v1")
		c.OnResult = func(runcmd.Result) { time.AfterFunc(500*time.Millisecond, cancel) }
		summary := c.Perform(ctx)
		testutil.WantEqual(s.T, "the end", []any{summary.IsRollback, summary.Committed, summary.ExitStatus}, []any{true, true, 2})
		s.Pass(30 * time.Second) // the last notice spares them the wait for the end of the command
		s.WantVersions("v1", "v1", "v1")
	})
}

func TestStopOfACommittedRollbackComesTooLate(t *testing.T) {
	inRollbackSite(t, func(s *runtest.ReleaseSite) {
		c, stop, stopped := s.Release("v1"), s.Release(""), make(chan releasecmd.Summary)
		c.Drain, stop.StopScripts = 5*time.Second, true
		time.AfterFunc(10*time.Second, func() { stopped <- stop.Perform(s.T.Context()) })
		testutil.WantEqual(s.T, "Committed", c.Perform(s.T.Context()).Committed, true)
		summary := <-stopped
		testutil.WantEqual(s.T, "the end of the stop", []any{summary.ExitStatus, summary.Problem},
			[]any{2, "too late to stop: the release of v1 by alice is committed, and the servers will finish it automatically"})
		s.Pass(time.Minute)
		s.WantVersions("v1", "v1", "v1")
	})
}

func TestRollbackPassesOverAServerThatCannotWriteItsFile(t *testing.T) {
	inRollbackSite(t, func(s *runtest.ReleaseSite) {
		testutil.Require(s.T, errors.Join(os.Remove(s.Servers[0].Path), os.Mkdir(s.Servers[0].Path, 0o700)))
		testutil.WantEqual(s.T, "Lacking", s.Release("v1").Perform(s.T.Context()).Lacking, []string{"n0"})
		s.WantVersions("v2", "v1", "v1")
	})
}

func TestDryRunOfARollbackPassesOverOnlyWhatItWould(t *testing.T) {
	inRollbackSite(t, func(s *runtest.ReleaseSite) {
		dryRun := func() int {
			c := s.Release("v1")
			c.DryRun = true
			return c.Perform(s.T.Context()).ExitStatus
		}
		setScript := func(err error, servers ...*runtest.ReleaseHost) {
			for _, h := range servers {
				s.Change(func() { h.ScriptErr, h.IsScriptMissing = err, true })
			}
		}
		setScript(errors.New("missing"), s.Servers[0])
		testutil.WantEqual(s.T, "the status with one broken script", dryRun(), 0)
		setScript(errors.New("missing"), s.Servers...)
		testutil.WantEqual(s.T, "the status with all scripts broken", dryRun(), 1)
		setScript(nil, s.Servers...)
		s.Servers[0].Block()
		testutil.WantEqual(s.T, "the status without a turn", dryRun(), 1)
	})
}

func TestForgedNoticeHasNoLastingEffect(t *testing.T) {
	inRollbackSite(t, func(s *runtest.ReleaseSite) {
		s.CancelAfterFirst("v3")
		forged := release.Notice{Stamp: release.Stamp{Millis: time.Now().AddDate(50, 0, 0).UnixMilli()}, Version: "v0", Purpose: release.ForRollback}
		for _, h := range s.Servers {
			h.Responder.Answer(&wire.Request{Step: wire.StepStatus, Service: "http", Notice: &forged})
		}
		stop := s.Release("")
		stop.StopScripts = true
		stop.Perform(s.T.Context())
		s.Pass(2 * time.Minute)
		s.WantVersions("v2", "v2", "v2")
		s.Release("v4").Want(0, "n0 ok", "n1 ok", "n2 ok")
		testutil.WantEqual(s.T, "the stamp is in the future", s.Overview().History[0].Stamp > time.Now().UnixMilli(), false)
	})
}

func TestOverviewSaysWhenALeaseEnds(t *testing.T) {
	inRollbackSite(t, func(s *runtest.ReleaseSite) {
		s.CancelAfterFirst("v3")
		s.Pass(20 * time.Second)
		testutil.WantEqual(s.T, "the outlook", s.Overview().Outlook,
			map[string]string{"v3": "v3 is not committed: in 40 s, n0 will start reverting to v2, one server at a time."})
		stop := s.Release("")
		stop.StopScripts = true
		stop.Perform(s.T.Context())
		testutil.WantEqual(s.T, "the stop names the lease", strings.HasPrefix(stop.Notes[len(stop.Notes)-1], "v3 is not committed: in "), true)
	})
}

func TestOverviewNamesTheVersionThatHasNotStarted(t *testing.T) {
	inRollbackSite(t, func(s *runtest.ReleaseSite) {
		s.Release("bad").Perform(s.T.Context())
		testutil.WantEqual(s.T, "FailedVersion", s.Overview().Servers[0].FailedVersion, "bad")
	})
}
