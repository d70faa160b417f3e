package release

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// incident is a site that has released "old" and then "new", with the flags of the command line.
type incident struct {
	*history
	web1, web2, web3 *host
	statuses         []int // of the commands so far; -1 if one was killed
}

func (y *incident) start(version string) *call {
	o := commandLine()
	o.MinUp = min(1, len(y.hosts)-1)
	return y.startCall(version, o)
}

func (y *incident) end(c *call)         { y.statuses = append(y.statuses, y.finish(c)) }
func (y *incident) play(version string) { y.end(y.start(version)) }

// startUntilOK returns a second after the command has reported h as ok.
func (y *incident) startUntilOK(version string, h *host) *call {
	c := y.start(version)
	y.runUntil(time.Hour, func() bool { return c.reports[h.name].Outcome == OK })
	y.run(sec)
	return c
}

// killAtScript kills the command when the script on h has begun.
func (y *incident) killAtScript(version string, h *host) {
	c := y.start(version)
	y.runUntil(time.Hour, func() bool { return h.caller == c && len(h.history.scripts) > 0 })
	c.kill()
	y.end(c)
}

func (y *incident) stop(c *call) {
	for _, h := range y.hosts {
		h.step(func() { h.machine.StopReleases(y.now, c.release.Stamp.Millis, "stopped by ci") })
	}
	y.end(c)
}

func (y *incident) outage() {
	y.kill("new")
	y.run(30 * sec)
}

// databaseIsAway returns when the checks have failed.
func (y *incident) databaseIsAway(d time.Duration) {
	for _, h := range y.hosts {
		h.hiccup(d)
	}
	y.after(d, y.judge.noteFault)
	y.run(7 * sec)
}

// state returns the version that works on each host, or "-".
func (y *incident) state() string {
	var versions []string
	for _, h := range y.hosts {
		version := "-"
		if h.works() {
			version = h.version
		}
		versions = append(versions, version)
	}
	return strings.Join(versions, " ")
}

