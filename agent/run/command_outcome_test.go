package run

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/agent/check"
	"serf/agent/internal/release"
	"serf/agent/internal/runlink"
	"serf/agent/journal"
)

// These tests follow the results of the servers through the driver of a release to its caller.

func (c *releaseTrial) wantCauses(causes ...Cause) {
	c.w.t.Helper()
	var got []Cause
	for _, name := range slices.Sorted(maps.Keys(c.results)) {
		got = append(got, c.results[name].Cause)
	}
	wantValue(c.w.t, "the causes", got, causes)
}

func TestUndoOmitsAServerThatTheReleaseHasRepaired(t *testing.T) {
	inReleaseSite(t, 3, func(s *releaseSite) {
		s.release("v1").want(0, "n0 ok", "n1 ok", "n2 ok")
		s.change(func() { s.servers[1].broken, s.servers[2].broken = "v1", "v2" })
		s.Pass(2 * time.Second)
		c := s.release("v2")
		wantValue(s.t, "the summary", c.run(s.t.Context()), ReleaseSummary{
			ExitStatus: 2, Problem: "the install has failed on n2", Servers: 3, Installed: []string{"n1"}, IsLeased: true,
		})
		c.wantResults("n0 failed: undone: reverted to v1", "n1 ok", "n2 unhealthy: check http: status 503; reverted to v1")
		c.wantCauses(Cause{Reverted: true}, Cause{}, Cause{Reverted: true})
		s.wantVersions("v1", "v2", "v1")
	})
}

// The service restarts between two looks of the command.
func TestServiceThatWasDownForAWhileFailsTheRelease(t *testing.T) {
	inReleaseSite(t, 2, func(s *releaseSite) {
		s.release("v1").want(0, "n0 ok", "n1 ok")
		c := s.release("v2")
		c.onResult = func(r Result) {
			for _, broken := range []string{"v2", "bad"} {
				s.change(func() { s.servers[0].broken = broken })
				time.Sleep(1500 * time.Millisecond)
			}
		}
		c.want(2, "n0 unhealthy: was ok, but then: its service was down for a while; undone: reverted to v1", "n1 skipped")
		c.wantCauses(Cause{BrokeLate: true, Reverted: true}, Cause{})
	})
}

func TestSummaryNamesTheServersThatLackACommit(t *testing.T) {
	inReleaseSite(t, 4, func(s *releaseSite) {
		s.change(func() {
			s.servers[1].fixed = []check.Status{{Name: "http", Up: true, Drain: "disk", Maintenance: "disk"}}
		})
		c := s.release("v1")
		c.List = func(ctx context.Context) ([]Member, error) {
			list, err := s.list(ctx)
			return append(list, Member{Name: "n4", Status: "failed", Tags: map[string]string{"port_http": "80"}}), err
		}
		wantValue(s.t, "the summary", c.run(s.t.Context()), ReleaseSummary{
			ExitStatus: 3, Committed: true, Servers: 4, Installed: []string{"n0", "n2", "n3"}, Lacking: []string{"n4"},
		})
		c.wantCauses(Cause{}, Cause{}, Cause{}, Cause{}, Cause{MemberFailed: true})
		wantValue(s.t, "the state of n1", s.servers[1].status().State, "maintenance")
	})
}

func TestReleaseYieldsToALaterOneWithoutAnUndo(t *testing.T) {
	inReleaseSite(t, 2, func(s *releaseSite) {
		c, later := s.release("v1"), s.release("v2")
		later.canaries = []string{"n1"}
		c.onResult = func(r Result) {
			if r.Member == "n0" {
				later.want(0, "n1 ok")
			}
		}
		wantValue(s.t, "the summary", c.run(s.t.Context()), ReleaseSummary{
			ExitStatus: 2, Problem: "a later release has begun", Servers: 2, Installed: []string{"n0"}, Cause: Cause{Superseded: true},
		})
	})
}

