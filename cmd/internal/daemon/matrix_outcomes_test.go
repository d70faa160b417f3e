package daemon

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"serf/cmd/internal/run/runtest"
	"serf/sim/testutil"
)

// This file has the expected outcomes of the situations.

// fault is one way in which a cell can be wrong.
type fault string

const (
	victimUnlisted   fault = "the victim works, but is unlisted"
	othersUnlisted   fault = "other servers work, but are unlisted"
	apiUnlisted      fault = "the second service lacks a server"
	announcedAsDown  fault = "a server works, but is announced as down"
	victimStays      fault = "the victim is broken, but stays listed"
	oldListReloaded  fault = "the reload command gets an old list, or none"
	requestsCutOff   fault = "a server restarts with requests"
	severalUnlisted  fault = "several servers are unlisted during a release"
	badVersionListed fault = "a broken version is listed"
	badVersionSpread fault = "a broken version reaches too many servers"
	slowRepair       fault = "the fix for an outage takes too long"
	slowUndo         fault = "a server hangs too long before its undo"
)

// faultDetails describes a fault of one cell.
type faultDetails struct {
	text string
	// lasted is the total time for which the list was wrong. It is 0 for other faults.
	lasted time.Duration
}

// endsWith is the fault of a release with this exit status, after which the servers have these
// versions.
func endsWith(status int, versions ...string) fault {
	return fault(fmt.Sprintf("the release ends with status %d and %s", status, strings.Join(versions, " and ")))
}

// wrong notes a fault. Only the goroutine of the test may call it.
func (s *matrixSite) wrong(f fault, format string, args ...any) {
	s.faults[f] = faultDetails{text: fmt.Sprintf(format, args...)}
}

// never notes the fault f if any moment has been bad.
func (s *matrixSite) never(f fault, isBad func(siteMoment) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var total time.Duration
	for _, m := range s.history {
		if isBad(m) {
			total += siteStep
		}
	}
	if total > 0 {
		s.faults[f] = faultDetails{text: fmt.Sprint("for ", total), lasted: total}
	}
}

// lacksOthers reports whether the list lacks any server except the victim.
func (s *matrixSite) lacksOthers(list []string) bool {
	return slices.ContainsFunc(s.all, func(a *siteServer) bool {
		return a.name != victim && !slices.Contains(list, a.name)
	})
}

func (s *matrixSite) othersStay() {
	s.never(othersUnlisted, func(m siteMoment) bool { return s.lacksOthers(m.http) })
	s.secondServiceStays()
}

func (s *matrixSite) secondServiceStays() {
	if !s.hasAPI() {
		return
	}
	s.never(apiUnlisted, func(m siteMoment) bool {
		lacksVictim := !s.victim().isDead && !slices.Contains(m.api, victim)
		return lacksVictim || s.lacksOthers(m.api)
	})
}

// allStay requires that the list has always had all servers.
func (s *matrixSite) allStay() {
	s.Pass(70 * second)
	s.never(victimUnlisted, func(m siteMoment) bool { return !slices.Contains(m.http, victim) })
	s.othersStay()
}

// allStayAnnounced also looks at the agents. A list keeps its servers if all of them go down, but a
// new load balancer would list none.
func (s *matrixSite) allStayAnnounced() {
	s.allStay()
	for _, a := range s.all {
		for _, status := range a.monitor.Statuses() {
			if status.DownAt.After(s.brokeAt) {
				s.wrong(announcedAsDown, "%s is %v", a.name, status)
			}
		}
	}
}

// leavesWithin requires that the victim is out for good after limit, and that the others stay.
func (s *matrixSite) leavesWithin(limit time.Duration) {
	s.Pass(70 * second)
	s.never(victimStays, func(m siteMoment) bool {
		return m.at.Sub(s.brokeAt) > limit && slices.Contains(m.http, victim)
	})
	s.othersStay()
}

// reloadsLack requires that the reload command has been retried, and has got only lists without the
// server since nextReloadFails.
func (s *matrixSite) reloadsLack(server string) {
	text, err := os.ReadFile(s.path("reloads"))
	testutil.Require(s.t, err)
	lines := slices.Collect(strings.Lines(string(text)))
	if len(lines) < 2 {
		s.t.Errorf("got the reloads %q, want one that fails and another", lines)
	}
	for _, line := range lines {
		http, _ := parseLists(line)
		if len(http) == 0 || slices.Contains(http, server) {
			s.wrong(oldListReloaded, "%q", lines)
		}
	}
}

