//go:build unix && real

package main

import (
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/agent"
	"serf/cmd/internal/run/advice"
	"serf/sim/testutil"
)

// A story brings about a situation, runs the command that is printed there, and checks that the
// command has served its purpose.
type story struct {
	purpose advice.Purpose
	name    string
	play    func(*stage)
}

func TestPrintedCommandsWork(t *testing.T) {
	t.Parallel()
	stories := slices.Concat(storiesOfCommits, storiesWithoutCommit, storiesOfStops, storiesOfHints, storiesOfRuns)
	for purpose := range advice.Purposes {
		if !slices.ContainsFunc(stories, func(s story) bool { return s.purpose == purpose }) {
			t.Fatalf("no story runs a command with the advice.Purpose %d", purpose)
		}
	}
	// The stories mostly wait, but all of them together would starve their agents on a busy host.
	// TestMain limits how many run in parallel.
	for _, story := range stories {
		t.Run(story.name, func(t *testing.T) {
			t.Parallel()
			s := newStage(t, story.purpose)
			story.play(s)
			testutil.Want(t, "the story has followed a command", s.hasFollowed, true)
		})
	}
}

var storiesOfCommits = []story{
	{advice.RollBack, "RollBack", func(s *stage) {
		s.serve(2, "previous") // at a terminal, this name needs --
		s.followTo(s.end(s.release("v2"), 0, `\APlan: replace previous with v2 on 2 servers\.$`), "previous")
		s.awaitList(`\n  v2 .*Z  rolled back\n  previous .*Z\n\z`)
	}},
	{advice.UndoRollback, "UndoRollback", func(s *stage) {
		s.serve(3, "v1", "v2")
		s.followTo(s.end(s.release("-batch=100% v1"), 0, `\APlan: roll back from v2 to v1 `), "v2")
		s.wantOneAtATime()
	}},
	{advice.ReturnAfterRepeat, "ReturnAfterRepeat", func(s *stage) {
		s.serve(2, "v1", "v2", "v1")
		s.followTo(s.end(s.release("-batch=100% -min-up=0 v1"), 0, "^v2 was rolled back"), "v2")
		s.wantOneAtATime()
	}},
	{advice.ReturnAfterOutage, "ReturnAfterOutage", func(s *stage) {
		s.serve(2, "v1", "v2")
		s.set("v2.broken")
		s.awaitUp()
		c := s.end(s.release("-batch=100% -min-up=0 v1"), 0)
		s.clear("v2.broken")
		s.followTo(c, "v2")
		s.wantOneAtATime()
	}},
	{advice.ReturnAfterOutage, "ReturnAfterOutage/canary", func(s *stage) {
		s.serve(2, "v1", "v2")
		s.set("v2.broken")
		s.awaitUp()
		s.end(s.release("-node=web1 v3"), 0)
		s.awaitUp("web1")
		c := s.end(s.release("-batch=100% -min-up=0 v3"), 0, "^v2 was down on web2 before this release")
		s.clear("v2.broken")
		s.followTo(c, "v2")
		s.wantOneAtATime()
	}},
	{advice.FinishCatchUps, "FinishCatchUps", func(s *stage) {
		c, resume := s.commitRollback("")
		s.cancel(c, 2)
		resume()
		s.followTo(c, "v1")
	}},
	{advice.FinishAfterOutage, "FinishAfterOutage", func(s *stage) {
		c, resume := s.commitRollback(shortWait)
		s.set("database.away")
		s.awaitUp()
		resume()
		s.end(c, 2)
		s.clear("database.away")
		s.followTo(c, "v1")
	}},
	{advice.FinishAfterRepair, "FinishAfterRepair", func(s *stage) {
		c, resume := s.commitRollback(shortWait)
		s.set("web2.broken")
		resume()
		s.end(c, 2, "fix or drain web2")
		s.clear("web2.broken")
		s.followTo(c, "v1")
	}},
}

// shortWait is for a check that must fail. The printed command has it too.
const shortWait = "-wait-healthy=10s "

// commitRollback returns when a rollback to v1 is committed, and its script waits on web2.
func (s *stage) commitRollback(flags string) (c *runningCommand, resume func()) {
	s.serve(2, "v1", "v2")
	c, resume = s.holdRelease("web2", flags+"v1")
	s.awaitList(`\AWanted: v1,`)
	return c, resume
}

