package run

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/agent/internal/runlink"
	"serf/sim/testutil"
)

const doubling = "[10ms 20ms 40ms 80ms 160ms 320ms 500ms 500ms]"

func TestOutcomeFollowsFromTheReplies(t *testing.T) {
	const (
		warning = "; not cancelled, so expect the script to start after the drain"
		second  = time.Second
	)
	restarted, denied := says(*refusal(Unreachable, detailRestarted)), says(*refusal(Denied, "no"))
	older := says(reply{State: statePrepared})
	drain := func(c *stub) { c.Drain = second }
	healthyFor := func(c *stub) { c.HealthyFor = second }
	timeout := func(d time.Duration) func(*stub) { return func(c *stub) { c.Timeout = d } }
	for name, tt := range map[string]struct {
		plan   plan
		change func(*stub)
		took   time.Duration
		want   string
	}{
		"starting agent":      {plan{"prepare": {closed, refused, closed, is(statePrepared)}}, nil, 0, "ok"},
		"no runs":             {plan{"prepare": {closed}}, nil, 0, "unsupported: no reply: HashiCorp Serf or an older version"},
		"closed by a leave":   {plan{"prepare": {fails(relayed{Error: "member has left", Closed: true, Gone: true})}}, nil, 0, "unreachable: member has left"},
		"no agent":            {plan{"prepare": {refused}}, nil, time.Minute, "unreachable: connection refused"},
		"hung agent":          {plan{"prepare": {hangs}}, nil, time.Minute, "unreachable: timeout"},
		"garbage":             {plan{"prepare": {fails(relayed{Reply: []byte("\xc1")})}}, nil, time.Minute, "unreachable: malformed message"},
		"ok before the start": {plan{"prepare": {is(OK)}}, nil, 0, "unsupported: unexpected reply"},
		"listed as left":      {nil, func(c *stub) { c.Members["n1"] = "left" }, 0, "unreachable: member has left"},
		"busy":                {plan{"prepare": {is(Busy)}}, nil, busyTimeout, "busy"},
		"busy until a stop":   {plan{"prepare": {is(Busy)}}, func(c *stub) { time.AfterFunc(1100*time.Millisecond, c.stop) }, 1100 * time.Millisecond, "busy"},
		"silent until a stop": {plan{"prepare": {hangs}}, func(c *stub) { time.AfterFunc(second, c.stop) }, second, "skipped"},
		"denied at its turn":  {plan{"prepare": {is(statePrepared), denied}}, nil, 0, "denied: no"},

		"busy at the start":     {plan{"start": {is(Busy), is(OK)}}, nil, busyInterval, "ok"},
		"restart":               {plan{"start": {restarted}}, nil, 0, "unreachable: the agent restarted"},
		"lost start, restart":   {plan{"start": {refused, restarted}}, nil, 0, "unknown: the agent restarted"},
		"lost start, then busy": {plan{"start": {refused, is(Busy), denied}}, nil, busyInterval, "unknown: no reply to the start, and then: no"},
		"closed start":          {plan{"start": {closed, closed, closed, left, is(OK)}}, nil, 150 * time.Millisecond, "ok"},
		"lost start":            {plan{"start": {refused}}, nil, time.Minute, "unknown: no contact for 1m"},
		"long timeout":          {plan{"start": {refused}}, timeout(time.Hour), time.Minute, "unknown: no contact for 1m"},
		"lost drain":            {plan{"start": {refused}}, drain, time.Minute, "unknown: no contact for 1m" + warning},
		"lost drain, left":      {plan{"start": {left}}, drain, time.Minute, "unknown: no contact for 1m"},

		"skipped without a drain": {plan{"wait": {is(Skipped)}}, nil, 0, "unknown: unexpected reply"},
		"late refusal":            {plan{"wait": {denied}}, drain, 0, "unknown: unexpected reply: no"},
		"left while running":      {plan{"wait": {left, left, is(OK)}}, nil, 0, "ok"},
		"left for good":           {plan{"wait": {left}}, nil, time.Minute, "unknown: no contact for 1m"},
		"left while draining":     {plan{"start": {is(stateDraining)}, "wait": {left}}, drain, 0, "unknown: member has left"},
		"lost while draining":     {plan{"start": {is(stateDraining)}, "wait": {refused}}, drain, time.Minute, "unknown: no contact for 1m" + warning},
		"overloaded":              {plan{"wait": {overloaded.after(7 * second)}}, nil, time.Minute, "unknown: " + runlink.ErrOverloaded.Error()},
		"overloaded earlier":      {plan{"wait": {overloaded, refused}}, nil, time.Minute, "unknown: no contact for 1m"},
		"hung at the end":         {plan{"wait": {overloaded, hangs}}, nil, time.Minute, "unknown: no contact for 1m"},

		"late reply to the start": {
			plan{"start": {says(reply{State: stateRunning, Elapsed: 3 * second})}, "wait": {is(stateRunning)}},
			timeout(5 * second), 2 * second, "unknown: still running after 5s",
		},
		"negative age": {
			plan{"start": {says(reply{State: stateRunning, Elapsed: -time.Hour})}, "wait": {is(stateRunning)}},
			timeout(700 * time.Millisecond), 700 * time.Millisecond, "unknown: still running after 700ms",
		},
		"timeout after the drain": {
			plan{"start": {is(stateDraining)}, "wait": {is(stateRunning).after(4 * second), is(stateRunning)}},
			timeout(3 * second), 7 * second, "unknown: still running after 3s",
		},

		"older":                  {plan{"prepare": {older}}, nil, 0, "ok"},
		"older with healthy-for": {plan{"prepare": {older}}, healthyFor, 0, "ok: an older version: its checks have passed once"},
		"older fails":            {plan{"prepare": {older}, "wait": {is(Failed)}}, healthyFor, 0, "failed"},
	} {
		t.Run(name, func(t *testing.T) {
			withStub(t, 1, tt.plan, func(c *stub) {
				if tt.change != nil {
					tt.change(c)
				}
				c.want(tt.took, "n1 "+tt.want)
			})
		})
	}
}

