package runcmd_test

import (
	"maps"
	"strings"
	"testing"
	"time"

	"serf/cmd/internal/run/runtest"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

var stillDown = says(wire.Reply{State: wire.OK, Down: "http is down"})

func TestMemberIsAwaitedOnlyAfterADrainInBatches(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(c *stub)
		want   string
	}{
		"no drain":     {func(c *stub) { c.Drain = 0 }, "n1 ok, n2 ok"},
		"wait-healthy": {func(c *stub) { c.WaitHealthy = time.Minute }, "n1 ok, n2 ok"},
		"no batches":   {func(c *stub) { c.Batch = 0 }, "n1 ok, n2 ok"},
		"failure":      {func(c *stub) { c.plan["n1 wait"] = []answer{is(wire.Failed)} }, "n1 failed, n2 skipped"},
	} {
		withStub(t, 2, plan{"health": {stillDown}}, func(c *stub) {
			c.Batch, c.Drain = 1, time.Second
			tt.change(c)
			c.want(0, strings.Split(tt.want, ", ")...)
			testutil.Want(t, name+": questions about health", len(c.sent(wire.StepHealth)), 0)
		})
	}
}

func TestMemberIsBackWhenItAndTheListSaySo(t *testing.T) {
	const second, notBack = time.Second, "n1 unhealthy: not back after 1m: "
	for _, tt := range []struct {
		health answer
		list   []string // for 10 s each
		took   time.Duration
		want   string
	}{
		{is(wire.OK), nil, 0, "n1 ok"},
		{is(wire.OK), []string{"down_http", "port_http"}, 10 * second, "n1 ok"},
		{is(wire.OK), []string{"down_http drain_http"}, 0, "n1 ok"},
		{is(wire.OK), []string{"failed"}, time.Minute, notBack + "member is failed"},
		{is(wire.OK), []string{"leaving"}, time.Minute, notBack + "member is leaving"},
		{refused, nil, time.Minute, notBack + "connection refused"},
		{says(*wire.Refusal(wire.Unreachable, "another member")), []string{"alive"}, time.Minute, notBack + "another member"},
		{left, nil, time.Minute, notBack + "member has left"},
		{stillDown, []string{"alive"}, time.Minute, notBack + "http is down"},
	} {
		withStub(t, 1, plan{"n1 health": {tt.health}}, func(c *stub) {
			c.Batch, c.KeepGoing, c.Drain = 1, true, second
			if tt.list != nil {
				c.lists(10*second, tt.list...)
			}
			c.want(tt.took, tt.want)
		})
	}
}

func TestOnlyServicesThatWereUpAreAwaited(t *testing.T) {
	const excused = "n1 ok: api was already down, so the run did not wait for it"
	for _, tt := range []struct {
		list []string // for 10 s each; the script ends in the second
		took time.Duration
		want []string
	}{
		{[]string{"port_http down_api"}, 10 * time.Second, []string{excused, "n2 ok"}},
		{[]string{"port_http down_api", "down_http down_api", "port_http down_api"}, 20 * time.Second, []string{excused, "n2 ok"}},
		{[]string{"port_http down_api", "down_http down_api"}, 70 * time.Second, []string{"n1 unhealthy: not back after 1m: http is down", "n2 skipped"}},
		{[]string{"down_http down_api", "port_http down_api"}, 70 * time.Second, []string{"n1 unhealthy: not back after 1m: api is down", "n2 skipped"}},
	} {
		withStub(t, 2, plan{"health": {is(wire.OK)}, "n1 wait": {is(wire.OK).after(10 * time.Second)}}, func(c *stub) {
			c.Batch, c.Drain = 1, time.Second
			c.lists(10*time.Second, tt.list...)
			c.want(tt.took, tt.want...)
		})
	}
}

func TestLongWaitForAMemberIsShownAndCanBeStopped(t *testing.T) {
	for stopped, want := range map[time.Duration]string{4 * time.Second: "", 6 * time.Second: "n1 > waiting for its services: http is down"} {
		withStub(t, 2, plan{"prepare": {says(wire.Reply{State: wire.StatePrepared, Challenge: []byte("c")})}, "health": {stillDown}}, func(c *stub) {
			c.Batch, c.Drain = 1, time.Second
			time.AfterFunc(stopped, c.stop)
			c.want(stopped, "n1 unknown: the run ended before the member was back in service: http is down", "n2 skipped")
			testutil.Want(t, "progress", strings.Join(c.Followed, ", "), want)
			testutil.Want(t, "questions", c.gaps(wire.StepHealth, 8), doubling)
			testutil.Want(t, "challenge", string(c.sent(wire.StepHealth)[0].Challenge), "c")
		})
	}
}

