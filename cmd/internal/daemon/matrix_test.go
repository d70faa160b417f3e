package daemon

import (
	"flag"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/cmd/internal/daemon/check"
	"serf/sim/testutil"
)

// This file takes each set-up of a website through each situation. A situation has one expected
// outcome for all set-ups. A new rule for checks, lists or releases adds a row or a column.

var (
	matrixAll      = flag.Bool("matrix.all", false, "run each cell with both sizes and both files, not with one of the four")
	matrixDelay    = flag.Duration("matrix.delay", 0, "shift the situations against the checks and polls")
	matrixInterval = flag.Duration("matrix.interval", check.DefaultInterval, "the check_interval of the agents")
	matrixStrict   = flag.Bool("matrix.strict", false, "fail for known limits too")
	matrixLogs     = flag.Bool("matrix.logs", false, "print the logs of wrong cells")
)

const healthURL, strictURL = "http://localhost:8081/healthz", "http://www.example.com:8000/healthz"

var matrixSetups = []siteSetup{
	{name: "plain", agent: "/healthz", balancer: "/healthz"},
	{name: "redirect", agent: "/healthz", balancer: "/healthz", redirects: true},
	{name: "strict", agent: strictURL, balancer: strictURL, isStrict: true},
	{name: "port", agent: healthURL, balancer: healthURL},
	{name: "dropped", agent: healthURL, balancer: healthURL, isDropped: true},
	{name: "static", agent: "/healthz", balancer: "/healthz", isStatic: true},
	{name: "tcp", agent: "tcp", balancer: "tcp"},
	{name: "script", agent: "exec:curl", balancer: "/healthz"},
	{name: "script-tcp", agent: "exec:curl", balancer: "tcp"},
}

type matrixSituation struct {
	name      string
	needsCode bool // only a check that runs the application's code can notice it
	play      func(s *matrixSite)
}

const second = time.Second

var matrixSituations = []matrixSituation{
	{"crash", false, func(s *matrixSite) { s.breaks(appCrashed).leavesWithin(9 * second) }},
	{"hang", true, func(s *matrixSite) { s.breaks(appHangs).leavesWithin(11 * second) }},
	{"500", true, func(s *matrixSite) { s.breaks(appFails).leavesWithin(9 * second) }},
	{"host-dies", false, func(s *matrixSite) { s.dies().leavesWithin(12 * second) }},
	{"agent-dies", false, func(s *matrixSite) { s.agentDies().allStay() }},
	{"agent-dies+crash", false, func(s *matrixSite) { s.agentDies().breaks(appCrashed).leavesWithin(9 * second) }},
	{"crash+agent-restarts", false, func(s *matrixSite) { s.breaks(appCrashed).agentRestarts().leavesWithin(9 * second) }},
	{"lb-agent-restarts", false, func(s *matrixSite) { s.balancerRestarts().allStay() }},
	{"peak", false, func(s *matrixSite) { s.peak().allStay() }},
	{"peak+crash", false, func(s *matrixSite) { s.peak().breaks(appCrashed).leavesWithin(9 * second) }},
	{"peak+hang", true, func(s *matrixSite) { s.peak().breaks(appHangs).leavesWithin(41 * second) }},
	{"peak+500", true, func(s *matrixSite) { s.peak().breaks(appFails).leavesWithin(9 * second) }},
	{"peak+host-dies", false, func(s *matrixSite) { s.peak().dies().leavesWithin(12 * second) }},
	{"peak+agent-dies", false, func(s *matrixSite) { s.peak().agentDies().allStay() }},
	{"peak+lb-agent-restarts", false, func(s *matrixSite) { s.peak().balancerRestarts().allStay() }},
	{"peak+render-restarts", false, func(s *matrixSite) { s.peak().renderRestarts().allStay() }},
	{"good-release", false, func(s *matrixSite) { s.releases("v2") }},
	{"release-500", true, func(s *matrixSite) { s.rejects("fails", 1) }},
	{"release-crash", false, func(s *matrixSite) { s.rejects("crashes", 1) }},
	{"release-hang", true, func(s *matrixSite) { s.rejects("hangs", 1) }},
	{"release-500-later", true, func(s *matrixSite) { s.rejects("fails-later", 2) }},
	{"peak+good-release", false, func(s *matrixSite) { s.longPeak().releasesOrReverts("v2") }},
	{"peak+faster-release", false, func(s *matrixSite) { s.longPeak().repairs("fast") }},
	{"peak+release-500", true, func(s *matrixSite) { s.longPeak().rejects("fails", 1) }},
	{"peak+release-crash", false, func(s *matrixSite) { s.longPeak().rejects("crashes", 1) }},
	{"peak+release-hang", true, func(s *matrixSite) { s.longPeak().rejects("hangs", 1) }},
	{"good-release+peak", false, func(s *matrixSite) { s.peakSoon().releasesOrReverts("v2") }},
	{"all-hang+fix", true, func(s *matrixSite) { s.allHang(time.Minute).repairs("v2") }},
	{"all-hang+early-fix", true, func(s *matrixSite) { s.allHang(18 * second).repairs("v2") }},
	{"release+all-hang+rollback", true, func(s *matrixSite) { s.hasReleased("v2").allHang(18 * second).repairs("v1") }},
	{"release+peak+rollback", false, func(s *matrixSite) { s.hasReleased("v2").longPeak().rollsBack("v1") }},
}