func TestRepeatedRequestsBackOff(t *testing.T) {
	withStub(t, 1, plan{"prepare": {refused}}, func(c *stub) {
		c.want(time.Minute, "n1 unreachable: connection refused")
		testutil.Want(t, "without a reply", c.gaps(stepPrepare, 8), doubling)
		testutil.Want(t, "progress", len(c.followed), 0)
	})
	for _, follow := range []bool{false, true} {
		writes := says(reply{State: stateRunning, Output: []byte("a")})
		polls := append(slices.Repeat([]answer{is(stateRunning)}, 9), writes, is(stateRunning), is(OK))
		withStub(t, 1, plan{"wait": polls}, func(c *stub) {
			c.Follow = follow
			testutil.Require(t, c.Run(c.ctx))
			after := map[bool]string{false: " 500ms 500ms 500ms]", true: " 500ms 500ms 10ms]"}[follow]
			testutil.Want(t, "polls", c.gaps(stepWait, 11), strings.TrimSuffix(doubling, "]")+after)
		})
	}
}

func TestPollsStillBackOffAfterAStop(t *testing.T) {
	withStub(t, 1, plan{"wait": append(slices.Repeat([]answer{is(stateRunning)}, 9), is(OK))}, func(c *stub) {
		time.AfterFunc(time.Millisecond, c.stop)
		testutil.Require(t, c.Run(c.ctx))
		testutil.Want(t, "polls", c.gaps(stepWait, 8), doubling)
	})
}

func TestManyMembersAreAskedLessOften(t *testing.T) {
	withStub(t, 500, plan{"n1 wait": {refused}}, func(c *stub) {
		for name := range c.Members {
			c.Members[name] = "failed"
		}
		c.Members["n1"] = "alive"
		testutil.Require(t, c.Run(c.ctx))
		testutil.Want(t, "polls", c.gaps(stepWait, 9), "[10ms 20ms 40ms 80ms 160ms 320ms 640ms 1s 1s]")
	})
}

func TestPollIsNotHeldBeyondTheTimeout(t *testing.T) {
	withStub(t, 1, plan{"wait": {is(stateRunning).after(4 * time.Second)}}, func(c *stub) {
		c.Timeout = 7 * time.Second
		c.want(8*time.Second, "n1 unknown: still running after 7s")
		polls := c.sent(stepWait)
		testutil.Want(t, "holds", fmt.Sprint(polls[0].Hold, polls[1].Hold), "5s 3s")
	})
}

func TestCancelIsSentImmediatelyAndThenBacksOff(t *testing.T) {
	const stopped = 2300 * time.Millisecond
	for _, reply := range []answer{is(stateDraining), refused} {
		p := plan{"start": {is(stateDraining)}, "wait": {is(stateDraining)}, "cancel": append(slices.Repeat([]answer{reply}, 7), is(Skipped))}
		withStub(t, 1, p, func(c *stub) {
			c.Drain = time.Minute
			time.AfterFunc(stopped, c.stop)
			testutil.Require(t, c.Run(c.ctx))
			c.wantResults("n1 skipped")
			cancels := c.sent(stepCancel)
			testutil.Want(t, "first cancel", cancels[0].at, stopped)
			if polls := c.sent(stepWait); cancels[7].at < stopped+time.Second || polls[len(polls)-1].at >= stopped {
				t.Errorf("cancels %s apart; the last poll at %v", c.gaps(stepCancel, 7), polls[len(polls)-1].at)
			}
		})
	}
}

