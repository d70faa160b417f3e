package run

import (
	"strings"
	"testing"
	"time"

	"serf/sim/testutil"
)

var stillDown = says(reply{State: OK, Down: "http is down"})

func TestMemberIsAwaitedOnlyBeforeAnotherDrain(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(c *stub)
		want   string
	}{
		"no drain":     {func(c *stub) { c.Drain = 0 }, "n1 ok, n2 ok"},
		"wait-healthy": {func(c *stub) { c.WaitHealthy = time.Minute }, "n1 ok, n2 ok"},
		"no batches":   {func(c *stub) { c.Batch = 0 }, "n1 ok, n2 ok"},
		"one batch":    {func(c *stub) { c.Batch = 3 }, "n1 ok, n2 ok"},
		"failure":      {func(c *stub) { c.plan["n1 wait"] = []answer{is(Failed)} }, "n1 failed, n2 skipped"},
		"stop": {func(c *stub) {
			c.plan["n1 wait"] = []answer{is(OK).after(2 * time.Millisecond)}
			time.AfterFunc(time.Millisecond, c.stop)
		}, "n1 ok, n2 skipped"},
	} {
		withStub(t, 2, plan{"health": {stillDown}}, func(c *stub) {
			c.Batch, c.Drain = 1, time.Second
			tt.change(c)
			c.want(0, strings.Split(tt.want, ", ")...)
			testutil.Want(t, name+": questions about health", len(c.sent(stepHealth)), 0)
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
		{is(OK), nil, 0, "n1 ok"},
		{is(OK), []string{"down_http", "port_http"}, 10 * second, "n1 ok"},
		{is(OK), []string{"down_http drain_http"}, 0, "n1 ok"},
		{is(OK), []string{"failed"}, time.Minute, notBack + "member is failed"},
		{is(OK), []string{"leaving"}, time.Minute, notBack + "member is leaving"},
		{refused, nil, time.Minute, notBack + "connection refused"},
		{says(*refusal(Unreachable, "another member")), []string{"alive"}, time.Minute, notBack + "another member"},
		{left, nil, time.Minute, notBack + "member has left"},
		{stillDown, []string{"alive"}, time.Minute, notBack + "http is down"},
	} {
		withStub(t, 2, plan{"n1 health": {tt.health}, "n2 health": {stillDown}}, func(c *stub) {
			c.Batch, c.KeepGoing, c.Drain = 1, true, second
			if tt.list != nil {
				c.lists(10*second, tt.list...)
			}
			c.want(tt.took, tt.want, "n2 ok")
		})
	}
}

func TestOnlyServicesThatWereUpAreAwaited(t *testing.T) {
	const excused = "n1 ok: api was already down, and was not awaited"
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
		withStub(t, 2, plan{"health": {is(OK)}, "n1 wait": {is(OK).after(10 * time.Second)}}, func(c *stub) {
			c.Batch, c.Drain = 1, time.Second
			c.lists(10*time.Second, tt.list...)
			c.want(tt.took, tt.want...)
		})
	}
}

func TestLongWaitForAMemberIsShownAndCanBeStopped(t *testing.T) {
	for stopped, want := range map[time.Duration]string{4 * time.Second: "", 6 * time.Second: "n1 > waiting for its services: http is down"} {
		withStub(t, 2, plan{"prepare": {says(reply{State: statePrepared, Version: wireVersion, Challenge: []byte("c")})}, "health": {stillDown}}, func(c *stub) {
			c.Batch, c.Drain = 1, time.Second
			time.AfterFunc(stopped, c.stop)
			c.want(stopped, "n1 unknown: the run ended before it was back: http is down", "n2 skipped")
			testutil.Want(t, "progress", strings.Join(c.followed, ", "), want)
			testutil.Want(t, "questions", c.gaps(stepHealth, 8), doubling)
			testutil.Want(t, "challenge", string(c.sent(stepHealth)[0].Challenge), "c")
		})
	}
}

func TestMembersOfABatchShareTheList(t *testing.T) {
	withStub(t, 9, plan{"prepare": {says(reply{State: statePrepared, Version: drainVersion})}, "wait": {is(OK).after(time.Second)}}, func(c *stub) {
		c.Batch, c.Drain = 8, time.Second
		calls := c.lists(time.Hour, "alive")
		testutil.Require(t, c.Run(c.ctx))
		testutil.Want(t, "calls", calls.Load(), 2) // before and after the scripts
		testutil.Want(t, "questions to older members", len(c.sent(stepHealth)), 0)
	})
}

func TestListFromBeforeTheDrainDoesNotCount(t *testing.T) {
	older := says(reply{State: statePrepared, Version: drainVersion})
	withStub(t, 2, plan{"prepare": {older}, "wait": {is(OK).after(50 * time.Millisecond)}}, func(c *stub) {
		c.Batch, c.Drain = 1, time.Millisecond
		c.lists(10*time.Millisecond, "port_http", "down_http")
		c.want(time.Minute, "n1 unhealthy: not back after 1m: http is down", "n2 skipped")
	})
}

func TestWorkingServiceIsAwaitedAfterAnotherDrain(t *testing.T) {
	inSiteWith(t, 2, 2, func(w *world) {
		release, _ := w.hosts[1].service.drain("")
		w.Pass(5 * time.Second)
		time.AfterFunc(time.Second, release)
		w.drainOnly("v1/0s").want("n1 unhealthy: not back after 1m: check http: status 404", "n2 skipped")
	})
}

func TestLastMemberIsAwaitedAfterAnExcusedService(t *testing.T) {
	inSiteWith(t, 2, 2, func(w *world) {
		w.hosts[1].service.kill(false)
		w.Pass(10 * time.Second)
		w.drainOnly("v1/0s").want("n1 ok: http was already down, and was not awaited",
			"n2 unhealthy: not back after 1m: check http: status 404")
	})
}

func TestNextDrainWaitsForTheLastMember(t *testing.T) {
	for version, problem := range map[int]string{wireVersion: "check http: status 404", drainVersion: "http is down"} {
		inSite(t, 3, func(w *world) {
			w.hosts[1].service.install("v0/0s") // so that it stays down after its drain
			c := w.drainOnly("v1/0s").asVersion(version)
			c.want("n1 unhealthy: not back after 1m: "+problem, "n2 skipped", "n3 skipped")

			defer after(30*time.Second, func() {
				w.wantStarts("n1 deploy v1/0s", "n1 deploy v2/0s")
				w.hosts[1].service.install("v2")
				w.change(func() { w.hosts[2].onEnd = nil })
			})()
			w.drainOnly("v2/0s").asVersion(version).want("n1 ok", "n2 ok", "n3 ok")
		})
	}
}

func TestNextDrainIgnoresTagsThatAreNotServices(t *testing.T) {
	inSite(t, 2, func(w *world) {
		h := w.hosts[1]
		h.onEnd = func(string) {
			_ = h.agent.SetTags(w.t.Context(), map[string]string{"port_http": "80", "down_reason": "none"})
		}
		h.SetDrain(func(string) (func(), error) { return func() {}, nil })
		w.drainOnly("v1").want("n1 ok", "n2 ok")
	})
}
