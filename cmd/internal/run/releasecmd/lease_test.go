package releasecmd_test

import (
	"os"
	"testing"
	"time"

	"serf/cmd/internal/run/releasecmd"
	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/runtest"
	"serf/sim/testutil"
)

func TestCancelledReleaseIsUndoneButNoRollback(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		s.Release("v1").Want(0, "n0 ok", "n1 ok")
		s.Release("v2").Want(0, "n0 ok", "n1 ok")
		testutil.WantEqual(s.T, "IsLeased", s.CancelAfterFirst("v3").IsLeased, true)
		testutil.WantEqual(s.T, "the release in progress", s.Overview().Running, nil)
		s.RestartServer(0)
		s.Pass(2 * time.Minute)
		s.WantVersions("v2", "v2")

		testutil.WantEqual(s.T, "IsRollback", s.CancelAfterFirst("v1").IsRollback, true)
		s.Pass(2 * time.Second)
		testutil.WantEqual(s.T, "the unfinished rollback", s.Overview().Rollback, "v1")
		s.RestartServer(0)
		s.Pass(5 * time.Minute)
		testutil.WantEqual(s.T, "the version", s.Servers[0].Status().Version, "v1")
		testutil.WantEqual(s.T, "the outlook", s.Overview().Outlook, map[string]string{"v1": "v1 is not committed: it stays on n0 until the next release."})
		s.Release("v1").Want(0, "n0 ok", "n1 ok")
		testutil.WantEqual(s.T, "the unfinished rollback", s.Overview().Rollback, "")
	})
}

func TestLeaseLastsWhileTheOutputIsBlocked(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		s.Release("v1").Want(0, "n0 ok", "n1 ok")
		c := s.Release("v2")
		c.OnResult = func(r runcmd.Result) {
			if r.Member == "n0" {
				time.Sleep(3 * time.Minute)
				running := s.Overview().Running
				testutil.WantEqual(s.T, "the release in progress", running, &releasecmd.RunningRelease{Version: "v2", Signer: "alice", Stamp: running.Stamp})
			}
		}
		c.Want(0, "n0 ok", "n1 ok")
		s.WantStarts("n0 http v1", "n0 http v2", "n1 http v1", "n1 http v2")
	})
}

func TestNewServerLearnsTheHistory(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		s.Release("v1").Want(0, "n0 ok", "n1 ok")
		s.Release("v2").Want(0, "n0 ok", "n1 ok")
		before := s.Overview().History
		testutil.WantEqual(s.T, "the earlier version", before[1:], []releasecmd.WantedVersion{{"v1", "alice", before[1].Stamp, time.UnixMilli(before[1].Stamp)}})
		for i := range s.Servers {
			testutil.Require(s.T, os.Remove(s.Servers[i].Path))
			s.RestartServer(i)
			s.Pass(20 * time.Second)
		}
		testutil.WantEqual(s.T, "the history", s.Overview().History, before)
	})
}

func TestServersThatAreDownInstallTogether(t *testing.T) {
	runtest.InReleaseSite(t, 3, func(s *runtest.ReleaseSite) {
		s.Release("v1").Want(0, "n0 ok", "n1 ok", "n2 ok")
		s.Change(func() { s.Servers[0].Broken, s.Servers[1].Broken, s.Servers[2].Broken = "v1", "v1", "v1" })
		s.Pass(20 * time.Second)
		s.Release("v1").Want(2, "n0 unhealthy: check http: status 503; not reverted: it was already down", "n1 skipped", "n2 skipped")
		c := s.Release("v2")
		c.HealthyFor = time.Minute
		time.AfterFunc(10*time.Second, func() { s.WantVersions("v2", "v2", "v2") })
		c.Want(0, "n0 ok", "n1 ok", "n2 ok")
		testutil.WantEqual(s.T, "the first note", c.Notes[0], "n0: after 10 s, still waiting for its check to keep passing")
	})
}