func TestCancelGivesASilentMemberMoreAndMoreTime(t *testing.T) {
	withStub(t, 1, plan{"start": {is(stateDraining)}, "wait": {hangs}, "cancel": {refused}}, func(c *stub) {
		c.Drain = time.Minute
		time.AfterFunc(time.Second, c.interrupt)
		c.want(time.Second+lastPollTimeout, "n1 unknown: the command was interrupted; not cancelled, so expect the script to start after the drain")
		var holds []time.Duration
		for _, q := range c.sent(stepCancel)[:7] {
			holds = append(holds, q.Hold)
		}
		testutil.Want(t, "holds", fmt.Sprint(holds), "[200ms 400ms 800ms 1.6s 3.2s 5s 5s]")
		testutil.Want(t, "progress", strings.Join(c.followed, ", "), "n1 > draining, n1 > no contact: connection refused")
	})
}

func TestStopDuringTheLastPrepareSignsNoStart(t *testing.T) {
	withStub(t, 1, nil, func(c *stub) {
		c.plan["prepare"] = append(c.plan["prepare"], func(ctx context.Context) (relayed, error) {
			c.stop()
			return is(statePrepared)(ctx)
		})
		c.want(0, "n1 skipped")
		testutil.Want(t, "starts", len(c.sent(stepStart))+len(c.observed), 0)
	})
}

func TestSlowMembersShareAFewRequests(t *testing.T) {
	for s, limit := range map[step]int{stepPrepare: othersMax, stepStart: startsMax, stepWait: othersMax} {
		withStub(t, 40, plan{string(s): {hangs}}, func(c *stub) {
			time.AfterFunc(time.Second, func() {
				c.mu.Lock()
				defer c.mu.Unlock()
				testutil.Want(t, string(s), len(c.sent(s)), limit)
				c.interrupt()
			})
			testutil.Require(t, c.Run(c.ctx))
			started := 0
			for _, r := range c.results {
				if r.Outcome != Skipped {
					started++
				}
			}
			testutil.Want(t, "members that are not skipped", started, len(c.sent(stepStart)))
		})
	}
}

func TestOlderMemberIsRefusedOnlyForTheService(t *testing.T) {
	const others = "unsupported: an older version: -drain and -wait-healthy would concern its other services too"
	for _, tt := range []struct {
		tags  string
		reply reply
		want  string
	}{
		{"port_http", *refusal(Denied, detailTagsDiffer), "denied: its tags do not match"},
		{"down_http port_db", *refusal(NoHandler, "none"), "no-handler: none"},
		{"port_http port_db", reply{State: Busy}, others},
		{"port_http down_db", reply{State: statePrepared}, others},
		{"no_service", reply{State: statePrepared}, others},
		{"down_http role", reply{State: statePrepared}, "ok"},
	} {
		withStub(t, 1, plan{"prepare": {says(tt.reply)}}, func(c *stub) {
			c.Service, c.Drain = "http", time.Second
			c.lists(time.Hour, tt.tags)
			c.want(0, "n1 "+tt.want)
		})
	}
}

// With it, a member without the result can tell whether it has restarted.
func TestPollHasTheChallengeOfTheStart(t *testing.T) {
	withStub(t, 1, plan{"prepare": {says(reply{State: statePrepared, Challenge: []byte("c")})}}, func(c *stub) {
		c.want(0, "n1 ok")
		testutil.Want(t, "challenge", string(c.sent(stepWait)[0].Challenge), "c")
	})
}

func TestLastPollHasItsFullTimeAfterALongBackoff(t *testing.T) {
	nearlyOver := says(reply{State: stateRunning, Elapsed: time.Minute - time.Millisecond})
	polls := append(slices.Repeat([]answer{is(stateDraining)}, 8), nearlyOver, is(OK).after(lastPollTimeout-time.Millisecond))
	withStub(t, 1, plan{"start": {is(stateDraining)}, "wait": polls}, func(c *stub) {
		c.Drain, c.Timeout = time.Second, time.Minute
		testutil.Require(t, c.Run(c.ctx))
		c.wantResults("n1 ok")
	})
}
