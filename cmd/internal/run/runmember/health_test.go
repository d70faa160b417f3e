package runmember_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/run/runtest"
	"serf/cmd/internal/run/wire"
)

func TestLateBreakingReleaseStopsAtFirstServer(t *testing.T) {
	for _, release := range []string{"v1/5s", "v1/10s"} {
		runtest.InSite(t, 3, func(w *runtest.World) {
			w.Deploy(release).Want("n1 unhealthy: check http: status 404, after passing earlier", "n2 skipped", "n3 skipped")
		})
	}
}

func TestHealthyForCountsTowardsNoTimeout(t *testing.T) {
	runtest.InSite(t, 1, func(w *runtest.World) {
		c := w.Deploy("v1")
		c.Timeout, c.WaitHealthy, c.HealthyFor, c.Drain = 2*time.Second, 3*time.Second, time.Minute, 5*time.Second
		c.Want("n1 ok")
		if took := c.FinishedAfter["n1"]; took < c.Drain+time.Second+c.HealthyFor {
			w.T.Errorf("ok after %v", took)
		}
	})
}

func TestServersThatAreDownGoFirst(t *testing.T) {
	runtest.InSite(t, 3, func(w *runtest.World) {
		w.Hosts[2].Service.Install("v0/0s")
		w.Hosts[3].Service.Install("v0/0s")
		w.Pass(10 * time.Second)
		w.Deploy("v1/0s").Want("n1 skipped", "n2 unhealthy: check http: status 404", "n3 skipped")
	})
}

func TestMemberThatIsNoLongerCheckedIsNotOK(t *testing.T) {
	for want, statuses := range map[string][]check.Status{
		"check http: paused until later": {{Name: "http", Paused: true, Reason: "paused until later"}},
		"check http: no result yet":      {{Name: "http", Reason: "no result yet"}},
		"its checks were removed":        nil,
	} {
		runtest.InSite(t, 2, func(w *runtest.World) {
			h, changed := w.Hosts[1], time.Now().Add(20*time.Second)
			checked := h.Statuses
			h.Statuses = func() []check.Status {
				if time.Now().Before(changed) {
					return checked()
				}
				return statuses
			}
			w.Deploy("v1").Want("n1 unhealthy: was ok, but then: "+want, "n2 ok")
		})
	}
}

func TestOutageCountsWhileTheOutcomeIsOnItsWay(t *testing.T) {
	runtest.InSite(t, 1, func(w *runtest.World) {
		c := w.Deploy("v1")
		c.Intercept = func(q *wire.Request, pass func(*wire.Request) *wire.Reply) *wire.Reply {
			r := pass(q)
			if q.Step == wire.StepWait && r.State == wire.OK {
				w.Hosts[1].Service.Install("v0/0s")
				time.Sleep(4 * runtest.CheckInterval)
				w.Hosts[1].Service.Install("v0")
				time.Sleep(3 * runtest.CheckInterval)
			}
			return r
		}
		c.Want("n1 unhealthy: was ok, but then: check http: was down for a while")
	})
}

func TestRunWithChecksSharesItsHandlerWithNoOther(t *testing.T) {
	for _, waits := range [][2]time.Duration{{time.Minute, 0}, {0, time.Minute}} {
		runtest.InSite(t, 1, func(w *runtest.World) {
			h := w.Hosts[1]
			h.Duration = time.Minute
			first, second := w.Deploy("v1"), w.Deploy("v2")
			first.WaitHealthy, second.WaitHealthy = waits[0], waits[1]
			time.AfterFunc(2*time.Second, func() {
				// As with a handler_concurrency above 1.
				w.Change(func() { h.Handlers["deploy"] = h.Handlers["sh"] })
				second.Want("n1 busy: running for 12 s, signed by alice")
			})
			first.Want("n1 ok")
		})
	}
}

func TestHandlerIsBusyUntilChecksHaveDecided(t *testing.T) {
	runtest.InSite(t, 2, func(w *runtest.World) {
		done := make(chan struct{})
		time.AfterFunc(2*time.Second, func() {
			defer close(done)
			// As with a handler_concurrency above 1.
			w.Change(func() { w.Hosts[1].Handlers["deploy"] = w.Hosts[2].Handlers["deploy"] })
			w.Deploy("v2").Want("n1 busy: running for 12 s, signed by alice, now waiting for checks", "n2 skipped")
		})
		w.Deploy("v1/0s").Want("n1 unhealthy: check http: status 404", "n2 skipped")
		<-done
	})
}

