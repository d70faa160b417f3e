package daemon

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"serf/cmd/internal/run/runtest"
)

// This file has the steps and the expected outcomes of situations. The victim is always n2.

const victim = "n2"

// wrong fails the test, unless the cell is a known limit.
func (s *matrixSite) wrong(format string, args ...any) {
	s.t.Helper()
	if s.limit == "" || *matrixStrict {
		s.t.Errorf("WRONG "+format, args...)
		return
	}
	s.t.Logf("%s, because %s", fmt.Sprintf(format, args...), s.limit)
}

func (s *matrixSite) setLoad(load float64) { s.change(func() { s.load = load }) }

// mark makes the present the moment from which time limits count.
func (s *matrixSite) mark() {
	passed := time.Since(s.began)
	for i := range s.history {
		s.history[i].at -= passed
	}
	s.began = time.Now()
}

// peak begins a peak of a minute, and returns in its middle.
func (s *matrixSite) peak() *matrixSite {
	time.AfterFunc(time.Minute, func() { s.setLoad(siteQuiet) })
	return s.longPeak()
}

func (s *matrixSite) longPeak() *matrixSite {
	s.setLoad(sitePeak)
	s.Pass(35 * second)
	return s
}

// peakSoon begins a long peak when half of the servers have installed a release.
func (s *matrixSite) peakSoon() *matrixSite {
	time.AfterFunc(time.Duration(len(s.all))*10*second, func() { s.setLoad(sitePeak) })
	return s
}

func (s *matrixSite) breaks(state appState) *matrixSite {
	s.change(func() {
		s.mark()
		if s.all[1].state = state; state == appCrashed {
			s.all[1].exit()
		}
	})
	return s
}

func (s *matrixSite) allHang(d time.Duration) *matrixSite {
	s.change(func() {
		for _, a := range s.all {
			a.state = appHangs
		}
	})
	s.Pass(d)
	return s
}

func (s *matrixSite) hasReleased(version string) *matrixSite {
	s.repairs(version)
	s.Pass(30 * second)
	return s
}

// rollsBack is for a peak, in which the previous version is late too.
func (s *matrixSite) rollsBack(version string) {
	s.release(version, map[int]string{0: version, 2: version, 3: version})
}

func (s *matrixSite) dies() *matrixSite {
	s.change(func() {
		s.mark()
		s.all[1].isDead = true
	})
	s.Crash(2)
	return s
}

func (s *matrixSite) agentDies() *matrixSite {
	s.Crash(2)
	s.Pass(20 * second)
	return s
}

func (s *matrixSite) agentRestarts() *matrixSite {
	s.Pass(15 * second)
	s.all[1].monitor.Close()
	s.Restart(2)
	s.serveReleases(s.all[1])
	return s
}

func (s *matrixSite) balancerRestarts() *matrixSite {
	s.server.Close()
	s.Crash(0)
	s.Pass(5 * second)
	s.Restart(0)
	s.serveBalancer()
	return s
}

func (s *matrixSite) renderRestarts() *matrixSite {
	s.stopRender()
	s.Pass(second)
	s.startRender()
	return s
}

// lacks returns for how long the list has lacked any server except the given one.
func (s *matrixSite) lacks(except string, list func(siteMoment) []string) (total time.Duration, fewest int) {
	fewest = len(s.all)
	for _, m := range s.history {
		if slices.ContainsFunc(s.all, func(a *siteServer) bool { return a.name != except && !slices.Contains(list(m), a.name) }) {
			total, fewest = total+siteStep, min(fewest, len(list(m)))
		}
	}
	return total, fewest
}

// othersStay requires that each list has always had all servers that work.
func (s *matrixSite) othersStay(except string) {
	if total, fewest := s.lacks(except, func(m siteMoment) []string { return m.http }); total > 0 {
		s.wrong("working servers were unlisted for %v, down to %d", total, fewest)
	}
	s.otherServiceStays()
}

func (s *matrixSite) otherServiceStays() {
	except := ""
	if s.all[1].isDead {
		except = victim
	}
	if total, _ := s.lacks(except, func(m siteMoment) []string { return m.api }); total > 0 && s.hasAPI {
		s.wrong("the other service lacked a server for %v", total)
	}
}

func (s *matrixSite) allStay() {
	s.Pass(70 * second)
	s.change(func() { s.othersStay("") })
}

// leavesWithin requires that the victim is out for good after limit, and that the others stay.
func (s *matrixSite) leavesWithin(limit time.Duration) {
	s.Pass(70 * second)
	s.mu.Lock()
	defer s.mu.Unlock()
	var last time.Duration
	for _, m := range s.history {
		if slices.Contains(m.http, victim) {
			last = m.at
		}
	}
	if last > limit {
		s.wrong("the broken server was listed after %v, want %v", last.Round(second), limit)
	}
	s.othersStay(victim)
}

// trial returns a release with the default flags.
func (s *matrixSite) trial(version string) *runtest.ReleaseTrial {
	c := (&runtest.ReleaseSite{World: s.World}).Release(version)
	c.Drain, c.WaitHealthy, c.HealthyFor, c.Timeout = 5*second, time.Minute, 10*second, 15*time.Minute
	return c
}

// release requires one of the exit statuses in want, and that all servers then have its version.
func (s *matrixSite) release(version string, want map[int]string) {
	c, start := s.trial(version), time.Now()
	status := c.Perform(s.t.Context()).ExitStatus
	s.mu.Lock()
	defer s.mu.Unlock()
	var versions, details []string
	for _, a := range s.all {
		versions = append(versions, a.version)
		if r := c.Results[a.name]; r.Detail != "" && len(a.installs) > 0 {
			details = append(details, fmt.Sprint(a.name, " ", r.Outcome, ": ", r.Detail))
		}
	}
	s.t.Logf("status %d after %v", status, time.Since(start).Round(second))
	if slices.ContainsFunc(versions, func(v string) bool { return v != want[status] }) {
		s.wrong("status %d with %v; %s", status, versions, strings.Join(details, "; "))
	}
	s.otherServiceStays()
}

// sparesRequests requires that an install has taken out one server at a time, after its last request.
func (s *matrixSite) sparesRequests(outMax int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.cutOff) > 0 {
		s.wrong("restarted with requests: %v", s.cutOff)
	}
	var short, broken time.Duration
	for _, m := range s.history {
		if len(m.http) < len(s.all)-outMax {
			short += siteStep
		}
		if len(m.broken) > 0 {
			broken += siteStep
		}
	}
	if short > 0 {
		s.wrong("more than %d were unlisted for %v", outMax, short)
	}
	if broken > 0 {
		s.wrong("a broken version was listed for %v", broken)
	}
}

func (s *matrixSite) releases(version string) {
	s.release(version, map[int]string{0: version})
	s.sparesRequests(1)
}

// releasesOrReverts is for a peak, in which a good version cannot be told from a slow one.
func (s *matrixSite) releasesOrReverts(version string) {
	s.release(version, map[int]string{0: version, 2: "v1"})
	s.sparesRequests(1)
}

func (s *matrixSite) repairs(version string) { s.release(version, map[int]string{0: version}) }

// rejects requires that a release fails on at most that many servers, and leaves the previous version.
func (s *matrixSite) rejects(version string, reachedMax int) {
	s.release(version, map[int]string{2: "v1"})
	s.sparesRequests(1)
	s.change(func() {
		if reached := slices.DeleteFunc(slices.Clone(s.all), func(a *siteServer) bool { return !slices.Contains(a.installs, version) }); len(reached) > reachedMax {
			s.wrong("it was installed on %d servers", len(reached))
		}
	})
}
