package run

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/agent/check"
)

func TestLateBreakingReleaseStopsAtFirstServer(t *testing.T) {
	for _, release := range []string{"v1/5s", "v1/10s"} {
		inSite(t, 3, func(w *world) {
			w.deploy(release).want("n1 unhealthy: check http: status 404, after it had passed", "n2 skipped", "n3 skipped")
		})
	}
}

func TestHealthyForCountsTowardsNoTimeout(t *testing.T) {
	inSite(t, 1, func(w *world) {
		c := w.deploy("v1")
		c.Timeout, c.WaitHealthy, c.HealthyFor, c.Drain = 2*time.Second, 3*time.Second, time.Minute, 5*time.Second
		c.want("n1 ok")
		if took := c.finished["n1"]; took < c.Drain+time.Second+c.HealthyFor {
			w.t.Errorf("ok after %v", took)
		}
	})
}

func TestTrialPeriodBeginsAgainAfterFailure(t *testing.T) {
	ended := time.Now()
	at := func(seconds int) time.Time { return ended.Add(time.Duration(seconds) * time.Second) }
	p := newTrialPeriod(ended, 8*time.Second, 10*time.Second)
	for _, step := range []struct {
		now, passed, failed int
		want                Outcome
	}{
		{1, 1, 0, stateChecking},
		{5, 5, 5, stateChecking}, // an attempt has timed out, and the next has passed immediately
		{6, 5, 5, stateChecking},
		{15, 15, 5, stateChecking},
		{17, 15, 5, stateChecking}, // time alone proves nothing
		{17, 17, 5, OK},
	} {
		status := check.Status{Up: true, PassedAt: at(step.passed), FailedAt: at(step.failed)}
		if got, detail := p.judge([]check.Status{status}, at(step.now)); got != step.want {
			t.Errorf("%+v: %s: %s", step, got, detail)
		}
	}
}

func TestServersThatAreDownGoFirst(t *testing.T) {
	inSite(t, 3, func(w *world) {
		w.hosts[2].service.install("v0/0s")
		w.hosts[3].service.install("v0/0s")
		w.Pass(10 * time.Second)
		w.deploy("v1/0s").want("n1 skipped", "n2 unhealthy: check http: status 404", "n3 skipped")
	})
}

func TestMemberThatIsNoLongerCheckedIsNotOK(t *testing.T) {
	for want, statuses := range map[string][]check.Status{
		"check http: paused":        {{Name: "http", Paused: true, Reason: "paused"}},
		"check http: no result yet": {{Name: "http", Reason: "no result yet"}},
		"its checks were removed":   nil,
	} {
		inSite(t, 2, func(w *world) {
			h, changed := w.hosts[1], time.Now().Add(20*time.Second)
			checked := h.statuses
			h.statuses = func() []check.Status {
				if time.Now().Before(changed) {
					return checked()
				}
				return statuses
			}
			w.deploy("v1").want("n1 unhealthy: was ok, but then: "+want, "n2 ok")
		})
	}
}

func TestOutageCountsWhileTheOutcomeIsOnItsWay(t *testing.T) {
	inSite(t, 1, func(w *world) {
		c := w.deploy("v1")
		c.intercept = func(q *request, pass func(*request) *reply) *reply {
			r := pass(q)
			if q.Step == stepWait && r.State == OK {
				w.hosts[1].service.install("v0/0s")
				time.Sleep(4 * checkInterval)
				w.hosts[1].service.install("v0")
				time.Sleep(3 * checkInterval)
			}
			return r
		}
		c.want("n1 unhealthy: was ok, but then: check http: was down for a while")
	})
}

func TestRunWithChecksSharesItsHandlerWithNoOther(t *testing.T) {
	for _, waits := range [][2]time.Duration{{time.Minute, 0}, {0, time.Minute}} {
		inSite(t, 1, func(w *world) {
			h := w.hosts[1]
			h.duration = time.Minute
			first, second := w.deploy("v1"), w.deploy("v2")
			first.WaitHealthy, second.WaitHealthy = waits[0], waits[1]
			time.AfterFunc(2*time.Second, func() {
				// As with a handler_concurrency above 1.
				w.change(func() { h.handlers["deploy"] = h.handlers["sh"] })
				second.want("n1 busy: running for 12 s, signed by alice")
			})
			first.want("n1 ok")
		})
	}
}

func TestHandlerIsBusyUntilChecksHaveDecided(t *testing.T) {
	inSite(t, 2, func(w *world) {
		done := make(chan struct{})
		time.AfterFunc(2*time.Second, func() {
			defer close(done)
			// As with a handler_concurrency above 1.
			w.change(func() { w.hosts[1].handlers["deploy"] = w.hosts[2].handlers["deploy"] })
			w.deploy("v2").want("n1 busy: running for 12 s, signed by alice, now waiting for checks", "n2 skipped")
		})
		w.deploy("v1/0s").want("n1 unhealthy: check http: status 404", "n2 skipped")
		<-done
	})
}

