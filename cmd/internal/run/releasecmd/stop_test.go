package releasecmd_test

import (
	"context"
	"testing"
	"time"

	"serf/cmd/internal/run/releasecmd"
	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/runhost"
	"serf/cmd/internal/run/runtest"
	"serf/cmd/internal/run/sshsig/sshsigtest"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

func TestStopEndsARolloutBetweenTwoServers(t *testing.T) {
	for _, isBlocked := range []bool{false, true} {
		runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
			s.Release("v1").Want(0, "n0 ok", "n1 ok")
			c, stop := s.Release("v2"), s.Release("")
			stop.StopScripts = true
			stopped := make(chan struct{})
			c.OnResult = func(r runcmd.Result) {
				if r.Outcome != wire.OK {
					return
				}
				go func() {
					defer close(stopped)
					stop.Want(0, "n0 ok: no script was running", "n1 ok: no script was running")
				}()
				time.Sleep(time.Second)
				if isBlocked {
					<-stopped
					testutil.WantEqual(s.T, "HasFailed in the list", s.Overview().Running.HasFailed, true)
				}
			}
			summary := c.Perform(s.T.Context())
			<-stopped
			testutil.WantEqual(s.T, "the exit status", summary.ExitStatus, 2)
			s.WantStarts("n0 http v1", "n0 http v1", "n0 http v2", "n1 http v1")
			want := []string{"Stopped the release of v2 by alice"}
			if isBlocked {
				want[0] += " on the servers; its command did not respond and may have been killed"
				want = append(want, "Without the command, the servers will start undoing it within a minute")
			}
			testutil.WantEqual(s.T, "the notes", stop.Notes, want)
			s.Release("v3").Want(0, "n0 ok", "n1 ok")
		})
	}
}

func TestNoReturnIsForecastWithoutTheSigner(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		s.Release("v1").Want(0, "n0 ok", "n1 ok")
		s.Alice = sshsigtest.NewKey()
		s.Allow("alice " + s.Alice.Line())
		c, stop := s.Release("v2"), s.Release("")
		stop.StopScripts = true
		c.OnResult = func(r runcmd.Result) {
			if r.Outcome == wire.OK {
				stop.Want(0, "n0 ok: no script was running", "n1 ok: no script was running")
			}
		}
		c.Perform(s.T.Context())
		testutil.WantList(s.T, "the notes", stop.Notes,
			"Stopped the release of v2 by alice on the servers; its command did not respond and may have been killed")
		testutil.Want(s.T, "the outlook", s.Overview().Outlook["v2"],
			"v2 is not committed: n0 cannot revert to v1 while that version's signature is rejected there.")
		s.Pass(10 * time.Minute)
		s.WantVersions("v2", "v1")
		s.Release("v1").Want(0, "n0 ok", "n1 ok")
		s.WantVersions("v1", "v1")
	})
}

func TestStopOnOneServerSparesTheRollout(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		c, stop := s.Release("v1"), s.Release("")
		stop.StopScripts, stop.Canaries = true, []string{"n1"}
		time.AfterFunc(time.Second, func() { stop.Want(0, "n1 ok: no script was running") })
		c.Want(0, "n0 ok", "n1 ok")
	})
}

func TestStopEndsTheTrialOfACanary(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		s.Release("v1").Want(0, "n0 ok", "n1 ok")
		c, stop := s.Release("v2"), s.Release("")
		c.HealthyFor, c.Canaries = time.Hour, []string{"n1"}
		stop.StopScripts, stop.Canaries = true, c.Canaries
		time.AfterFunc(10*time.Second, func() { stop.Want(0, "n1 ok: stopped 1 script") })
		c.Want(2, "n1 failed: stopped by alice while waiting for its check; reverted to v1")
	})
}

func TestStopThatMissesAServerFails(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		s.Crash(1)
		s.Pass(time.Minute)
		c := s.Release("")
		c.StopScripts = true
		c.Want(2, "n0 ok: no script was running", "n1 unreachable: member is failed")
	})
}

