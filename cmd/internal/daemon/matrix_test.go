package daemon

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"serf/cmd/internal/daemon/check"
	"serf/sim/testutil"
)

// This file takes each set-up of a website through each situation. A situation has one expected
// outcome for all set-ups, except in the cells of knownLimits. A new rule for checks, lists or
// releases adds a row or a column.
//
// The name of a cell is SITUATION/SETUP/SERVERS,SERVICES. To see why one is wrong, run:
//
//	go test ./cmd/internal/daemon -run 'EachSetup/^peak.crash$/plain/5,1' -matrix.all -matrix.logs

var (
	matrixAll      = flag.Bool("matrix.all", false, "run each pair of situation and set-up in all sizes, not in one")
	matrixDelay    = flag.Duration("matrix.delay", 0, "shift the situations against the checks and polls")
	matrixInterval = flag.Duration("matrix.interval", check.DefaultInterval, "the check_interval of the agents")
	matrixStrict   = flag.Bool("matrix.strict", false, "fail for known limits too")
	matrixLogs     = flag.Bool("matrix.logs", false, "print the logs of wrong cells")
)

const (
	healthURL = "http://localhost:8081/healthz"
	strictURL = "http://www.example.com:8000/healthz"
	script    = "exec:curl"

	second = time.Second
)

var matrixSetups = []siteSetup{
	{name: "plain", agent: "/healthz", balancer: "/healthz"},
	{name: "redirect", agent: "/healthz", balancer: "/healthz", redirects: true},
	{name: "strict", agent: strictURL, balancer: strictURL, isStrict: true},
	{name: "port", agent: healthURL, balancer: healthURL},
	{name: "dropped", agent: healthURL, balancer: healthURL, isDropped: true},
	{name: "static", agent: "/healthz", balancer: "/healthz", isStatic: true},
	{name: "tcp", agent: "tcp", balancer: "tcp"},
	{name: "script", agent: script, balancer: "/healthz"},
	{name: "script-tcp", agent: script, balancer: "tcp"},
}

var matrixSizes = []siteSize{{2, 1}, {5, 1}, {2, 2}, {5, 2}}

// matrixSituation is a row of the table.
type matrixSituation struct {
	name string
	// appliesTo selects the set-ups. It is nil for all of them.
	appliesTo func(siteSetup) bool
	quirks    siteQuirks
	play      func(s *matrixSite)
}

func row(name string, play func(s *matrixSite)) matrixSituation {
	return matrixSituation{name: name, play: play}
}

func (m matrixSituation) only(appliesTo func(siteSetup) bool) matrixSituation {
	m.appliesTo = appliesTo
	return m
}

func (m matrixSituation) with(quirks siteQuirks) matrixSituation {
	m.quirks = quirks
	return m
}

// behind selects the set-up whose health port is blocked, and gives it this port for requests.
func (m matrixSituation) behind(front frontPort) matrixSituation {
	return m.only(func(s siteSetup) bool { return s.isDropped }).with(siteQuirks{front: front})
}

// runsCode selects the checks that run the application's code. No other can see a hang or an error.
func runsCode(s siteSetup) bool { return !s.isStatic && s.agent != "tcp" }

// bothRunCode also requires that of the load balancer's check.
func bothRunCode(s siteSetup) bool { return runsCode(s) && s.balancer != "tcp" }

func redirects(s siteSetup) bool { return s.redirects }
func hasScript(s siteSetup) bool { return s.agent == script }

// hasNoProxy selects the set-ups in which the application itself accepts the check's connection.
func hasNoProxy(s siteSetup) bool { return runsCode(s) && !s.redirects }

