package run

import (
	"context"
	"fmt"
	"testing"
	"time"

	"serf/agent/internal/release"
	"serf/sim/testutil"
)

// reportStatuses makes the servers n0, n1 and so on reply to the questions of c with the statuses.
func (c *releaseTrial) reportStatuses(statuses ...release.Status) {
	c.intercept = func(q *request, pass func(*request) *reply) *reply {
		if q.Step != stepStatus {
			return pass(q)
		}
		return &reply{State: OK, Status: &statuses[q.Member[1]-'0']}
	}
}

func stampAt(millis int64) release.Stamp { return release.Stamp{Millis: millis} }

// n0 is behind, n1 has an old notice, n2 has none, and n3 has the notice of an overtaken release.
func TestOverviewCombinesWhatEachServerKnows(t *testing.T) {
	inReleaseSite(t, 4, func(s *releaseSite) {
		for _, tt := range []struct {
			purpose release.Purpose
			age     time.Duration
			want    RunningRelease
		}{
			{release.ForLease, 0, RunningRelease{}},
			{release.ForCanary, 0, RunningRelease{IsCanary: true}},
			{release.ForRollback, 30 * time.Second, RunningRelease{IsRollback: true, IsSilent: true}},
		} {
			notice := func(millis int64, age time.Duration) *release.Notice {
				return &release.Notice{Stamp: stampAt(millis), Version: fmt.Sprint("v", millis), Signer: "bob", Purpose: tt.purpose, Age: age}
			}
			v1, v2 := release.Wanted{Version: "v1", Signer: "al", Millis: 1, Released: 10}, release.Wanted{Version: "v2", Millis: 2}
			c := s.release("")
			c.reportStatuses(
				release.Status{Wanted: stampAt(1), History: []release.Wanted{v1}, Running: notice(5, tt.age), Rollback: "v0"},
				release.Status{Wanted: stampAt(2), History: []release.Wanted{v2}, Running: notice(5, 50*time.Second), Failed: []string{"a"}},
				release.Status{Wanted: stampAt(1), Reserves: []string{"z"}},
				release.Status{Wanted: stampAt(1), Running: notice(4, 0)},
			)
			o, err := c.request().Overview(s.t.Context())
			testutil.Require(s.t, err)
			tt.want.Version, tt.want.Signer, tt.want.Stamp = "v5", "bob", 5
			wantValue(s.t, "the release in progress", o.Running, &tt.want)
			wantValue(s.t, "the history", o.History, []WantedVersion{{"v2", "", 2, time.UnixMilli(0)}, {"v1", "al", 1, time.UnixMilli(10)}})
			wantValue(s.t, "the rollback of an earlier record", o.Rollback, "")
			wantValue(s.t, "the servers that only others know", []ReleaseStatus{o.Servers[0], o.Servers[5]}, []ReleaseStatus{
				{Member: "a", Service: "http", State: "unreachable", Error: "member is failed"}, {Member: "z", Service: "http", State: "left"},
			})
		}
	})
}

func TestListShowsTheGravestErrorOfEachServer(t *testing.T) {
	inReleaseSite(t, 4, func(s *releaseSite) {
		c := s.release("")
		c.reportStatuses(
			release.Status{Health: release.Held, Behind: true, RecordError: "key", StoreError: "disk", LastError: "script", Problem: "check"},
			release.Status{StoreError: "disk", LastError: "script", Problem: "check"},
			release.Status{LastError: "script", Problem: "check"},
			release.Status{Version: "v1", Problem: "check"},
		)
		c.List = func(ctx context.Context) ([]Member, error) {
			list, err := s.list(ctx)
			return append([]Member{{Name: "db", Status: "alive"}}, list...), err
		}
		servers, err := c.request().Servers(s.t.Context())
		testutil.Require(s.t, err)
		wantValue(s.t, "the servers", servers, []ReleaseStatus{
			{Member: "n0", Service: "http", State: "held", Behind: true, Error: "key", RecordError: "key", FileError: "disk"},
			{Member: "n1", Service: "http", Error: "disk", FileError: "disk"},
			{Member: "n2", Service: "http", Error: "script"},
			{Member: "n3", Service: "http", Version: "v1", Error: "check"},
		})
	})
}

// Only n1 has heard of the latest release, whose command has a clock that is ahead.
func TestStopCoversTheLatestReleaseOfAnyServer(t *testing.T) {
	inReleaseSite(t, 3, func(s *releaseSite) {
		ahead := time.Now().Add(time.Hour).UnixMilli()
		stop := s.release("")
		stop.StopScripts = true
		stop.reportStatuses(release.Status{Highest: stampAt(1), HasLeases: true}, release.Status{Highest: stampAt(ahead), HasLeases: true}, release.Status{})
		wantValue(s.t, "the exit status", stop.run(s.t.Context()).ExitStatus, 0)
		wantValue(s.t, "the notes", stop.notes, []string{
			"warning: the older agents on n2 stop only scripts, and no rollout", "No server has reported a release in progress",
		})
		for _, h := range s.hosts {
			status := s.send(h.name, newQuestion("http", release.Question{Server: h.name, PassAgeMax: release.AnyAge})).Status
			wantValue(s.t, "the stop on "+h.name, status.Stopped, stampAt(ahead+1))
		}
	})
}

func TestStopAfterTheCommitIsReportedAsTooLate(t *testing.T) {
	inReleaseSite(t, 1, func(s *releaseSite) {
		stop := s.release("")
		stop.StopScripts = true
		status := release.Status{HasLeases: true, Running: &release.Notice{Stamp: stampAt(5), Version: "v5", Signer: "bob"}}
		stop.intercept = func(q *request, pass func(*request) *reply) *reply {
			if q.Step == stepStatus {
				return &reply{State: OK, Status: &status}
			}
			status = release.Status{Wanted: stampAt(5)}
			return pass(q)
		}
		wantValue(s.t, "the summary", stop.run(s.t.Context()), ReleaseSummary{
			ExitStatus: 2, Servers: 1, Problem: "the stop has come too late: the release of v5 by bob is committed",
		})
	})
}
