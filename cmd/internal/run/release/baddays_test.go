package release

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// The faults of a history rarely meet in the order that makes a bad day. So each history ends with
// one, on the site that has recovered. Its numbers and moments are drawn.

func (y *history) playBadDay() {
	days := []func(){
		y.outageAndRollback, y.failedFixInAnOutage, y.cancelledRelease, y.cancelledRollback, y.rollbackWhileServersJoin,
		y.hiccupOfTheLastServer, y.rebootDuringARelease, y.startInMaintenance, y.scriptEndsItsAgent, y.stoppedRollout,
		y.crashLoopAndRollback, y.wantedVersionDiesDuringALease, y.brokenReleaseAfterARollback,
		y.lateDeathAndCancelledFix, y.needlessRollback, y.brokenReleaseUnderOverload,
		y.harmfulRelease, y.releaseAtPeakLoad, y.outageWithABrokenHost, y.rollbackWithABrokenHost, y.troubleDuringARollback,
		y.cancelledReleaseAfterAHurry, y.rollbackThatDoesNotStart, y.rollbackThatDiesLate, y.rollbackThatFailsOnOneHost,
		y.rollbackWithAHalfInstalledHost, y.rollbackOfAHarmfulVersion, y.outageWithAnUnhealthyHost,
		y.repeatedHarmfulRelease, y.harmfulReleaseAfterAStutter, y.fixInAnOutage, y.failedRevert, y.secondTry, y.lateHarm,
		y.briefCrash, y.missedFix,
	}
	for len(y.hosts) < 3 {
		y.addHost(false)
	}
	for _, h := range y.hosts {
		h.checkInterval = 2 * sec
	}
	y.skew = 0
	y.run(2 * leaseTime)
	y.mustRelease("old")
	y.mustRelease("new")
	y.run(noticeTime + y.upTo(time.Minute))
	day := y.random.IntN(len(days))
	if *onlyDay >= 0 {
		day = *onlyDay
	}
	y.logf("bad day %d", day)
	days[day]()
}

func (y *history) mustRelease(version string) {
	y.judge.expect("a good release succeeds", y.finish(y.startCall(version, defaultOptions())) == ExitOK, version)
}

// finish returns the exit status of c, or -1 if it does not end.
func (y *history) finish(c *call) int {
	y.runUntil(time.Hour, c.hasEnded)
	return cmp.Or(c.summary, &Summary{ExitStatus: -1}).ExitStatus
}

// serving returns the number of servers that serve the version.
func (y *history) serving(version string) int {
	return y.judge.count(func(h *host) bool { return h.serves() && h.version == version })
}

func (y *history) allServe(version string) func() bool {
	return func() bool { return y.serving(version) == len(y.hosts) }
}

// kill makes a version die wherever it runs, and keeps it from starting.
func (y *history) kill(version string) {
	y.lifetimes[version] = 0
	for _, h := range y.hosts {
		if h.version == version {
			h.worksUntil = y.now
		}
	}
	y.judge.noteFault()
}

// startAndCancel starts a command, and kills or interrupts it at some point after its first script.
func (y *history) startAndCancel(version string) *call {
	c := y.startCall(version, defaultOptions())
	scripts := 1 + y.random.IntN(len(y.hosts))
	y.runUntil(time.Hour, func() bool { return len(c.history.touched) >= scripts || c.hasEnded() })
	pick(y.site, c.kill, c.interrupt)()
	y.finish(c)
	return c
}

func (y *history) outageAndRollback() {
	o := defaultOptions()
	o.Drain, o.WaitHealthy, o.HealthyFor = 5*sec, time.Minute, 10*sec // as on the command line
	y.needed = max(2, len(y.hosts)/2)
	y.kill("new")
	y.run(y.upTo(pick(y.site, 5*sec, time.Minute)))
	c := y.startCall("old", o)
	const twoScripts = 8 * sec
	hasCapacity := func() bool { return y.balancer.carrying() >= y.needed }
	y.judge.expect("a rollback ends an outage in 30 s", y.runUntil(30*sec+twoScripts, hasCapacity), "all")
	y.judge.expect("a rollback in an outage succeeds", y.finish(c) == ExitOK, "all")
}