func TestDrainLastsFromBeforeTheScriptToItsEnd(t *testing.T) {
	runtest.InSite(t, 1, func(w *runtest.World) {
		h := w.Hosts[1]
		h.Exit.Failure = "exit status 1"
		time.AfterFunc(4900*time.Millisecond, func() { w.WantStarts() })
		time.AfterFunc(5900*time.Millisecond, func() {
			w.WantStarts("n1 deploy v1")
			if !h.Service.IsDrained() {
				w.T.Error("not drained during the script")
			}
		})
		c := w.Command("deploy")
		c.Drain = 5 * time.Second
		c.Want("n0 unsupported: no checks for -drain", "n1 failed: exit status 1")
		if h.Service.IsDrained() || !slices.Equal(c.Followed, []string{"n1 > draining", "n1 > "}) {
			w.T.Errorf("drained: %v; followed %q", h.Service.IsDrained(), c.Followed)
		}
		h.SetServices(runtest.DrainFunc(func() (func(), error) { return nil, errors.New("busy") }))
		c = w.Command("deploy", "n1")
		c.Drain = time.Second
		c.Want("n1 skipped: cannot drain: busy")
		w.WantStarts("n1 deploy v1")
	})
}

func TestServerInMaintenanceIsNotARelapse(t *testing.T) {
	runtest.InSite(t, 2, func(w *runtest.World) {
		_, _ = w.Hosts[2].Service.Drain("")
		w.Pass(5 * time.Second)
		w.Deploy("v1").Want("n1 ok", "n2 ok")
		if w.Starts[0] != "n2 deploy v1" {
			w.T.Errorf("started %q", w.Starts)
		}
	})
}

func TestChecksStayFastBetweenRareQuestions(t *testing.T) {
	runtest.InSite(t, 1, func(w *runtest.World) {
		w.SetCheckInterval(time.Hour)
		c := w.Deploy("v1")
		var question wire.Request
		c.Intercept = func(q *wire.Request, pass func(*wire.Request) *wire.Reply) *wire.Reply {
			question = *q
			return pass(q)
		}
		c.Want("n1 ok")
		w.Pass(30 * time.Second)
		question.PassAgeMax = 12 * time.Second // as with 5,000 members
		asked := time.Now()
		w.Send("n1", &question)
		w.Pass(20 * time.Second)
		if last := w.Hosts[1].Statuses()[0].PassedAt.Sub(asked); last < 10*time.Second || last > 12*time.Second {
			w.T.Errorf("the last attempt began %v after the question, want 10s to 12s", last)
		}
	})
}

func TestPausedCheckIsJudgedAfterTheScript(t *testing.T) {
	runtest.InSite(t, 2, func(w *runtest.World) {
		h := w.Hosts[2]
		h.Statuses = func() []check.Status {
			return append(h.Offered.Statuses(), check.Status{Name: "db", Paused: true, Reason: "paused until later"})
		}
		// The script might have set the tag.
		w.Deploy("v1").Want("n1 ok", "n2 unhealthy: check db: paused until later")
		c := w.Deploy("v1")
		c.Service = "http"
		c.Want("n1 ok", "n2 ok")
		w.DrainOnly("v2").Want("n1 ok", "n2 ok")
	})
}

func TestRollbackReplacesAnAbandonedRun(t *testing.T) {
	runtest.InSite(t, 1, func(w *runtest.World) {
		ctx, cancel := context.WithTimeout(w.T.Context(), 5*time.Second)
		defer cancel()
		c := w.Deploy("v1/0s")
		c.WaitHealthy = time.Hour
		_ = c.Run(ctx)
		dry := w.Deploy("v0")
		dry.DryRun = true
		dry.Want("n1 ready: signed by alice")
		if w.Hosts[1].Counts()[wire.Unknown] > 0 {
			w.T.Error("a dry run has ended the wait")
		}
		w.Deploy("v0").Want("n1 ok")
	})
}