func TestResultDescribesTheScriptAndNotItsRevert(t *testing.T) {
	inReleaseSite(t, 2, func(s *releaseSite) {
		s.release("v1").want(0, "n0 ok", "n1 ok")
		h := s.hosts[0]
		s.change(func() {
			h.duration, h.output, h.omitted = 3*time.Second, []byte("x"), 5
			h.onEnd = func(version string) {
				s.change(func() {
					h.duration, h.exit = time.Second, runlink.Exit{}
					if version == "v2" {
						h.exit = runlink.Exit{Status: 7, Failure: "exit status 7"}
					}
				})
			}
		})
		c := s.release("v2")
		c.want(2, "n0 failed: exit status 7; reverted to v1", "n1 skipped")
		r := c.results["n0"]
		wantValue(s.t, "the exit status", r.ExitStatus, new(7))
		wantValue(s.t, "the duration", r.Duration, 3*time.Second)
		wantValue(s.t, "the bytes of both outputs", r.Omitted+int64(len(r.Output)), 12)
		wantValue(s.t, "the signers", []string{r.Signer, c.results["n1"].Signer}, []string{"alice", "alice"})
		wantValue(s.t, "whether both name one run", r.Run != "" && r.Run == c.results["n1"].Run, true)
		for text, want := range map[string]journal.Level{"installs v2": journal.Info, "failed to install v2": journal.Warn} {
			logs := func(l journal.Line) bool { return l.Level == want && strings.Contains(l.Body(), "this server "+text) }
			wantValue(s.t, "whether the log has "+text, slices.ContainsFunc(h.log.Tail(), logs), true)
		}
	})
}

func TestCauseOfAnInstallThatMayGoOnSurvivesItsUndo(t *testing.T) {
	inReleaseSite(t, 1, func(s *releaseSite) {
		s.change(func() { s.hosts[0].duration = time.Hour })
		c := s.release("v1")
		c.Timeout, c.HealthyFor = 3*time.Second, 0
		wantValue(s.t, "the problem", c.runWith(0).Problem, "the outcome on n0 is unknown")
		c.wantCauses(Cause{MayGoOn: true})
	})
}

// A stop has reached only n2, where no install is in progress. Only a notice can find that out.
func TestStopInTheReplyToANoticeCancelsEachDrain(t *testing.T) {
	inReleaseSite(t, 3, func(s *releaseSite) {
		c := s.release("v1")
		c.Batch, c.Drain = 2, release.NoticeInterval+5*time.Second
		time.AfterFunc(time.Second, func() {
			s.hosts[2].releases.Load().find("http").stop(time.Now().UnixMilli(), errors.New("stopped by bob"))
		})
		wantValue(s.t, "the problem", c.run(s.t.Context()).Problem, "the release was stopped by bob")
		c.wantResults("n0 skipped: cancelled before the script started", "n1 skipped: cancelled before the script started", "n2 skipped")
		s.wantStarts()
	})
}

func TestRelapseKeepsTheDetailsOfTheScript(t *testing.T) {
	inReleaseSite(t, 2, func(s *releaseSite) {
		s.change(func() { s.hosts[0].output = []byte("done") })
		c := s.release("v1")
		c.Follow, c.HealthyFor = true, 0
		c.onResult = func(Result) { s.change(func() { s.servers[0].broken = "v1" }) }
		wantValue(s.t, "the problem", c.run(s.t.Context()).Problem, "n0 no longer serves the release")
		r := c.results["n0"]
		wantValue(s.t, "the result", r, Result{
			Run: r.Run, Member: "n0", Outcome: Unhealthy, Detail: r.Detail, Cause: Cause{BrokeLate: true},
			Signer: "alice", ExitStatus: new(0), Duration: time.Second,
		})
		wantValue(s.t, "whether the output was followed", slices.Contains(c.followed, "n0 0 done"), true)
	})
}

func TestCommitUsesTheLatestMemberList(t *testing.T) {
	inReleaseSite(t, 1, func(s *releaseSite) {
		c, status := s.release("v1"), "left"
		c.onResult = func(Result) { status = "failed" }
		c.List = func(ctx context.Context) ([]Member, error) {
			list, err := s.list(ctx)
			return append(list, Member{Name: "n9", Status: status, Tags: map[string]string{"down_http": "80"}}), err
		}
		wantValue(s.t, "the servers that lack it", c.runWith(0).Lacking, []string{"n9"})
	})
}