// crashInALoop lets a version die soon after each start, and a service manager restart it.
func (y *history) crashInALoop(version string) {
	y.kill(version)
	up := 3*sec + y.upTo(5*sec)
	y.lifetimes[version] = up
	period := up + 8*sec + y.upTo(20*sec)
	for _, h := range y.hosts {
		y.after(y.upTo(period), func() {
			y.every(period, func() {
				if h.version == version && !y.now.Before(h.lockedTill) {
					y.judge.noteFault()
					h.startService()
				}
			})
		})
	}
	y.run(time.Minute + 2*period)
}

func (y *history) crashLoopAndRollback() {
	o := defaultOptions()
	o.Drain, o.WaitHealthy, o.HealthyFor = 5*sec, time.Minute, 10*sec
	y.needed = max(2, len(y.hosts)/2)
	y.crashInALoop("new")
	// Servers that crash in a loop need turns, so the first one may be overloaded for a while.
	c := y.startCall("old", o)
	y.finish(c)
	y.judge.expect("a rollback ends a crash loop", c.summary.Committed && y.runUntil(5*time.Minute, y.allServe("old")), "all")
}

func (y *history) wantedVersionDiesDuringALease() {
	o := defaultOptions()
	o.MinUp = y.random.IntN(2)
	y.finish(y.startCall("new", o))
	c := y.startCall("fix", defaultOptions())
	scripts := 1 + y.random.IntN(len(y.hosts)-1)
	y.runUntil(time.Hour, func() bool { return len(c.history.touched) >= scripts })
	c.kill()
	if y.chance(50) {
		y.crashInALoop("new")
	} else {
		y.kill("new")
		y.lifetimes["new"] = y.upTo(time.Minute)
	}
	y.run(10 * time.Minute)
	y.judge.expect("a dead version does not return", y.serving("fix") == scripts, "all")
}

func (y *history) brokenReleaseAfterARollback() {
	y.kill("new")
	y.run(noticeTime + hiccupTime)
	if !y.startAndCancel("old").committedAt.IsZero() {
		return
	}
	y.run(time.Minute)
	y.lifetimes["broken"] = 0
	c := y.startCall("broken", defaultOptions())
	y.finish(c)
	for _, h := range c.history.touched {
		y.judge.expect("a dead version does not return", h.version != "new", h.name)
	}
}

func (y *history) lateDeathAndCancelledFix() {
	y.kill("new")
	y.lifetimes["new"] = 30*sec + y.upTo(time.Minute)
	y.run(noticeTime + hiccupTime)
	c := y.startAndCancel("fix")
	y.run(2 * leaseTime)
	before := y.serving("fix")
	y.addHost(false)
	y.run(10 * time.Minute)
	y.judge.expect("a dead version does not return", y.serving("fix") >= before, c.release.Version)
}

// needlessRollback is a rollback while a database is down, so that no version works.
func (y *history) needlessRollback() {
	for _, h := range y.hosts {
		h.hiccup(2 * time.Minute)
	}
	y.after(2*time.Minute, y.judge.noteFault) // the balancer needs a moment after that, too
	y.run(noticeTime + y.upTo(30*sec))
	c, wanted := y.startCall("old", defaultOptions()), "new"
	if y.finish(c); c.summary.Committed {
		wanted = "old" // the database has returned in time
	}
	y.run(2 * time.Minute)
	y.addHost(true)
	y.judge.expect("servers catch up", y.runUntil(30*time.Minute, y.allServe(wanted)), "all")
}

