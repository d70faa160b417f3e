package runcmd_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/agent/shared/runlink"
	"serf/cmd/internal/run/caller"
	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/runtest"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

const doubling = "[10ms 20ms 40ms 80ms 160ms 320ms 500ms 500ms]"

func TestOutcomeFollowsFromTheReplies(t *testing.T) {
	const (
		warning = "; not cancelled, so expect the script to start after the drain"
		second  = time.Second
	)
	restarted, denied := says(*wire.Refusal(wire.Unreachable, wire.DetailRestarted)), says(*wire.Refusal(wire.Denied, "no"))
	drain := func(c *stub) { c.Drain = second }
	timeout := func(d time.Duration) func(*stub) { return func(c *stub) { c.Timeout = d } }
	for name, tt := range map[string]struct {
		plan   plan
		change func(*stub)
		took   time.Duration
		want   string
	}{
		"starting agent":      {plan{"prepare": {closed, refused, closed, is(wire.StatePrepared)}}, nil, 0, "ok"},
		"no runs":             {plan{"prepare": {closed}}, nil, 0, "unsupported: no reply: HashiCorp Serf or an embedded member"},
		"closed by a leave":   {plan{"prepare": {fails(wire.Relayed{Error: "member has left", Closed: true, Gone: true})}}, nil, 0, "unreachable: member has left"},
		"no agent":            {plan{"prepare": {refused}}, nil, time.Minute, "unreachable: connection refused"},
		"hung agent":          {plan{"prepare": {hangs}}, nil, time.Minute, "unreachable: timeout"},
		"garbage":             {plan{"prepare": {fails(wire.Relayed{Reply: []byte("\xc1")})}}, nil, time.Minute, "unreachable: malformed message"},
		"ok before the start": {plan{"prepare": {is(wire.OK)}}, nil, 0, "unsupported: unexpected reply"},
		"listed as left":      {nil, func(c *stub) { c.Members["n1"] = "left" }, 0, "unreachable: member has left"},
		"busy":                {plan{"prepare": {is(wire.Busy)}}, nil, runcmd.BusyTimeout, "busy"},
		"busy until a stop":   {plan{"prepare": {is(wire.Busy)}}, func(c *stub) { time.AfterFunc(1100*time.Millisecond, c.stop) }, 1100 * time.Millisecond, "busy"},
		"silent until a stop": {plan{"prepare": {hangs}}, func(c *stub) { time.AfterFunc(second, c.stop) }, second, "skipped"},
		"denied at its turn":  {plan{"prepare": {is(wire.StatePrepared), denied}}, nil, 0, "denied: no"},

		"busy at the start":     {plan{"start": {is(wire.Busy), is(wire.OK)}}, nil, runcmd.BusyInterval, "ok"},
		"restart":               {plan{"start": {restarted}}, nil, 0, "unreachable: the agent restarted"},
		"lost start, restart":   {plan{"start": {refused, restarted}}, nil, 0, "unknown: the agent restarted"},
		"lost start, then busy": {plan{"start": {refused, is(wire.Busy), denied}}, nil, runcmd.BusyInterval, "unknown: no reply to the start request, then: no"},
		"closed start":          {plan{"start": {closed, closed, closed, left, is(wire.OK)}}, nil, 150 * time.Millisecond, "ok"},
		"lost start":            {plan{"start": {refused}}, nil, time.Minute, "unknown: no contact for 1m"},
		"long timeout":          {plan{"start": {refused}}, timeout(time.Hour), time.Minute, "unknown: no contact for 1m"},
		"lost drain":            {plan{"start": {refused}}, drain, time.Minute, "unknown: no contact for 1m" + warning},
		"lost drain, left":      {plan{"start": {left}}, drain, time.Minute, "unknown: no contact for 1m"},

		"skipped without a drain": {plan{"wait": {is(wire.Skipped)}}, nil, 0, "unknown: unexpected reply"},
		"late refusal":            {plan{"wait": {denied}}, drain, 0, "unknown: unexpected reply: no"},
		"left while running":      {plan{"wait": {left, left, is(wire.OK)}}, nil, 0, "ok"},
		"left for good":           {plan{"wait": {left}}, nil, time.Minute, "unknown: no contact for 1m"},
		"left while draining":     {plan{"start": {is(wire.StateDraining)}, "wait": {left}}, drain, 0, "unknown: member has left"},
		"lost while draining":     {plan{"start": {is(wire.StateDraining)}, "wait": {refused}}, drain, time.Minute, "unknown: no contact for 1m" + warning},
		"overloaded":              {plan{"wait": {overloaded.after(7 * second)}}, nil, time.Minute, "unknown: " + runlink.ErrOverloaded.Error()},
		"overloaded earlier":      {plan{"wait": {overloaded, refused}}, nil, time.Minute, "unknown: no contact for 1m"},
		"hung at the end":         {plan{"wait": {overloaded, hangs}}, nil, time.Minute, "unknown: no contact for 1m"},

		"late reply to the start": {
			plan{"start": {says(wire.Reply{State: wire.StateRunning, Elapsed: 3 * second})}, "wait": {is(wire.StateRunning)}},
			timeout(5 * second), 2 * second, "unknown: still running after 5s",
		},
		"negative age": {
			plan{"start": {says(wire.Reply{State: wire.StateRunning, Elapsed: -time.Hour})}, "wait": {is(wire.StateRunning)}},
			timeout(700 * time.Millisecond), 700 * time.Millisecond, "unknown: still running after 700ms",
		},
		"timeout after the drain": {
			plan{"start": {is(wire.StateDraining)}, "wait": {is(wire.StateRunning).after(4 * second), is(wire.StateRunning)}},
			timeout(3 * second), 7 * second, "unknown: still running after 3s",
		},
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
		testutil.Want(t, "without a reply", c.gaps(wire.StepPrepare, 8), doubling)
		testutil.Want(t, "progress", len(c.Followed), 0)
	})
	for _, follow := range []bool{false, true} {
		writes := says(wire.Reply{State: wire.StateRunning, Output: []byte("a")})
		polls := append(slices.Repeat([]answer{is(wire.StateRunning)}, 9), writes, is(wire.StateRunning), is(wire.OK))
		withStub(t, 1, plan{"wait": polls}, func(c *stub) {
			c.Follow = follow
			testutil.Require(t, c.Run(c.ctx))
			after := map[bool]string{false: " 500ms 500ms 500ms]", true: " 500ms 500ms 10ms]"}[follow]
			testutil.Want(t, "polls", c.gaps(wire.StepWait, 11), strings.TrimSuffix(doubling, "]")+after)
		})
	}
}

