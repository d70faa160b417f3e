package releasecmd_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/releasecmd"
	"serf/cmd/internal/run/runtest"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

// reportStatuses makes the servers n0, n1 and so on reply to the questions of c with the statuses.
func reportStatuses(c *runtest.ReleaseTrial, statuses ...release.Status) {
	c.Intercept = func(q *wire.Request, pass func(*wire.Request) *wire.Reply) *wire.Reply {
		if q.Step != wire.StepStatus {
			return pass(q)
		}
		return &wire.Reply{State: wire.OK, Status: &statuses[q.Member[1]-'0']}
	}
}

func stampAt(millis int64) release.Stamp { return release.Stamp{Millis: millis} }

// n0 is behind, n1 has an old notice, n2 has none, and n3 has the notice of an overtaken release.
func TestOverviewCombinesWhatEachServerKnows(t *testing.T) {
	runtest.InReleaseSite(t, 4, func(s *runtest.ReleaseSite) {
		for _, tt := range []struct {
			purpose release.Purpose
			age     time.Duration
			want    releasecmd.RunningRelease
		}{
			{release.ForLease, 0, releasecmd.RunningRelease{}},
			{release.ForCanary, 0, releasecmd.RunningRelease{IsCanary: true}},
			{release.ForRollback, 30 * time.Second, releasecmd.RunningRelease{IsRollback: true, IsSilent: true}},
		} {
			notice := func(millis int64, age time.Duration) *release.Notice {
				return &release.Notice{Stamp: stampAt(millis), Version: fmt.Sprint("v", millis), Signer: "bob", Purpose: tt.purpose, Age: age}
			}
			v1, v2 := release.Wanted{Version: "v1", Signer: "al", Millis: 1, Released: 10}, release.Wanted{Version: "v2", Millis: 2}
			c := s.Release("")
			reportStatuses(c,
				release.Status{Wanted: stampAt(1), History: []release.Wanted{v1}, Running: notice(5, tt.age), Rollback: "v0"},
				release.Status{Wanted: stampAt(2), History: []release.Wanted{v2}, Running: notice(5, 50*time.Second), Failed: []string{"a"}},
				release.Status{Wanted: stampAt(1), Reserves: []string{"z"}},
				release.Status{Wanted: stampAt(1), Running: notice(4, 0)},
			)
			o, err := c.Request().Overview(s.T.Context())
			testutil.Require(s.T, err)
			tt.want.Version, tt.want.Signer, tt.want.Stamp = "v5", "bob", 5
			testutil.WantEqual(s.T, "the release in progress", o.Running, &tt.want)
			testutil.WantEqual(s.T, "the history", o.History, []releasecmd.WantedVersion{{"v2", "", 2, time.UnixMilli(0)}, {"v1", "al", 1, time.UnixMilli(10)}})
			testutil.WantEqual(s.T, "the rollback of an earlier record", o.Rollback, "")
			testutil.WantEqual(s.T, "the servers that only others know", []wire.ReleaseStatus{o.Servers[0], o.Servers[5]}, []wire.ReleaseStatus{
				{Member: "a", Service: "http", State: "unreachable", Error: "member is failed"}, {Member: "z", Service: "http", State: "left"},
			})
		}
	})
}

func TestListShowsTheGravestErrorOfEachServer(t *testing.T) {
	runtest.InReleaseSite(t, 4, func(s *runtest.ReleaseSite) {
		c := s.Release("")
		reportStatuses(c,
			release.Status{Health: release.Held, Behind: true, RecordError: "key", StoreError: "disk", LastError: "script", Problem: "check"},
			release.Status{StoreError: "disk", LastError: "script", Problem: "check"},
			release.Status{LastError: "script", Problem: "check"},
			release.Status{Version: "v1", Problem: "check"},
		)
		c.List = func(ctx context.Context) ([]wire.Member, error) {
			list, err := s.List(ctx)
			return append([]wire.Member{{Name: "db", Status: "alive"}}, list...), err
		}
		overview, err := c.Request().Overview(s.T.Context())
		testutil.Require(s.T, err)
		testutil.WantEqual(s.T, "the servers", overview.Servers, []wire.ReleaseStatus{
			{Member: "n0", Service: "http", State: "held", Behind: true, Error: "key", RecordError: "key", FileError: "disk"},
			{Member: "n1", Service: "http", Error: "disk", FileError: "disk"},
			{Member: "n2", Service: "http", Error: "script"},
			{Member: "n3", Service: "http", Version: "v1", Error: "check"},
		})
	})
}

// Only n1 has heard of the latest release, whose command has a clock that is ahead.
func TestStopCoversTheLatestReleaseOfAnyServer(t *testing.T) {
	runtest.InReleaseSite(t, 3, func(s *runtest.ReleaseSite) {
		ahead := time.Now().Add(time.Hour).UnixMilli()
		stop := s.Release("")
		stop.StopScripts = true
		reportStatuses(stop, release.Status{Highest: stampAt(1)}, release.Status{Highest: stampAt(ahead)}, release.Status{})
		testutil.WantEqual(s.T, "the exit status", stop.Perform(s.T.Context()).ExitStatus, 0)
		testutil.WantEqual(s.T, "the notes", stop.Notes, []string{"No server reported a release in progress"})
		for _, h := range s.Hosts {
			status := s.Send(h.Name, wire.NewQuestion("http", release.Question{Server: h.Name, PassAgeMax: release.AnyAge})).Status
			testutil.WantEqual(s.T, "the stop on "+h.Name, status.Stopped, stampAt(ahead+1))
		}
	})
}

func TestStopAfterTheCommitIsReportedAsTooLate(t *testing.T) {
	runtest.InReleaseSite(t, 1, func(s *runtest.ReleaseSite) {
		stop := s.Release("")
		stop.StopScripts = true
		status := release.Status{Running: &release.Notice{Stamp: stampAt(5), Version: "v5", Signer: "bob"}}
		stop.Intercept = func(q *wire.Request, pass func(*wire.Request) *wire.Reply) *wire.Reply {
			if q.Step == wire.StepStatus {
				return &wire.Reply{State: wire.OK, Status: &status}
			}
			status = release.Status{Wanted: stampAt(5)}
			return pass(q)
		}
		testutil.WantEqual(s.T, "the summary", stop.Perform(s.T.Context()), releasecmd.Summary{
			ExitStatus: 2, Servers: 1, Problem: "too late to stop: the release of v5 by bob is committed",
		})
	})
}
