package run

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"serf/agent/internal/runlink"
	"serf/agent/internal/sshsig/sshsigtest"
	"serf/sim/testutil"
)

func TestUnknownOutcomeHasOutputSoFar(t *testing.T) {
	for want, end := range map[string]func(w *world, c *trial, cancel func()){
		"still running after 2s":      func(_ *world, c *trial, _ func()) { c.Timeout = 2 * time.Second },
		"the command was interrupted": func(_ *world, _ *trial, cancel func()) { time.AfterFunc(time.Second, cancel) },
		"no contact for 1m":           func(w *world, _ *trial, _ func()) { time.AfterFunc(time.Second, func() { w.Isolate(1) }) },
	} {
		inWorld(t, 2, func(w *world) {
			w.hosts[1].duration, w.hosts[1].output = time.Hour, []byte("step1\n")
			ctx, cancel := context.WithCancel(w.t.Context())
			defer cancel()
			c := w.command("deploy", "n1")
			end(w, c, cancel)
			_ = c.Run(ctx)
			c.wantResults("n1 unknown: " + want)
			if string(c.results["n1"].Output) != "step1\n" {
				w.t.Errorf("%s: output %q", want, c.results["n1"].Output)
			}
			if want == "no contact for 1m" && !slices.Contains(c.followed, "n1 > no contact: member is failed") {
				w.t.Errorf("followed %q", c.followed)
			}
		})
	}
}

func TestFollowerGetsEachPieceOfOutputOnce(t *testing.T) {
	inSite(t, 1, func(w *world) {
		h := w.hosts[1]
		h.duration, h.output = 3*time.Second, []byte("a")
		time.AfterFunc(time.Second, func() { w.change(func() { h.output = []byte("ab") }) })
		time.AfterFunc(2*time.Second, func() { w.change(func() { h.output, h.omitted = []byte("f"), 5 }) })
		c := w.deploy("v1")
		c.want("n1 ok")
		want := []string{
			"n1 0 a", "n1 0 b", "n1 3 f", "n1 > waiting for check http: has not passed since the script ended",
			"n1 > waiting for its checks to keep passing for 10s",
		}
		if r := c.results["n1"]; !slices.Equal(c.followed, want) || string(r.Output) != "f" || r.Omitted != 5 {
			w.t.Errorf("followed %q; result %+v", c.followed, r)
		}
	})
}

func TestOutputTailIsTheEndOfTheOutput(t *testing.T) {
	all := make([]byte, 4*outputBytesMax)
	for i := range all {
		all[i] = byte(i % 251)
	}
	rapid.Check(t, func(t *rapid.T) {
		var o outputTail
		written, reported := 0, int64(0)
		for range 10 {
			written = min(len(all), written+rapid.IntRange(0, 2*outputBytesMax).Draw(t, "bytes"))
			start := max(0, written-outputBytesMax)
			piece, offset := all[start:written], int64(start)
			if rapid.Bool().Draw(t, "only the new part") {
				piece, offset = outputAfter(o.total, piece, offset)
			}
			missing, added := o.add(piece, offset)
			reported += missing + int64(len(added))
			if reported != int64(written) || o.omitted() != int64(start) || !bytes.Equal(o.end, all[start:written]) {
				t.Fatalf("of %d bytes, %d are reported, %d omitted and %d kept", written, reported, o.omitted(), len(o.end))
			}
		}
	})
}

func (w *world) stop(name string, members ...string) *trial {
	c := w.command(name, members...)
	c.StopScripts, c.Payload = true, nil
	return c
}

func TestStopEndsRunInEachState(t *testing.T) {
	for after, want := range map[time.Duration]string{
		time.Second:      "skipped: stopped by alice before the script started",
		10 * time.Second: "failed: stopped by alice",
		20 * time.Second: "failed: stopped by alice while waiting for checks; the script had succeeded",
	} {
		inSite(t, 1, func(w *world) {
			w.hosts[1].duration = 10 * time.Second
			var wg sync.WaitGroup
			wg.Go(func() {
				time.Sleep(after)
				w.stop("sh", "n1").want("n1 ok: no script was running")
				w.stop("deploy").want("n0 ok: no script was running", "n1 ok: stopped 1 script")
			})
			c := w.deploy("v1")
			c.Drain = 5 * time.Second
			c.want("n1 " + want)
			wg.Wait()
			if w.hosts[1].service.isDrained() || w.hosts[1].Counts()[OK] > 0 {
				w.t.Errorf("drained: %v; counts %v", w.hosts[1].service.isDrained(), w.hosts[1].Counts())
			}
			w.command("deploy", "n1").want("n1 ok")
		})
	}
}