func TestPollsStillBackOffAfterAStop(t *testing.T) {
	withStub(t, 1, plan{"wait": append(slices.Repeat([]answer{is(wire.StateRunning)}, 9), is(wire.OK))}, func(c *stub) {
		time.AfterFunc(time.Millisecond, c.stop)
		testutil.Require(t, c.Run(c.ctx))
		testutil.Want(t, "polls", c.gaps(wire.StepWait, 8), doubling)
	})
}

func TestManyMembersAreAskedLessOften(t *testing.T) {
	withStub(t, 500, plan{"n1 wait": {refused}}, func(c *stub) {
		for name := range c.Members {
			c.Members[name] = "failed"
		}
		c.Members["n1"] = "alive"
		testutil.Require(t, c.Run(c.ctx))
		testutil.Want(t, "polls", c.gaps(wire.StepWait, 9), "[10ms 20ms 40ms 80ms 160ms 320ms 640ms 1s 1s]")
	})
}

func TestPollIsNotHeldBeyondTheTimeout(t *testing.T) {
	withStub(t, 1, plan{"wait": {is(wire.StateRunning).after(4 * time.Second)}}, func(c *stub) {
		c.Timeout = 7 * time.Second
		c.want(8*time.Second, "n1 unknown: still running after 7s")
		polls := c.sent(wire.StepWait)
		testutil.Want(t, "first hold", polls[0].Hold, 5*time.Second)
		testutil.Want(t, "second hold", polls[1].Hold, 3*time.Second)
	})
}

func TestCancelIsSentImmediatelyAndThenBacksOff(t *testing.T) {
	const stopped = 2300 * time.Millisecond
	for _, reply := range []answer{is(wire.StateDraining), refused} {
		p := plan{"start": {is(wire.StateDraining)}, "wait": {is(wire.StateDraining)}, "cancel": append(slices.Repeat([]answer{reply}, 7), is(wire.Skipped))}
		withStub(t, 1, p, func(c *stub) {
			c.Drain = time.Minute
			time.AfterFunc(stopped, c.stop)
			testutil.Require(t, c.Run(c.ctx))
			c.WantResults("n1 skipped")
			cancels := c.sent(wire.StepCancel)
			testutil.Want(t, "first cancel", cancels[0].at, stopped)
			if polls := c.sent(wire.StepWait); cancels[7].at < stopped+time.Second || polls[len(polls)-1].at >= stopped {
				t.Errorf("cancels %s apart; the last poll at %v", c.gaps(wire.StepCancel, 7), polls[len(polls)-1].at)
			}
		})
	}
}