// The limits in the rows are the promises of the manual, plus the time to write the file.
var listSituations = []matrixSituation{
	row("crash", func(s *matrixSite) { s.breaks(appCrashed).leavesWithin(9 * second) }),
	row("hang", func(s *matrixSite) { s.breaks(appHangs).leavesWithin(11 * second) }).only(runsCode),
	row("500", func(s *matrixSite) { s.breaks(appFails).leavesWithin(9 * second) }).only(runsCode),
	row("host-dies", func(s *matrixSite) { s.dies().leavesWithin(12 * second) }),
	row("agent-dies", func(s *matrixSite) { s.agentDies().allStay() }),
	row("agent-dies+crash", func(s *matrixSite) { s.agentDies().breaks(appCrashed).leavesWithin(9 * second) }),
	row("agent-dies+hang", func(s *matrixSite) { s.agentDies().breaks(appHangs).leavesWithin(11 * second) }).
		only(bothRunCode),
	row("agent-dies+peak", func(s *matrixSite) { s.agentDies().peak().allStay() }),
	row("crash+agent-restarts", func(s *matrixSite) { s.breaks(appCrashed).agentRestarts().leavesWithin(9 * second) }),
	row("500+agent-restarts", func(s *matrixSite) { s.breaks(appFails).agentRestarts().leavesWithin(9 * second) }).only(runsCode),
	row("hang+agent-restarts", func(s *matrixSite) { s.breaks(appHangs).agentRestarts().leavesWithin(11 * second) }).only(runsCode),
	row("lb-agent-restarts", func(s *matrixSite) { s.balancerRestarts().allStay() }),

	row("peak", func(s *matrixSite) { s.peak().allStay() }),
	row("peak+crash", func(s *matrixSite) { s.peak().breaks(appCrashed).leavesWithin(9 * second) }),
	row("peak+hang", func(s *matrixSite) { s.peak().breaks(appHangs).leavesWithin(41 * second) }).only(runsCode),
	row("peak+500", func(s *matrixSite) { s.peak().breaks(appFails).leavesWithin(9 * second) }).only(runsCode),
	row("peak+host-dies", func(s *matrixSite) { s.peak().dies().leavesWithin(12 * second) }),
	row("peak+agent-dies", func(s *matrixSite) { s.peak().agentDies().allStay() }),
	row("peak+lb-agent-restarts", func(s *matrixSite) { s.peak().balancerRestarts().allStay() }),
	row("peak+render-restarts", func(s *matrixSite) { s.peak().renderRestarts().allStay() }),
	row("peak+full-backlog", func(s *matrixSite) { s.peak().allStay() }).only(hasNoProxy).with(siteQuirks{hasShortBacklog: true}),

	row("slow-page", (*matrixSite).allStayAnnounced).only(redirects).with(siteQuirks{pageTime: 2500 * time.Millisecond}),
	row("slow-page+crash", func(s *matrixSite) { s.breaks(appCrashed).leavesWithin(9 * second) }).
		only(redirects).with(siteQuirks{pageTime: 2500 * time.Millisecond}),
	row("slow-page+500+agent-restarts", func(s *matrixSite) { s.breaks(appFails).agentRestarts().leavesWithin(9 * second) }).
		only(redirects).with(siteQuirks{pageTime: 2500 * time.Millisecond}),
	row("500-only-for-check", (*matrixSite).allStayAnnounced).only(redirects).with(siteQuirks{failsCheck: true}),

	row("reload-fails+crash", func(s *matrixSite) {
		s.nextReloadFails().breaks(appCrashed).leavesWithin(11 * second)
		s.reloadsLack(victim)
	}).with(siteQuirks{hasReload: true}),

	row("tls-only+peak", func(s *matrixSite) { s.peak().allStay() }).behind(frontNeedsTLS),
	row("tls-only+crash", func(s *matrixSite) { s.breaks(appCrashed).leavesWithin(9 * second) }).behind(frontNeedsTLS),
	row("tls-only+peak+crash", func(s *matrixSite) { s.peak().breaks(appCrashed).leavesWithin(9 * second) }).behind(frontNeedsTLS),
	row("redirect-only+peak", func(s *matrixSite) { s.peak().allStay() }).behind(frontRedirects),
	// Nothing that the load balancer can reach tells this crash from the beginning of a peak.
	row("redirect-only+crash", func(s *matrixSite) { s.breaks(appCrashed).leavesWithin(39 * second) }).behind(frontRedirects),
	row("no-page+peak", func(s *matrixSite) { s.peak().allStay() }).behind(frontLacksPage),
	row("no-page+crash", func(s *matrixSite) { s.breaks(appCrashed).leavesWithin(9 * second) }).behind(frontLacksPage),
	row("no-page+hang", func(s *matrixSite) { s.breaks(appHangs).leavesWithin(13 * second) }).behind(frontLacksPage),
}

