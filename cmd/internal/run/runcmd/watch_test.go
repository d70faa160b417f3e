package runcmd_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/run/runtest"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

func TestMemberThatWasOKIsJudgedByItsLastAnswer(t *testing.T) {
	const second, then = time.Second, ": was ok, but then: "
	checking := says(*wire.Refusal(wire.StateChecking, "flaps"))
	for _, tt := range []struct {
		health []answer
		took   time.Duration
		want   string
	}{
		{[]answer{checking, checking, is(wire.OK)}, second, "ok"},
		{[]answer{checking}, time.Minute, "unhealthy" + then + "flaps"},
		{[]answer{says(*wire.Refusal(wire.Unhealthy, "down"))}, 0, "unhealthy" + then + "down"},
		{[]answer{says(*wire.Refusal(wire.Unknown, "lost"))}, 0, "unknown" + then + "lost"},
		{[]answer{left}, 0, "unhealthy" + then + "member has left"},
		{[]answer{refused}, time.Minute, "unknown" + then + "no contact for 1m"},
	} {
		withStub(t, 1, plan{"health": tt.health, "wait": {says(wire.Reply{State: wire.OK, Output: []byte("done")})}}, func(c *stub) {
			c.WaitHealthy = time.Minute
			c.lists(time.Hour, "alive")
			c.want(tt.took, "n1 "+tt.want)
			if got := c.Results["n1"]; got.Outcome != wire.OK && got.Output != nil {
				t.Errorf("the output is reported again: %+v", got)
			}
		})
	}
}

// The first member that is ok, here n3, is the exception.
func TestOnlyMembersWithAProblemInTheListAreAskedEarly(t *testing.T) {
	for listed, want := range map[string][]time.Duration{
		"alive": {10 * time.Second}, "down_db": {10 * time.Second}, "down_http": {3 * time.Second, 10 * time.Second},
	} {
		withStub(t, 3, plan{
			"n1 health": {says(wire.Reply{State: wire.OK, Detail: "slow"})}, "n1 wait": {is(wire.OK).after(time.Millisecond)}, "n2 wait": {is(wire.OK).after(10 * time.Second)},
		}, func(c *stub) {
			c.Batch, c.Service, c.WaitHealthy = 3, "http", time.Minute
			c.lists(750*time.Millisecond, "alive", "alive", "alive", "alive", listed, "alive")
			c.want(10*time.Second, "n1 ok: was ok, but then: slow", "n2 ok", "n3 ok")
			var ages []time.Duration
			for _, q := range c.sent(wire.StepHealth) {
				if q.Member == "n1" {
					ages = append(ages, q.Age.Round(time.Second))
				}
			}
			if !slices.Equal(ages, want) {
				t.Errorf("%s: asked after %v, want %v", listed, ages, want)
			}
			testutil.Want(t, "n3 is asked each second", len(c.sent(wire.StepHealth))-len(ages) > 10, true)
		})
	}
}

func TestListIsReadBeforeEachStart(t *testing.T) {
	withStub(t, 2, plan{"wait": {is(wire.OK).after(20 * time.Millisecond)}}, func(c *stub) {
		c.Batch, c.WaitHealthy = 1, time.Minute
		calls := c.lists(10*time.Millisecond, "alive", "failed")
		c.want(0, "n1 unhealthy: was ok, but then: member is failed", "n2 skipped")
		testutil.Want(t, "calls, while a member is ok and for the order", calls.Load(), 2)
	})
}

func TestInterruptIsAnErrorOnlyIfAllSeemOK(t *testing.T) {
	withStub(t, 2, plan{"n2 wait": {hangs}}, func(c *stub) {
		c.WaitHealthy = time.Minute
		c.lists(time.Hour, "alive")
		time.AfterFunc(1500*time.Millisecond, c.interrupt)
		c.want(1500*time.Millisecond, "n1 ok", "n2 unknown: the command was interrupted")
		testutil.Want(t, "progress", len(c.Followed), 0)
	})
}

func TestMembersThatStartTogetherShareASlowList(t *testing.T) {
	for _, interrupt := range []bool{false, true} {
		withStub(t, 12, plan{"wait": {is(wire.OK).after(100 * time.Millisecond)}}, func(c *stub) {
			c.Batch, c.WaitHealthy = 6, time.Minute
			c.lists(time.Hour, "alive")
			list := c.List
			c.List = func(ctx context.Context) ([]wire.Member, error) {
				time.Sleep(time.Second)
				return list(ctx)
			}
			if interrupt {
				time.AfterFunc(1500*time.Millisecond, c.interrupt)
			}
			testutil.Require(t, c.Run(c.ctx))
			if starts := c.sent(wire.StepStart); starts[len(starts)-1].at > 3500*time.Millisecond {
				t.Errorf("the last of %d starts is at %v", len(starts), starts[len(starts)-1].at)
			}
		})
	}
}

func TestOldPassDoesNotHideADeath(t *testing.T) {
	for _, hangs := range []bool{false, true} {
		runtest.InSite(t, 3, func(w *runtest.World) {
			w.SetCheckInterval(50 * time.Second)
			w.Hosts[3].OnEnd = func(string) { time.AfterFunc(5*time.Second, func() { w.Hosts[2].Service.Kill(hangs) }) }
			w.Deploy("v1").Want("n1 ok", "n2 unhealthy: was ok, but then: check http: status 404", "n3 ok")
		})
	}
}

func TestLateDeathStopsARunWithRareChecks(t *testing.T) {
	runtest.InSite(t, 3, func(w *runtest.World) {
		w.SetCheckInterval(time.Minute)
		w.Hosts[2].OnEnd = nil
		w.Deploy("v1/15s").Want("n1 unhealthy: was ok, but then: check http: status 404", "n2 ok", "n3 skipped")
	})
}