// wantOneAtATime checks that each server has lasted in the last release before the next installed.
func (s *stage) wantOneAtATime() {
	s.Helper()
	var installs []time.Time
	for _, name := range s.servers {
		info, err := os.Stat(s.path(name + ".version"))
		testutil.Require(s, err)
		installs = append(installs, info.ModTime())
	}
	slices.SortFunc(installs, time.Time.Compare)
	for i := range installs[1:] {
		if gap := installs[i+1].Sub(installs[i]); gap < defaultHealthyFor/2 {
			s.Errorf("two servers have installed within %v", gap)
		}
	}
}

var storiesWithoutCommit = []story{
	{advice.KeepVersion, "KeepVersion", func(s *stage) { s.followTo(s.cancelRelease(), "v2") }},
	{advice.ReturnToWanted, "ReturnToWanted/release", func(s *stage) { s.followTo(s.cancelRelease(), "v1") }},
	{advice.ReturnToWanted, "ReturnToWanted/canary", func(s *stage) {
		s.serve(2, "v1")
		s.followTo(s.end(s.release("-node=web1 v2"), 0), "v1")
	}},
	{advice.RollBackPastWanted, "RollBackPastWanted", func(s *stage) {
		s.serve(2, "v1", "v2")
		s.set("v2.broken")
		s.awaitUp()
		s.set("fail.web1")
		c := s.end(s.release("v3"), 2)
		s.clear("fail.web1")
		s.followTo(c, "v1")
	}},
	{advice.RollBackPastWanted, "RollBackPastWanted/all go down", func(s *stage) {
		c := s.loseSiteDuringRelease(3, "v2.broken", "v3.broken")
		s.awaitText(c, "^Only if you have ruled out a shared cause, roll back to the version before v2: ")
		s.followTo(c, "v1")
	}},
	{advice.RestartWanted, "RestartWanted/all go down", func(s *stage) {
		c := s.loseSiteDuringRelease(2, "database.away")
		s.clear("database.away")
		s.followTo(c, "v2")
	}},
	{advice.ResumeRollback, "ResumeRollback", func(s *stage) { s.followTo(s.cancelRollback(), "v1") }},
	{advice.AbandonRollback, "AbandonRollback", func(s *stage) { s.followTo(s.cancelRollback(), "v2") }},
	{advice.FinishEarlierRollback, "FinishEarlierRollback", func(s *stage) {
		s.cancelRollback()
		s.awaitList(`web1 +v1 +serving(?s:.*)The rollback to v1 is not committed`)
		s.followTo(s.end(s.release("-node=web2 v3"), 0), "v1")
	}},
	{advice.RestartWanted, "RestartWanted/rollback", func(s *stage) { s.followTo(s.releaseWithoutDatabase("v1"), "v2") }},
	{advice.RestartWanted, "RestartWanted/fix", func(s *stage) { s.followTo(s.releaseWithoutDatabase("v3"), "v2") }},
	{advice.RestartWanted, "RestartWanted/last server", func(s *stage) {
		s.serve(2, "v1", "v2")
		s.end(s.paste("web2", "serf tags -set drain_http=repair"), 0)
		s.set("database.away")
		s.awaitUp()
		c := s.end(s.release(shortWait+"-min-up=0 v1"), 2)
		s.clear("database.away")
		s.follow(c)
		s.awaitUp("web1")
	}},
	{advice.RepeatRollback, "RepeatRollback", func(s *stage) {
		s.serve(2, "v1", "v2")
		s.set("v2.broken")
		s.awaitUp()
		s.set("fail.web1")
		s.set("fail.web2")
		c := s.end(s.release("v1"), 2)
		s.clear("fail.web1")
		s.clear("fail.web2")
		s.followTo(c, "v1")
	}},
	{advice.RetryRollback, "RetryRollback", func(s *stage) { s.followTo(s.releaseWithoutDatabase("v1"), "v1") }},
}

// cancelRelease cancels a release of v2 at the second server.
func (s *stage) cancelRelease() *runningCommand {
	s.serve(2, "v1")
	c, resume := s.holdRelease("web2", "v2")
	defer resume()
	return s.cancel(c, 2)
}

