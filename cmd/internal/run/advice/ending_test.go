package advice

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/releasecmd"
	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

func texts(lines []Line) (all []string) {
	for _, line := range lines {
		all = append(all, line.String())
	}
	return all
}

// adviceOf returns the ending without its first line.
func adviceOf(r Release) []string { return texts(r.Ending()[1:]) }

func TestEndingGroupsTheServers(t *testing.T) {
	testutil.Want(t, "several", describeServing([]wire.ReleaseStatus{
		{Member: "a", Version: "v2", State: "serving"}, {Member: "b\n", Version: "v1", State: "serving"}, {Member: "c", Version: "v2", State: "serving"},
		{Member: "d", Version: "v2", State: "down"}, {Member: "e", State: "unreachable"}, {Member: "f", State: "left"},
	}).String(), `Serving now: v1 on b\n; v2 on a, c; down: d; no reply from e`)
	testutil.Want(t, "silent", describeServing([]wire.ReleaseStatus{{Member: "a", State: "unreachable"}}).String(),
		"Serving now: no server reports that it is serving; no reply from a")
	testutil.Want(t, "no agent", describeServing(nil).String(), "Serving now: unknown, because the agent is not responding")
}

func TestEndingNeverLeadsToADeadVersion(t *testing.T) {
	type summary = releasecmd.Summary
	const command = "serf release -min-up=2 -service=http "
	changed := []string{"a"}
	leased, interrupted := summary{ExitStatus: 2, Installed: changed, IsLeased: true}, wire.Cause{Interrupted: true}
	for name, c := range map[string]struct {
		args     string
		summary  summary
		state    string // of b, which has the wanted version v2
		rollback string
		want     []string // the end of each line
	}{
		"committed":          {"v2", summary{Committed: true}, "serving", "", []string{"To roll back: " + command + "v1"}},
		"committed rollback": {"v2", summary{Committed: true, IsRollback: true}, "serving", "", []string{"replaced v1. To return to that version: " + command + "v1"}},
		"undone":             {"v3", summary{ExitStatus: 2, IsLeased: true}, "serving", "", []string{"The wanted version is still v2."}},
		"cancelled":          {"v3", leased, "serving", "", []string{"wanted version v2, unless every server is running it.", "If v3 is not broken and you want to keep it, rerun: " + command + "v3", "To roll back now: " + command + "v2"}},
		"without a lease":    {"v3", summary{ExitStatus: 2, Installed: changed}, "serving", "", []string{"To roll back now: " + command + "v2"}},
		"canary":             {"-node=a v3", summary{Installed: changed}, "serving", "", []string{command + "-node=a v2"}},
		"end of a canary":    {"-node=a v2", summary{Installed: changed}, "serving", "", []string{"The wanted version is still v2."}},
		"cancelled fix":      {"v3", leased, "down", "", []string{"keep v3.", "rerun: " + command + "v3", "before v2: " + command + "v1"}},
		"cancelled rollback": {"v1", summary{ExitStatus: 2, IsRollback: true, Cause: interrupted}, "serving", "v1", []string{"To finish it, rerun: " + command + "v1", "To abandon it: " + command + "v2"}},
		"failed rollback":    {"v1", summary{ExitStatus: 2, IsRollback: true, Installed: changed}, "down", "v1", []string{"Unless v1 is the cause, rerun: " + command + "v1"}},
		"after a rollback":   {"v3", summary{ExitStatus: 2, Installed: changed}, "serving", "v1", []string{"To finish it: " + command + "v1"}},
		"overtaken":          {"v3", summary{ExitStatus: 2, Installed: changed, IsLeased: true, Cause: wire.Cause{Superseded: true}}, "serving", "", nil},
	} {
		version, isCanary := strings.CutPrefix(c.args, "-node=a ")
		r := Release{Service: "http", Version: version, Flags: []Flag{{"min-up", "2"}}, Summary: c.summary}
		if isCanary {
			r.Canaries = changed
		}
		r.Overview = releasecmd.Overview{
			Servers: []wire.ReleaseStatus{{Member: "b", Version: "v2", State: c.state}},
			History: []releasecmd.WantedVersion{{Version: "v2"}, {Version: "v1"}}, Rollback: c.rollback,
		}
		if got := adviceOf(r); !slices.EqualFunc(got, c.want, strings.HasSuffix) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestEndingOfAFixWarnsOfTheVersionBefore(t *testing.T) {
	r := Release{Service: "http", Summary: releasecmd.Summary{Committed: true}, WasUp: map[string]bool{"a": false, "b": false}}
	r.Overview.History = []releasecmd.WantedVersion{{Version: "v2"}, {Version: "v1"}}
	if got := r.wayBack().String(); !strings.HasPrefix(got, "All servers were down before this release. To return to v1 anyway: ") {
		t.Error(got)
	}
}

func TestEndingOfAFixAfterItsCanaryWarnsToo(t *testing.T) {
	const hurried = "To roll back: serf release -batch=100% -min-up=0 -service=http v2"
	caution := func(servers string) string {
		return "v2 was down on " + servers + " before this release. To return to it anyway: serf release -service=http v2"
	}
	for before, want := range map[string]string{
		"v3 v2-down":            caution("web2"),
		"v3 v3 v2-down":         caution("web3"),
		"v3 v2-down v2-down v2": caution("web2, web3"),
		"v2 v2-down v2-down":    caution("web2, web3"),
		"v3 v2 v2-down":         hurried,
		"v2 -down -down":        hurried, // new servers, or hosts that are off
		"v2 v1-down v1-down":    hurried,
	} {
		r := hurriedRelease("v3", before)
		r.Summary.Committed, r.Overview.History = true, historyOf("v3", "v2")
		testutil.Want(t, before, r.wayBack().String(), want)
	}
}

// hurriedRelease returns the facts of a release to all servers at once. before has a word for each
// server: its version, and "-down" if it was down.
func hurriedRelease(version, before string) Release {
	r := Release{Service: "http", Version: version, Flags: []Flag{{"batch", "100%"}, {"min-up", "0"}}}
	r.WasUp, r.Had = make(map[string]bool), make(map[string]string)
	for i, word := range strings.Fields(before) {
		name := fmt.Sprint("web", i+1)
		had, wasDown := strings.CutSuffix(word, "-down")
		r.WasUp[name], r.Had[name] = !wasDown, had
	}
	r.Batch, r.Summary.Servers = len(r.WasUp), len(r.WasUp)
	return r
}

func TestEndingOfACanaryWarnsOfAWantedVersionThatWasDown(t *testing.T) {
	const caution = " before this release. Return to it only if you know it works: serf release"
	for before, want := range map[string]string{
		"v2-down v2-down v2-down v2": "v2 was down on web1" + caution,
		"v2-down v2 v2 v2":           "v2 was down on web1" + caution,
		"v2 v2-down v2-down":         "v2 was down on web2, web3" + caution,
		"v2 v2-down v2-down v2":      "To roll back now: serf release -batch=100% -min-up=0",
	} {
		r := hurriedRelease("v3", before)
		r.Canaries, r.Summary.Installed = []string{"web1"}, []string{"web1"}
		r.Overview.Servers = []wire.ReleaseStatus{{Version: "v3", State: "serving"}, {Version: "v2", State: "serving"}}
		r.Overview.History = historyOf("v2")
		testutil.Want(t, before, r.wayBack().String(), want+" -service=http -node=web1 v2")
	}
}

// Without -min-up=0, the only server that serves would get no turn.
func TestRepeatKeepsItsFlagsWhileAServerServes(t *testing.T) {
	r := hurriedRelease("v1", "v2 v2-down v2-down")
	r.Summary.ExitStatus, r.Summary.IsRollback, r.Summary.Cause.Interrupted = 2, true, true
	r.Overview.Servers = []wire.ReleaseStatus{{Version: "v2", State: "serving"}, {State: "down"}, {State: "down"}}
	r.Overview.History = historyOf("v2", "v1")
	testutil.WantList(t, "the ending", adviceOf(r),
		"The rollback is not committed and will not continue automatically. To finish it, rerun: serf release -batch=100% -min-up=0 -service=http v1",
		"v2 was down on web2, web3 before this release. Return to it only if you know it works: serf release -service=http v2")

	r = hurriedRelease("v1", "v1-down v2")
	testutil.Want(t, "after a canary on a broken host", r.repeat(ResumeRollback).String(), "serf release -batch=100% -min-up=0 -service=http v1")
}

func TestEndingNamesTheWayOut(t *testing.T) {
	type server = wire.ReleaseStatus
	committed := releasecmd.Summary{ExitStatus: 2, Committed: true, IsRollback: true}
	cancelled := releasecmd.Summary{ExitStatus: 2, Installed: []string{"a"}, IsLeased: true, Cause: wire.Cause{Interrupted: true}}
	const wayBack = "This rollback replaced v1. To return to that version: serf release -service=http v1"
	for name, c := range map[string]struct {
		version string // v2 is wanted, and v1 was before
		summary releasecmd.Summary
		b       server
		want    []string
		a       string // its state; serving by default
	}{
		"rollback is cancelled": {"v2", committed, server{Version: "v1", State: "serving"}, []string{
			"v2 is now the wanted version. The remaining servers will install it one at a time, but they wait two minutes whenever it has been down.",
			"To finish now, unless v2 is the cause, rerun: serf release -service=http v2", wayBack,
		}, ""},
		"rollback leaves a server down": {"v2", committed, server{Version: "unfinished", State: "down"}, []string{
			"v2 is now the wanted version. b is down after its install, and the other servers may be waiting for it.",
			"If the problem is with b rather than with v2, fix or drain b and rerun: serf release -service=http v2", wayBack,
		}, ""},
		"database is away": {"v2", committed, server{Version: "unfinished", State: "down"}, []string{
			"v2 is now the wanted version. No server is known to be serving, so look for a shared cause, such as a database.",
			"Once that is fixed, and unless v2 is the cause, rerun: serf release -service=http v2", wayBack,
		}, "down"},
		"rollback has worked nowhere": {"v1", releasecmd.Summary{ExitStatus: 2, IsRollback: true, Installed: []string{"b"}}, server{FailedVersion: "v1"}, []string{
			"The rollback is not committed: v1 failed on b. Unless there is a shared cause, such as a database, release a version that works.",
		}, ""},
		"release is cancelled": {"v3", cancelled, server{Version: "v2", State: "serving"}, []string{
			"outlook", "To keep v3, rerun: serf release -service=http v3", "To roll back now: serf release -service=http v2",
		}, ""},
		"revert has failed": {"v3", cancelled, server{Version: "unfinished", State: "down", FailedVersion: "v2"}, []string{
			"outlook", "To keep v3, rerun: serf release -service=http v3", "v2 failed to install on b. To go back, release a version that works.",
		}, ""},
	} {
		c.b.Member = "b"
		r := Release{Service: "http", Version: c.version, Summary: c.summary}
		r.Overview = releasecmd.Overview{
			Servers: []server{{Member: "a", State: cmp.Or(c.a, "serving")}, c.b}, History: []releasecmd.WantedVersion{{Version: "v2"}, {Version: "v1"}}, Outlook: map[string]string{"v3": "outlook"},
		}
		testutil.WantList(t, name, adviceOf(r), c.want...)
	}
}

func TestNothingAdvisesAVersionThatHasFailedBeforeItsRevert(t *testing.T) {
	r := Release{Version: "v3", Summary: releasecmd.Summary{ExitStatus: 2, Installed: []string{"a", "b"}}}
	r.Results = []runcmd.Result{{Member: "b", Outcome: wire.Failed, Cause: wire.Cause{FailedRevert: "v2"}}}
	r.Overview = releasecmd.Overview{
		Servers: []wire.ReleaseStatus{{Member: "b", Version: "unfinished", State: "down"}},
		History: []releasecmd.WantedVersion{{Version: "v2"}}, Outlook: map[string]string{"v3": "outlook"},
	}
	testutil.WantList(t, "the ending", adviceOf(r), "outlook", "v2 failed to install on b. To go back, release a version that works.")
	testutil.WantList(t, "the list", texts(Uncommitted(r.Overview)), "outlook")
}

func TestHurryOfARollbackDoesNotOutlastIt(t *testing.T) {
	type summary = releasecmd.Summary
	for name, c := range map[string]struct {
		summary summary
		batch   int // of 10 servers
		keeps   bool
	}{
		"all servers":           {summary{IsRollback: true}, 10, false},
		"half of them":          {summary{IsRollback: true}, 5, false},
		"a server lacks it":     {summary{IsRollback: true, ExitStatus: 3}, 10, false},
		"repeat of a rollback":  {summary{}, 10, false},
		"usual batch":           {summary{IsRollback: true}, 2, true},
		"rollback is cancelled": {summary{IsRollback: true, ExitStatus: 2, Cause: wire.Cause{Interrupted: true}}, 10, false},
		"rollback has failed":   {summary{IsRollback: true, ExitStatus: 2}, 10, true},
	} {
		r := Release{Service: "http", Version: "v1", Batch: c.batch, Flags: []Flag{{"batch", "N"}, {"drain", "30s"}}, Summary: c.summary}
		r.Summary.Committed, r.Summary.Servers, r.Overview.History = true, 10, historyOf("v1", "v2", "v1")
		want := "serf release -drain=30s -service=http v2"
		if c.keeps {
			want = "serf release -batch=N -drain=30s -service=http v2"
		}
		testutil.Want(t, name, r.wayBack().Commands()[0].String(), want)
		testutil.Want(t, name+": calls v2 a rollback", strings.HasPrefix(r.wayBack().String(), "To roll back"), false)
	}
}

// The check fails, the script fails with or without its revert, or the job is cancelled.
func TestRollbackThatStopsServersSaysHowToStartThem(t *testing.T) {
	for name, c := range map[string]struct {
		result  runcmd.Result
		summary wire.Cause
	}{
		"check":  {result: runcmd.Result{Outcome: wire.Unhealthy}},
		"script": {result: runcmd.Result{Outcome: wire.Failed}},
		"revert": {result: runcmd.Result{Outcome: wire.Failed, Cause: wire.Cause{FailedRevert: "v2"}}},
		"cancel": {summary: wire.Cause{Interrupted: true}},
	} {
		r := Release{Service: "http", Version: "v1", Batch: 2, Flags: []Flag{{"batch", "100%"}}, Results: []runcmd.Result{c.result}}
		r.Summary = releasecmd.Summary{ExitStatus: 2, IsRollback: true, Servers: 2, Installed: []string{"a"}, Cause: c.summary}
		r.Overview = releasecmd.Overview{Servers: []wire.ReleaseStatus{{Member: "a", Version: "unfinished", State: "down"}}, History: historyOf("v2", "v1")}
		got := strings.Join(adviceOf(r), "\n") + "\n"
		if !strings.Contains(got, "restart the wanted version: serf release -service=http v2\n") || !strings.Contains(got, "-service=http v1\n") {
			t.Errorf("%s: got %s", name, got)
		}
	}
}

func TestWayForwardKeepsTheLastServerInService(t *testing.T) {
	for state, flag := range map[string]string{"serving": "", "down": "", "unreachable": "-min-up=0 ", "maintenance": "-min-up=0 ", "left": "-min-up=0 "} {
		r := Release{Service: "http", Version: "v1", Flags: []Flag{{"min-up", "0"}}}
		r.Summary, r.Overview.History = releasecmd.Summary{Committed: true, IsRollback: true, Servers: 2}, historyOf("v1", "v2", "v1")
		r.Overview.Servers = []wire.ReleaseStatus{{State: "serving"}, {State: state}}
		testutil.Want(t, "the other server is "+state, r.wayBack().Commands()[0].String(), "serf release "+flag+"-service=http v2")
	}
}

func TestNoCommandForAfterAnOutageIsHurried(t *testing.T) {
	for name, c := range map[string]struct {
		version string // v2 is wanted, and v1 was before
		summary releasecmd.Summary
		want    []Purpose
	}{
		"rollback":             {"v1", releasecmd.Summary{IsRollback: true}, []Purpose{RestartWanted, RetryRollback}},
		"committed rollback":   {"v2", releasecmd.Summary{IsRollback: true, Committed: true}, []Purpose{FinishAfterOutage, ReturnAfterOutage}},
		"script of a rollback": {"v1", releasecmd.Summary{IsRollback: true}, []Purpose{RepeatRollback, RestartWanted}},
		"fix":                  {"v3", releasecmd.Summary{}, []Purpose{RestartWanted, RollBackPastWanted}},
	} {
		r := Release{Service: "http", Version: c.version, Batch: 2, Flags: []Flag{{"batch", "100%"}, {"min-up", "0"}}, Summary: c.summary}
		r.Summary.ExitStatus, r.Summary.Servers, r.Summary.Installed, r.WasUp = 2, 2, []string{"a", "b"}, map[string]bool{"a": false, "b": false}
		down := wire.ReleaseStatus{Version: "unfinished", State: "down"}
		if !strings.HasPrefix(name, "script") {
			down.FailedVersion = c.version
		}
		r.Overview = releasecmd.Overview{Servers: []wire.ReleaseStatus{down, down}, History: historyOf("v2", "v1")}
		var got []Purpose
		for _, line := range r.Ending() {
			for _, command := range line.Commands() {
				got = append(got, command.Purpose)
				testutil.Want(t, name+": "+command.String()+" has no flag of the call", strings.HasPrefix(command.String(), "serf release -service=http v"), true)
			}
		}
		testutil.WantEqual(t, name, got, c.want)
	}
}

// One server has an earlier fix, and no server has the wanted version any more.
func TestReturnToAVersionThatNoServerServesHasACaution(t *testing.T) {
	for wasUp, want := range map[bool]string{
		true: "To roll back now", false: "No server is known to be serving the wanted version v2. Return to it only if you know it works",
	} {
		r := Release{Service: "http", Version: "v4", WasUp: map[string]bool{"a": true, "b": wasUp}}
		r.Summary = releasecmd.Summary{ExitStatus: 2, Installed: []string{"b"}}
		r.Overview = releasecmd.Overview{Servers: []wire.ReleaseStatus{{Member: "a", Version: "v3", State: "serving"}}, History: historyOf("v2", "v1")}
		testutil.Want(t, "the way back", r.wayBack().String(), want+": serf release -service=http v2")
	}
}

func TestFailedFixSkipsTheVersionThatWasRolledBack(t *testing.T) {
	r := Release{Service: "http", Version: "v3", Summary: releasecmd.Summary{ExitStatus: 2}}
	r.Overview = releasecmd.Overview{Servers: []wire.ReleaseStatus{{Version: "v1", State: "down"}}, History: historyOf("v1", "v2", "v1", "v0")}
	testutil.Want(t, "the way back", r.wayBack().String(), "To roll back to the version before v1: serf release -service=http v0")
}

func TestFallbackIsNoVersionThatAnOlderOneHasReplaced(t *testing.T) {
	for versions, want := range map[string]string{
		"v2 v1": "v1", "v2 v1 v2 v1": "v1", "v1 v2 v1": "", "v4 v5 v3 v4 v2 v3 v2 v1": "v3", "v1 v5 v1 v4 v1 v3 v1 v2 v1 v0": "v0",
	} {
		r := Release{Overview: releasecmd.Overview{History: historyOf(strings.Fields(versions)...)}}
		testutil.Want(t, versions, r.fallback(), want)
	}
}

func TestSecondTryNamesBothVersionsBeforeIt(t *testing.T) {
	for before, want := range map[string]string{
		"v1": "To roll back: ", "v2": "v5 just replaced v1; last time, it replaced v2. To return to v1: ",
	} {
		r := Release{Service: "http", Version: "v5", Summary: releasecmd.Summary{Committed: true}}
		r.Overview.History = historyOf("v5", "v1", "v5", before, "v1")
		testutil.Want(t, "the way back", r.wayBack().String(), want+"serf release -service=http v1")
	}
}

func TestReturnToANewerVersionIsNotCalledARollback(t *testing.T) {
	r := Release{Service: "http", Version: "v4", Batch: 3, Flags: []Flag{{"batch", "100%"}}, Summary: releasecmd.Summary{Committed: true, Servers: 3}}
	r.Overview.History = historyOf("v4", "v5", "v3", "v4", "v2", "v3", "v2", "v1")
	testutil.Want(t, "the way back", r.wayBack().String(), "This release replaced v5. To return to that version: serf release -service=http v5")
}

func TestFailedFixInAnOutageSaysHowToStartAgain(t *testing.T) {
	r := Release{Service: "http", Version: "v5", WasUp: map[string]bool{"a": false}, Summary: releasecmd.Summary{ExitStatus: 2, Installed: []string{"a"}}}
	r.Overview = releasecmd.Overview{Servers: []wire.ReleaseStatus{{Member: "a", Version: "unfinished", State: "down"}}, History: historyOf("v2")}
	if got := strings.Join(adviceOf(r), "\n"); !strings.Contains(got, "restart the wanted version: serf release -service=http v2\n") {
		t.Error(got)
	}
}

func TestSiteThatGoesDownIsNotBlamedOnTheWantedVersion(t *testing.T) {
	const (
		shared  = "No server is known to be serving any more. First look for a shared cause, such as a database."
		restart = "After a shared outage, such as a database failure, b may stay down for minutes. Once the outage is over, restart the wanted version: serf release -service=http v2"
	)
	servers := []wire.ReleaseStatus{
		{Member: "a", Version: "v3", State: "down"}, {Member: "b", Version: "unfinished", State: "down", FailedVersion: "v2"},
		{Member: "c", Version: "v2", State: "down"},
	}
	for name, c := range map[string]struct {
		servers int
		history []releasecmd.WantedVersion
		last    string
	}{
		"three servers":      {3, historyOf("v2", "v1"), "Only if you have ruled out a shared cause, roll back to the version before v2: serf release -service=http v1"},
		"no earlier version": {3, historyOf("v2"), "The wanted version is still v2."},
		"two servers":        {2, historyOf("v2", "v1"), "v2 failed to install on b. Release another version only if you have ruled out a shared cause."},
	} {
		r := Release{Service: "http", Version: "v3", WasUp: map[string]bool{"a": true, "b": true, "c": true}}
		r.Summary = releasecmd.Summary{ExitStatus: 2, Installed: []string{"a", "b"}}
		r.Results = []runcmd.Result{{Member: "b", Outcome: wire.Unhealthy}}
		r.Overview = releasecmd.Overview{Servers: servers[:c.servers], History: c.history, Outlook: map[string]string{"v3": "outlook"}}
		testutil.WantList(t, name, adviceOf(r), shared, "outlook", restart, c.last)
	}
}

func TestSharedCauseNeedsAServerThatHasGoneDown(t *testing.T) {
	for states, want := range map[string]bool{
		"down down": true, "down unreachable": true, "down serving": false, "installing installing": false, "installing down": false,
	} {
		r := Release{WasUp: map[string]bool{"0": true, "1": false}}
		for i, state := range strings.Fields(states) {
			r.Overview.Servers = append(r.Overview.Servers, wire.ReleaseStatus{Member: fmt.Sprint(i), State: state})
		}
		testutil.Want(t, states, strings.Contains(r.sharedCause().String(), "shared cause"), want)
	}
}

func TestOnlyAVersionThatHasNotComeUpMayNeedALongerWait(t *testing.T) {
	for name, c := range map[string]struct {
		result runcmd.Result
		want   string
	}{
		"check": {runcmd.Result{Member: "a", Outcome: wire.Unhealthy},
			"v2 did not pass its check on a within -wait-healthy=30s. Read the application's log there. If the application was still starting, raise -wait-healthy and retry."},
		"script":     {runcmd.Result{Outcome: wire.Failed}, ""},
		"had passed": {runcmd.Result{Outcome: wire.Unhealthy, Cause: wire.Cause{BrokeLate: true}}, ""},
		"undo":       {runcmd.Result{Outcome: wire.Unhealthy, Cause: wire.Cause{FailedUndo: "v1"}}, ""},
	} {
		r := Release{Version: "v2", WaitHealthy: 30 * time.Second, Results: []runcmd.Result{c.result}}
		testutil.Want(t, name, r.slowStart().String(), c.want)
	}
}

func TestCrashedVersionGetsNoAdviceToWaitLonger(t *testing.T) {
	r := Release{Version: "v2", WaitHealthy: time.Minute, Crashed: []string{"b"}}
	r.Results = []runcmd.Result{{Member: "a", Outcome: wire.Unhealthy}, {Member: "b", Outcome: wire.Unhealthy}}
	testutil.Want(t, "advice", r.slowStart().String(), "v2 crashed on b. Check the application's log there for the cause.")
}

// An application that needs two minutes to start also fails its revert, and so stays down.
func TestSlowStartOfTheOnlyServerNamesTheWait(t *testing.T) {
	const slow = "v2 did not pass its check on a within -wait-healthy=30s. Read the application's log there. If the application was still starting, raise -wait-healthy and retry."
	down := []wire.ReleaseStatus{{Member: "a", Version: release.Unfinished, State: "down"}, {Member: "b", Version: "v1", State: "down"}}
	for name, c := range map[string]struct {
		servers          int
		isRollback, want bool
	}{
		"release":                {1, false, true},
		"rollback":               {1, true, true},
		"another server is down": {2, false, false},
	} {
		r := Release{Version: "v2", WaitHealthy: 30 * time.Second, WasUp: map[string]bool{"a": true, "b": true}}
		r.Summary = releasecmd.Summary{ExitStatus: 2, Installed: []string{"a"}, IsRollback: c.isRollback}
		r.Results = []runcmd.Result{{Member: "a", Outcome: wire.Unhealthy}}
		r.Overview = releasecmd.Overview{Servers: down[:c.servers], History: historyOf("v1")}
		testutil.Want(t, name, slices.Contains(texts(r.Ending()), slow), c.want)
	}
}

func TestEndingForecastsNoReturnPastAnObstacle(t *testing.T) {
	for want, a := range map[string]wire.ReleaseStatus{
		"a cannot revert to v1 until you release it again with an SSH key that is allowed there.":                                     {Version: release.Unfinished, State: stateDown, RecordError: "key"},
		"a cannot revert to v1 while release_file cannot be written there.":                                                           {Version: "v2", State: stateServing, FileError: "full"},
		"a cannot revert to v1 during maintenance.":                                                                                   {Version: release.Unfinished, State: stateMaintenance},
		"Within about a minute, servers running v2 will start reverting to the wanted version v1, unless every server is running it.": {Version: "v2", State: stateServing},
	} {
		a.Member = "a"
		r := Release{Service: "http", Version: "v2", Summary: releasecmd.Summary{ExitStatus: release.ExitNotCommitted, Installed: []string{"a"}, IsLeased: true}}
		r.Overview.Servers = []wire.ReleaseStatus{a, {Member: "b", Version: "v1", State: stateServing, RecordError: "key"}}
		r.Overview.History = historyOf("v1")
		advice := adviceOf(r)
		testutil.Want(t, "the forecast", advice[0], want)
		testutil.Want(t, "the way back", advice[len(advice)-1], "To roll back now: serf release -service=http v1")
	}
}