func TestDrainLastsFromBeforeTheScriptToItsEnd(t *testing.T) {
	inSite(t, 1, func(w *world) {
		h := w.hosts[1]
		h.exit.Failure = "exit status 1"
		time.AfterFunc(4900*time.Millisecond, func() { w.wantStarts() })
		time.AfterFunc(5900*time.Millisecond, func() {
			w.wantStarts("n1 deploy v1")
			if !h.service.isDrained() {
				w.t.Error("not drained during the script")
			}
		})
		c := w.command("deploy")
		c.Drain = 5 * time.Second
		c.want("n0 unsupported: no checks for -drain", "n1 failed: exit status 1")
		if h.service.isDrained() || !slices.Equal(c.followed, []string{"n1 > draining", "n1 > "}) {
			w.t.Errorf("drained: %v; followed %q", h.service.isDrained(), c.followed)
		}
		h.SetDrain(func(string) (func(), error) { return nil, errors.New("busy") })
		c = w.command("deploy", "n1")
		c.Drain = time.Second
		c.want("n1 skipped: cannot drain: busy")
		w.wantStarts("n1 deploy v1")
	})
}

func TestServerInMaintenanceIsNotARelapse(t *testing.T) {
	inSite(t, 2, func(w *world) {
		_, _ = w.hosts[2].service.drain("")
		w.Pass(5 * time.Second)
		w.deploy("v1").want("n1 ok", "n2 ok")
		if w.starts[0] != "n2 deploy v1" {
			w.t.Errorf("started %q", w.starts)
		}
	})
}

// asFirstVersion makes a member behave like one that knows only the first version of requests.
func (c *trial) asFirstVersion(member string) *trial {
	c.intercept = func(q *request, pass func(*request) *reply) *reply {
		if q.Member != member {
			return pass(q)
		}
		if q.Version != 1 {
			return refusal(Unsupported, "the member supports only version 1 of serf run")
		}
		q.HealthyFor, q.Seen = 0, nil
		r := pass(q)
		r.Version = 0
		if r.State.inProgress() {
			r.Detail = ""
		}
		return r
	}
	return c
}

func TestOlderMemberWorksOrIsUnsupported(t *testing.T) {
	const once = "an older version: its checks have passed once"
	inSite(t, 2, func(w *world) {
		for _, ask := range []func(*trial){
			func(c *trial) { c.Drain = time.Second }, func(c *trial) { c.NeedsHealthyFor = true }, func(c *trial) { c.StopScripts = true },
		} {
			c := w.deploy("v1").asFirstVersion("n1")
			ask(c)
			c.want("n1 unsupported: an older version without -drain, -healthy-for and -stop", "n2 skipped")
		}
		w.hosts[1].service.install("v0/0s") // the list still shows that when it is ok
		w.Pass(10 * time.Second)
		w.deploy("v1").asFirstVersion("n1").want("n1 ok: "+once, "n2 ok")

		c := w.deploy("v2/3s").asFirstVersion("n1")
		if err := c.Run(w.t.Context()); err != nil || !strings.HasSuffix(c.results["n1"].Detail, "then: http is down") {
			w.t.Errorf("%v: %+v", err, c.results)
		}
	})
}

func TestWorstCheckDescribesTheHealth(t *testing.T) {
	since := time.Now()
	later := since.Add(time.Second)
	flapping, failed := check.Status{Name: "a", Up: true, Reason: "slow"}, check.Status{Name: "b", Up: true, FailedAt: later}
	if got := currentHealth([]check.Status{flapping, failed}, since); got.State != stateChecking || got.Detail != "check a: slow" {
		t.Errorf("got %+v", got)
	}
	for want, statuses := range map[string][]check.Status{
		detailNoChecks: nil, "check a: has not passed since the script ended": {{Name: "a", PassedAt: later}},
	} {
		if state, detail := newTrialPeriod(since, 0, 0).judge(statuses, later); state != Unhealthy || detail != want {
			t.Errorf("got %s: %s, want %s", state, detail, want)
		}
	}
}

func TestChecksStayFastBetweenRareQuestions(t *testing.T) {
	inSite(t, 1, func(w *world) {
		w.setCheckInterval(time.Hour)
		c := w.deploy("v1")
		var question request
		c.intercept = func(q *request, pass func(*request) *reply) *reply {
			question = *q
			return pass(q)
		}
		c.want("n1 ok")
		w.Pass(30 * time.Second)
		question.PassAgeMax = 12 * time.Second // as with 5,000 members
		asked := time.Now()
		w.send("n1", &question)
		w.Pass(20 * time.Second)
		if last := w.hosts[1].statuses()[0].PassedAt.Sub(asked); last < 10*time.Second || last > 12*time.Second {
			w.t.Errorf("the last attempt began %v after the question, want 10s to 12s", last)
		}
	})
}

func TestPausedCheckIsJudgedAfterTheScript(t *testing.T) {
	inSite(t, 2, func(w *world) {
		h := w.hosts[2]
		h.statuses = func() []check.Status {
			return append(h.offered.statuses(), check.Status{Name: "db", Paused: true, Reason: "paused"})
		}
		// The script might have set the tag.
		w.deploy("v1").want("n1 ok", "n2 unhealthy: check db: paused")
		c := w.deploy("v1")
		c.Service = "http"
		c.want("n1 ok", "n2 ok")
		w.drainOnly("v2").want("n1 ok", "n2 ok")
	})
}

func TestRollbackReplacesAnAbandonedRun(t *testing.T) {
	inSite(t, 1, func(w *world) {
		ctx, cancel := context.WithTimeout(w.t.Context(), 5*time.Second)
		defer cancel()
		c := w.deploy("v1/0s")
		c.WaitHealthy = time.Hour
		_ = c.Run(ctx)
		dry := w.deploy("v0")
		dry.DryRun = true
		dry.want("n1 ready: signed by alice")
		if w.hosts[1].Counts()[Unknown] > 0 {
			w.t.Error("a dry run has ended the wait")
		}
		w.deploy("v0").want("n1 ok")
	})
}
