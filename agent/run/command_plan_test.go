package run

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/agent/internal/release"
	"serf/sim/testutil"
)

// These tests follow the flags of a release through its driver to the rules of the servers.

// runWith runs the release with another value of MinUp.
func (c *releaseTrial) runWith(minUp int) ReleaseSummary {
	r := c.request()
	r.MinUp = minUp
	summary, err := r.Run(c.w.t.Context())
	testutil.Require(c.w.t, err)
	return summary
}

func TestBatchAndMinUpLimitTheConcurrentInstalls(t *testing.T) {
	for _, tt := range []struct{ batch, minUp, concurrent int }{{3, 2, 1}, {2, 0, 2}, {3, 0, 3}} {
		inReleaseSite(t, 3, func(s *releaseSite) {
			c := s.release("v1")
			c.Batch = tt.batch
			wantValue(s.t, "the exit status", c.runWith(tt.minUp).ExitStatus, 0)
			wantValue(s.t, fmt.Sprintf("concurrent scripts with %+v", tt), s.runningMax, tt.concurrent)
		})
	}
}

func TestMinUpThatTheSiteCannotKeepStartsNothing(t *testing.T) {
	inReleaseSite(t, 2, func(s *releaseSite) {
		wantValue(s.t, "the summary", s.release("v1").runWith(2), ReleaseSummary{
			ExitStatus: 1, TooFew: true, Servers: 2,
			Problem: "too few servers are reachable and outside maintenance (2; -min-up=2 needs 3)",
		})
		s.wantStarts()
	})
}

func TestEachDurationOfAReleaseHasItsOwnEffect(t *testing.T) {
	const script = time.Second
	inReleaseSite(t, 1, func(s *releaseSite) {
		for _, tt := range []struct {
			version string
			took    time.Duration
		}{{"bad", 2*time.Second + script + 8*time.Second}, {"v1", 2*time.Second + script + 4*time.Second}} {
			s.change(func() { s.servers[0].version = "" })
			s.Pass(time.Second)
			c := s.release(tt.version)
			c.Drain, c.HealthyFor, c.WaitHealthy, c.began = 2*time.Second, 4*time.Second, 8*time.Second, time.Now()
			c.runWith(0)
			c.wantFinished("n0", tt.took)
		}
	})
}

func TestStartsAndNoticesTellEachServerThePurpose(t *testing.T) {
	inReleaseSite(t, 2, func(s *releaseSite) {
		for _, tt := range []struct {
			version  string
			canaries []string
			purpose  release.Purpose
		}{
			{"v1", nil, release.WithoutLease}, {"v2", nil, release.ForLease},
			{"v1", nil, release.ForRollback}, {"v3", []string{"n0", "n1"}, release.ForCanary},
		} {
			c, got := s.release(tt.version), map[string]bool{}
			c.canaries = tt.canaries
			c.intercept = func(q *request, pass func(*request) *reply) *reply {
				s.change(func() {
					switch {
					case q.Step == stepStart:
						got[fmt.Sprint(q.Member, " start ", q.Purpose, " ", q.HasWorked)] = true
					case q.Notice != nil:
						got[fmt.Sprint(q.Member, " notice ", q.Notice.Purpose, " ", q.Notice.Version, " ", q.Notice.Signer)] = true
					}
				})
				return pass(q)
			}
			summary := c.run(s.t.Context())
			notice := fmt.Sprint(" notice ", tt.purpose, " ", tt.version, " alice")
			wantValue(s.t, "the requests", slices.Sorted(maps.Keys(got)), []string{
				"n0" + notice, fmt.Sprint("n0 start ", tt.purpose, " false"), "n1" + notice, fmt.Sprint("n1 start ", tt.purpose, " true"),
			})
			wantValue(s.t, "the summary", summary, ReleaseSummary{
				Committed: tt.canaries == nil, Servers: 2, Installed: []string{"n0", "n1"},
				IsLeased: tt.purpose == release.ForLease, IsRollback: tt.purpose == release.ForRollback,
			})
		}
	})
}

// The service of n1 dies when the rollback has worked on n0. A firewall denies n1 a turn.
func TestRollbackThatHasWorkedNeedsNoTurnAfterACrash(t *testing.T) {
	inReleaseSite(t, 2, func(s *releaseSite) {
		s.release("v1").want(0, "n0 ok", "n1 ok")
		s.release("v2").want(0, "n0 ok", "n1 ok")
		c := s.release("v1")
		c.onResult = func(Result) {
			s.servers[1].block()
			s.change(func() { s.servers[1].broken = "v2" })
		}
		c.want(0, "n0 ok", "n1 ok")
		wasRefused := slices.ContainsFunc(c.followed, func(line string) bool { return strings.Contains(line, "no reply from") })
		wantValue(s.t, "whether n1 has lacked a turn", wasRefused, false)
	})
}

func TestStopGoesToEachCanaryAndIgnoresThePlan(t *testing.T) {
	inReleaseSite(t, 3, func(s *releaseSite) {
		c := s.release("v1")
		c.StopScripts, c.canaries = true, []string{"n0", "n2"}
		c.want(0, "n0 ok: no script was running", "n2 ok: no script was running")
	})
}