// brokenReleaseUnderOverload begins when one server has crashed, and the others cannot last without
// it.
func (y *history) brokenReleaseUnderOverload() {
	crashed := y.hosts[0]
	y.needed, y.lifetimes["broken"], crashed.worksUntil = len(y.hosts), 0, y.now
	y.judge.noteFault()
	y.run(time.Minute)
	y.finish(y.startCall("broken", defaultOptions()))
	isRepaired := func() bool { return crashed.version == "new" && crashed.works() }
	y.judge.expect("servers catch up", y.runUntil(5*time.Minute, isRepaired), crashed.name)
}

// failedFixInAnOutage has a version that works, but more requests than all servers can handle.
func (y *history) failedFixInAnOutage() {
	y.needed = len(y.hosts) + 1
	y.kill("new")
	y.run(noticeTime + y.upTo(time.Minute))
	version := pick(y.site, "old", "fix")
	c := y.startCall(version, defaultOptions())
	y.finish(c)
	if version == "fix" {
		y.needed = 0 // only a rollback is kept even while its check fails
	}
	y.run(15 * time.Minute)
	for _, h := range c.history.touched {
		y.judge.expect("a dead version does not return", h.version == version, h.name)
	}
}

func (y *history) cancelledRelease() {
	repaired := 0
	if y.chance(30) {
		repaired, y.hosts[0].worksUntil = 1, y.now
		y.judge.noteFault()
		y.run(noticeTime + y.upTo(time.Minute))
	}
	c := y.startAndCancel("cancelled")
	if !c.committedAt.IsZero() {
		return
	}
	y.run(leaseTime + time.Duration(1+len(y.hosts))*30*sec)
	if len(c.history.touched) == len(y.hosts) {
		y.judge.expect("a version that all servers have stays", y.allServe("cancelled")(), "all")
		return
	}
	y.judge.expect("an unfinished release is undone", y.serving("cancelled") == repaired && y.serving("new") == len(y.hosts)-repaired, "all")
}

func (y *history) cancelledRollback() {
	if y.chance(30) {
		// Hosts that were replaced since must know that this is a rollback.
		for _, h := range y.hosts {
			h.crash()
			h.file, h.history = State{}, hostHistory{restoredAt: y.now}
			h.startAgent()
			y.run(2 * time.Minute)
		}
	}
	if y.chance(30) {
		y.startAndCancel("earlier")
	}
	c := y.startAndCancel("old")
	y.run(noticeTime)
	isReplaced := y.chance(30) && !y.startAndCancel("later").committedAt.IsZero()
	y.run(20 * sec)
	switch h := pick(y.site, y.hosts...); y.random.IntN(4) {
	case 0:
		h.reboot(y.outage(), y.upTo(5*sec))
	case 1:
		y.run(2 * leaseTime)
		forAWhile(y, &h.maintenance, true, true)
	case 2:
		y.addHost(true)
	}
	y.run(10 * time.Minute)
	keepsLater := func(h *host) bool { return h.version == "later" && h.history.sharedByAll == h.file.Installed }
	switch {
	case isReplaced || y.judge.count(keepsLater) > 0:
		// The later release is the wanted one, or has reached all servers.
	case !c.committedAt.IsZero():
		y.judge.expect("a rollback that has worked is finished", y.allServe("old")(), "all")
	case y.calls[len(y.calls)-1] == c:
		y.judge.expect("time does not undo a rollback", y.serving("old") == len(c.history.touched), "all")
	}
}

func (y *history) rollbackWhileServersJoin() {
	join := func() {
		for range 1 + y.random.IntN(3) {
			y.addHost(y.chance(50))
		}
	}
	join()
	y.run(y.upTo(15 * sec))
	c := y.startCall("old", defaultOptions())
	y.after(y.upTo(30*sec), join)
	y.finish(c)
	y.run(30 * sec)
	y.judge.expect("servers catch up", y.runUntil(30*time.Minute, y.allServe("old")), "all")
}