func TestStopNeedsTheSignatureOfAStart(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		w.hosts[1].duration = time.Hour
		w.send("n1", w.withheldStart())
		c := w.stop("deploy", "n1")
		c.keys = []sshsigtest.Key{sshsigtest.NewKey()}
		c.want("n1 denied: key is not allowed")
		w.stop("deploy", "n1").onStart(func(q *request, pass func(*request) *reply) *reply {
			q.Run.Stop = false
			return pass(q)
		}).want("n1 denied: the command has not released this member")
		w.stop("deploy", "n1").want("n1 ok: stopped 1 script")
	})
}

func TestStopEndsRunWhoseHandlerWasReplaced(t *testing.T) {
	for _, handlers := range []int{0, 2} {
		inWorld(t, 2, func(w *world) {
			h := w.hosts[1]
			h.duration = time.Hour
			w.send("n1", w.withheldStart())
			w.change(func() { h.handlers["deploy"] = runlink.Match{Handlers: handlers, Running: 1} })
			c := w.stop("deploy", "n1")
			c.keys = nil
			c.want("n1 denied: needs a signature")
			w.stop("deploy", "n1").want("n1 ok: stopped 1 script")
			w.stop("typo", "n1").want("n1 no-handler: no handler for typo")
		})
	}
}

func TestRunsOnSilentMembersLeaveStreamsForOthers(t *testing.T) {
	const silent = 20
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, formedCluster(t, silent+2))
		var names []string
		for _, h := range w.hosts[2:] {
			names = append(names, h.name)
			h.network.Serve(func(ctx context.Context, _ runlink.Request) []byte { <-ctx.Done(); return nil })
		}
		var wg sync.WaitGroup
		defer wg.Wait()
		for range 6 {
			wg.Go(func() { _ = w.command("uptime", names...).Run(t.Context()) })
		}
		time.Sleep(time.Second)
		own := w.command("uptime", "n0")
		own.Timeout = 5 * time.Second
		own.want("n0 ok")
		own.wantFinished("n0", time.Second)

		time.Sleep(25 * time.Second) // until each address has timed out once
		other := w.command("uptime", "n1")
		other.Timeout = 5 * time.Second
		other.want("n1 ok")
		other.wantFinished("n1", time.Second)
		if trouble := w.Agents[0].Stats()["trouble"]; trouble["run_requests_refused"] == "" {
			t.Errorf("counters %v", trouble)
		}
	})
}

func TestOverloadedAgentIsNotBlamedOnTheMember(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		c := w.command("uptime", "n1")
		c.Timeout = 5 * time.Second
		c.Relay = func(ctx context.Context, member string, body []byte) ([]byte, error) {
			if q, _ := decode[request](body); q.Step != stepWait {
				return c.relay(ctx, member, body)
			}
			pause(ctx, time.Second, nil)
			return encode(relayed{Error: runlink.ErrOverloaded.Error()}), ctx.Err()
		}
		c.want(fmt.Sprint("n1 unknown: ", runlink.ErrOverloaded))
	})
}

func TestOutputAtAnImpossibleOffsetIsIgnored(t *testing.T) {
	var o outputTail
	o.add([]byte("abc"), 0)
	for offset, piece := range map[int64]string{-1: "12345", math.MaxInt64: "1", 0: "ab"} {
		if missing, added := o.add([]byte(piece), offset); missing != 0 || added != nil {
			t.Errorf("at %d: got %q after %d missing bytes", offset, added, missing)
		}
	}
	testutil.Want(t, "output", fmt.Sprint(string(o.end), o.omitted()), "abc0")
}
