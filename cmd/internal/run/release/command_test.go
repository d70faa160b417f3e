package release

import (
	"maps"
	"slices"
	"testing"
	"time"
)

// story is a site whose three servers have installed the committed version v1.
type story struct {
	*site
	t                *testing.T
	web1, web2, web3 *host
	options          Options
	call             *call
}

func (y *story) start() { y.call = y.startCall("v2", y.options) }

// startUntil starts the command, and returns when a condition holds.
func (y *story) startUntil(condition func() bool) {
	y.start()
	y.await(condition)
}

func (y *story) await(condition func() bool) {
	for end := y.now.Add(time.Hour); !condition(); y.run(y.events[0].at.Sub(y.now)) {
		if y.now.After(end) {
			y.t.Fatal("stuck")
		}
	}
}

func (y *story) installs(h *host) func() bool { return func() bool { return h.version == "v2" } }
func (y *story) drains(h *host) func() bool   { return func() bool { return h.announcement.Drained } }
func (y *story) commits() bool                { return y.call.record != nil }

// commandCase is a story with its end. If play starts no command, that happens after gossip.
type commandCase struct {
	play     func(y *story)
	summary  Summary
	results  []Result // by the names of the servers
	versions []string
	tookMax  time.Duration // 0: any
}

func playCases(t *testing.T, cases map[string]commandCase) {
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			s := newSite(1, 3)
			y := &story{site: s, t: t, web1: s.hosts[0], web2: s.hosts[1], web3: s.hosts[2], options: defaultOptions()}
			s.run(sec)
			y.await(s.startCall("v1", y.options).hasEnded)
			s.trace = t.Logf
			c.play(y)
			if y.call == nil {
				s.run(noticeTime)
				y.start()
			}
			y.await(y.call.hasEnded)
			var results []Result
			for _, name := range slices.Sorted(maps.Keys(y.call.reports)) {
				results = append(results, is(y.call.reports[name].Outcome, y.call.reports[name].Detail))
			}
			y.call.summary.IsLeased, y.call.summary.IsRollback = false, false // see TestOnlyANewVersionHasALease
			want(t, "the summary", *y.call.summary, c.summary)
			want(t, "the results", results, c.results)
			if c.versions != nil {
				want(t, "the versions", []string{y.web1.version, y.web2.version, y.web3.version}, c.versions)
			}
			if took := s.now.Sub(y.call.began); c.tookMax > 0 && took > c.tookMax {
				t.Errorf("took %v, want at most %v", took, c.tookMax)
			}
		})
	}
}

func is(o Outcome, detail string) Result { return Result{Outcome: o, Detail: detail} }

// webs returns the names of servers.
func webs(digits string) (names []string) {
	for _, d := range digits {
		names = append(names, "web"+string(d))
	}
	return names
}

func committed(installed, lacking string) Summary {
	s := Summary{Committed: true, Servers: len(installed + lacking), Installed: webs(installed), Lacking: webs(lacking)}
	if lacking != "" {
		s.ExitStatus = ExitIncomplete
	}
	return s
}

func failed(problem, installed string) Summary {
	s := refused(problem, 3)
	s.ExitStatus, s.Installed = ExitNotCommitted, webs(installed)
	return s
}

func refused(problem string, servers int) Summary {
	return Summary{ExitStatus: ExitNotStarted, Problem: problem, Servers: servers, Cause: Cause{Interrupted: problem == interrupted, Superseded: problem == detailSuperseded}}
}

var (
	ok, skipped, ready = is(OK, ""), is(Skipped, ""), is(Ready, "")
	undone             = is(Failed, "undone: reverted to v1")
	left, lost         = is(Skipped, DetailLeft), is(Unreachable, DetailFailed)
	maintained         = is(Skipped, "in maintenance; it will install before serving again")
	allOld, allNew     = []string{"v1", "v1", "v1"}, []string{"v2", "v2", "v2"}
)

const interrupted = "the command was interrupted"

