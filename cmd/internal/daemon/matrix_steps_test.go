package daemon

import (
	"os"
	"time"

	"serf/sim/testutil"
)

// This file has the steps of the situations.

// The server that a step breaks, and its index among the members.
const victim, victimIndex = "n2", 2

func (s *matrixSite) victim() *siteServer { return s.all[victimIndex-1] }

func (s *matrixSite) installFirstVersion() {
	s.Pass(5 * second)
	first := s.trial("v1")
	first.Drain = time.Millisecond
	first.HealthyFor = 0
	if summary := first.Perform(s.t.Context()); summary.ExitStatus != 0 {
		s.t.Fatalf("the first release has failed: %v", first.Results)
	}
}

// forgetThePast makes the outcomes depend only on what follows.
func (s *matrixSite) forgetThePast() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.brokeAt = time.Now()
	s.history = nil
	s.cutOff = nil
	for _, a := range s.all {
		a.installs = nil
	}
}

func (s *matrixSite) setLoad(load float64) { s.change(func() { s.load = load }) }

// peak begins a peak of a minute, and returns in its middle.
func (s *matrixSite) peak() *matrixSite {
	time.AfterFunc(time.Minute, func() { s.setLoad(siteQuiet) })
	return s.longPeak()
}

// longPeak begins a peak without an end, and returns when the queues are long.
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
	s.mu.Lock()
	defer s.mu.Unlock()
	s.brokeAt = time.Now()
	s.victim().state = state
	if state == appCrashed {
		s.victim().exit()
	}
	return s
}

// allBreak returns d after all servers have broken.
func (s *matrixSite) allBreak(state appState, d time.Duration) *matrixSite {
	s.change(func() {
		for _, a := range s.all {
			a.state = state
		}
	})
	s.Pass(d)
	return s
}

func (s *matrixSite) hasReleased(version string) *matrixSite {
	s.installs(version)
	s.Pass(30 * second)
	return s
}

func (s *matrixSite) dies() *matrixSite {
	s.change(func() {
		s.brokeAt = time.Now()
		s.victim().isDead = true
	})
	s.Crash(victimIndex)
	return s
}

func (s *matrixSite) agentDies() *matrixSite {
	s.Crash(victimIndex)
	s.Pass(20 * second)
	return s
}

func (s *matrixSite) agentRestarts() *matrixSite {
	s.Pass(15 * second)
	s.victim().monitor.Close()
	s.Restart(victimIndex)
	s.serveReleases(s.victim())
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

func (s *matrixSite) renderStops() *matrixSite {
	s.stopRender()
	s.Pass(second)
	return s
}

func (s *matrixSite) renderRestarts() *matrixSite {
	s.renderStops().startRender()
	return s
}

func (s *matrixSite) nextCheckIsSlow() *matrixSite {
	s.change(func() { s.victim().nextScriptTime = 10 * second })
	return s
}

func (s *matrixSite) nextReloadFails() *matrixSite {
	testutil.Require(s.t, os.Remove(s.path("reloads")))
	testutil.WriteFile(s.t, s.path("fail"), "")
	return s
}