// knownLimit returns why a cell may be wrong, or "". The manual must state each of these.
func knownLimit(setup siteSetup, situation string) string {
	isPeak := strings.Contains(situation, "peak")
	switch {
	case isPeak && setup.name == "script-tcp":
		return "the load balancer cannot time the queue"
	case setup.isDropped && (situation == "agent-dies" || situation == "lb-agent-restarts"):
		return "only the agents can test the servers"
	case isPeak && strings.Contains(situation, "release") && (setup.isStatic || setup.agent == "tcp"):
		return "the check does not show that the queue outlasts -drain"
	case situation == "peak+agent-dies":
		return "the last announcement of the agent was down"
	}
	return ""
}

func TestEachSetupInEachSituation(t *testing.T) {
	testutil.Slow(t)
	for row, situation := range matrixSituations {
		for column, setup := range matrixSetups {
			if situation.needsCode && (setup.isStatic || setup.agent == "tcp") {
				continue
			}
			for variant := range 4 {
				if !*matrixAll && variant != (row+column)%4 {
					continue
				}
				setup.servers, setup.hasAPI = []int{2, 5}[variant%2], variant >= 2
				t.Run(fmt.Sprintf("%s/%s/%d,%d", situation.name, setup.name, setup.servers, 1+variant/2), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { playCell(t, setup, situation) })
				})
			}
		}
	}
}

func playCell(t *testing.T, setup siteSetup, situation matrixSituation) {
	s := newMatrixSite(t, setup)
	s.limit = knownLimit(setup, situation.name)
	defer s.close()
	defer s.setLoad(-1)
	if strings.Contains(situation.name, "release") || strings.Contains(situation.name, "fix") {
		s.Pass(5 * second)
		first := s.trial("v1")
		first.Drain, first.HealthyFor = time.Millisecond, 0
		if summary := first.Perform(t.Context()); summary.ExitStatus != 0 {
			t.Fatalf("the first release has failed: %v", first.Results)
		}
	}
	s.Pass(40*second + *matrixDelay)
	s.change(func() {
		s.began, s.history, s.cutOff = time.Now(), nil, nil
		for _, a := range s.all {
			a.installs = nil
		}
	})
	situation.play(s)
	if t.Failed() && *matrixLogs {
		s.renderLog.mu.Lock()
		defer s.renderLog.mu.Unlock()
		t.Log("began at ", s.began, "\n", s.renderLog.text.String())
		for _, h := range s.Hosts[1:] {
			t.Log(h.Name, "\n", h.LogText())
		}
	}
}