func TestSlowCheckHasTimeForAFreshPass(t *testing.T) {
	const attempt = 40 * time.Second
	runtest.InSite(t, 2, func(w *runtest.World) {
		began := time.Now().Add(2 * time.Second) // after the script
		w.Hosts[1].Statuses = func() []check.Status {
			return []check.Status{{Name: "http", Up: true, PassedAt: began.Add(time.Since(began).Truncate(attempt) - attempt)}}
		}
		// The first question comes 5 s after an attempt has begun.
		c := w.Deploy("v1")
		c.WaitHealthy, c.HealthyFor = time.Minute, 0
		c.Intercept = func(q *wire.Request, pass func(*wire.Request) *wire.Reply) *wire.Reply {
			r := pass(q)
			if q.Step == wire.StepWait && r.State == wire.OK {
				time.Sleep(5 * time.Second)
			}
			return r
		}
		c.Want("n1 ok", "n2 ok")
	})
}

func TestInterruptedWaitForADecisionIsUnknown(t *testing.T) {
	const unknown = "n1 unknown: was ok, but then: the run ended before its checks had a result: why"
	for _, tt := range []struct {
		stale bool
		after time.Duration
		want  string
	}{
		{false, time.Second, unknown},
		{true, time.Second, "n1 ok"}, // normal between two attempts
		{true, 5 * time.Second, unknown},
	} {
		withStub(t, 1, plan{"health": {says(wire.Reply{State: wire.StateChecking, Detail: "why", Stale: tt.stale})}}, func(c *stub) {
			c.WaitHealthy = time.Minute
			c.lists(time.Hour, "alive")
			time.AfterFunc(tt.after, c.interrupt)
			testutil.Want(t, "fails", c.Run(c.ctx) != nil, true)
			c.WantResults(tt.want)
		})
	}
}

func TestWaitForADecisionIsLimited(t *testing.T) {
	for stale, took := range map[bool]time.Duration{false: time.Minute, true: 4 * time.Minute} {
		withStub(t, 1, plan{"health": {says(wire.Reply{State: wire.StateChecking, Detail: "why", Stale: stale})}}, func(c *stub) {
			c.WaitHealthy = 2 * time.Minute
			c.lists(time.Hour, "alive")
			c.want(took, "n1 unhealthy: was ok, but then: why")
		})
	}
}

func TestBriefFailureAfterTheOutcomeIsReported(t *testing.T) {
	runtest.InSite(t, 2, func(w *runtest.World) {
		defer runtest.After(16*time.Second, func() {
			w.Hosts[1].Service.Install("v1/0s")
			time.Sleep(runtest.CheckInterval)
			w.Hosts[1].Service.Install("v1")
		})()
		w.Deploy("v1").Want("n1 ok: was ok, but then: check http: an attempt failed, but the service stayed up", "n2 ok")
	})
}

func TestRelapseStopsTheRun(t *testing.T) {
	for want, fault := range map[string]func(w *runtest.World){
		"check http: status 404": func(w *runtest.World) { w.Hosts[1].Service.Install("v0/0s") },
		"member is failed":       func(w *runtest.World) { w.Crash(1) },
		"member has left":        func(w *runtest.World) { _ = w.Agents[1].Leave(w.T.Context()) },
	} {
		for _, keepGoing := range []bool{false, true} {
			runtest.InSite(t, 3, func(w *runtest.World) {
				w.Hosts[2].Duration = 20 * time.Second
				time.AfterFunc(20*time.Second, func() { fault(w) })
				c := w.Deploy("v1")
				c.KeepGoing = keepGoing
				c.Want("n1 unhealthy: was ok, but then: "+want, "n2 ok", map[bool]string{false: "n3 skipped", true: "n3 ok"}[keepGoing])
			})
		}
	}
}

// The member list shows none of these faults. They are on n2, because the first member is asked
// all the time.
func TestMembersAreAskedAtTheEnd(t *testing.T) {
	for want, fault := range map[string]func(w *runtest.World){
		"unhealthy: was ok, but then: check http: status 404": func(w *runtest.World) { w.Hosts[2].Service.Install("v0/0s") },
		"unknown: was ok, but then: the agent restarted":      func(w *runtest.World) { w.Restart(2) },
		"unhealthy: was ok, but then: check http: was down for a while": func(w *runtest.World) {
			w.Hosts[2].Service.Install("v0/0s")
			time.Sleep(3 * runtest.CheckInterval)
			w.Hosts[2].Service.Install("v0")
		},
	} {
		runtest.InSite(t, 3, func(w *runtest.World) {
			list, _ := w.List(w.T.Context())
			c := w.Deploy("v1")
			c.List = func(context.Context) ([]wire.Member, error) { return list, nil }
			w.Hosts[3].Duration = 20 * time.Second
			time.AfterFunc(40*time.Second, func() { fault(w) })
			c.Want("n1 ok", "n2 "+want, "n3 ok")
		})
	}
}

func TestInterruptedLastLookIsAnError(t *testing.T) {
	runtest.InSite(t, 1, func(w *runtest.World) {
		ctx, cancel := context.WithCancel(w.T.Context())
		defer cancel()
		c := w.Deploy("v1")
		c.Intercept = func(q *wire.Request, pass func(*wire.Request) *wire.Reply) *wire.Reply {
			if q.Step == wire.StepHealth {
				cancel()
				return nil
			}
			return pass(q)
		}
		if err := c.Run(ctx); err == nil {
			w.T.Error("no error")
		}
		c.WantResults("n1 ok")
	})
}