func (y *history) hiccupOfTheLastServer() {
	last := pick(y.site, y.hosts...)
	last.leave()
	y.run(noticeTime)
	y.mustRelease("dies")
	y.kill("dies")
	y.run(noticeTime)
	last.startAgent()
	y.run(time.Minute + y.upTo(time.Minute))
	for range 3 {
		if y.chance(70) {
			last.hiccup(y.upTo(10 * sec))
		} else {
			last.reboot(y.upTo(20*sec), y.upTo(5*sec))
		}
		if y.chance(30) {
			y.run(7 * sec)
			o := defaultOptions()
			o.Canaries, o.Timeout = []string{last.name}, 20*sec
			y.startCall("dies", o)
		}
		y.run(time.Minute)
	}
	y.judge.expect("a hiccup does not cost the last server its version", y.serving("new") == 1, last.name)
}

func (y *history) rebootDuringARelease() {
	o := defaultOptions()
	o.Drain = 30 * sec
	c, first := y.startCall("next", o), y.hosts[0]
	y.runUntil(time.Hour, func() bool { return c.reports[first.name].Outcome == OK })
	y.run(y.upTo(10 * sec))
	first.reboot(2*sec+y.upTo(15*sec), y.upTo(8*sec))
	y.judge.expect("a reboot does not undo a release", y.finish(c) == ExitOK, first.name)
}

func (y *history) startInMaintenance() {
	h := pick(y.site, y.hosts...)
	h.maintenance = true
	y.judge.noteFault()
	y.run(noticeTime)
	h.leave()
	y.run(noticeTime)
	y.mustRelease("missed")
	h.side, h.history.owed = 1, y.calls[len(y.calls)-1].release.Stamp
	h.startAgent()
	y.after(y.upTo(30*sec), func() { h.side = 0 }) // its join
	y.after(sec+y.upTo(30*sec), func() { h.maintenance = false })
	y.judge.expect("servers catch up", y.runUntil(2*time.Minute, y.allServe("missed")), h.name)
}

func (y *history) scriptEndsItsAgent() {
	h := pick(y.site, y.hosts...)
	h.scriptEndsAgent = true
	before := h.history.scriptsRun
	y.finish(y.startCall("next", defaultOptions()))
	y.run(5 * time.Minute)
	// The release and its revert, and catch-ups after 30, 60, 120 and 240 s.
	y.judge.expect("an install that ends its agent has pauses", h.history.scriptsRun-before <= 6, fmt.Sprint(h.history.scriptsRun-before))
	h.scriptEndsAgent = false
	y.judge.expect("servers catch up", y.runUntil(30*time.Minute, y.allServe("new")), "all")
}

func (y *history) stoppedRollout() {
	c := y.startCall("stopped", defaultOptions())
	scripts := 1 + y.random.IntN(len(y.hosts)-1)
	y.runUntil(time.Hour, func() bool { return len(c.history.touched) >= scripts })
	y.run(y.upTo(6 * sec))
	// The stop misses some servers, but no script may start on the others.
	reached := slices.DeleteFunc(slices.Clone(y.hosts), func(h *host) bool { return h != y.hosts[0] && y.chance(30) })
	for _, h := range reached {
		h.step(func() { h.machine.StopReleases(y.now, c.release.Stamp.Millis, "stopped by ci") })
	}
	y.judge.expect("a stopped release is undone", y.finish(c) == ExitNotCommitted && y.runUntil(10*sec, y.allServe("new")), "all")
}

// commandLine returns the default options of the command line.
func commandLine() Options {
	o := defaultOptions()
	o.Drain, o.WaitHealthy, o.HealthyFor = 5*sec, time.Minute, 10*sec
	return o
}

// mostOut runs the site, and returns the most servers that did not serve at any one time.
func (y *history) mostOut(limit time.Duration, isDone func() bool) (most int) {
	y.runUntil(limit, func() bool {
		most = max(most, y.judge.count(func(h *host) bool { return !h.serves() }))
		return isDone()
	})
	return most
}