func TestCommandStartsNothingInDoubt(t *testing.T) {
	tooFew := refused("too few servers are available: found 1, but -min-up=1 needs 2 (reachable and not in maintenance)", 2)
	tooFew.TooFew = true
	playCases(t, map[string]commandCase{
		"HashiCorp Serf": {
			play: func(y *story) { y.web3.isHashiCorp, y.options.MinUp = true, 2 }, tookMax: 2 * sec,
			summary: refused("web3 rejected the release", 3), results: []Result{skipped, skipped, is(Unsupported, "no reply")},
		},
		"missing key": {
			play:    func(y *story) { y.web3.lacksKey = true },
			summary: refused("web3 rejected the release", 3), results: []Result{skipped, skipped, is("denied", keyNotAllowed)},
		},
		"disk is known to be full": {
			play: func(y *story) {
				y.web3.isDiskFull = true
				y.await(y.startCall("v1", y.options).hasEnded)
			},
			summary: refused("web3 rejected the release", 3), results: []Result{skipped, skipped, is(Skipped, diskIsFull)},
		},
		"too few": {
			play: func(y *story) {
				y.web2.maintenance = true
				y.web3.crash()
			},
			summary: tooFew, results: []Result{skipped, is(Skipped, detailMaintenance), lost},
		},
		"unknown canary": {
			play:    func(y *story) { y.options.Canaries = []string{"db", "web1"} },
			summary: refused("the canary db is not available", 1), results: []Result{is(Skipped, "it does not offer the service"), skipped},
		},
		"early interruption": {
			play: func(y *story) {
				y.web3.crash()
				y.start()
				y.call.interrupt()
			},
			summary: refused(interrupted, 3), results: []Result{skipped, skipped, skipped}, tookMax: sec,
		},
		"all enter maintenance": {
			play: func(y *story) {
				y.startUntil(y.drains(y.web1))
				y.web1.maintenance, y.web2.maintenance, y.web3.maintenance = true, true, true
				y.gossip()
			},
			summary: refused("no server was available", 0), results: slices.Repeat([]Result{is(Skipped, detailMaintenance)}, 3),
		},
		"dry run": {
			play:    func(y *story) { y.options.DryRun, y.web3.maintenance = true, true },
			summary: Summary{Servers: 2}, results: []Result{ready, ready, is(Skipped, detailMaintenance)}, versions: allOld,
		},
		"dry run with a retired server": {
			play: func(y *story) {
				y.options.DryRun = true
				y.web3.leave()
			},
			summary: Summary{Servers: 2}, results: []Result{ready, ready, left},
		},
		"dry run with reserves": {
			play: func(y *story) {
				y.options.DryRun, y.options.MinUp = true, 0
				y.web2.leave()
				y.web3.leave()
			},
			summary: Summary{Servers: 1}, results: []Result{ready, left, left},
		},
		"dry run with a failed server": {
			play: func(y *story) {
				y.options.DryRun = true
				y.web3.crash()
			},
			summary: Summary{Servers: 3}, results: []Result{ready, ready, lost},
		},
	})
}