// trial returns a release with the default flags.
func (s *matrixSite) trial(version string) *runtest.ReleaseTrial {
	c := (&runtest.ReleaseSite{World: s.World}).Release(version)
	c.Drain = 5 * second
	c.WaitHealthy = time.Minute
	c.HealthyFor = 10 * second
	c.Timeout = 15 * time.Minute
	return c
}

// release requires one of the exit statuses in want, and that all servers then have its version.
func (s *matrixSite) release(version string, want map[int]string) {
	c := s.trial(version)
	start := time.Now()
	status := c.Perform(s.t.Context()).ExitStatus
	s.t.Logf("status %d after %v", status, time.Since(start).Round(second))
	var versions, details []string
	s.change(func() {
		for _, a := range s.all {
			versions = append(versions, a.version)
			if r := c.Results[a.name]; r.Detail != "" && len(a.installs) > 0 {
				details = append(details, fmt.Sprint(a.name, " ", r.Outcome, ": ", r.Detail))
			}
		}
	})
	versions = slices.Compact(slices.Sorted(slices.Values(versions)))
	if !slices.Equal(versions, []string{want[status]}) {
		s.wrong(endsWith(status, versions...), "%s", strings.Join(details, "; "))
	}
	s.secondServiceStays()
}

// sparesRequests requires that the installs have taken out one server at a time, and have restarted
// it after its last request.
func (s *matrixSite) sparesRequests() {
	s.change(func() {
		if len(s.cutOff) > 0 {
			s.wrong(requestsCutOff, "%v", s.cutOff)
		}
	})
	s.never(severalUnlisted, func(m siteMoment) bool { return len(m.http) < len(s.all)-1 })
	s.never(badVersionListed, func(m siteMoment) bool { return m.listsBroken })
}

// installs requires that a release succeeds, whatever happens to the requests.
func (s *matrixSite) installs(version string) { s.release(version, map[int]string{0: version}) }

func (s *matrixSite) releases(version string) {
	s.installs(version)
	s.sparesRequests()
}

// releasesOrReverts is for a peak, in which a good version cannot be told from a slow one.
func (s *matrixSite) releasesOrReverts(version string) {
	want := map[int]string{0: version}
	if runsCode(s.siteSetup) { // no other check notices the peak
		want[2] = "v1"
	}
	s.release(version, want)
	s.sparesRequests()
}

// repairs requires that the servers of an outage install a fix together. It may take them half a
// minute to tell a hang from a peak, but taking turns would need that long for each server.
func (s *matrixSite) repairs(version string) {
	start := time.Now()
	s.installs(version)
	if took := time.Since(start); took > 70*second {
		s.wrong(slowRepair, "%v", took.Round(second))
	}
}

// rollsBack is for a peak, in which the previous version is late too.
func (s *matrixSite) rollsBack(version string) {
	s.release(version, map[int]string{0: version, 2: version, 3: version})
}

// rejects requires that a release fails on at most reachedMax servers, and leaves v1 everywhere.
func (s *matrixSite) rejects(version string, reachedMax int) {
	s.release(version, map[int]string{2: "v1"})
	s.sparesRequests()
	s.mu.Lock()
	defer s.mu.Unlock()
	reached := 0
	for _, a := range s.all {
		if slices.Contains(a.installs, version) {
			reached++
		}
	}
	if reached > reachedMax {
		s.wrong(badVersionSpread, "%d", reached)
	}
}

// undoesWithin requires that a release fails, and that no server hangs for longer than limit before
// it installs v1 again.
func (s *matrixSite) undoesWithin(version string, limit time.Duration) {
	s.release(version, map[int]string{2: "v1"})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.t.Logf("the longest hang has lasted %v", s.longestHang)
	if s.longestHang == 0 {
		s.t.Error("no server has hung")
	}
	if s.longestHang > limit {
		s.wrong(slowUndo, "%v", s.longestHang.Round(second))
	}
}
