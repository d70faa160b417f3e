package run

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/check"
	"serf/agent/internal/runlink"
)

// interrupted runs c with a drain of 5 s. It closes Stop and ends the context after the given
// times, unless these are 0.
func (c *trial) interrupted(stopAfter, endAfter time.Duration) *trial {
	ctx, end := context.WithCancel(c.w.t.Context())
	defer end()
	stop := make(chan struct{})
	if stopAfter > 0 {
		time.AfterFunc(stopAfter, func() { close(stop) })
	}
	if endAfter > 0 {
		time.AfterFunc(endAfter, end)
	}
	c.Drain, c.Stop, c.began = 5*time.Second, stop, time.Now()
	if err := c.Run(ctx); err != nil {
		c.w.t.Errorf("run: %v", err)
	}
	return c
}

const cancelled = " skipped: cancelled before the script started"

func TestInterruptDuringDrainStartsNoScript(t *testing.T) {
	for _, after := range [][2]time.Duration{{time.Second, 0}, {time.Second, time.Second}, {0, time.Second}} {
		inSite(t, 3, func(w *world) {
			c := w.deploy("v1")
			c.Batch = 2
			c.interrupted(after[0], after[1]).wantResults("n1"+cancelled, "n2"+cancelled, "n3 skipped")
			c.wantFinished("n1", time.Second)
			if w.hosts[1].service.isDrained() {
				w.t.Error("still drained")
			}
			w.Pass(time.Minute)
			w.wantStarts()
			w.deploy("v2").want("n1 ok", "n2 ok", "n3 ok")
		})
	}
}

func TestSilentMembersDoNotHoldUpCancels(t *testing.T) {
	const reachable, silent = 8, 100
	for _, cutAfter := range []time.Duration{time.Second, 1999 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, formedCluster(t, 1+silent+reachable))
			for _, h := range w.hosts[1:] {
				services{newService("http")}.offer(h) // gossip of their tags takes seconds
			}
			c := w.deploy("v1")
			c.Batch, c.WaitHealthy, c.HealthyFor = 0, 0, 0
			c.Relay = func(ctx context.Context, member string, body []byte) ([]byte, error) {
				// An agent completes a request that its client has abandoned.
				answer := make(chan []byte, 1)
				go func() { answer <- w.relay(t.Context(), member, body) }()
				select {
				case b := <-answer:
					return b, nil
				case <-ctx.Done():
					return nil, ctx.Err()
				}
			}
			time.AfterFunc(cutAfter, func() {
				for _, h := range w.hosts[1+reachable:] {
					h.network.Serve(func(ctx context.Context, _ runlink.Request) []byte { <-ctx.Done(); return nil })
				}
			})
			c.interrupted(2*time.Second, 8*time.Second)
			for _, h := range w.hosts[1 : 1+reachable] {
				if r := c.results[h.name]; r.Outcome != Skipped || c.finished[h.name] > 3*time.Second {
					t.Errorf("cut after %v: %s is %s after %v: %s", cutAfter, h.name, r.Outcome, c.finished[h.name], r.Detail)
				}
			}
		})
	}
}

func TestCancelReachesDistantMember(t *testing.T) {
	inSite(t, 1, func(w *world) {
		h := w.hosts[1]
		h.network.Serve(func(ctx context.Context, r runlink.Request) []byte {
			defer pause(ctx, time.Second, nil)
			return encode(h.reply(ctx, r))
		})
		c := w.deploy("v1")
		c.interrupted(5*time.Second, 0).wantResults("n1" + cancelled)
	})
}

func TestRelapseCancelsDrain(t *testing.T) {
	inSite(t, 2, func(w *world) {
		c := w.deploy("v1")
		c.Drain = time.Minute
		time.AfterFunc(90*time.Second, func() { w.hosts[1].service.install("v0/0s") })
		c.want("n1 unhealthy: was ok, but then: check http: status 404", "n2"+cancelled)
		w.wantStarts("n1 deploy v1")
	})
}

func TestCancelThatDoesNotWorkIsReported(t *testing.T) {
	const warning = "; not cancelled, so expect the script to start after the drain"
	for want, onCancel := range map[string]func(q *request, pass func(*request) *reply) *reply{
		"unknown: the command was interrupted" + warning: func(*request, func(*request) *reply) *reply { return nil },
		"unknown: the command has not cancelled the run" + warning: func(q *request, pass func(*request) *reply) *reply {
			q.Proof[0]++
			return pass(q)
		},
		"ok": func(q *request, pass func(*request) *reply) *reply {
			time.Sleep(4500 * time.Millisecond) // the script is running then
			return pass(q)
		},
	} {
		inSite(t, 1, func(w *world) {
			c := w.deploy("v1")
			c.Relay = func(ctx context.Context, member string, body []byte) ([]byte, error) {
				q, _ := decode[request](body)
				if q.Step != stepCancel {
					return c.relay(ctx, member, body)
				}
				if r := onCancel(&q, func(q *request) *reply { return w.send(member, q) }); r != nil {
					return encode(relayed{Reply: encode(r)}), nil
				}
				return encode(relayed{Error: "timeout"}), nil
			}
			c.interrupted(time.Second, 30*time.Second).wantResults("n1 " + want)
			w.Pass(time.Minute)
			w.wantStarts("n1 deploy v1")
		})
	}
}

func TestFailingCheckNamesMaintenance(t *testing.T) {
	for drain, want := range map[string]bool{"disk": true, "": false, runlink.DrainReason("sh"): false} {
		statuses := []check.Status{{Name: "http", Reason: "status 502", Drain: drain}}
		if want {
			statuses[0].Maintenance = drain
		}
		_, judged := newTrialPeriod(time.Now(), 0, 0).judge(statuses, time.Now())
		for _, detail := range []string{judged, currentHealth(statuses, time.Now()).Detail} {
			if strings.Contains(detail, "tag drain_http="+drain) != want {
				t.Errorf("with the drain %q: %s", drain, detail)
			}
		}
	}
}

func TestMemberThatLeavesDuringItsDrainIsNotAwaited(t *testing.T) {
	inSite(t, 1, func(w *world) {
		defer after(time.Second, func() {
			_ = w.Agents[1].Leave(w.t.Context())
			w.Crash(1)
		})()
		c := w.deploy("v1")
		c.Drain = time.Hour
		c.want("n1 unknown: member has left")
		if c.finished["n1"] >= contactTimeout {
			w.t.Errorf("the outcome took %v", c.finished["n1"])
		}
	})
}