// cancelRollback cancels a rollback to v1 at the first server.
func (s *stage) cancelRollback() *runningCommand {
	s.serve(2, "v1", "v2")
	c, resume := s.holdRelease("web1", "v1")
	defer resume()
	return s.cancel(c, 2)
}

// releaseWithoutDatabase returns when the database is back, and no application runs.
func (s *stage) releaseWithoutDatabase(version string) *runningCommand {
	s.serve(2, "v1", "v2")
	s.set("database.away")
	defer s.clear("database.away")
	s.awaitUp()
	return s.end(s.release(shortWait+"-batch=100% -min-up=0 "+version), 2, "no server reports that it is serving")
}

// loseSiteDuringRelease sets the files while web2 installs v3, and returns when that release has
// failed. v1 and v2 have worked until then.
func (s *stage) loseSiteDuringRelease(servers int, files ...string) *runningCommand {
	s.serve(servers, "v1")
	s.end(s.release(shortWait+"-batch=100% -min-up=0 v2"), 0) // a revert has these flags
	c, resume := s.holdRelease("web2", shortWait+"v3")
	for _, name := range files {
		s.set(name)
	}
	s.awaitUp()
	resume()
	return s.end(c, 2, `^Serving now: no server .*\nNo server is known to be serving any more\. First look for a shared cause`)
}

var storiesOfStops = []story{
	{advice.ReturnAfterStop, "ReturnAfterStop", func(s *stage) {
		s.serve(2, "v1")
		s.write("web2.version", "") // its application has crashed, so it installs first
		s.awaitUp("web1")
		c, _ := s.holdRelease("web1", "harmful")
		stop := s.end(s.stopRelease(""), 0, `^harmful is not committed: it stays on web2 until the next release\.$`)
		s.end(c, 2)
		testutil.Want(s, "the version of web2", s.read("web2.version"), "harmful")
		s.followTo(stop, "v1")
	}},
	{advice.RollBackAfterStop, "RollBackAfterStop/fix", func(s *stage) {
		s.serve(2, "v1", "v2")
		s.set("v2.broken")
		s.awaitUp()
		c, _ := s.holdRelease("web2", "v3")
		s.awaitList(`web1 +v3 +serving`)
		stop := s.end(s.stopRelease(""), 0, `^No server is known to be serving the wanted version v2\. Return to it only if you know it works`)
		s.end(c, 2)
		s.followTo(stop, "v1")
	}},
	{advice.RollBackAfterStop, "RollBackAfterStop/canary", func(s *stage) {
		s.serve(2, "v1", "v2", "bad", "v2")
		s.end(s.release("-node=web1 v3"), 0)
		s.set("v2.broken")
		s.awaitList(`web1 +v3 +serving.*\nweb2 +v2 +down.*\nv3 is not committed`)
		s.followTo(s.end(s.stopRelease(""), 0), "v1")
	}},
	{advice.ReplaceWanted, "ReplaceWanted", func(s *stage) {
		c, _ := s.commitRollback("")
		s.cancel(c, 2)
		s.awaitList(`web2 .*\nWanted before`) // nothing is in progress
		s.followTo(s.end(s.stopRelease(""), 0, `^v1 is the wanted version and is still rolling out to web2\.`), "v2")
	}},
	{advice.StopRelease, "StopRelease", func(s *stage) {
		s.serve(2, "v1")
		c, _ := s.holdRelease("web1", "v2")
		s.awaitList("In progress: release of v2")
		s.follow(s.end(s.stopRelease("-node=web2"), 0), "^Stopped the release of v2")
		s.end(c, 2)
		s.wantServing("v1")
	}},
}

func (s *stage) stopRelease(flags string) *runningCommand {
	return s.command("release", "-service=http -stop "+flags)
}