func TestTimeoutEndsNoScriptButStopDoes(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		s.Release("v1").Want(0, "n0 ok", "n1 ok")
		s.Change(func() { s.Hosts[0].Duration = time.Hour })
		c := s.Release("v2")
		c.Timeout, c.HealthyFor = 10*time.Second, time.Hour
		c.Want(2, "n0 unknown: no outcome within -timeout=10s; the install may still be running; "+
			"not undone: did not get its turn within -timeout: another install is in progress", "n1 skipped")

		// An unsigned handler can have this name. It must not reach the install.
		s.Change(func() {
			s.Hosts[0].Duration, s.Hosts[0].Handlers["release:http"] = time.Second, runhost.Match{Handlers: 1}
		})
		run := s.Command("release:http", "n0")
		run.StopScripts = true
		run.Want("n0 ok: no script was running")

		c = s.Release("")
		c.StopScripts = true
		c.Want(0, "n0 ok: stopped 1 script", "n1 ok: no script was running")
		s.Pass(5 * time.Second)
		testutil.WantEqual(s.T, "the version", s.Servers[0].Status().Version, "v1")
		testutil.WantEqual(s.T, "the error", s.Servers[0].Status().Error, "v2: stopped by alice")
	})
}

func TestStopReportsWhatItDoesNotEnd(t *testing.T) {
	type summary = releasecmd.Summary
	stopAfter := func(s *runtest.ReleaseSite, c *runtest.ReleaseTrial, delay time.Duration) (got summary) {
		stop := s.Release("")
		stop.StopScripts, c.Drain = true, 5*time.Second
		wait := runtest.After(delay, func() { got = stop.Perform(s.T.Context()) })
		c.Perform(s.T.Context())
		wait()
		return got
	}
	cancelRollback := func(s *runtest.ReleaseSite, delay time.Duration) summary {
		ctx, cancel := context.WithCancel(s.T.Context())
		defer cancel()
		c, stop := s.Release("v1"), s.Release("")
		c.OnResult = func(runcmd.Result) { time.AfterFunc(500*time.Millisecond, cancel) }
		c.Drain, stop.StopScripts = 5*time.Second, true
		c.Perform(ctx)
		s.Pass(delay)
		return stop.Perform(s.T.Context())
	}
	for name, c := range map[string]struct {
		play func(*runtest.ReleaseSite) summary
		want summary
	}{
		"release is undone": {
			func(s *runtest.ReleaseSite) summary { return stopAfter(s, s.Release("v3"), 10*time.Second) },
			summary{Stopped: "v3", HasReacted: true, IsLeased: true},
		},
		"script is ended, and its server reverts": {func(s *runtest.ReleaseSite) summary {
			s.Change(func() { s.Hosts[0].Duration = 20 * time.Second })
			return stopAfter(s, s.Release("v3"), 10*time.Second)
		}, summary{Stopped: "v3", HasReacted: true, IsLeased: true}},
		"server was down before": {func(s *runtest.ReleaseSite) summary {
			s.Change(func() { s.Servers[1].Broken = "v2" })
			s.Pass(time.Minute)
			return stopAfter(s, s.Release("v3"), 10*time.Second)
		}, summary{Stopped: "v3", HasReacted: true, IsLeased: true, Keeping: map[string][]string{"v3": {"n1"}}}},
		"rollback still spreads": {
			func(s *runtest.ReleaseSite) summary { return cancelRollback(s, 0) }, summary{CatchingUp: []string{"n1", "n2"}},
		},
		"rollback has spread": {func(s *runtest.ReleaseSite) summary { return cancelRollback(s, 5*time.Minute) }, summary{}},
		"stop is too late": {
			func(s *runtest.ReleaseSite) summary { return stopAfter(s, s.Release("v1"), 10*time.Second) },
			summary{ExitStatus: 2, Installed: []string{"n0"}, CatchingUp: []string{"n1", "n2"}},
		},
	} {
		inRollbackSite(t, func(s *runtest.ReleaseSite) {
			got := c.play(s)
			got.Servers, got.Problem = 0, ""
			testutil.WantEqual(s.T, name, got, c.want)
		})
	}
}