func TestMembersOfABatchShareTheList(t *testing.T) {
	withStub(t, 9, plan{"wait": {is(wire.OK).after(time.Second)}}, func(c *stub) {
		c.Batch, c.Drain = 8, time.Second
		calls := c.lists(time.Hour, "alive")
		testutil.Require(t, c.Run(c.ctx))
		testutil.Want(t, "calls", calls.Load(), 3) // before the scripts, and after each batch
	})
}

func TestWorkingServiceIsAwaitedAfterAnotherDrain(t *testing.T) {
	runtest.InSiteWith(t, 2, 2, func(w *runtest.World) {
		release, _ := w.Hosts[1].Service.Drain("")
		w.Pass(5 * time.Second)
		time.AfterFunc(time.Second, release)
		w.DrainOnly("v1/0s").Want("n1 unhealthy: not back after 1m: check http: status 404", "n2 skipped")
	})
}

func TestLastMemberIsAwaitedAfterAnExcusedService(t *testing.T) {
	runtest.InSiteWith(t, 2, 2, func(w *runtest.World) {
		w.Hosts[1].Service.Kill(false)
		w.Pass(10 * time.Second)
		w.DrainOnly("v1/0s").Want("n1 ok: http was already down, so the run did not wait for it",
			"n2 unhealthy: not back after 1m: check http: status 404")
	})
}

func TestNextDrainWaitsForTheLastMember(t *testing.T) {
	runtest.InSite(t, 3, func(w *runtest.World) {
		w.Hosts[1].Service.Install("v0/0s") // so that it stays down after its drain
		c := w.DrainOnly("v1/0s")
		c.Want("n1 unhealthy: not back after 1m: check http: status 404", "n2 skipped", "n3 skipped")

		defer runtest.After(30*time.Second, func() {
			w.WantStarts("n1 deploy v1/0s", "n1 deploy v2/0s")
			w.Hosts[1].Service.Install("v2")
			w.Change(func() { w.Hosts[2].OnEnd, w.Hosts[3].OnEnd = nil, nil })
		})()
		w.DrainOnly("v2/0s").Want("n1 ok", "n2 ok", "n3 ok")
	})
}

func TestNextDrainIgnoresTagsThatAreNotServices(t *testing.T) {
	runtest.InSite(t, 2, func(w *runtest.World) {
		h := w.Hosts[1]
		h.OnEnd = func(string) {
			_ = h.Agent.SetTags(w.T.Context(), map[string]string{"port_http": "80", "down_reason": "none"})
		}
		h.SetServices(runtest.DrainFunc(func() (func(), error) { return func() {}, nil }))
		w.DrainOnly("v1").Want("n1 ok", "n2 ok")
	})
}

func TestLastBatchIsAwaited(t *testing.T) {
	runtest.InSite(t, 1, func(w *runtest.World) {
		w.Hosts[1].Service.Install("v0/0s") // so that it stays down after its drain
		w.DrainOnly("v1/0s").Want("n1 unhealthy: not back after 1m: check http: status 404")
	})
}

func TestMemberThatIsDownIsNotOKInAStoppedRun(t *testing.T) {
	slow := plan{"wait": {is(wire.OK).after(time.Second)}, "n2 wait": {is(wire.Failed).after(time.Second / 2)}, "health": {stillDown}}
	withStub(t, 2, maps.Clone(slow), func(c *stub) {
		c.Batch, c.Drain = 2, time.Second
		testutil.Require(t, c.Run(c.ctx))
		testutil.Want(t, "after another member has failed", c.Results["n1"].Outcome, wire.Unhealthy)
	})
	withStub(t, 1, maps.Clone(slow), func(c *stub) {
		c.Batch, c.Drain = 1, time.Second
		time.AfterFunc(time.Second/2, c.stop)
		testutil.Require(t, c.Run(c.ctx))
		testutil.Want(t, "after Ctrl-C", c.Results["n1"].Outcome, wire.Unknown)
	})
}
