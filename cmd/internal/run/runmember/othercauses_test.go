package runmember_test

import (
	"testing"
	"time"

	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/runhost"
	"serf/cmd/internal/run/runtest"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

// sh returns a command that installs a release on n1 with the handler sh.
func sh(w *runtest.World, release string) *runtest.Trial {
	c := w.Command("sh", "n1")
	c.Payload = []byte(release)
	return c
}

const afterSh = "n1 unknown: its checks passed only after a run of sh had started"

func TestRollbackDoesNotMakeADeployOK(t *testing.T) {
	// The script ends after 1.5 s, and attempts are at odd seconds. So at 2 s none has failed yet.
	for _, delay := range []time.Duration{2 * time.Second, 4 * time.Second, 20 * time.Second} {
		runtest.InSite(t, 2, func(w *runtest.World) {
			w.Hosts[1].Duration = 1500 * time.Millisecond
			defer runtest.After(delay, func() { sh(w, "v0").Want("n1 ok") })()
			w.Deploy("v1/0s").Want(afterSh, "n2 skipped")
		})
	}
}

func TestSlowRollbackDoesNotMakeALaterDeployOK(t *testing.T) {
	runtest.InSite(t, 1, func(w *runtest.World) {
		h := w.Hosts[1]
		h.Service.Install("v0/0s")
		w.Pass(10 * time.Second)
		h.Duration = 10 * time.Second
		defer runtest.After(0, func() { sh(w, "v0").Want("n1 ok") })()
		w.Pass(time.Second)
		w.Change(func() { h.Duration = time.Second })
		w.Deploy("v1/0s").Want(afterSh)
	})
}

// The rollback starts while the checks still pass, and waits for a lock that the deploy holds.
func TestQueuedRollbackDoesNotMakeADeployOK(t *testing.T) {
	for _, duration := range []time.Duration{4 * time.Second, 15 * time.Second} {
		runtest.InSite(t, 2, func(w *runtest.World) {
			h := w.Hosts[1]
			h.Duration = 1500 * time.Millisecond
			defer runtest.After(time.Second, func() {
				w.Change(func() { h.Duration = duration })
				sh(w, "v0").Want("n1 ok")
			})()
			w.Deploy("v1/0s").Want(afterSh, "n2 skipped")
		})
	}
}

func TestRunWhileChecksPassDisturbsNothing(t *testing.T) {
	for _, delay := range []time.Duration{time.Second, 2 * time.Second, 6 * time.Second} {
		runtest.InSite(t, 1, func(w *runtest.World) {
			h := w.Hosts[1]
			h.Duration = 1500 * time.Millisecond
			defer runtest.After(delay, func() { sh(w, "v1").Want("n1 ok") })()
			defer runtest.After(10*time.Second, func() { // a late restart
				h.Service.Install("v1/0s")
				time.Sleep(runtest.CheckInterval)
				h.Service.Install("v1")
			})()
			w.Deploy("v1").Want("n1 ok")
		})
	}
}

func TestMonitoringJobDuringARestartDisturbsNothing(t *testing.T) {
	const afterUptime = "n1 unknown: its checks passed only after a run of uptime had started"
	for _, c := range []struct {
		handler               string
		start, duration, back time.Duration // the script of the deploy ends after 9.5 s
		want                  string
	}{
		{"uptime", 5 * time.Second, time.Millisecond, 9400 * time.Millisecond, "n1 ok"},
		{"uptime", 9700 * time.Millisecond, time.Millisecond, 9400 * time.Millisecond, "n1 ok"},
		{"sh", 5 * time.Second, time.Millisecond, 9400 * time.Millisecond, afterSh},
		{"uptime", 5 * time.Second, 9 * time.Second, 14 * time.Second, afterUptime},
		{"uptime", 14 * time.Second, time.Millisecond, 14500 * time.Millisecond, afterUptime},
	} {
		runtest.InSite(t, 1, func(w *runtest.World) {
			h := w.Hosts[1]
			h.Duration, h.OnEnd = 9500*time.Millisecond, nil
			h.Service.Install("v1/0s")
			defer runtest.After(c.start, func() {
				w.Change(func() { h.Duration = c.duration })
				w.Command(c.handler, "n1").Want("n1 ok")
			})()
			defer runtest.After(c.back, func() { h.Service.Install("v1") })()
			w.Deploy("v1").Want(c.want)
		})
	}
}

func TestRunForAnotherServiceDisturbsNothing(t *testing.T) {
	for service, want := range map[string]string{"api": "n1 ok", "http": afterSh, "": afterSh} {
		runtest.InSiteWith(t, 1, 2, func(w *runtest.World) {
			defer runtest.After(10*time.Second, func() {
				other := sh(w, "api-v1")
				other.Service = service
				other.Want("n1 ok")
				w.Hosts[1].Service.Install("v1")
			})()
			c := w.Deploy("v1/0s")
			c.Service = "http"
			c.Want(want)
		})
	}
}

func TestRemovalOfAFailingCheckIsNotAPass(t *testing.T) {
	runtest.InSiteWith(t, 1, 2, func(w *runtest.World) {
		time.AfterFunc(10*time.Second, func() { w.Hosts[1].Service.Reload(false) })
		w.Deploy("v1/0s").Want("n1 unknown: its checks passed only after the failing check http was removed or changed")
	})
	runtest.InSiteWith(t, 1, 2, func(w *runtest.World) {
		time.AfterFunc(5*time.Second, func() { w.Hosts[1].Offered[1].Reload(false) })
		w.Deploy("v1").Want("n1 ok")
	})
}

// attempts returns a check that has an attempt in the middle of each second from now on: p passes,
// f fails, and c is a reload that changes the check. After them, all attempts pass.
func attempts(results string) func() []check.Status {
	first := time.Now().Add(time.Second / 2)
	return func() []check.Status {
		c, rest := check.Status{Name: "http"}, results
		for at := first; !at.After(time.Now()); at, rest = at.Add(time.Second), rest[min(1, len(rest)):] {
			switch (rest + "p")[0] {
			case 'p':
				c.Up, c.Reason, c.PassedAt = true, "", at
			case 'f':
				c.Up, c.Reason, c.FailedAt = false, "status 503", at
			case 'c':
				c = check.Status{Name: "http", Reason: "no result yet"}
			}
		}
		return []check.Status{c}
	}
}

// The judged script runs from 2 s to 6 s, after a drain from 1 s. Times are in tenths of a second.
func TestOtherRunCountsOnlyIfItMayHaveRepairedTheService(t *testing.T) {
	const tenth = time.Second / 10
	for name, tt := range map[string]struct {
		judged, other, results string
		start, end             time.Duration
		doubt                  string
	}{
		"in the drain":                {"deploy", "sh", "ffffff", 12, 18, ""},
		"from the drain, failing":     {"deploy", "sh", "ffffff", 12, 50, "a run of sh had started"},
		"from the drain, passing":     {"deploy", "sh", "ffpfff", 12, 50, ""},
		"before the restart":          {"deploy", "sh", "pppfff", 30, 50, ""},
		"in the restart":              {"deploy", "sh", "pppfff", 40, 50, "a run of sh had started"},
		"job in the restart":          {"deploy", "job", "pppfff", 40, 50, ""},
		"job beside an unsigned run":  {"uptime", "job", "pppfff", 40, 50, "a run of job had started"},
		"job beyond the script":       {"deploy", "job", "pppffff", 30, 62, "a run of job had started"},
		"job beyond it, then a pass":  {"deploy", "job", "pppfff", 30, 62, ""},
		"job before the next attempt": {"deploy", "job", "pppffff", 61, 62, "a run of job had started"},
		"job, passing and failing":    {"deploy", "job", "ppppppppf", 61, 62, ""},
		"job between two failures":    {"deploy", "job", "ppppppppf", 70, 72, ""},
		"changed while failing":       {"deploy", "job", "pppffffc", 1, 2, "the failing check http was removed or changed"},
		"changed after a recovery":    {"deploy", "job", "pppffffpc", 1, 2, ""},
		"changed before an attempt":   {"deploy", "job", "pppfffc", 1, 2, ""},
	} {
		runtest.InWorld(t, 1, func(w *runtest.World) {
			h := w.Hosts[0]
			h.Statuses, h.Handlers["job"] = attempts(tt.results), runhost.Match{Handlers: 1}
			h.SetServices(runtest.Services{})
			defer runtest.After(tt.start*tenth, func() {
				w.Change(func() { h.Duration = (tt.end - tt.start) * tenth })
				newSession(w, runcmd.Command{Name: tt.other}).send(wire.StepStart)
			})()
			time.Sleep(time.Second)
			s := newSession(w, runcmd.Command{Name: tt.judged, Drain: time.Second, WaitHealthy: time.Minute, HealthyFor: 5 * time.Second})
			s.send(wire.StepStart)
			time.Sleep(9 * tenth)
			w.Change(func() { h.Duration = 4 * time.Second })
			time.Sleep(20 * time.Second)
			want := "ok"
			if tt.doubt != "" {
				want = "unknown: " + wire.DetailPassedAfter + tt.doubt
			}
			testutil.Want(t, name, describe(s.send(wire.StepWait)), want)
		})
	}
}

func TestOtherRunDoesNotHideThatChecksNeverPassed(t *testing.T) {
	runtest.InWorld(t, 1, func(w *runtest.World) {
		w.Hosts[0].Statuses = runtest.Failing
		s := newSession(w, runcmd.Command{Name: "deploy", WaitHealthy: 3 * time.Second})
		s.send(wire.StepStart)
		newSession(w, runcmd.Command{Name: "sh"}).send(wire.StepStart)
		s.want(wire.StepWait, "unhealthy: check http: status 503 after 4s", hold(time.Hour))
	})
}

func TestOtherRunCountsFromTheEndOfItsDrain(t *testing.T) {
	for drain, want := range map[time.Duration]string{2 * time.Second: afterSh[len("n1 "):], 6 * time.Second: "ok"} {
		runtest.InWorld(t, 1, func(w *runtest.World) {
			h := w.Hosts[0]
			h.Statuses = attempts("ffff")
			h.SetServices(runtest.Services{})
			s := newSession(w, runcmd.Command{Name: "deploy", WaitHealthy: time.Minute, HealthyFor: 5 * time.Second})
			s.send(wire.StepStart)
			w.Pass(time.Millisecond)
			w.Change(func() { h.Duration = time.Hour })
			newSession(w, runcmd.Command{Name: "sh", Drain: drain}).send(wire.StepStart)
			w.Pass(20 * time.Second)
			s.want(wire.StepWait, want)
		})
	}
}

func TestOnlyARoutineJobIsIgnoredDuringASlowStart(t *testing.T) {
	const afterUptime = "n1 unknown: its checks passed only after a run of uptime had started"
	for _, tt := range []struct {
		handler, payload string
		earlierStarts    int
		want             string
	}{
		{"uptime", "", 3, "n1 ok"},
		{"uptime", "", 2, afterUptime},
		{"uptime", "v0", 3, afterUptime},
		{"sh", "", 3, afterSh}, // signed
	} {
		runtest.InSite(t, 1, func(w *runtest.World) {
			h := w.Hosts[1]
			h.OnEnd = nil
			job := func() {
				c := w.Command(tt.handler, "n1")
				c.Payload = []byte(tt.payload)
				c.Want("n1 ok")
			}
			for range tt.earlierStarts {
				job()
			}
			h.Service.Kill(false)
			defer runtest.After(5*time.Second, func() {
				job()
				h.Service.Install("v1")
			})()
			w.Deploy("v1").Want(tt.want)
		})
	}
}