// releaseSituations begin when all servers have installed v1.
var releaseSituations = []matrixSituation{
	row("good-release", func(s *matrixSite) { s.releases("v2") }),
	row("release-500", func(s *matrixSite) { s.rejects("fails", 1) }).only(runsCode),
	row("release-crash", func(s *matrixSite) { s.rejects("crashes", 1) }),
	row("release-hang", func(s *matrixSite) { s.rejects("hangs", 1) }).only(runsCode),
	row("release-500-later", func(s *matrixSite) { s.rejects("fails-later", 2) }).only(runsCode),
	row("release-hang-after-trial", func(s *matrixSite) { s.undoesWithin("hangs-later", 18*second) }).
		only(func(s siteSetup) bool { return runsCode(s) && !hasScript(s) }),
	// A script does not show whether a queue moves, so each undo waits for one.
	row("script+release-hang-after-trial", func(s *matrixSite) { s.undoesWithin("hangs-later", 90*second) }).only(hasScript),
	row("login+release-404", func(s *matrixSite) { s.rejects("lacks-page", 1) }).only(redirects).with(siteQuirks{hasLogin: true}),
	row("slow-page+release-404", func(s *matrixSite) { s.rejects("lacks-page", 1) }).
		only(redirects).with(siteQuirks{pageTime: 2500 * time.Millisecond}),
	row("slow-page+good-release", func(s *matrixSite) { s.releases("v2") }).
		only(redirects).with(siteQuirks{pageTime: 2500 * time.Millisecond}),
	row("release+one-slow-check", func(s *matrixSite) { s.nextCheckIsSlow().allStayAnnounced() }).
		only(hasScript).with(siteQuirks{hasLock: true}),

	row("peak+good-release", func(s *matrixSite) { s.longPeak().releasesOrReverts("v2") }),
	row("peak+faster-release", func(s *matrixSite) { s.longPeak().releases("fast") }),
	row("peak+release-500", func(s *matrixSite) { s.longPeak().rejects("fails", 1) }).only(runsCode),
	row("peak+release-crash", func(s *matrixSite) { s.longPeak().rejects("crashes", 1) }),
	row("peak+release-hang", func(s *matrixSite) { s.longPeak().rejects("hangs", 1) }).only(runsCode),
	row("good-release+peak", func(s *matrixSite) { s.peakSoon().releasesOrReverts("v2") }),

	row("all-hang+fix", func(s *matrixSite) { s.allBreak(appHangs, time.Minute).repairs("v2") }).only(runsCode),
	row("all-hang+early-fix", func(s *matrixSite) { s.allBreak(appHangs, 18*second).repairs("v2") }).only(runsCode),
	row("all-fail-late+render-stops+fix", func(s *matrixSite) { s.allBreak(appFailsLate, time.Minute).renderStops().repairs("v2") }).
		only(runsCode),

	row("release+rollback", func(s *matrixSite) { s.hasReleased("v2").releases("v1") }),
	row("release+all-500+rollback", func(s *matrixSite) { s.hasReleased("v2").allBreak(appFails, 18*second).repairs("v1") }).
		only(runsCode),
	row("release+all-hang+rollback", func(s *matrixSite) { s.hasReleased("v2").allBreak(appHangs, 18*second).repairs("v1") }).
		only(runsCode),
	row("release+peak+rollback", func(s *matrixSite) { s.hasReleased("v2").longPeak().rollsBack("v1") }),
}

// matrixCell is a situation in a set-up of one size.
type matrixCell struct {
	situation  matrixSituation
	setup      siteSetup
	size       siteSize
	hasRelease bool
	// isPairwise marks the one size in which the pair runs without -matrix.all.
	isPairwise bool
}

func (c matrixCell) String() string {
	return fmt.Sprintf("%s/%s/%d,%d", c.situation.name, c.setup.name, c.size.servers, c.size.services)
}

func matrixCells() (cells []matrixCell) {
	for y, situation := range slices.Concat(listSituations, releaseSituations) {
		for x, setup := range matrixSetups {
			if situation.appliesTo != nil && !situation.appliesTo(setup) {
				continue
			}
			for i, size := range matrixSizes {
				cells = append(cells, matrixCell{
					situation: situation, setup: setup, size: size,
					hasRelease: y >= len(listSituations), isPairwise: i == (x+y)%len(matrixSizes),
				})
			}
		}
	}
	return cells
}

func TestEachSetupInEachSituation(t *testing.T) {
	testutil.Slow(t)
	for _, cell := range matrixCells() {
		if cell.isPairwise || *matrixAll {
			t.Run(cell.String(), func(t *testing.T) { synctest.Test(t, cell.play) })
		}
	}
}

func (c matrixCell) play(t *testing.T) {
	s := newMatrixSite(t, c.setup, c.size, c.situation.quirks)
	defer s.close()
	if c.hasRelease {
		s.installFirstVersion()
	}
	s.Pass(40*second + *matrixDelay)
	s.forgetThePast()
	c.situation.play(s)
	c.judge(t, s.faults)
	if t.Failed() && *matrixLogs {
		s.printLogs()
	}
}