var storiesOfHints = []story{
	{advice.PruneServer, "PruneServer", func(s *stage) {
		s.serve(4)
		s.kill("web3")
		s.kill("web4")
		s.awaitMembers("ci", "-status=failed", "web3", "web4")
		s.follow(s.end(s.release("v1"), 3))
		for _, agent := range []string{"ci", "web1", "web2"} {
			s.awaitMembers(agent, "", "ci", "web1", "web2")
		}
		s.end(s.release("v1"), 0, "All of them have v1 already")
	}},
	{advice.PruneBalancer, "PruneBalancer", func(s *stage) {
		s.serve(2)
		s.addBalancers("-lb 1", "lb2")
		s.kill("-lb 1")
		s.end(s.paste("lb2", "serf leave"), 0)
		s.awaitMembers("ci", "-status=alive", "ci", "web1", "web2")
		s.follow(s.end(s.release("v1"), 1))
		s.end(s.release("v1"), 0)
		s.wantServing("v1")
	}},
	{advice.UntagBalancer, "UntagBalancer", func(s *stage) {
		s.serve(2, "v1", "v2")
		s.addBalancers("lb1") // without serf render
		s.end(s.release("v1"), 0, "^warning: .* bypassed the load balancer lb1, which could not confirm drains: serf render is not running")
		s.followOn("lb1", s.end(s.release("v3"), 1, `^Plan: each drain must be confirmed by lb1\.$`))
		s.end(s.release("v3"), 0)
		s.wantServing("v3")
	}},
	{advice.DrainServer, "DrainServer", func(s *stage) {
		s.serve(3, "v1")
		s.set("web3.broken")
		s.set("fail.web3")
		s.awaitUp("web1", "web2")
		s.followOn("web3", s.end(s.release("v2"), 2))
		s.end(s.release("v2"), 0, "^skipped +web3 +in maintenance", "Released v2 on 2 of 2")
	}},
	{advice.StopInstall, "StopInstall", func(s *stage) {
		s.serve(2, "v1")
		c, _ := s.holdRelease("web1", "-timeout=15s v2")
		s.follow(s.end(c, 2), "stopped 1 script")
		s.wantServing("v1")
	}},
	{advice.StopInstall, "StopInstall/cancelled", func(s *stage) {
		s.serve(2, "v1", "v2")
		c, _ := s.holdRelease("web1", "-follow v3")
		s.awaitText(c, `web1.* running$`)
		s.cancel(c, 2)
		rollback := s.release("v1")
		s.awaitText(rollback, "still waiting for its turn") // a stop without -node would end it now
		s.follow(c, "stopped 1 script")
		s.end(rollback, 0)
		s.wantServing("v1")
	}},
	{advice.StopAwaited, "StopAwaited/rollback", func(s *stage) {
		s.serve(2, "v1", "v2")
		fix, _ := s.holdRelease("web2", "v3")
		rollback := s.release("v1")
		s.awaitText(rollback, `still waiting for its turn: .*\nhint: if a script on web2 is really hung, `)
		s.follow(rollback, "stopped 1 script")
		s.end(rollback, 0)
		s.end(fix, 2)
		s.wantServing("v1")
	}},
	{advice.StopAwaited, "StopAwaited/own script", func(s *stage) {
		s.serve(2, "v1")
		c, _ := s.holdRelease("web1", "v2")
		s.awaitText(c, `still waiting for its script\nhint: if a script on web1 is really hung, `)
		s.follow(c, "stopped 1 script")
		s.end(c, 2, "reverted to v1")
		s.wantServing("v1")
	}},
	{advice.EndMaintenance, "EndMaintenance/too few", func(s *stage) { s.releaseAfterForgottenDrain("v2") }},
	{advice.EndMaintenance, "EndMaintenance/canary", func(s *stage) { s.releaseAfterForgottenDrain("-min-up=0 -node=web2 v2") }},
	{advice.ListVersions, "ListVersions", func(s *stage) {
		s.follow(s.cancelRelease(), `^Wanted: v1,`, `^web1 +v2 `)
	}},
	{advice.ReleaseLostVersion, "ReleaseLostVersion", func(s *stage) {
		s.serve(1, "v1")
		s.end(s.paste("web1", "serf leave"), 0)
		s.servers = []string{"web2"}
		s.addServer("web2")
		s.awaitMembers("ci", "-status=alive -tag=down_http=.+", "web2")
		s.awaitList("No server knows")
		testutil.Eventually(s.T, "the verdict on web2 has the cause and the command", func() bool {
			info, _, _ := runOn(s.agents["web2"].rpc, false, "info")
			return strings.Contains(info, "http is down on web2. web2: no server knows the wanted version") &&
				strings.Contains(info, "verdict_remedy = release again with serf release -service=http")
		})
		list := start(program{rpcTimeout: stageTimeout}, "release", "-rpc-addr="+s.agents["ci"].rpc, "-service=http", "-list")
		command := s.printed(s.end(s.keep(list), 0))[0]
		testutil.Want(s.T, "the command names the agent", strings.Contains(command, s.agents["ci"].rpc), true)
		s.end(s.paste("ci", command+` -identity="`+s.path("ci's key")+`" -drain=1ms -healthy-for=0 v1`), 0)
		s.wantServing("v1")
	}},
	{advice.DiagnoseServer, "DiagnoseServer", func(s *stage) {
		s.serve(2)
		addr, connect := s.blockTCP("web3")
		s.addServer("web3", "-advertise="+addr)
		connect()
		s.set("web2.broken")
		s.awaitMembers("web1", "-tag=down_http=.+", "web2", "web3")
		c := s.release("-follow -node=web1 v1")
		s.awaitText(c, "no reply from web3")
		s.end(s.paste("web1", s.printed(s.cancel(c, 1))[0]), -1, `(?i)^(warn|fail).*(web3.*TCP|TCP.*web3)`)
	}},
	{advice.DiagnoseView, "DiagnoseView", func(s *stage) {
		silent, _ := s.blockTCP("")
		s.kill("ci")
		s.addAgent("ci", "-retry-join="+silent)
		for _, c := range []*runningCommand{s.release("v1"), s.command("run", "-all deploy")} {
			s.end(s.paste("", s.printed(s.end(c, 1))[0]), -1, `(?i)^(warn|fail).*join`)
		}
	}},
	{advice.ShowHelp, "ShowHelp", func(s *stage) {
		s.follow(s.end(s.paste("", "serf release -service=http help"), 1), "^Usage: serf release")
	}},
}

