package run

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/shared/runlink"
	"serf/cmd/internal/run/runhost"
	"serf/cmd/internal/run/runtest"
	"serf/cmd/internal/run/sshsig/sshsigtest"
	"serf/cmd/internal/run/wire"
)

func TestUnknownOutcomeHasOutputSoFar(t *testing.T) {
	for want, end := range map[string]func(w *runtest.World, c *runtest.Trial, cancel func()){
		"still running after 2s":      func(_ *runtest.World, c *runtest.Trial, _ func()) { c.Timeout = 2 * time.Second },
		"the command was interrupted": func(_ *runtest.World, _ *runtest.Trial, cancel func()) { time.AfterFunc(time.Second, cancel) },
		"no contact for 1m": func(w *runtest.World, _ *runtest.Trial, _ func()) {
			time.AfterFunc(time.Second, func() { w.Isolate(1) })
		},
	} {
		runtest.InWorld(t, 2, func(w *runtest.World) {
			w.Hosts[1].Duration, w.Hosts[1].Written = time.Hour, []byte("step1\n")
			ctx, cancel := context.WithCancel(w.T.Context())
			defer cancel()
			c := w.Command("deploy", "n1")
			end(w, c, cancel)
			_ = c.Run(ctx)
			c.WantResults("n1 unknown: " + want)
			if string(c.Results["n1"].Output) != "step1\n" {
				w.T.Errorf("%s: output %q", want, c.Results["n1"].Output)
			}
			if want == "no contact for 1m" && !slices.Contains(c.Followed, "n1 > no contact: member is failed") {
				w.T.Errorf("followed %q", c.Followed)
			}
		})
	}
}

func TestObserverGetsEachPieceOfOutputOnce(t *testing.T) {
	runtest.InSite(t, 1, func(w *runtest.World) {
		h := w.Hosts[1]
		h.Duration, h.Written = 3*time.Second, []byte("a")
		time.AfterFunc(time.Second, func() { w.Change(func() { h.Written = []byte("ab") }) })
		time.AfterFunc(2*time.Second, func() { w.Change(func() { h.Written, h.Omitted = []byte("f"), 5 }) })
		c := w.Deploy("v1")
		c.Want("n1 ok")
		want := []string{
			"n1 0 a", "n1 0 b", "n1 3 f", "n1 > waiting for check http: has not passed since the script ended",
			"n1 > waiting for its checks to keep passing for 10s",
		}
		if r := c.Results["n1"]; !slices.Equal(c.Followed, want) || string(r.Output) != "f" || r.Omitted != 5 {
			w.T.Errorf("followed %q; result %+v", c.Followed, r)
		}
	})
}

func TestStopEndsRunInEachState(t *testing.T) {
	for after, want := range map[time.Duration]string{
		time.Second:      "skipped: stopped by alice before the script started",
		10 * time.Second: "failed: stopped by alice",
		20 * time.Second: "failed: stopped by alice while waiting for checks; the script had succeeded",
	} {
		runtest.InSite(t, 1, func(w *runtest.World) {
			w.Hosts[1].Duration = 10 * time.Second
			var wg sync.WaitGroup
			wg.Go(func() {
				time.Sleep(after)
				w.Stop("sh", "n1").Want("n1 ok: no script was running")
				w.Stop("deploy").Want("n0 ok: no script was running", "n1 ok: stopped 1 script")
			})
			c := w.Deploy("v1")
			c.Drain = 5 * time.Second
			c.Want("n1 " + want)
			wg.Wait()
			if w.Hosts[1].Service.IsDrained() || w.Hosts[1].Counts()[wire.OK] > 0 {
				w.T.Errorf("drained: %v; counts %v", w.Hosts[1].Service.IsDrained(), w.Hosts[1].Counts())
			}
			w.Command("deploy", "n1").Want("n1 ok")
		})
	}
}

func TestStopNeedsTheSignatureOfAStart(t *testing.T) {
	runtest.InWorld(t, 2, func(w *runtest.World) {
		w.Hosts[1].Duration = time.Hour
		w.Send("n1", w.WithheldStart())
		c := w.Stop("deploy", "n1")
		c.SSHKeys = []sshsigtest.Key{sshsigtest.NewKey()}
		c.Want("n1 denied: key is not allowed")
		w.Stop("deploy", "n1").OnStart(func(q *wire.Request, pass func(*wire.Request) *wire.Reply) *wire.Reply {
			q.Run.Stop = false
			return pass(q)
		}).Want("n1 denied: the command did not authorize a start on this member")
		w.Stop("deploy", "n1").Want("n1 ok: stopped 1 script")
	})
}

func TestStopEndsRunWhoseHandlerWasReplaced(t *testing.T) {
	for _, handlers := range []int{0, 2} {
		runtest.InWorld(t, 2, func(w *runtest.World) {
			h := w.Hosts[1]
			h.Duration = time.Hour
			w.Send("n1", w.WithheldStart())
			w.Change(func() { h.Handlers["deploy"] = runhost.Match{Handlers: handlers, Running: 1} })
			c := w.Stop("deploy", "n1")
			c.SSHKeys = nil
			c.Want("n1 denied: needs a signature")
			w.Stop("deploy", "n1").Want("n1 ok: stopped 1 script")
			w.Stop("typo", "n1").Want("n1 no-handler: no handler for typo")
		})
	}
}

func TestRunsOnSilentMembersLeaveStreamsForOthers(t *testing.T) {
	const silent = 20
	synctest.Test(t, func(t *testing.T) {
		w := runtest.NewWorld(t, formedCluster(t, silent+2))
		var names []string
		for _, h := range w.Hosts[2:] {
			names = append(names, h.Name)
			h.Network.Serve(func(ctx context.Context, _ runlink.Request) []byte { <-ctx.Done(); return nil })
		}
		var wg sync.WaitGroup
		defer wg.Wait()
		for range 6 {
			wg.Go(func() { _ = w.Command("uptime", names...).Run(t.Context()) })
		}
		time.Sleep(time.Second)
		own := w.Command("uptime", "n0")
		own.Timeout = 5 * time.Second
		own.Want("n0 ok")
		own.WantFinished("n0", time.Second)

		time.Sleep(25 * time.Second) // until each address has timed out once
		other := w.Command("uptime", "n1")
		other.Timeout = 5 * time.Second
		other.Want("n1 ok")
		other.WantFinished("n1", time.Second)
		if trouble := w.Agents[0].Stats()["trouble"]; trouble["run_requests_refused"] == "" {
			t.Errorf("counters %v", trouble)
		}
	})
}

func TestOverloadedAgentIsNotBlamedOnTheMember(t *testing.T) {
	runtest.InWorld(t, 2, func(w *runtest.World) {
		c := w.Command("uptime", "n1")
		c.Timeout = 5 * time.Second
		c.Relay = func(ctx context.Context, member string, body []byte) ([]byte, error) {
			if q, _ := wire.Decode[wire.Request](body); q.Step != wire.StepWait {
				return c.Forward(ctx, member, body)
			}
			wire.Pause(ctx, time.Second, nil)
			return wire.Encode(wire.Relayed{Error: runlink.ErrOverloaded.Error(), Cause: wire.FullCause{Overloaded: true}}), ctx.Err()
		}
		c.Want(fmt.Sprint("n1 unknown: ", runlink.ErrOverloaded))
	})
}
