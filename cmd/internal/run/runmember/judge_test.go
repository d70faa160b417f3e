package runmember

import (
	"strings"
	"testing"
	"time"

	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/run/runhost"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

func TestFailingCheckNamesMaintenance(t *testing.T) {
	for drain, want := range map[string]bool{"disk": true, "": false, runhost.DrainReason("sh"): false} {
		statuses := []check.Status{{Name: "http", Reason: "status 502", Drain: drain}}
		if want {
			statuses[0].Maintenance = drain
		}
		judged := newTrialPeriod(time.Now(), 0, 0).judge(statuses, time.Now()).Detail
		for _, detail := range []string{judged, currentHealth(statuses, time.Now()).Detail} {
			if strings.Contains(detail, "tag drain_http="+drain) != want {
				t.Errorf("with the drain %q: %s", drain, detail)
			}
		}
	}
}

func TestTrialPeriodBeginsAgainAfterFailure(t *testing.T) {
	ended := time.Now()
	at := func(seconds int) time.Time { return ended.Add(time.Duration(seconds) * time.Second) }
	p := newTrialPeriod(ended, 8*time.Second, 10*time.Second)
	for _, step := range []struct {
		now, passed, failed int
		want                wire.Outcome
	}{
		{1, 1, 0, wire.StateChecking},
		{5, 5, 5, wire.StateChecking}, // an attempt has timed out, and the next has passed
		{6, 5, 5, wire.StateChecking},
		{15, 15, 5, wire.StateChecking},
		{17, 15, 5, wire.StateChecking}, // time alone proves nothing
		{17, 17, 5, wire.OK},
	} {
		status := check.Status{Up: true, PassedAt: at(step.passed), FailedAt: at(step.failed)}
		if got := p.judge([]check.Status{status}, at(step.now)); got.State != step.want {
			t.Errorf("%+v: %s: %s", step, got.State, got.Detail)
		}
	}
}

func TestWorstCheckDescribesTheHealth(t *testing.T) {
	since := time.Now()
	later := since.Add(time.Second)
	flapping, failed := check.Status{Name: "a", Up: true, Reason: "slow"}, check.Status{Name: "b", Up: true, FailedAt: later}
	if got := currentHealth([]check.Status{flapping, failed}, since); got.State != wire.StateChecking || got.Detail != "check a: slow" {
		t.Errorf("got %+v", got)
	}
	for want, statuses := range map[string][]check.Status{
		detailNoChecks: nil, "check a: has not passed since the script ended": {{Name: "a", PassedAt: later}},
	} {
		if got := newTrialPeriod(since, 0, 0).judge(statuses, later); got.State != wire.Unhealthy || got.Detail != want {
			t.Errorf("got %s: %s, want %s", got.State, got.Detail, want)
		}
	}
}

func TestRoutineNeedsRecentStartsWhileChecksPass(t *testing.T) {
	for name, tt := range map[string]struct {
		interval time.Duration
		statuses []check.Status
		want     bool
	}{
		"frequent":        {20 * time.Minute, nil, true},
		"rare":            {21 * time.Minute, nil, false},
		"repeated repair": {time.Minute, []check.Status{{FailedAt: time.Now()}}, false},
	} {
		jobs, now := routines{}, time.Now()
		for range 5 {
			jobs.note("job", tt.statuses, now)
			now = now.Add(tt.interval)
		}
		testutil.Want(t, name, jobs.note("job", tt.statuses, now), tt.want)
	}
}
