package run

import (
	"context"
	"fmt"
	"testing"
	"time"

	"serf/sim/testutil"
)

func TestMemberThatWasOKIsJudgedByItsLastAnswer(t *testing.T) {
	const second, then = time.Second, ": was ok, but then: "
	checking := says(*refusal(stateChecking, "flaps"))
	for _, tt := range []struct {
		health []answer
		took   time.Duration
		want   string
	}{
		{[]answer{checking, checking, is(OK)}, second, "ok"},
		{[]answer{checking}, time.Minute, "unhealthy" + then + "flaps"},
		{[]answer{says(*refusal(Unhealthy, "down"))}, 0, "unhealthy" + then + "down"},
		{[]answer{says(*refusal(Unknown, "lost"))}, 0, "unknown" + then + "lost"},
		{[]answer{left}, 0, "unhealthy" + then + "member has left"},
		{[]answer{refused}, time.Minute, "unknown" + then + "no contact for 1m"},
	} {
		withStub(t, 1, plan{"health": tt.health, "wait": {says(reply{State: OK, Output: []byte("done")})}}, func(c *stub) {
			c.WaitHealthy = time.Minute
			c.lists(time.Hour, "alive")
			c.want(tt.took, "n1 "+tt.want)
			if got := c.results["n1"]; got.Outcome != OK && got.Output != nil {
				t.Errorf("the output is reported again: %+v", got)
			}
			testutil.Want(t, "version", c.sent(stepHealth)[0].Version, drainVersion)
		})
	}
}

// The first member that is ok, here n3, is the exception.
func TestOnlyMembersWithAProblemInTheListAreAskedEarly(t *testing.T) {
	for listed, want := range map[string]string{"alive": "[10s]", "down_db": "[10s]", "down_http": "[3s 10s]"} {
		withStub(t, 3, plan{
			"n1 health": {says(reply{State: OK, Detail: "slow"})}, "n1 wait": {is(OK).after(time.Millisecond)}, "n2 wait": {is(OK).after(10 * time.Second)},
		}, func(c *stub) {
			c.Batch, c.Service, c.WaitHealthy = 3, "http", time.Minute
			c.lists(750*time.Millisecond, "alive", "alive", "alive", "alive", listed, "alive")
			c.want(10*time.Second, "n1 ok: was ok, but then: slow", "n2 ok", "n3 ok")
			var ages []time.Duration
			for _, q := range c.sent(stepHealth) {
				if q.Member == "n1" {
					ages = append(ages, q.Age.Round(time.Second))
				}
			}
			testutil.Want(t, listed, fmt.Sprint(ages), want)
			testutil.Want(t, "n3 is asked each second", len(c.sent(stepHealth))-len(ages) > 10, true)
		})
	}
}

func TestListIsReadBeforeEachStart(t *testing.T) {
	withStub(t, 2, plan{"wait": {is(OK).after(20 * time.Millisecond)}}, func(c *stub) {
		c.Batch, c.WaitHealthy = 1, time.Minute
		calls := c.lists(10*time.Millisecond, "alive", "failed")
		c.want(0, "n1 unhealthy: was ok, but then: member is failed", "n2 skipped")
		testutil.Want(t, "calls, while a member is ok and for the order", calls.Load(), 2)
	})
}

func TestListMayLagBehindAnOlderMember(t *testing.T) {
	for _, tt := range []struct {
		list []string // for 2 s each
		took time.Duration
		want string
	}{
		{[]string{"down_http", "port_http"}, 2 * time.Second, "n1 ok"},
		{[]string{"down_http"}, gossipDelay, "n1 unhealthy: was ok, but then: http is down"},
	} {
		withStub(t, 1, plan{"prepare": {says(reply{State: statePrepared})}}, func(c *stub) {
			c.WaitHealthy = time.Minute
			c.lists(2*time.Second, tt.list...)
			c.want(tt.took, tt.want)
		})
	}
}

func TestInterruptEndsTheWaitForALaggingList(t *testing.T) {
	withStub(t, 1, plan{"prepare": {says(reply{State: statePrepared})}}, func(c *stub) {
		c.WaitHealthy = time.Minute
		c.lists(time.Hour, "down_http")
		time.AfterFunc(time.Second, c.interrupt)
		testutil.Want(t, "fails", c.Run(c.ctx) != nil, true)
		testutil.Want(t, "duration", time.Since(c.began), time.Second)
	})
}

func TestInterruptIsAnErrorOnlyIfAllSeemOK(t *testing.T) {
	withStub(t, 2, plan{"n2 wait": {hangs}}, func(c *stub) {
		c.WaitHealthy = time.Minute
		c.lists(time.Hour, "alive")
		time.AfterFunc(1500*time.Millisecond, c.interrupt)
		c.want(1500*time.Millisecond, "n1 ok", "n2 unknown: the command was interrupted")
		testutil.Want(t, "progress", len(c.followed), 0)
	})
}

func TestMembersThatStartTogetherShareASlowList(t *testing.T) {
	for _, interrupt := range []bool{false, true} {
		withStub(t, 12, plan{"wait": {is(OK).after(100 * time.Millisecond)}}, func(c *stub) {
			c.Batch, c.WaitHealthy = 6, time.Minute
			c.lists(time.Hour, "alive")
			list := c.List
			c.List = func(ctx context.Context) ([]Member, error) {
				time.Sleep(time.Second)
				return list(ctx)
			}
			if interrupt {
				time.AfterFunc(1500*time.Millisecond, c.interrupt)
			}
			testutil.Require(t, c.Run(c.ctx))
			if starts := c.sent(stepStart); starts[len(starts)-1].at > 3500*time.Millisecond {
				t.Errorf("the last of %d starts is at %v", len(starts), starts[len(starts)-1].at)
			}
		})
	}
}

func TestLagOfTheListCountsFromTheOutcome(t *testing.T) {
	p := plan{
		"n1 prepare": {says(reply{State: statePrepared})},
		"n1 wait":    {is(OK).after(time.Millisecond)}, // n2 has started by then
		"n2 wait":    {is(OK).after(450 * time.Millisecond)},
	}
	withStub(t, 2, p, func(c *stub) {
		c.WaitHealthy = time.Minute
		c.lists(time.Hour, "down_http")
		c.want(gossipDelay, "n1 unhealthy: was ok, but then: http is down", "n2 ok")
	})
}