// TestIncidentsEndAsTheManualSays plays the bad days of rollbacks. Where "new" is rolled back
// without an outage, it stands for a version that passes its check and fails the requests of users.
func TestIncidentsEndAsTheManualSays(t *testing.T) {
	for name, c := range map[string]struct {
		servers  int
		play     func(y *incident)
		statuses []int
		state    string // ten minutes later
	}{
		"outage, second disk is full, new host": {3, func(y *incident) {
			y.web2.isDiskFull = true
			y.outage()
			y.play("old")
			y.addHost(false)
		}, []int{3}, "old - old old"},
		"outage, first disk is full":   {3, func(y *incident) { y.web1.isDiskFull = true; y.outage(); y.play("old") }, []int{3}, "- old old"},
		"outage, first download fails": {3, func(y *incident) { y.web1.scriptFails = true; y.outage(); y.play("old") }, []int{3}, "- old old"},
		"last disk is full, and a repeat": {3, func(y *incident) {
			y.web3.isDiskFull = true
			y.play("old")
			y.play("old")
		}, []int{3, 3}, "old old new"},
		"repaired host dies": {3, func(y *incident) {
			c := y.startUntilOK("old", y.web1)
			y.web1.crash()
			y.end(c)
		}, []int{3}, "- old old"},
		"host dies during its install": {3, func(y *incident) {
			c := y.startUntilOK("old", y.web1)
			y.run(8 * sec)
			y.web2.crash()
			y.end(c)
		}, []int{3}, "old - old"},
		"command is cut off": {3, func(y *incident) {
			c := y.startUntilOK("old", y.web2)
			y.ci.side = 1
			y.judge.noteFault()
			y.after(55*sec, func() { y.ci.side = 0; y.judge.noteFault() })
			y.end(c)
		}, []int{2}, "old old old"},
		"database stutters in a rollback": {3, func(y *incident) {
			c := y.startUntilOK("old", y.web1)
			y.databaseIsAway(8 * sec)
			y.end(c)
		}, []int{2}, "old old old"},
		"second try is cancelled": {3, func(y *incident) {
			y.play("old")
			c := y.startUntilOK("new", y.web1)
			c.interrupt()
			y.stop(c)
		}, []int{0, 2}, "old old old"},
		"second try is stopped":                   {3, func(y *incident) { y.play("old"); y.stop(y.startUntilOK("new", y.web1)) }, []int{0, 2}, "old old old"},
		"rollback is stopped too late":            {3, func(y *incident) { y.stop(y.startUntilOK("old", y.web1)) }, []int{2}, "old old old"},
		"fix is killed at the last server":        {3, func(y *incident) { y.killAtScript("fix", y.web3) }, []int{-1}, "fix fix fix"},
		"release of the wanted version is killed": {3, func(y *incident) { y.killAtScript("new", y.web2) }, []int{-1}, "new new new"},
		"empty host cannot download, new host": {3, func(y *incident) {
			empty := y.addHost(false)
			empty.scriptFails = true
			y.run(20 * sec)
			y.play("old")
			empty.scriptFails = false
			y.addHost(false)
		}, []int{3}, "old old old old old"},
		"first server cannot download": {3, func(y *incident) { y.web1.scriptFails = true; y.play("old") }, []int{3}, "new old old"},
		"no server can download":       {3, func(y *incident) { y.downloadsFail = true; y.play("old") }, []int{2}, "new new new"},
		"only server": {1, func(y *incident) {
			y.web1.cannotRun = "old"
			y.play("old")
			y.web1.cannotRun = ""
			y.outage()
			y.play("old")
		}, []int{2, 0}, "old"},
		"database is away, new version fails": {3, func(y *incident) {
			y.lifetimes["next"] = 0
			y.databaseIsAway(40 * sec)
			y.play("next")
		}, []int{2}, "new new new"},
		"database stutters, new version is stopped": {3, func(y *incident) {
			y.databaseIsAway(9 * sec)
			y.stop(y.startUntilOK("next", y.web1))
		}, []int{2}, "new new new"},
		"database stutters, new version dies": {3, func(y *incident) {
			y.lifetimes["next"] = 30 * sec
			y.databaseIsAway(9 * sec)
			y.play("next")
		}, []int{2}, "new new new"},
		"database is away, restart of a new version fails": {3, func(y *incident) {
			for _, h := range y.hosts {
				h.scriptFails, h.scriptStopsFirst = true, true
			}
			y.databaseIsAway(40 * sec)
			y.play("next")
		}, []int{2}, "- new new"},
		"database is away, rollback no longer starts": {3, func(y *incident) {
			y.lifetimes["old"] = 0
			y.databaseIsAway(pick(y.site, time.Minute, 2*time.Minute))
			c := y.start("old")
			y.end(c)
			y.judge.expect("a rollback does not wait for a turn in vain", y.now.Sub(c.began) < 4*time.Minute, "all")
		}, []int{2}, "new new new"},
		"fix of a late death is killed": {3, func(y *incident) {
			y.lifetimes["new"], y.web1.worksUntil, y.web2.worksUntil = 45*sec, y.now, y.now
			y.judge.noteFault()
			y.run(30 * sec)
			y.killAtScript("fix", y.web3)
		}, []int{-1}, "fix fix fix"},
		"first release": {3, func(y *incident) {
			*y.history = history{site: newSite(y.random.Uint64(), 0)}
			for range 3 {
				y.addHost(false)
			}
			y.run(noticeTime + hiccupTime)
			c := y.start("first")
			y.end(c)
			y.judge.expect("empty servers install together", y.now.Sub(c.began) < 30*sec, "all")
		}, []int{0}, "first first first"},

		"one of two hosts dies at its ok": {2, func(y *incident) {
			c := y.start("old")
			y.runUntil(time.Hour, func() bool { return c.history.wasOK })
			y.web1.crash()
			y.end(c)
			y.judge.expect("a rollback does not wait for a turn in vain", y.now.Sub(c.began) < c.options.Timeout, "all")
			y.web1.startAgent()
		}, []int{2}, "old old"},
		"held server returns after the survey": {3, func(y *incident) {
			y.killAtScript("next", y.web2)
			y.web2.killAgent()
			y.after(9*sec, y.web2.startAgent)
			y.play("old")
		}, []int{-1, 3}, "old old old"},
		"CI repeats a job that has taken the database down": {3, func(y *incident) {
			y.harms["next"] = 1500 * time.Millisecond
			first := y.start("next")
			y.runUntil(time.Hour, func() bool { return y.judge.count((*host).serves) == 0 })
			y.run(2 * hiccupTime)
			first.kill()
			second := y.start("next")
			y.runUntil(time.Hour, func() bool { return second.machine.rollout != nil })
			second.machine.Passing() // a check has passed between two failures of the database
			y.end(second)
			y.judge.expect("a repeated job reaches no further server", y.web2.version == "new" && y.web3.history.scriptsRun == 2, "all")
		}, []int{2}, "new new new"},

		// The manual names the following as limits.
		"rollback starts only on the first server": {3, func(y *incident) {
			y.web2.cannotRun, y.web3.cannotRun = "old", "old"
			y.play("old")
		}, []int{2}, "old - new"},
		"rollback starts only on the first server, way back": {3, func(y *incident) {
			y.web2.cannotRun, y.web3.cannotRun = "old", "old"
			y.play("old")
			y.play("new")
			y.judge.expect("the way back costs no server", y.web3.history.scriptsRun == 3, y.web3.name)
		}, []int{2, 0}, "new new new"},
		"rollback dies late": {2, func(y *incident) { y.lifetimes["old"] = 25 * sec; y.play("old") }, []int{2}, "- -"},
		"rollback dies late, way back": {2, func(y *incident) {
			y.lifetimes["old"] = 25 * sec
			y.play("old")
			y.run(time.Minute)
			y.play("new")
		}, []int{2, 0}, "new new"},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(3) {
				y := &incident{history: &history{site: newSite(seed, c.servers)}}
				y.web1, y.web2, y.web3 = y.hosts[0], y.hosts[1%c.servers], y.hosts[2%c.servers]
				y.run(sec)
				y.play("old")
				y.play("new")
				y.run(steadyTime)
				y.statuses, y.trace = nil, t.Logf
				c.play(y)
				y.run(10 * time.Minute)
				want(t, fmt.Sprint("seed ", seed, ": the exit statuses"), y.statuses, c.statuses)
				want(t, fmt.Sprint("seed ", seed, ": the state"), y.state(), c.state)
				if c.servers > 1 {
					want(t, fmt.Sprint("seed ", seed, ": the violations"), y.judge.violations, nil)
				}
			}
		})
	}
}
