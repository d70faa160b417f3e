package run

import (
	"testing"
	"time"

	"serf/agent/check"
	"serf/agent/internal/runlink"
	"serf/sim/testutil"
)

// sh returns a command that installs a release on n1 with the handler sh.
func (w *world) sh(release string) *trial {
	c := w.command("sh", "n1")
	c.Payload = []byte(release)
	return c
}

const afterSh = "n1 unknown: its checks passed only after a run of sh had started"

func TestRollbackDoesNotMakeADeployOK(t *testing.T) {
	// The script ends after 1.5 s, and attempts are at odd seconds. So at 2 s none has failed yet.
	for _, delay := range []time.Duration{2 * time.Second, 4 * time.Second, 20 * time.Second} {
		inSite(t, 2, func(w *world) {
			w.hosts[1].duration = 1500 * time.Millisecond
			defer after(delay, func() { w.sh("v0").want("n1 ok") })()
			w.deploy("v1/0s").want(afterSh, "n2 skipped")
		})
	}
}

func TestSlowRollbackDoesNotMakeALaterDeployOK(t *testing.T) {
	inSite(t, 1, func(w *world) {
		h := w.hosts[1]
		h.service.install("v0/0s")
		w.Pass(10 * time.Second)
		h.duration = 10 * time.Second
		defer after(0, func() { w.sh("v0").want("n1 ok") })()
		w.Pass(time.Second)
		w.change(func() { h.duration = time.Second })
		w.deploy("v1/0s").want(afterSh)
	})
}

// The rollback starts while the checks still pass, and waits for a lock that the deploy holds.
func TestQueuedRollbackDoesNotMakeADeployOK(t *testing.T) {
	for _, duration := range []time.Duration{4 * time.Second, 15 * time.Second} {
		inSite(t, 2, func(w *world) {
			h := w.hosts[1]
			h.duration = 1500 * time.Millisecond
			defer after(time.Second, func() {
				w.change(func() { h.duration = duration })
				w.sh("v0").want("n1 ok")
			})()
			w.deploy("v1/0s").want(afterSh, "n2 skipped")
		})
	}
}

func TestRunWhileChecksPassDisturbsNothing(t *testing.T) {
	for _, delay := range []time.Duration{time.Second, 2 * time.Second, 6 * time.Second} {
		inSite(t, 1, func(w *world) {
			h := w.hosts[1]
			h.duration = 1500 * time.Millisecond
			defer after(delay, func() { w.sh("v1").want("n1 ok") })()
			defer after(10*time.Second, func() { // a late restart
				h.service.install("v1/0s")
				time.Sleep(checkInterval)
				h.service.install("v1")
			})()
			w.deploy("v1").want("n1 ok")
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
		inSite(t, 1, func(w *world) {
			h := w.hosts[1]
			h.duration, h.onEnd = 9500*time.Millisecond, nil
			h.service.install("v1/0s")
			defer after(c.start, func() {
				w.change(func() { h.duration = c.duration })
				w.command(c.handler, "n1").want("n1 ok")
			})()
			defer after(c.back, func() { h.service.install("v1") })()
			w.deploy("v1").want(c.want)
		})
	}
}

func TestRunForAnotherServiceDisturbsNothing(t *testing.T) {
	for service, want := range map[string]string{"api": "n1 ok", "http": afterSh, "": afterSh} {
		inSiteWith(t, 1, 2, func(w *world) {
			defer after(10*time.Second, func() {
				other := w.sh("api-v1")
				other.Service = service
				other.want("n1 ok")
				w.hosts[1].service.install("v1")
			})()
			c := w.deploy("v1/0s")
			c.Service = "http"
			c.want(want)
		})
	}
}

func TestRemovalOfAFailingCheckIsNotAPass(t *testing.T) {
	inSiteWith(t, 1, 2, func(w *world) {
		time.AfterFunc(10*time.Second, func() { w.hosts[1].service.reload(false) })
		w.deploy("v1/0s").want("n1 unknown: its checks passed only after the failing check http was removed or changed")
	})
	inSiteWith(t, 1, 2, func(w *world) {
		time.AfterFunc(5*time.Second, func() { w.hosts[1].offered[1].reload(false) })
		w.deploy("v1").want("n1 ok")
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
		inWorld(t, 1, func(w *world) {
			h := w.hosts[0]
			h.statuses, h.handlers["job"] = attempts(tt.results), runlink.Match{Handlers: 1}
			h.SetServices(services{})
			defer after(tt.start*tenth, func() {
				w.change(func() { h.duration = (tt.end - tt.start) * tenth })
				w.session(Command{Name: tt.other}).send(stepStart)
			})()
			time.Sleep(time.Second)
			s := w.session(Command{Name: tt.judged, Drain: time.Second, WaitHealthy: time.Minute, HealthyFor: 5 * time.Second})
			s.send(stepStart)
			time.Sleep(9 * tenth)
			w.change(func() { h.duration = 4 * time.Second })
			time.Sleep(20 * time.Second)
			want := "ok"
			if tt.doubt != "" {
				want = "unknown: " + detailPassedAfter + tt.doubt
			}
			testutil.Want(t, name, describe(s.send(stepWait)), want)
		})
	}
}

func TestOtherRunDoesNotHideThatChecksNeverPassed(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.hosts[0].statuses = failing
		s := w.session(Command{Name: "deploy", WaitHealthy: 3 * time.Second})
		s.send(stepStart)
		w.session(Command{Name: "sh"}).send(stepStart)
		s.want(stepWait, "unhealthy: check http: status 503 after 4s", hold(time.Hour))
	})
}

func TestOtherRunCountsFromTheEndOfItsDrain(t *testing.T) {
	for drain, want := range map[time.Duration]string{2 * time.Second: afterSh[len("n1 "):], 6 * time.Second: "ok"} {
		inWorld(t, 1, func(w *world) {
			h := w.hosts[0]
			h.statuses = attempts("ffff")
			h.SetServices(services{})
			s := w.session(Command{Name: "deploy", WaitHealthy: time.Minute, HealthyFor: 5 * time.Second})
			s.send(stepStart)
			w.Pass(time.Millisecond)
			w.change(func() { h.duration = time.Hour })
			w.session(Command{Name: "sh", Drain: drain}).send(stepStart)
			w.Pass(20 * time.Second)
			s.want(stepWait, want)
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
		inSite(t, 1, func(w *world) {
			h := w.hosts[1]
			h.onEnd = nil
			job := func() {
				c := w.command(tt.handler, "n1")
				c.Payload = []byte(tt.payload)
				c.want("n1 ok")
			}
			for range tt.earlierStarts {
				job()
			}
			h.service.kill(false)
			defer after(5*time.Second, func() {
				job()
				h.service.install("v1")
			})()
			w.deploy("v1").want(tt.want)
		})
	}
}

func TestRoutineNeedsRecentStartsWhileChecksPass(t *testing.T) {
	for name, tt := range map[string]struct {
		interval time.Duration
		statuses []check.Status
		want     bool
	}{
		"frequent":        {20 * time.Minute, nil, true},
		"rare":            {21 * time.Minute, nil, false},
		"repeated repair": {time.Minute, []check.Status{{FailedAt: time.Now()}}, false},
	} {
		jobs, now := routines{}, time.Now()
		for range 5 {
			jobs.note("job", tt.statuses, now)
			now = now.Add(tt.interval)
		}
		testutil.Want(t, name, jobs.note("job", tt.statuses, now), tt.want)
	}
}
