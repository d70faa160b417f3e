package run

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"serf/agent/internal/release"
)

// inRollbackSite has three servers that have released v1, and then v2.
func inRollbackSite(t *testing.T, test func(s *releaseSite)) {
	t.Helper()
	inReleaseSite(t, 3, func(s *releaseSite) {
		s.release("v1").want(0, "n0 ok", "n1 ok", "n2 ok")
		s.release("v2").want(0, "n0 ok", "n1 ok", "n2 ok")
		test(s)
	})
}

func TestCancelledRollbackIsFinishedByCatchUps(t *testing.T) {
	inRollbackSite(t, func(s *releaseSite) {
		ctx, cancel := context.WithCancel(s.t.Context())
		c := s.release("v1")
		c.onResult = func(Result) { time.AfterFunc(500*time.Millisecond, cancel) }
		summary := c.run(ctx)
		wantValue(s.t, "the end", []any{summary.IsRollback, summary.Committed, summary.ExitStatus}, []any{true, true, 2})
		s.Pass(30 * time.Second) // the last notice spares them the wait for the end of the command
		s.wantVersions("v1", "v1", "v1")
	})
}

func TestStopOfACommittedRollbackComesTooLate(t *testing.T) {
	inRollbackSite(t, func(s *releaseSite) {
		c, stop, stopped := s.release("v1"), s.release(""), make(chan ReleaseSummary)
		c.Drain, stop.StopScripts = 5*time.Second, true
		time.AfterFunc(10*time.Second, func() { stopped <- stop.run(s.t.Context()) })
		wantValue(s.t, "Committed", c.run(s.t.Context()).Committed, true)
		summary := <-stopped
		wantValue(s.t, "the end of the stop", []any{summary.ExitStatus, summary.Problem},
			[]any{2, "the stop has come too late: the release of v1 by alice is committed, and the servers finish it by themselves"})
		s.Pass(time.Minute)
		s.wantVersions("v1", "v1", "v1")
	})
}

func TestDryRunOfARollbackPassesOverOnlyWhatItWould(t *testing.T) {
	inRollbackSite(t, func(s *releaseSite) {
		dryRun := func() int {
			c := s.release("v1")
			c.DryRun = true
			return c.run(s.t.Context()).ExitStatus
		}
		setScript := func(err error, servers ...*releaseHost) {
			for _, h := range servers {
				s.change(func() { h.scriptErr, h.isScriptMissing = err, true })
			}
		}
		setScript(errors.New("missing"), s.servers[0])
		wantValue(s.t, "the status with one broken script", dryRun(), 0)
		setScript(errors.New("missing"), s.servers...)
		wantValue(s.t, "the status with all scripts broken", dryRun(), 1)
		setScript(nil, s.servers...)
		s.servers[0].block()
		wantValue(s.t, "the status without a turn", dryRun(), 1)
	})
}

func TestForgedNoticeHasNoLastingEffect(t *testing.T) {
	inRollbackSite(t, func(s *releaseSite) {
		s.cancelAfterFirst("v3")
		forged := release.Notice{Stamp: release.Stamp{Millis: time.Now().AddDate(50, 0, 0).UnixMilli()}, Version: "v0", Purpose: release.ForRollback}
		for _, h := range s.servers {
			h.releases.Load().answer(&request{Step: stepStatus, Service: "http", Notice: &forged})
		}
		stop := s.release("")
		stop.StopScripts = true
		stop.run(s.t.Context())
		s.Pass(2 * time.Minute)
		s.wantVersions("v2", "v2", "v2")
		s.release("v4").want(0, "n0 ok", "n1 ok", "n2 ok")
		wantValue(s.t, "the stamp is in the future", s.overview().History[0].Stamp > time.Now().UnixMilli(), false)
	})
}

func TestOverviewSaysWhenALeaseEnds(t *testing.T) {
	inRollbackSite(t, func(s *releaseSite) {
		s.cancelAfterFirst("v3")
		s.Pass(20 * time.Second)
		wantValue(s.t, "the outlook", s.overview().Outlook,
			map[string]string{"v3": "v3 is not committed: in 40 s, n0 will begin to return to v2, one server at a time."})
		stop := s.release("")
		stop.StopScripts = true
		stop.run(s.t.Context())
		wantValue(s.t, "the stop names the lease", strings.HasPrefix(stop.notes[len(stop.notes)-1], "v3 is not committed: in "), true)
	})
}

func TestOverviewNamesTheVersionThatHasNotStarted(t *testing.T) {
	inRollbackSite(t, func(s *releaseSite) {
		s.release("bad").run(s.t.Context())
		wantValue(s.t, "FailedVersion", s.overview().Servers[0].FailedVersion, "bad")
	})
}

func TestLeaseOfAnOlderFileEndsIfTheVersionWasDown(t *testing.T) {
	const file = `{"format": 1, "services": {"a": {"leased": true}, "b": {"leased": true, "was_down": true, "rollback": "v1"}}}`
	_, states, err := decodeReleaseFile([]byte(file))
	wantValue(t, "the error", err, nil)
	wantValue(t, "the states", states, map[string]release.State{"a": {Leased: true}, "b": {}})
}