func TestCommitAccountsForEveryServer(t *testing.T) {
	reserve := is(Unreachable, "member has left without being drained, as most servers have, so it may still get requests")
	restartCI := func(y *story) {
		y.run(noticeTime)
		y.ci.forget()
	}
	playCases(t, map[string]commandCase{
		"all is well": {
			play:    func(y *story) { y.options.Timeout = 0 },
			summary: committed("123", ""), results: []Result{ok, ok, ok}, versions: allNew, tookMax: 40 * sec,
		},
		"batch that -min-up does not allow": {
			play:    func(y *story) { y.options.Batch, y.options.MinUp, y.options.Timeout = 3, 2, 20*sec },
			summary: committed("123", ""), results: []Result{ok, ok, ok},
		},
		"after a killed batch with a long trial": {
			play: func(y *story) {
				o := y.options
				o.HealthyFor, o.Batch, o.Canaries = time.Hour, 2, webs("23")
				killed := y.startCall("v9", o)
				y.run(time.Minute)
				killed.kill()
			},
			summary: committed("123", ""), results: []Result{ok, ok, ok}, tookMax: time.Minute,
		},
		"all are down": {
			play:    func(y *story) { y.web1.worksUntil, y.web2.worksUntil, y.web3.worksUntil = epoch, epoch, epoch },
			summary: committed("123", ""), results: []Result{ok, ok, ok},
		},
		"canary": {
			play:    func(y *story) { y.options.Canaries = webs("2") },
			summary: Summary{Servers: 1, Installed: webs("2")}, results: []Result{ok}, versions: []string{"v1", "v2", "v1"},
		},
		"maintenance": {
			play:    func(y *story) { y.web1.maintenance = true },
			summary: committed("23", ""), results: []Result{maintained, ok, ok},
		},
		"maintenance with a full disk": {
			play:    func(y *story) { y.web1.maintenance, y.web1.isDiskFull = true, true },
			summary: committed("23", "1"), results: []Result{is(Skipped, diskIsFull), ok, ok}, tookMax: 28 * sec,
		},
		"maintenance with HashiCorp Serf": {
			play:    func(y *story) { y.web1.maintenance, y.web1.isHashiCorp = true, true },
			summary: committed("23", "1"), results: []Result{is(Unsupported, "no reply"), ok, ok}, tookMax: 28 * sec,
		},
		"silent at the start": {
			play: func(y *story) {
				y.web1.crash()
				y.start()
			},
			summary: committed("23", "1"), results: []Result{lost, ok, ok},
		},
		"crash before its turn": {
			play: func(y *story) {
				y.startUntil(y.installs(y.web1))
				y.web3.crash()
			},
			summary: committed("12", "3"), results: []Result{ok, ok, lost},
		},
		"only servers know the failed one": {
			play: func(y *story) {
				y.web3.crash()
				restartCI(y)
			},
			summary: committed("12", "3"), results: []Result{ok, ok, lost},
		},
		"retired": {play: func(y *story) { y.web3.leave() }, summary: committed("12", ""), results: []Result{ok, ok, left}},
		"most have left": {
			play: func(y *story) {
				y.options.MinUp = 0
				y.web2.leave()
				y.web3.leave()
				restartCI(y)
			},
			summary: committed("1", "23"), results: []Result{ok, reserve, reserve},
		},
		"most leave with the release": {
			play: func(y *story) {
				y.startUntil(y.installs(y.web3))
				y.web1.leave()
				y.web2.leave()
			},
			summary: committed("3", ""), results: []Result{ok, ok, ok},
		},
		"changed server enters maintenance": {
			play: func(y *story) {
				y.startUntil(y.installs(y.web2))
				y.web1.maintenance, y.web1.worksUntil = true, epoch
			},
			summary: committed("123", ""), results: []Result{ok, ok, ok},
		},
		"idle agents restart": {
			play: func(y *story) {
				y.start()
				for _, moment := range []func() bool{func() bool { return true }, y.installs(y.web2), y.commits} {
					y.await(moment)
					y.web1.killAgent()
					y.after(2*sec, y.web1.startAgent)
				}
			},
			summary: committed("123", ""), results: []Result{ok, ok, ok},
		},
		"new server": {
			play: func(y *story) {
				y.startUntil(y.installs(y.web3))
				y.addHost(true)
			},
			summary: committed("123", "4"), results: []Result{ok, ok, ok, is(Skipped, "it joined or came back in the meantime and has not caught up yet")},
		},
		"new server and interruption during the commit": {
			play: func(y *story) {
				y.startUntil(y.commits)
				y.addHost(true)
				y.gossip()
				y.call.interrupt()
			},
			summary: committed("123", "4"), results: []Result{ok, ok, ok, is(Skipped, "it joined during the commit")},
		},
		"lost file during the commit": {
			play: func(y *story) {
				y.startUntil(y.commits)
				y.web2.killAgent()
				y.web2.file = State{}
				y.web2.startAgent()
			},
			summary: committed("13", "2"), results: []Result{ok, is(Unknown, DetailRelapse+detailReplaced), ok},
		},
		"cut off during the commit": {
			play: func(y *story) {
				y.startUntil(y.commits)
				y.ci.side = 1
			},
			summary: failed("no server confirmed the commit", "123"), results: []Result{ok, ok, ok}, versions: allNew,
		},
	})
}