// releaseAfterForgottenDrain ends the maintenance that has refused a release of v2, and repeats it.
func (s *stage) releaseAfterForgottenDrain(words string) {
	s.serve(2, "v1")
	s.end(s.paste("web2", "serf tags -set drain_http=disk"), 0)
	s.awaitUp("web1")
	s.followOn("web2", s.end(s.release(words), 1, `^hint: if maintenance on web2 \(drain_http=disk\) is over`))
	s.end(s.release(words), 0)
	testutil.Want(s, "the version of web2", s.read("web2.version"), "v2")
	s.awaitUp(s.servers...)
}

func TestSlowVersionIsReleasedWithALongerWait(t *testing.T) {
	t.Parallel()
	s := newStage(t, advice.Purposes)
	s.serve(2, "v1")
	s.set("v2.broken") // until it has started
	s.end(s.release("-wait-healthy=2s v2"), 2, `^v2 did not pass its check on web1 within -wait-healthy=2s\. .* still starting, raise -wait-healthy`)
	c := s.release("-wait-healthy=3m v2")
	s.awaitText(c, "^web1: after .* still waiting for its check to pass")
	s.clear("v2.broken")
	s.end(c, 0)
	s.wantServing("v2")
}

func TestEachNoReplyHasItsHint(t *testing.T) {
	t.Parallel()
	s := newStage(t, advice.Purposes)
	config := agent.Default("app")
	config.Bind, config.Cluster.Tags = netip.MustParseAddrPort("127.0.0.1:0"), map[string]string{"port_http": "80"}
	app, err := agent.Start(config)
	testutil.Require(t, err)
	defer app.Shutdown()
	s.end(s.paste("ci", "serf join "+app.LocalAddr().String()), 0)
	s.awaitUp("app")
	for _, line := range []string{"run -node=app deploy", "release -service=http v1", "release -service=http -stop", "release -service=http -list"} {
		s.end(s.paste("ci", "serf "+line), -1, "no reply: HashiCorp Serf or an embedded member$", "^hint: check what is running on app.*: neither HashiCorp Serf nor a program that embeds a member ")
	}
}

// addBalancers starts agents with the tag of a load balancer. The names must be sorted.
func (s *stage) addBalancers(names ...string) {
	s.Helper()
	for _, name := range names {
		s.addAgent(name, "-tag=lists_http=upstream.conf")
	}
	for _, agent := range append([]string{"ci"}, s.servers...) {
		s.awaitMembers(agent, "-tag=lists_http=.+", strings.Fields(strings.Join(names, " "))...)
	}
}