func (y *history) harmfulRelease() {
	o := commandLine()
	o.MinUp, y.harms["harmful"] = len(y.hosts)-1, 3*sec
	y.run(steadyTime)
	for range 2 { // CI repeats a failed job
		c := y.startCall("harmful", o)
		y.finish(c)
		y.judge.expect("a harmful version is undone", len(c.history.touched) == 1 && y.runUntil(time.Minute, y.allServe("new")), "all")
	}
}

// releaseAtPeakLoad has servers whose checks fail while any one of them is drained.
func (y *history) releaseAtPeakLoad() {
	o := commandLine()
	o.MinUp, o.Drain = len(y.hosts)-1, 15*sec
	y.run(steadyTime)
	y.needed = len(y.hosts)
	c, most := y.startCall("next", o), 0
	y.runUntil(time.Hour, func() bool {
		most = max(most, y.judge.count(func(h *host) bool { return y.now.Before(h.lockedTill) }))
		return c.hasEnded()
	})
	y.judge.expect("an overload does not widen the batch", most <= 1, fmt.Sprint(most))
}

// breakOneHost returns a host that can no longer install.
func (y *history) breakOneHost() *host {
	h := pick(y.site, y.hosts[0], y.hosts[1], pick(y.site, y.hosts...))
	*pick(y.site, &h.isDiskFull, &h.scriptFails) = true
	return h
}

// othersKeep judges the command c, which one server cannot follow.
func (y *history) othersKeep(c *call, promise string) {
	version, others := c.release.Version, len(y.hosts)-1
	status, haveIt := y.finish(c), func() bool { return y.serving(version) >= others }
	y.judge.expect(promise, status == ExitIncomplete && haveIt(), version)
	y.addHost(false)
	y.run(5 * time.Minute)
	y.judge.expect(promise, y.serving(version) > others, "a new host")
}

func (y *history) outageWithABrokenHost() {
	y.breakOneHost()
	y.kill("new")
	y.run(noticeTime + y.upTo(time.Minute))
	y.othersKeep(y.startCall("old", commandLine()), "one broken host does not stop a rollback in an outage")
}

// rollbackWithABrokenHost replaces a version that passes its check.
func (y *history) rollbackWithABrokenHost() {
	y.breakOneHost()
	y.othersKeep(y.startCall("old", defaultOptions()), "one broken host does not stop a rollback")
}

// troubleDuringARollback begins when the first server has been ok for a second.
func (y *history) troubleDuringARollback() {
	c, first := y.startCall("old", defaultOptions()), y.hosts[0]
	y.runUntil(time.Hour, func() bool { return c.reports[first.name].Outcome == OK })
	y.run(sec + y.upTo(10*sec))
	pick(y.site, c.kill, c.interrupt,
		func() { first.crash(); y.after(y.outage(), first.startAgent) },
		func() { y.hosts[1].killAgent(); y.after(y.latency(), y.hosts[1].startAgent) },
		func() { forAWhile(y, &y.ci.side, 1, true) },
		func() { forAWhile(y, &y.downloadsFail, true, false) },
		func() {
			for _, h := range y.hosts {
				h.hiccup(15 * sec)
			}
		})()
	y.finish(c)
	y.judge.expect("a rollback that has worked is finished", y.runUntil(30*time.Minute, y.allServe("old")), "all")
}

func (y *history) cancelledReleaseAfterAHurry() {
	o := defaultOptions()
	o.Batch = len(y.hosts)
	y.finish(y.startCall("hurried", o))
	y.startAndCancel("cancelled")
	y.run(20 * sec)
	most := y.mostOut(5*time.Minute, func() bool { return false })
	// A second server may still await its check.
	y.judge.expect("the end of a lease keeps the batch", most <= 2, fmt.Sprint(most))
}