func TestCancelGivesASilentMemberMoreAndMoreTime(t *testing.T) {
	withStub(t, 1, plan{"start": {is(wire.StateDraining)}, "wait": {hangs}, "cancel": {refused}}, func(c *stub) {
		c.Drain = time.Minute
		time.AfterFunc(time.Second, c.interrupt)
		c.want(time.Second+runcmd.LastPollTimeout, "n1 unknown: the command was interrupted; not cancelled, so expect the script to start after the drain")
		var holds []time.Duration
		for _, q := range c.sent(wire.StepCancel)[:7] {
			holds = append(holds, q.Hold)
		}
		testutil.Want(t, "holds", fmt.Sprint(holds), "[200ms 400ms 800ms 1.6s 3.2s 5s 5s]")
		testutil.Want(t, "progress", strings.Join(c.Followed, ", "), "n1 > draining, n1 > no contact: connection refused")
	})
}

func TestStopDuringTheLastPrepareSignsNoStart(t *testing.T) {
	withStub(t, 1, nil, func(c *stub) {
		c.plan["prepare"] = append(c.plan["prepare"], func(ctx context.Context) (wire.Relayed, error) {
			c.stop()
			return is(wire.StatePrepared)(ctx)
		})
		c.want(0, "n1 skipped")
		testutil.Want(t, "starts", len(c.sent(wire.StepStart))+len(c.Observed), 0)
	})
}

func TestSlowMembersShareAFewRequests(t *testing.T) {
	for s, limit := range map[wire.Step]int{wire.StepPrepare: caller.OthersMax, wire.StepStart: caller.StartsMax, wire.StepWait: caller.OthersMax} {
		withStub(t, 40, plan{string(s): {hangs}}, func(c *stub) {
			time.AfterFunc(time.Second, func() {
				c.mu.Lock()
				defer c.mu.Unlock()
				testutil.Want(t, string(s), len(c.sent(s)), limit)
				c.interrupt()
			})
			testutil.Require(t, c.Run(c.ctx))
			started := 0
			for _, r := range c.Results {
				if r.Outcome != wire.Skipped {
					started++
				}
			}
			testutil.Want(t, "members that are not skipped", started, len(c.sent(wire.StepStart)))
		})
	}
}

// With it, a member without the result can tell whether it has restarted.
func TestPollHasTheChallengeOfTheStart(t *testing.T) {
	withStub(t, 1, plan{"prepare": {says(wire.Reply{State: wire.StatePrepared, Challenge: []byte("c")})}}, func(c *stub) {
		c.want(0, "n1 ok")
		testutil.Want(t, "challenge", string(c.sent(wire.StepWait)[0].Challenge), "c")
	})
}

func TestLastPollHasItsFullTimeAfterALongBackoff(t *testing.T) {
	nearlyOver := says(wire.Reply{State: wire.StateRunning, Elapsed: time.Minute - time.Millisecond})
	polls := append(slices.Repeat([]answer{is(wire.StateDraining)}, 8), nearlyOver, is(wire.OK).after(runcmd.LastPollTimeout-time.Millisecond))
	withStub(t, 1, plan{"start": {is(wire.StateDraining)}, "wait": polls}, func(c *stub) {
		c.Drain, c.Timeout = time.Second, time.Minute
		testutil.Require(t, c.Run(c.ctx))
		c.WantResults("n1 ok")
	})
}

func FuzzReply(f *testing.F) {
	for _, state := range []wire.Outcome{wire.StatePrepared, wire.StateDraining, wire.StateRunning, wire.StateChecking, wire.OK, wire.Busy, wire.Skipped} {
		f.Add(wire.Encode(wire.Reply{State: wire.StatePrepared, NeedsSignature: state == wire.OK}), wire.Encode(wire.Reply{State: state, Elapsed: -1, ExitStatus: new(1)}))
	}
	f.Fuzz(func(t *testing.T, toPrepare, toOthers []byte) {
		runtest.InWorld(t, 1, func(w *runtest.World) {
			c, released := w.Command("deploy"), false
			c.Relay = func(_ context.Context, _ string, body []byte) ([]byte, error) {
				if q, _ := wire.Decode[wire.Request](body); q.Step == wire.StepStart || q.Step == wire.StepWait {
					released = true
					return wire.Encode(wire.Relayed{Reply: toOthers}), nil
				}
				return wire.Encode(wire.Relayed{Reply: toPrepare}), nil
			}
			ctx, cancel := context.WithTimeout(w.T.Context(), 2*wire.ContactTimeout)
			defer cancel()
			err := c.Run(ctx)
			if o := c.Results["n0"].Outcome; err != nil || (!(&wire.Reply{State: o}).IsRefusal() && !(released && o.Started())) {
				w.T.Errorf("outcome %q, %v; released: %v", o, err, released)
			}
		})
	})
}