func TestFailureStopsAndUndoesTheRelease(t *testing.T) {
	reverted := is(Unhealthy, "status 503; reverted to v1")
	cancelled := is(Skipped, "cancelled before the script started")
	breaksOnWeb3 := func(y *story) {
		y.startUntil(y.drains(y.web3))
		y.lifetimes["v2"] = 0
	}
	playCases(t, map[string]commandCase{
		"broken": {
			play:    func(y *story) { y.lifetimes["v2"] = 0 },
			summary: failed("the install has failed on web1", ""), results: []Result{reverted, skipped, skipped}, versions: allOld,
		},
		"broken, and a rare check hides a dead server": {
			play: func(y *story) {
				y.web3.checkInterval = time.Hour
				y.run(time.Minute)
				y.lifetimes["v2"], y.web3.worksUntil = 0, epoch
			},
			summary: failed("the install has failed on web3", "3"),
			results: []Result{skipped, skipped, is(Unhealthy, "status 503; not reverted: it was already down")},
		},
		"third fails": {
			play:    breaksOnWeb3,
			summary: failed("the install has failed on web3", ""), results: []Result{undone, undone, reverted}, versions: allOld,
		},
		"repaired server is not undone": {
			play: func(y *story) {
				y.web2.worksUntil = epoch
				y.run(noticeTime)
				breaksOnWeb3(y)
			},
			summary: failed("the install has failed on web3", "2"), results: []Result{undone, ok, reverted},
		},
		"revert fails": {
			play: func(y *story) {
				breaksOnWeb3(y)
				y.lifetimes["v1"] = 0
			},
			summary: failed("web3 failed to install, and then failed to revert", "123"),
			results: []Result{ok, ok, is(Unhealthy, "status 503; failed to revert to v1: status 503")},
		},
		"undo fails": {
			play:    func(y *story) { y.web3.isDiskFull, y.lifetimes["v1"] = true, 0 },
			summary: failed("the install did not start on web3", "12"),
			results: []Result{is(Unhealthy, "the undo did not succeed: v1: status 503"), ok, is(Skipped, diskIsFull)},
		},
		"no turn": {
			play: func(y *story) {
				y.options.MinUp = 2
				y.startUntil(y.installs(y.web2))
				y.web2.maintenance = true
			},
			summary: failed("the install did not start on web3", "12"),
			results: []Result{
				is(Failed, "not undone: did not get its turn within -timeout: too few other servers are serving (1; need 2)"), is(Failed, "not undone: in maintenance"),
				is(Busy, "did not get its turn within -timeout: too few other servers are serving (1; need 2)"),
			},
		},
		"agent restarts in its install": {
			play: func(y *story) {
				y.startUntil(y.installs(y.web2))
				y.web2.killAgent()
				y.web2.startAgent()
			},
			summary: failed("the outcome on web2 is unknown", ""), versions: allOld,
			results: []Result{undone, is(Unknown, "the agent restarted; it does not have the release"), skipped},
		},
		"first server dies late": {
			play: func(y *story) {
				y.web1.checkInterval, y.options.Drain = time.Hour, time.Minute
				y.startUntil(y.drains(y.web2))
				y.web1.worksUntil = y.now.Add(30 * sec)
			},
			summary: failed("web1 is no longer serving the release", ""), versions: allOld,
			results: []Result{is(Unhealthy, "was ok, but then: status 503; undone: reverted to v1"), cancelled, skipped},
		},
		"second server dies late": {
			play: func(y *story) {
				y.options.Drain = time.Minute
				y.startUntil(y.drains(y.web3))
				y.web2.worksUntil = epoch
			},
			summary: failed("web2 is no longer serving the release", ""),
			results: []Result{undone, is(Unhealthy, "was ok, but then: status 503; undone: reverted to v1"), cancelled},
		},
		"first server crashes briefly": {
			play: func(y *story) {
				y.startUntil(y.installs(y.web2))
				y.web1.exit()
			},
			summary: failed("web1 is no longer serving the release", ""), versions: allOld,
			results: []Result{is(Unhealthy, "was ok, but then: its service was down for a while; undone: reverted to v1"), undone, skipped},
		},
		"second server crashes": {
			play: func(y *story) {
				y.options.Drain = 30 * sec
				y.startUntil(y.drains(y.web3))
				y.web2.crash()
			},
			summary: failed("web2 is no longer serving the release", "2"),
			results: []Result{undone, is(Unhealthy, "was ok, but then: member is failed; not undone: timeout"), cancelled},
		},
		"canary enters maintenance": {
			play: func(y *story) {
				y.options.Canaries = webs("123")
				y.startUntil(y.drains(y.web2))
				y.web2.maintenance = true
				y.after(2*sec, func() { y.web2.maintenance = false })
			},
			summary: failed("the install did not start on web2", ""), results: []Result{undone, is(Skipped, detailMaintenance), skipped},
		},
		"interruption": {
			play: func(y *story) {
				y.startUntil(y.drains(y.web2))
				y.call.interrupt()
			},
			summary: failed(interrupted, "1"), results: []Result{ok, cancelled, skipped}, versions: []string{"v2", "v1", "v1"},
		},
		"later release": {
			play: func(y *story) {
				y.startUntil(y.installs(y.web3))
				y.startCall("v1", y.options)
			},
			summary: failed(detailSuperseded, "123"), results: []Result{ok, ok, ok},
		},
	})
}