// The next three also stand for a broken version under a name that was used before.

func (y *history) rollbackThatDoesNotStart() {
	y.lifetimes["old"] = pick(y.site, 0, 3*sec)
	status := y.finish(y.startCall("old", defaultOptions()))
	y.judge.expect("a rollback that works nowhere changes nothing", status == ExitNotCommitted && y.runUntil(10*sec, y.allServe("new")), "all")
}

func (y *history) rollbackThatDiesLate() {
	y.lifetimes["old"] = 7*sec + y.upTo(2*sec) // during the second install
	status := y.finish(y.startCall("old", defaultOptions()))
	y.run(10 * time.Minute)
	y.judge.expect("a rollback that dies leaves a server", status != ExitOK && y.judge.count((*host).serves) > 0, "all")
	y.mustRelease("new")
}

func (y *history) rollbackThatFailsOnOneHost() {
	y.hosts[1].cannotRun = "old"
	status := y.finish(y.startCall("old", defaultOptions()))
	most := y.mostOut(10*time.Minute, func() bool { return false })
	y.judge.expect("a rollback that fails on one host costs no other", status != ExitOK && most <= 2 && y.judge.count((*host).serves) >= len(y.hosts)-1, "all")
	y.mustRelease("new")
}

// rollbackWithAHalfInstalledHost has a script that fails after it has stopped the service.
func (y *history) rollbackWithAHalfInstalledHost() {
	h := pick(y.site, y.hosts...)
	h.scriptFails, h.scriptStopsFirst = true, true
	if y.chance(50) {
		y.finish(y.startCall("next", defaultOptions())) // it keeps its turn
	}
	c := y.startCall("old", defaultOptions())
	y.finish(c)
	y.judge.expect("a rollback does not wait for a turn in vain", y.now.Sub(c.began) < c.options.Timeout, "all")
	y.judge.expect("a rollback that fails on one host costs no other", y.judge.count((*host).works) == len(y.hosts)-1, "all")
}

// rollbackOfAHarmfulVersion has checks that pass only when the wanted version runs nowhere.
func (y *history) rollbackOfAHarmfulVersion() {
	y.harms["new"] = 0
	y.run(noticeTime + y.upTo(time.Minute))
	y.finish(y.startCall("old", defaultOptions()))
	y.judge.expect("a rollback removes a version that harms all servers", y.runUntil(10*time.Minute, y.allServe("old")), "all")
}

func (y *history) outageWithAnUnhealthyHost() {
	pick(y.site, y.hosts[0], pick(y.site, y.hosts...)).cannotRun = "old"
	y.kill("new")
	y.run(noticeTime + y.upTo(time.Minute))
	y.othersKeep(y.startCall("old", commandLine()), "one broken host does not stop a rollback in an outage")
}

// repeatedHarmfulRelease has a job that is killed or fails while the database is down, and that CI
// repeats before the servers are back.
func (y *history) repeatedHarmfulRelease() {
	o := commandLine()
	y.harms["harmful"] = 1500*time.Millisecond + y.upTo(2*sec)
	first := y.startCall("harmful", o)
	y.runUntil(time.Hour, func() bool { return y.judge.count((*host).serves) == 0 })
	y.run(hiccupTime + y.upTo(time.Minute))
	first.kill()
	second := y.startCall("harmful", o)
	// Servers that are down go first. So the job may begin with another server, if the first has
	// just got its old version back, and the checks of the others have yet to pass.
	y.runUntil(time.Hour, func() bool { return len(second.history.touched) > 0 || second.hasEnded() })
	earlier := first.history.touched[0]
	for _, h := range second.history.touched {
		goesFirst := earlier.version != "harmful" && !slices.Contains(second.history.sawServing, h)
		y.judge.expect("a repeated job stays within its batch", h == earlier || goesFirst, h.name)
	}
	y.finish(second)
	y.judge.expect("a repeated job stays within its batch", len(second.history.touched) <= o.Batch, "all")
}

