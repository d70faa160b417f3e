package releasecmd_test

import (
	"fmt"
	"maps"
	"slices"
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

// These tests follow the flags of a release through its driver to the rules of the servers.

func TestBatchAndMinUpLimitTheConcurrentInstalls(t *testing.T) {
	for _, tt := range []struct{ batch, minUp, concurrent int }{{3, 2, 1}, {2, 0, 2}, {3, 0, 3}} {
		runtest.InReleaseSite(t, 3, func(s *runtest.ReleaseSite) {
			c := s.Release("v1")
			c.Batch = tt.batch
			testutil.WantEqual(s.T, "the exit status", c.RunWith(tt.minUp).ExitStatus, 0)
			testutil.WantEqual(s.T, fmt.Sprintf("concurrent scripts with %+v", tt), s.RunningMax, tt.concurrent)
		})
	}
}

func TestMinUpThatTheSiteCannotKeepStartsNothing(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		testutil.WantEqual(s.T, "the summary", s.Release("v1").RunWith(2), releasecmd.Summary{
			ExitStatus: 1, TooFew: true, Servers: 2,
			Problem: "too few servers are available: found 2, but -min-up=2 needs 3 (reachable and not in maintenance)",
		})
		s.WantStarts()
	})
}

func TestEachDurationOfAReleaseHasItsOwnEffect(t *testing.T) {
	const script = time.Second
	runtest.InReleaseSite(t, 1, func(s *runtest.ReleaseSite) {
		for _, tt := range []struct {
			version string
			took    time.Duration
		}{{"bad", 2*time.Second + script + 8*time.Second}, {"v1", 2*time.Second + script + 4*time.Second}} {
			s.Change(func() { s.Servers[0].Version = "" })
			s.Pass(time.Second)
			c := s.Release(tt.version)
			c.Drain, c.HealthyFor, c.WaitHealthy, c.Began = 2*time.Second, 4*time.Second, 8*time.Second, time.Now()
			c.RunWith(0)
			c.WantFinished("n0", tt.took)
		}
	})
}

func TestStartsAndNoticesTellEachServerThePurpose(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		for _, tt := range []struct {
			version  string
			canaries []string
			purpose  release.Purpose
		}{
			{"v1", nil, release.WithoutLease}, {"v2", nil, release.ForLease},
			{"v1", nil, release.ForRollback}, {"v3", []string{"n0", "n1"}, release.ForCanary},
		} {
			c, got := s.Release(tt.version), map[string]bool{}
			c.Canaries = tt.canaries
			c.Intercept = func(q *wire.Request, pass func(*wire.Request) *wire.Reply) *wire.Reply {
				s.Change(func() {
					switch {
					case q.Step == wire.StepStart:
						got[fmt.Sprint(q.Member, " start ", q.Purpose, " ", q.HasWorked)] = true
					case q.Notice != nil:
						got[fmt.Sprint(q.Member, " notice ", q.Notice.Purpose, " ", q.Notice.Version, " ", q.Notice.Signer)] = true
					}
				})
				return pass(q)
			}
			summary := c.Perform(s.T.Context())
			notice := fmt.Sprint(" notice ", tt.purpose, " ", tt.version, " alice")
			testutil.WantEqual(s.T, "the requests", slices.Sorted(maps.Keys(got)), []string{
				"n0" + notice, fmt.Sprint("n0 start ", tt.purpose, " false"), "n1" + notice, fmt.Sprint("n1 start ", tt.purpose, " true"),
			})
			testutil.WantEqual(s.T, "the summary", summary, releasecmd.Summary{
				Committed: tt.canaries == nil, Servers: 2, Installed: []string{"n0", "n1"},
				IsLeased: tt.purpose == release.ForLease, IsRollback: tt.purpose == release.ForRollback,
			})
		}
	})
}

// The service of n1 dies when the rollback has worked on n0. A firewall denies n1 a turn.
func TestRollbackThatHasWorkedNeedsNoTurnAfterACrash(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		s.Release("v1").Want(0, "n0 ok", "n1 ok")
		s.Release("v2").Want(0, "n0 ok", "n1 ok")
		c := s.Release("v1")
		c.OnResult = func(runcmd.Result) {
			s.Servers[1].Block()
			s.Change(func() { s.Servers[1].Broken = "v2" })
		}
		c.Want(0, "n0 ok", "n1 ok")
		wasRefused := slices.ContainsFunc(c.Followed, func(line string) bool { return strings.Contains(line, "no reply from") })
		testutil.WantEqual(s.T, "whether n1 has lacked a turn", wasRefused, false)
	})
}

func TestStopGoesToEachCanaryAndIgnoresThePlan(t *testing.T) {
	runtest.InReleaseSite(t, 3, func(s *runtest.ReleaseSite) {
		c := s.Release("v1")
		c.StopScripts, c.Canaries = true, []string{"n0", "n2"}
		c.Want(0, "n0 ok: no script was running", "n2 ok: no script was running")
	})
}
