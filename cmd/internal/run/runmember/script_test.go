package runmember_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/runhost"
	"serf/cmd/internal/run/runmember"
	"serf/cmd/internal/run/runtest"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

// recorder notes what runs ask of the services of a member. It implements runhost.Services.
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
		runtest.InWorld(t, 1, func(w *runtest.World) {
			h, r := w.Hosts[0], &recorder{began: time.Now()}
			h.Exit.Failure = tt.failure
			h.Statuses = func() []check.Status {
				if time.Since(r.began) < tt.back {
					return []check.Status{{Name: "http", Deploy: "deploy"}}
				}
				return runtest.Passing()
			}
			h.SetServices(r)
			newSession(w, runcmd.Command{Name: "deploy", Drain: tt.drain, WaitHealthy: tt.wait}).send(wire.StepStart)
			w.Pass(70 * second)
			testutil.Want(t, fmt.Sprintf("%+v", tt), r.String(), tt.want)
		})
	}
}

func TestUndecidedHealthRepeatsTheChecks(t *testing.T) {
	runtest.InWorld(t, 1, func(w *runtest.World) {
		h, r, s := w.Hosts[0], &recorder{began: time.Now()}, newSession(w, runcmd.Command{Name: "deploy"})
		h.SetServices(r)
		h.Statuses = runtest.Passing
		s.want(wire.StepHealth, "ok")
		h.Statuses = func() []check.Status { return []check.Status{{Name: "http", Up: true, Reason: "status 503"}} }
		s.want(wire.StepHealth, "checking: check http: status 503")
		w.Pass(time.Minute)
		testutil.Want(t, "calls", r.String(), "0s watch 2s, 5s end")
	})
}

func TestOnlyScriptsThatRanHaveAStatusAndCount(t *testing.T) {
	runtest.InWorld(t, 1, func(w *runtest.World) {
		h := w.Hosts[0]
		h.Statuses = runtest.Passing
		h.SetServices(runtest.Services{})
		s := newSession(w, runcmd.Command{Name: "deploy", Drain: time.Minute})
		testutil.Want(t, "duration", s.want(wire.StepStart, "draining after 1s", hold(time.Second)).Elapsed, 0)
		testutil.Want(t, "status", s.want(wire.StepCancel, "skipped: cancelled before the script started", hold(time.Second)).ExitStatus, nil)
		r := newSession(w, runcmd.Command{Name: "deploy", Drain: time.Second, WaitHealthy: time.Minute}).want(wire.StepStart, "ok after 2.1s", hold(time.Hour))
		if r.Signer != "alice" || *r.ExitStatus != 0 || r.Elapsed != time.Second {
			t.Errorf("reply %+v", r)
		}
		testutil.Want(t, "counts", fmt.Sprint(h.Counts()), "map[busy:0 denied:0 failed:0 no-handler:0 ok:1 unhealthy:0]")
		testutil.Want(t, "a line about health", strings.Contains(h.LogText(), " is ok"), false)
		newSession(w, runcmd.Command{Name: "uptime"}).send(wire.StepStart)
		wantLog(w, ` started without a signature from ::1: ""`+"\n")
	})
}

func TestExitOfTheAgentEndsItsRuns(t *testing.T) {
	for delay, want := range map[time.Duration]string{
		time.Second: "skipped: the agent exited before the script started", 10 * time.Second: "unknown: the agent exited",
	} {
		runtest.InWorld(t, 1, func(w *runtest.World) {
			w.Hosts[0].Statuses = runtest.Failing
			w.Hosts[0].SetServices(runtest.Services{})
			s := newSession(w, runcmd.Command{Name: "deploy", Drain: 5 * time.Second, WaitHealthy: time.Hour})
			s.send(wire.StepStart)
			w.Pass(delay)
			w.Crash(0)
			synctest.Wait()
			s.want(wire.StepWait, want)
		})
	}
}

func TestStopWaitsForAllScriptsForALimitedTime(t *testing.T) {
	for end, want := range map[time.Duration]string{
		10 * time.Second: "ok: stopped 2 scripts", time.Hour: "failed: a script is still running after 30s (process 7)",
	} {
		runtest.InWorld(t, 1, func(w *runtest.World) {
			h := w.Hosts[0]
			ctx, cancel := context.WithTimeout(w.T.Context(), end)
			defer cancel()
			h.Others = []<-chan struct{}{ctx.Done(), ctx.Done()}
			h.Handlers["deploy"] = runhost.Match{Handlers: 1, Signed: true, Busy: true, Remaining: " (process 7)"}
			s := newSession(w, runcmd.Command{Name: "deploy", StopScripts: true})
			s.want(wire.StepStart, "running")
			s.want(wire.StepCancel, "running")
			w.Pass(time.Minute)
			if r := s.want(wire.StepWait, want); r.Signer != "alice" || r.Elapsed != min(end, runmember.StopTimeout) {
				t.Errorf("reply %+v", r)
			}
			_, detail, _ := strings.Cut(want, ": ")
			wantLog(w, "is stopping the handler's scripts, as requested by alice", " ended: "+detail)
		})
	}
}

func TestHandlerThatChangesDuringAStartIsBusy(t *testing.T) {
	runtest.InWorld(t, 1, func(w *runtest.World) {
		h := w.Hosts[0]
		h.Statuses = func() []check.Status { // a reload directly after the handler was found
			w.Change(func() { h.Handlers["uptime"] = runhost.Match{Handlers: 1, Signed: true} })
			return nil
		}
		newSession(w, runcmd.Command{Name: "uptime"}).want(wire.StepStart, "busy: running for an event or query")
		w.WantStarts()
	})
}

func TestOnlyAStartThatRunsReplacesAnAbandonedRun(t *testing.T) {
	const checking = "checking: check http: status 503"
	runtest.InWorld(t, 1, func(w *runtest.World) {
		w.Hosts[0].Statuses = runtest.Failing
		expired := newSession(w, runcmd.Command{Name: "deploy"})
		w.Pass(wire.ChallengeLifetime)
		s := newSession(w, runcmd.Command{Name: "deploy", WaitHealthy: time.Hour})
		s.send(wire.StepStart)
		w.Pass(runmember.AbandonTimeout)
		s.want(wire.StepStart, checking)
		newSession(w, runcmd.Command{Name: "deploy"}).want(wire.StepStart, "busy: running for 7 s, signed by alice, now waiting for checks")
		w.Pass(runmember.AbandonTimeout)
		expired.want(wire.StepStart, "denied: the start request arrived after more than 30s")
		newSession(w, runcmd.Command{Name: "deploy"}).want(wire.StepStart, "denied: needs a signature", func(q *wire.Request) { q.Signature = nil })
		s.want(wire.StepWait, checking)
		w.Pass(runmember.AbandonTimeout)
		newSession(w, runcmd.Command{Name: "deploy"}).want(wire.StepStart, "running")
		s.want(wire.StepWait, "unknown: "+runmember.ErrReplaced.Error())

		w.Pass(2 * time.Second)
		newSession(w, runcmd.Command{Name: "deploy", WaitHealthy: time.Hour}).send(wire.StepStart)
		w.Pass(runmember.AbandonTimeout)
		newSession(w, runcmd.Command{Name: "deploy", StopScripts: true}).want(wire.StepStart, "ok: stopped 1 script", hold(time.Second))
	})
}