func (y *history) harmfulReleaseAfterAStutter() {
	for _, h := range y.hosts {
		h.hiccup(9 * sec)
	}
	y.after(9*sec, y.judge.noteFault)
	y.run(7 * sec)
	y.harms["harmful"] = 3 * sec
	c := y.startCall("harmful", commandLine())
	y.finish(c)
	y.judge.expect("a harmful version is undone", len(c.history.touched) == 1 && y.runUntil(2*time.Minute, y.allServe("new")), "all")
}

// fixInAnOutage has servers that cannot last alone.
func (y *history) fixInAnOutage() {
	y.needed = max(2, len(y.hosts)/2)
	y.kill("new")
	y.run(noticeTime + y.upTo(time.Minute))
	y.judge.expect("a fix repairs servers together", y.finish(y.startCall("fix", commandLine())) == ExitOK, "all")
}

// failedRevert has a wanted version that no longer starts, and an operator who takes the broken
// server away.
func (y *history) failedRevert() {
	broken := y.hosts[1]
	y.lifetimes["new"], broken.cannotRun = 0, "next"
	y.finish(y.startCall("next", defaultOptions()))
	y.run(2*sec + y.upTo(2*leaseTime))
	pick(y.site, broken.crash, broken.leave, func() { broken.maintenance = true })()
	y.judge.noteFault()
	y.run(2 * leaseTime)
	for _, h := range y.hosts {
		h.hiccup(45 * sec) // the database restarts
	}
	y.run(10 * time.Minute)
	y.judge.expect("a failed revert costs no other server", y.judge.count((*host).serves) == len(y.hosts)-1, "all")
}

func (y *history) secondTry() {
	y.mustRelease("old")
	c := y.startCall("new", defaultOptions())
	y.runUntil(time.Hour, func() bool { return c.history.wasOK })
	y.run(sec)
	c.kill()
	y.judge.expect("a second try is an ordinary release", y.runUntil(5*time.Minute, y.allServe("old")), "all")
}

// lateHarm has a version that takes the database down after its first server is ok. The wanted
// version then fails too, until no server runs the new one.
func (y *history) lateHarm() {
	y.harms["harmful"] = 14*sec + y.upTo(15*sec)
	y.finish(y.startCall("harmful", commandLine()))
	y.judge.expect("a harmful version is undone", y.runUntil(30*time.Minute, y.allServe("new")), "all")
}

// briefCrash has a changed server whose service is back before its check counts it as down.
func (y *history) briefCrash() {
	version := pick(y.site, "crashes", "old")
	c := y.startCall(version, defaultOptions())
	y.runUntil(time.Hour, func() bool { return len(c.history.touched) > 1 })
	y.run(y.upTo(sec))
	c.history.touched[0].exit()
	status := y.finish(c)
	if c.isRollback() {
		y.judge.expect("a brief crash does not stop a rollback", status == ExitOK, version)
		return
	}
	y.judge.expect("a brief crash undoes a release", status == ExitNotCommitted && y.runUntil(time.Minute, y.allServe("new")), version)
}

// missedFix has a server that is away when the version of its canary is released with a fix.
func (y *history) missedFix() {
	away, o := pick(y.site, y.hosts...), defaultOptions()
	o.Canaries = []string{away.name}
	canary := y.startCall("fixed", o)
	y.finish(canary)
	away.crash()
	y.run(noticeTime)
	fix := y.startCall("fixed", defaultOptions())
	y.finish(fix)
	if !fix.release.Stamp.After(canary.release.Stamp) {
		return // a clock was ahead, and the command could not reach the server with the latest stamp
	}
	scriptsRun := away.history.scriptsRun
	away.startAgent()
	y.judge.expect("servers catch up", y.runUntil(30*time.Minute, func() bool { return away.history.scriptsRun > scriptsRun }), away.name)
}
