package run

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/shared/runlink"
	"serf/cmd/internal/run/runtest"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

// interrupted runs c with a drain of 5 s. It closes Stop and ends the context after the given
// times, unless these are 0.
func interrupted(c *runtest.Trial, stopAfter, endAfter time.Duration) *runtest.Trial {
	ctx, end := context.WithCancel(c.World.T.Context())
	defer end()
	stop := make(chan struct{})
	if stopAfter > 0 {
		time.AfterFunc(stopAfter, func() { close(stop) })
	}
	if endAfter > 0 {
		time.AfterFunc(endAfter, end)
	}
	c.Drain, c.Stop, c.Began = 5*time.Second, stop, time.Now()
	if err := c.Run(ctx); err != nil {
		c.World.T.Errorf("run: %v", err)
	}
	return c
}

const cancelled = " skipped: cancelled before the script started"

func TestInterruptDuringDrainStartsNoScript(t *testing.T) {
	for _, after := range [][2]time.Duration{{time.Second, 0}, {time.Second, time.Second}, {0, time.Second}} {
		runtest.InSite(t, 3, func(w *runtest.World) {
			c := w.Deploy("v1")
			c.Batch = 2
			interrupted(c, after[0], after[1]).WantResults("n1"+cancelled, "n2"+cancelled, "n3 skipped")
			c.WantFinished("n1", time.Second)
			if w.Hosts[1].Service.IsDrained() {
				w.T.Error("still drained")
			}
			w.Pass(time.Minute)
			w.WantStarts()
			w.Deploy("v2").Want("n1 ok", "n2 ok", "n3 ok")
		})
	}
}

func TestSilentMembersDoNotHoldUpCancels(t *testing.T) {
	testutil.Slow(t)
	const reachable, silent = 8, 100
	for _, cutAfter := range []time.Duration{time.Second, 1999 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			w := runtest.NewWorld(t, formedCluster(t, 1+silent+reachable))
			for _, h := range w.Hosts[1:] {
				// Gossip of their tags takes seconds.
				runtest.Services{runtest.NewService("http")}.Offer(h)
			}
			c := w.Deploy("v1")
			c.Batch, c.WaitHealthy, c.HealthyFor = 0, 0, 0
			c.Relay = func(ctx context.Context, member string, body []byte) ([]byte, error) {
				// An agent completes a request that its client has abandoned.
				answer := make(chan []byte, 1)
				go func() { answer <- w.Relay(t.Context(), member, body) }()
				select {
				case b := <-answer:
					return b, nil
				case <-ctx.Done():
					return nil, ctx.Err()
				}
			}
			time.AfterFunc(cutAfter, func() {
				for _, h := range w.Hosts[1+reachable:] {
					h.Network.Serve(func(ctx context.Context, _ runlink.Request) []byte { <-ctx.Done(); return nil })
				}
			})
			interrupted(c, 2*time.Second, 8*time.Second)
			for _, h := range w.Hosts[1 : 1+reachable] {
				if r := c.Results[h.Name]; r.Outcome != wire.Skipped || c.FinishedAfter[h.Name] > 3*time.Second {
					t.Errorf("cut after %v: %s is %s after %v: %s", cutAfter, h.Name, r.Outcome, c.FinishedAfter[h.Name], r.Detail)
				}
			}
		})
	}
}

func TestCancelReachesDistantMember(t *testing.T) {
	runtest.InSite(t, 1, func(w *runtest.World) {
		h := w.Hosts[1]
		h.Network.Serve(func(ctx context.Context, r runlink.Request) []byte {
			defer wire.Pause(ctx, time.Second, nil)
			return wire.Encode(h.Reply(ctx, r))
		})
		c := w.Deploy("v1")
		interrupted(c, 5*time.Second, 0).WantResults("n1" + cancelled)
	})
}

func TestRelapseCancelsDrain(t *testing.T) {
	runtest.InSite(t, 2, func(w *runtest.World) {
		c := w.Deploy("v1")
		c.Drain = time.Minute
		time.AfterFunc(90*time.Second, func() { w.Hosts[1].Service.Install("v0/0s") })
		c.Want("n1 unhealthy: was ok, but then: check http: status 404", "n2"+cancelled)
		w.WantStarts("n1 deploy v1")
	})
}

func TestCancelThatDoesNotWorkIsReported(t *testing.T) {
	const warning = "; not cancelled, so expect the script to start after the drain"
	for want, onCancel := range map[string]func(q *wire.Request, pass func(*wire.Request) *wire.Reply) *wire.Reply{
		"unknown: the command was interrupted" + warning: func(*wire.Request, func(*wire.Request) *wire.Reply) *wire.Reply { return nil },
		"unknown: the command did not authorize cancelling this run" + warning: func(q *wire.Request, pass func(*wire.Request) *wire.Reply) *wire.Reply {
			q.Proof[0]++
			return pass(q)
		},
		"ok": func(q *wire.Request, pass func(*wire.Request) *wire.Reply) *wire.Reply {
			time.Sleep(4500 * time.Millisecond) // the script is running then
			return pass(q)
		},
	} {
		runtest.InSite(t, 1, func(w *runtest.World) {
			c := w.Deploy("v1")
			c.Relay = func(ctx context.Context, member string, body []byte) ([]byte, error) {
				q, _ := wire.Decode[wire.Request](body)
				if q.Step != wire.StepCancel {
					return c.Forward(ctx, member, body)
				}
				if r := onCancel(&q, func(q *wire.Request) *wire.Reply { return w.Send(member, q) }); r != nil {
					return wire.Encode(wire.Relayed{Reply: wire.Encode(r)}), nil
				}
				return wire.Encode(wire.Relayed{Error: "timeout"}), nil
			}
			interrupted(c, time.Second, 30*time.Second).WantResults("n1 " + want)
			w.Pass(time.Minute)
			w.WantStarts("n1 deploy v1")
		})
	}
}

func TestMemberThatLeavesDuringItsDrainIsNotAwaited(t *testing.T) {
	runtest.InSite(t, 1, func(w *runtest.World) {
		defer runtest.After(time.Second, func() {
			_ = w.Agents[1].Leave(w.T.Context())
			w.Crash(1)
		})()
		c := w.Deploy("v1")
		c.Drain = time.Hour
		c.Want("n1 unknown: member has left")
		if c.FinishedAfter["n1"] >= wire.ContactTimeout {
			w.T.Errorf("the outcome took %v", c.FinishedAfter["n1"])
		}
	})
}
