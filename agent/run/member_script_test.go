package run

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/check"
	"serf/agent/internal/runlink"
	"serf/sim/testutil"
)

// recorder notes what runs ask of the services of a member. It implements runlink.Services.
type recorder struct {
	mu    sync.Mutex
	began time.Time
	calls []string
}

func (r *recorder) note(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.calls = append(r.calls, fmt.Sprint(time.Since(r.began).Round(time.Second), " ", text))
}

func (r *recorder) Drain(string, string) (func(), error) {
	r.note("drain")
	return func() { r.note("release") }, nil
}

func (r *recorder) Watch(_ string, interval time.Duration) func() {
	r.note("watch " + interval.String())
	return func() { r.note("end") }
}

func (r *recorder) String() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Join(r.calls, ", ")
}

func TestChecksAreRepeatedWhileARunNeedsTheirResults(t *testing.T) {
	const second, drained = time.Second, "0s drain, 2s watch 2s, 2s release, "
	for _, tt := range []struct {
		drain, wait, back time.Duration
		failure, want     string
	}{
		{0, 0, 0, "", ""},
		{0, time.Minute, 0, "exit status 1", ""},
		{0, 4 * second, time.Hour, "", "1s watch 1s, 5s end"},
		{second, time.Minute, 10 * second, "", drained + "10s end"},
		{second, 0, 10 * second, "", drained + "10s end"},
		{second, 0, time.Hour, "", drained + "1m2s end"},
		{second, 0, time.Hour, "exit status 1", drained + "4s end"},
	} {
		inWorld(t, 1, func(w *world) {
			h, r := w.hosts[0], &recorder{began: time.Now()}
			h.exit.Failure = tt.failure
			h.statuses = func() []check.Status {
				if time.Since(r.began) < tt.back {
					return []check.Status{{Name: "http", Deploy: "deploy"}}
				}
				return passing()
			}
			h.SetServices(r)
			w.session(Command{Name: "deploy", Drain: tt.drain, WaitHealthy: tt.wait}).send(stepStart)
			w.Pass(70 * second)
			testutil.Want(t, fmt.Sprintf("%+v", tt), r.String(), tt.want)
		})
	}
}

func TestUndecidedHealthRepeatsTheChecks(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		h, r, s := w.hosts[0], &recorder{began: time.Now()}, w.session(Command{Name: "deploy"})
		h.SetServices(r)
		h.statuses = passing
		s.want(stepHealth, "ok")
		h.statuses = func() []check.Status { return []check.Status{{Name: "http", Up: true, Reason: "status 503"}} }
		s.want(stepHealth, "checking: check http: status 503")
		w.Pass(time.Minute)
		testutil.Want(t, "calls", r.String(), "0s watch 2s, 5s end")
	})
}

func TestOnlyScriptsThatRanHaveAStatusAndCount(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		h := w.hosts[0]
		h.statuses = passing
		h.SetServices(services{})
		s := w.session(Command{Name: "deploy", Drain: time.Minute})
		testutil.Want(t, "duration", s.want(stepStart, "draining after 1s", hold(time.Second)).Elapsed, 0)
		testutil.Want(t, "status", s.want(stepCancel, cancelled[1:], hold(time.Second)).ExitStatus, nil)
		r := w.session(Command{Name: "deploy", Drain: time.Second, WaitHealthy: time.Minute}).want(stepStart, "ok after 2.1s", hold(time.Hour))
		if r.Signer != "alice" || *r.ExitStatus != 0 || r.Elapsed != time.Second {
			t.Errorf("reply %+v", r)
		}
		testutil.Want(t, "counts", fmt.Sprint(h.Counts()), "map[busy:0 denied:0 failed:0 no-handler:0 ok:1 unhealthy:0]")
		testutil.Want(t, "a line about health", strings.Contains(h.logText(), " is ok"), false)
		w.session(Command{Name: "uptime"}).send(stepStart)
		w.wantLog(` started without a signature from ::1: ""` + "\n")
	})
}

func TestExitOfTheAgentEndsItsRuns(t *testing.T) {
	for delay, want := range map[time.Duration]string{
		time.Second: "skipped: the agent has exited before the script started", 10 * time.Second: "unknown: the agent has exited",
	} {
		inWorld(t, 1, func(w *world) {
			w.hosts[0].statuses = failing
			w.hosts[0].SetServices(services{})
			s := w.session(Command{Name: "deploy", Drain: 5 * time.Second, WaitHealthy: time.Hour})
			s.send(stepStart)
			w.Pass(delay)
			w.Crash(0)
			synctest.Wait()
			s.want(stepWait, want)
		})
	}
}

func TestStopWaitsForAllScriptsForALimitedTime(t *testing.T) {
	for end, want := range map[time.Duration]string{
		10 * time.Second: "ok: stopped 2 scripts", time.Hour: "failed: a script is still running after 30s (process 7)",
	} {
		inWorld(t, 1, func(w *world) {
			h := w.hosts[0]
			ctx, cancel := context.WithTimeout(w.t.Context(), end)
			defer cancel()
			h.others = []<-chan struct{}{ctx.Done(), ctx.Done()}
			h.handlers["deploy"] = runlink.Match{Handlers: 1, Signed: true, Busy: true, Remaining: " (process 7)"}
			s := w.session(Command{Name: "deploy", StopScripts: true})
			s.want(stepStart, "running")
			s.want(stepCancel, "running")
			w.Pass(time.Minute)
			if r := s.want(stepWait, want); r.Signer != "alice" || r.Elapsed != min(end, stopTimeout) {
				t.Errorf("reply %+v", r)
			}
			_, detail, _ := strings.Cut(want, ": ")
			w.wantLog("stops the scripts of the handler, requested by alice", " ended: "+detail)
		})
	}
}

func TestHandlerThatChangesDuringAStartIsBusy(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		h := w.hosts[0]
		h.statuses = func() []check.Status { // a reload directly after the handler was found
			w.change(func() { h.handlers["uptime"] = runlink.Match{Handlers: 1, Signed: true} })
			return nil
		}
		w.session(Command{Name: "uptime"}).want(stepStart, "busy: running for an event or query")
		w.wantStarts()
	})
}

func TestOnlyAStartThatRunsReplacesAnAbandonedRun(t *testing.T) {
	const checking = "checking: check http: status 503"
	inWorld(t, 1, func(w *world) {
		w.hosts[0].statuses = failing
		expired := w.session(Command{Name: "deploy"})
		w.Pass(challengeLifetime)
		s := w.session(Command{Name: "deploy", WaitHealthy: time.Hour})
		s.send(stepStart)
		w.Pass(abandonTimeout)
		s.want(stepStart, checking)
		w.session(Command{Name: "deploy"}).want(stepStart, "busy: running for 7 s, signed by alice, now waiting for checks")
		w.Pass(abandonTimeout)
		expired.want(stepStart, "denied: the start arrived after more than 30s")
		w.session(Command{Name: "deploy"}).want(stepStart, "denied: needs a signature", func(q *request) { q.Signature = nil })
		s.want(stepWait, checking)
		w.Pass(abandonTimeout)
		w.session(Command{Name: "deploy"}).want(stepStart, "running")
		s.want(stepWait, "unknown: "+errReplaced.Error())

		w.Pass(2 * time.Second)
		w.session(Command{Name: "deploy", WaitHealthy: time.Hour}).send(stepStart)
		w.Pass(abandonTimeout)
		w.session(Command{Name: "deploy", StopScripts: true}).want(stepStart, "ok: stopped 1 script", hold(time.Second))
	})
}
