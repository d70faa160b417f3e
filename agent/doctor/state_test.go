package doctor

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent"
	"serf/agent/internal/diag"
	"serf/eventbus"
	"serf/swim"
)

// withFacts is the access to an agent that knows the given facts.
type withFacts struct {
	diag.Access
	facts diag.Facts
}

func (w withFacts) Facts() diag.Facts { return w.facts }

// checkState requires that the warnings and failures about files and events match want.
func checkState(t *testing.T, a *agent.Agent, access diag.Access, snapshot, want string) {
	t.Helper()
	found := make(chan Check, hostFindingsMax)
	r := &run{Config: Config{Agent: a}, access: access, caller: t.Context(), checks: found, started: time.Now()}
	if snapshot != "" {
		r.Files = []File{{snapshotKey, snapshot}}
	}
	r.checkFiles()
	r.checkEvents()
	close(found)
	var checks []Check
	for c := range found {
		checks = append(checks, c)
	}
	if got := strings.Join(lines(checks, Warn, Fail), "\n"); !regexp.MustCompile("^" + want + "$").MatchString(got) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestFactsOfTheAgentBecomeFindings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, dir := start(t, 1, new(atomic.Value))[0], t.TempDir()
		ago := func(d time.Duration) time.Time { return time.Now().Add(-d) }
		for _, c := range []struct {
			facts      diag.Facts
			path, want string
		}{
			{diag.Facts{}, "snapshot", ""},
			{diag.Facts{EventsMissedAt: ago(time.Minute)}, "snapshot", "warn events: 1m0s ago, .* => send the events again.*"},
			{diag.Facts{EventsMissedAt: ago(2 * missedEventsAgeMax)}, "snapshot", ""},
			{diag.Facts{Stalled: 8 * time.Second, StalledAt: ago(time.Second)}, "snapshot", "warn delay: this agent did not run for 8s .*CPU.*"},
			{diag.Facts{Stalled: 8 * time.Second, StalledAt: ago(time.Hour)}, "snapshot", ""},
			{diag.Facts{SnapshotErr: syscall.EROFS}, "snapshot", "fail files: the snapshot cannot be written: read-only file system => .*"},
			{diag.Facts{SnapshotErr: os.ErrNotExist}, "gone/snapshot", "fail files: the snapshot cannot be written: .*"},
			{diag.Facts{SnapshotErr: syscall.EIO, SnapshotReplacedAt: ago(0)}, "snapshot", "fail files: .*"},
			{diag.Facts{SnapshotReplacedAt: ago(time.Second)}, "snapshot", "warn files: another process has changed .*"},
			{diag.Facts{SnapshotReplacedAt: ago(2 * recentlyMax)}, "snapshot", ""},
		} {
			checkState(t, a, withFacts{facts: c.facts}, filepath.Join(dir, c.path), c.want)
		}
	})
}

func TestMissedEventsAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		agents := start(t, 2, new(atomic.Value))
		a, access := agents[0], openAccess(agents[0])
		<-time.After(time.Minute)
		checkState(t, a, access, "", "")
		// No member has the events before this one, as after a crash of their sender.
		event := eventbus.AppendUser([]byte{byte(swim.TypeUser)}, &eventbus.UserMessage{LTime: 5, Name: []byte("deploy")})
		if err := openAccess(agents[1]).Send(here, event); err != nil {
			t.Fatal(err)
		}
		<-time.After(time.Minute)
		checkState(t, a, access, "", "warn events: .* ago, this agent found that it has missed user events.*events_missed")
		if got := a.Stats()["trouble"]["events_missed"]; got != "4" {
			t.Errorf("got events_missed %q, want 4", got)
		}
	})
}

func TestSnapshotErrorIsReportedUntilCorrected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		dir := filepath.Join(t.TempDir(), "state")
		path := filepath.Join(dir, "snapshot")
		must(os.Mkdir(dir, 0o755))
		a := start(t, 1, new(atomic.Value), func(c *agent.Config) { c.SnapshotPath = path })[0]
		checkState(t, a, openAccess(a), path, "")
		must(os.RemoveAll(dir))
		must(a.UserEvent(t.Context(), "deploy", nil, false))
		<-time.After(2 * recentlyMax)
		checkState(t, a, openAccess(a), path, "fail files: the snapshot cannot be written: .*"+regexp.QuoteMeta(path)+".*")
		must(os.Mkdir(dir, 0o755))
		<-time.After(2 * recentlyMax)
		checkState(t, a, openAccess(a), path, "")
	})
}
