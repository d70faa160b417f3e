package release

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func noticeOf(n int64, p Purpose) Notice {
	return Notice{Stamp: releaseOf(n).Stamp, Version: releaseOf(n).Version, Purpose: p}
}

// install takes the release n to its success.
func (b *bench) install(n int64, p Purpose) {
	b.t.Helper()
	r := releaseOf(n)
	r.Purpose = p
	b.Start(b.now, r)
	b.playScript("")
	b.isBroken = false
	b.until(func() bool { return !b.IsActive() })
	b.scripts, b.finished = nil, nil
}

func TestLeaseEndsOnlyWithoutAReasonToStay(t *testing.T) {
	repeat := func(p Purpose) func(*bench) {
		return func(b *bench) {
			for range 40 {
				b.Notify(b.now, noticeOf(3, p))
				b.run(NoticeInterval)
			}
		}
	}
	allHave := func(then func(*bench)) func(*bench) {
		return func(b *bench) {
			for _, r := range b.peers {
				r.Status.Version = "v2"
			}
			then(b)
		}
	}
	for name, c := range map[string]struct {
		purpose Purpose
		then    func(*bench)
		returns bool
		waits   string
	}{
		"lease":                    {purpose: ForLease, returns: true},
		"canary":                   {purpose: ForCanary},
		"rollback":                 {purpose: ForRollback},
		"commit":                   {purpose: ForLease, then: func(b *bench) { b.Learn(b.now, recordOf(2)) }},
		"later release":            {purpose: ForLease, then: repeat(WithoutLease)},
		"later canary":             {purpose: ForLease, then: repeat(ForCanary), returns: true},
		"later rollback":           {purpose: ForLease, then: repeat(ForRollback)},
		"one notice of a rollback": {purpose: ForLease, then: func(b *bench) { b.Notify(b.now, noticeOf(3, ForRollback)); b.run(leaseTime) }, returns: true},
		"wanted is down":           {ForLease, func(b *bench) { *b.peers["a"].Status = Status{Health: Down, Version: "v1"} }, false, "v1" + detailFailing},
		"last server": {ForLease, func(b *bench) {
			b.Record().MinUp, b.peers["a"].Status.Health, b.peers["b"].Status.Health = 0, Down, Down
		}, false, "too few other servers are serving (0; need 1)"},
		"missed commit":               {purpose: ForLease, then: func(b *bench) { b.peers["a"] = Reply{Status: &Status{Wanted: releaseOf(2).Stamp}, Record: recordOf(2)} }},
		"missed notices":              {purpose: ForLease, then: func(b *bench) { b.peers["a"].Status.Running = new(noticeOf(2, ForLease)) }},
		"failed revert":               {ForLease, func(b *bench) { b.peers["a"].Status.FailedVersion = "v1" }, false, "v1 failed to install on a"},
		"other failure":               {purpose: ForLease, then: func(b *bench) { b.peers["a"].Status.FailedVersion = "v2" }, returns: true},
		"all have it":                 {purpose: ForLease, then: allHave(func(*bench) {})},
		"all but one in maintenance":  {purpose: ForLease, then: allHave(func(b *bench) { *b.peers["a"].Status = Status{Health: Maintenance} }), returns: true},
		"all have it, one is down":    {purpose: ForLease, then: allHave(func(b *bench) { b.peers["a"].Status.Health = Down }), returns: true},
		"all have it, one is silent":  {purpose: ForLease, then: allHave(func(b *bench) { b.peers["a"] = Reply{} }), returns: true},
		"all have it, one has failed": {purpose: ForLease, then: allHave(func(b *bench) { b.SetMembers([]Member{{Name: "a", Presence: Alive}, {Name: "b", Presence: HasFailed}}) }), returns: true},
		"all have it, one reboots": {purpose: ForLease, then: allHave(func(b *bench) {
			b.SetMembers([]Member{{Name: "a", Presence: Alive}, {Name: "b", Presence: HasLeft, Up: true}})
		}), returns: true},
		"failed revert, while it is down": {purpose: ForLease, then: func(b *bench) { b.isBroken, b.peers["a"].Status.FailedVersion = true, "v1" }, returns: true},
		"all have it after a stop":        {purpose: ForLease, then: allHave(func(b *bench) { b.StopReleases(b.now, 2, "stopped") }), returns: true},
		"down and cut off":                {ForLease, func(b *bench) { b.isBroken, b.peers = true, map[string]Reply{"a": {}, "b": {}} }, false, "no other server has replied, and one of them may have the commit"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, installedState(1))
			b.run(time.Hour)
			b.install(2, c.purpose)
			b.run(40 * sec)
			want(t, "the scripts within the lease", b.scripts, nil)
			if c.then == nil {
				b.run(30 * sec)
			} else {
				c.then(b)
				b.run(40 * sec)
			}
			want(t, "whether it returns", len(b.scripts) > 0, c.returns)
			if c.waits != "" {
				b.run(time.Hour)
				want(t, "the wait", b.status().LastError, waitsForTurnBecause+c.waits)
			}
		})
	}
}

func TestLeaseSurvivesARestart(t *testing.T) {
	b := newBench(t, installedState(1))
	b.install(2, ForLease)
	b = newBench(t, b.file)
	want(t, "the time for a notice", b.awaitScript().Truncate(10*sec), leaseTime)
	want(t, "the scripts", b.scripts, []string{"v1"})
}

func TestLeaseEndsAloneAndWithTheLongerDrain(t *testing.T) {
	state := installedState(1)
	state.Record.Batch = 9
	b := newBench(t, state)
	r := releaseOf(2)
	r.Purpose, r.Drain = ForLease, 30*sec
	b.Start(b.now, r)
	b.playScript("")
	b.wantResult(Result{Outcome: OK})
	b = newBench(t, b.file)
	b.peers["a"].Status.Marked = true
	b.run(time.Hour)
	want(t, "the wait", b.status().LastError, waitsForTurnBecause+"a is taking its turn")
	b.peers["a"].Status.Marked = false
	b.until(func() bool { return b.shown.Drained })
	want(t, "the drain", b.awaitScript().Truncate(10*sec), r.Drain)
}

func TestOnlyServerKeepsItsVersionForGood(t *testing.T) {
	state := installedState(1)
	state.Record.MinUp, state.Version, state.Installed, state.Leased = 0, "v2", releaseOf(2).Stamp, true
	b := newBench(t, state)
	b.SetMembers(nil)
	b.run(2 * leaseTime)
	b = newBench(t, b.file) // other servers have joined
	b.run(time.Hour)
	want(t, "the scripts", b.scripts, nil)
}

func TestFailedRevertCountsUntilThatServerHasTheVersion(t *testing.T) {
	b := newBench(t, installedState(1))
	b.install(2, ForLease)
	ended := noticeOf(2, ForLease)
	ended.HasEnded, b.peers["a"].Status.FailedVersion = true, "v1"
	b.Notify(b.now, ended)
	b.run(sec)
	// It has rebooted.
	b.peers["a"] = Reply{Status: &Status{Health: Maintenance, Version: Unfinished}}
	b.run(time.Hour)
	want(t, "the scripts", b.scripts, nil)
	b.peers["a"].Status.Version = "v1"
	b.awaitScript()
}

func TestFailureOnARemovedHostDoesNotOutlastTheNextInstall(t *testing.T) {
	b := newBench(t, installedState(1))
	b.Replied(b.now, Question{Server: "gone"}, Reply{Status: &Status{FailedVersion: "v1"}})
	want(t, "FailedOn", b.status().FailedOn, "gone")
	b.install(2, ForLease)
	b.awaitScript()
}

func TestRenewalEndsTheDrainOfALapsedLease(t *testing.T) {
	b := newBench(t, installedState(1))
	b.install(2, ForLease)
	b.until(func() bool { return b.shown.Drained })
	b.Notify(b.now, noticeOf(2, ForLease))
	b.run(30 * sec)
	want(t, "the scripts", b.scripts, nil)
	want(t, "the failures", b.caughtUp, nil)
	want(t, "the health", b.status().Health, Serving)
}

func TestRepairedServerTakesNoLease(t *testing.T) {
	b := newBench(t, installedState(1))
	b.isBroken, b.peers["a"].Status.Version = true, "v1"
	b.run(time.Minute)
	for n := range int64(2) {
		b.install(2+n, ForLease)
		b.run(time.Hour)
		want(t, "the scripts", b.scripts, nil)
	}
	b = newBench(t, b.file)
	b.run(time.Hour)
	want(t, "the scripts after a restart", b.scripts, nil)
}

func TestRepairedServerReturnsOnlyToAVersionThatServes(t *testing.T) {
	b := newBench(t, installedState(1))
	b.isBroken = true
	b.run(time.Minute)
	b.install(2, ForLease)
	b.peers["a"].Status.Version, b.peers["a"].Status.Unsteady = "v1", true
	b.Start(b.now, releaseOf(3))
	b.playScript("exit status 1")
	b.wantResult(Result{Outcome: Failed, Detail: "exit status 1; not reverted: it was already down", WasDown: true})
	b.run(time.Hour)
	want(t, "the wait", b.status().LastError, waitsForTurnBecause+"v1 has been down here and is not serving on any other server")
	b.peers["a"].Status.Unsteady = false
	b.awaitScript()
}

func TestCommitDuringADrainMakesARevertWorthwhile(t *testing.T) {
	b := newBench(t, installedState(1))
	b.isBroken = true
	b.run(time.Minute)
	b.install(2, ForLease)
	b.peers["a"].Status.Version, b.peers["a"].Status.Unsteady = "v1", true
	b.Start(b.now, releaseOf(3))
	b.until(func() bool { return b.job.skipsRevert })
	b.Learn(b.now, recordOf(2))
	b.playScript("exit status 1")
	b.playScript("")
	b.wantResult(Result{Outcome: Failed, Detail: "exit status 1; reverted to v2", Revert: OK})
}

func TestLatestNoticeIsShownUntilItsEnd(t *testing.T) {
	b := newBench(t, installedState(1))
	running := func() (version string) {
		if n := b.status().Running; n != nil {
			version = n.Version
		}
		return version
	}
	ended := noticeOf(3, ForCanary)
	ended.HasEnded = true
	for i, step := range []struct {
		notice Notice
		want   string
	}{
		{noticeOf(1, ForLease), ""}, {Notice{Stamp: releaseOf(9).Stamp, Version: "a b"}, ""}, {noticeOf(3, ForCanary), "v3"},
		{noticeOf(2, ForLease), "v3"}, {ended, ""}, {noticeOf(3, ForCanary), ""}, {noticeOf(2, ForLease), "v2"},
	} {
		b.run(tick)
		b.Notify(b.now, step.notice)
		if got := running(); got != step.want {
			t.Errorf("step %d: %q is running, want %q", i, got, step.want)
		}
	}
	b.run(20 * sec)
	want(t, "the age", b.status().Running.Age, 20*sec)
	b.run(leaseTime)
	want(t, "after the lease", running(), "")
}

func TestStopRejectsInstallsButNoUndoOrLaterRelease(t *testing.T) {
	b := newBench(t, installedState(1))
	b.install(2, ForLease)
	b.StopReleases(b.now, 2, "stopped by ci")
	want(t, "the start", b.Start(b.now, releaseOf(2)), &Result{Outcome: Skipped, Detail: "stopped by ci before the script started"})
	b.Undo(b.now, releaseOf(2))
	b.playScript("")
	b.wantResult(Result{Outcome: OK, Detail: "reverted to v1"})
	want(t, "a later start", b.Start(b.now, releaseOf(3)), nil)
}

func TestOnlyANewVersionHasALease(t *testing.T) {
	current := Status{History: []Wanted{{Version: "v3", Millis: 3}}}
	remembers := Status{History: []Wanted{{Version: "v2", Millis: 2}, {Version: "v1", Millis: 1}}}
	rolledBack := Status{History: append([]Wanted{{Version: "v1", Millis: 3}}, remembers.History...)}
	triedAgain := Status{History: append([]Wanted{{Version: "v2", Millis: 4}}, rolledBack.History...)}
	behind := Status{Behind: true, Version: Unfinished}
	for name, c := range map[string]struct {
		options Options
		a, b    Status
		want    Purpose
	}{
		"new version":            {Options{Version: "v4"}, current, remembers, ForLease},
		"canary":                 {Options{Version: "v1", Canaries: []string{"a"}}, current, remembers, ForCanary},
		"one server remembers":   {Options{Version: "v1"}, current, remembers, ForRollback},
		"one server is behind":   {Options{Version: "v2"}, current, remembers, ForRollback},
		"wanted version":         {Options{Version: "v3"}, current, remembers, WithoutLease},
		"first release":          {Options{Version: "v1"}, Status{}, Status{}, WithoutLease},
		"without history":        {Options{Version: "v4"}, current, Status{LacksHistory: true}, WithoutLease},
		"cancelled rollback":     {Options{Version: "v4"}, current, Status{Rollback: "v1"}, WithoutLease},
		"second try":             {Options{Version: "v2"}, rolledBack, remembers, ForLease},
		"second try after a fix": {Options{Version: "v2"}, rolledBack, Status{History: []Wanted{{Version: "fix", Millis: 9}}}, ForLease},
		"second rollback":        {Options{Version: "v1"}, triedAgain, remembers, ForRollback},
		"finished rollback":      {Options{Version: "v1"}, rolledBack, rolledBack, WithoutLease},
		"unfinished rollback":    {Options{Version: "v1"}, rolledBack, behind, ForRollback},
		"unfinished release":     {Options{Version: "v2"}, remembers, behind, WithoutLease},
	} {
		want(t, name, choosePurpose(c.options, []*Status{&c.a, &c.b}), c.want)
	}
}

func TestUndoSparesAServerOnWhichTheWantedVersionWasDown(t *testing.T) {
	b := newBench(t, installedState(1))
	b.isBroken = true
	b.run(time.Minute)
	b.install(2, ForRollback)
	b.Undo(b.now, releaseOf(2))
	b.wantResult(Result{Outcome: Skipped, Detail: "it was already down"})
}

func TestNoticeFromAnotherServerKeepsItsAge(t *testing.T) {
	b := newBench(t, installedState(1))
	old := noticeOf(2, ForRollback)
	old.Age = 50 * sec
	b.Replied(b.now, Question{}, Reply{Status: &Status{Running: &old}})
	want(t, "the age", b.status().Running.Age, 50*sec)
	b.Notify(b.now, noticeOf(2, ForRollback))
	b.Replied(b.now, Question{}, Reply{Status: &Status{Running: &old}})
	b.run(20 * sec)
	want(t, "the age after a direct notice", b.status().Running.Age, 20*sec)
	want(t, "whether the rollback counts", b.awaitedCommand(b.now) != "", true)
}

func TestUncommittedRollbackIsReportedUntilItIsReplaced(t *testing.T) {
	for name, then := range map[string]func(*bench){
		"later release": func(b *bench) { b.install(3, WithoutLease) },
		"commit":        func(b *bench) { b.Learn(b.now, recordOf(2)) },
	} {
		b := newBench(t, installedState(1))
		b.install(2, ForRollback)
		want(t, "Rollback", b.status().Rollback, "v2")
		then(b)
		want(t, "Rollback after a "+name, b.status().Rollback, "")
	}
}

func TestEachInstallHasItsOwnLease(t *testing.T) {
	b := newBench(t, installedState(1))
	for n := range int64(2) {
		b.run(2 * leaseTime)
		began := b.now
		b.install(n+2, ForLease)
		b.until(func() bool { return b.shown.Drained })
		want(t, "the lease", b.now.Sub(began).Truncate(sec), leaseTime)
		b.awaitScript()
		want(t, "Leased during the script", b.file.Leased, false)
		b.ScriptEnded(b.now, "")
	}
}

func TestSignerOfANoticeIsTruncated(t *testing.T) {
	b := newBench(t, installedState(1))
	n := noticeOf(2, ForLease)
	n.Signer = strings.Repeat("x", 1000)
	b.Notify(b.now, n)
	want(t, "the bytes of the signer", len(b.status().Running.Signer), signerBytesMax)
}

func TestAnyServerCanDecideThePurpose(t *testing.T) {
	history := []Wanted{{Version: "v3", Millis: 3}}
	for name, c := range map[string]struct {
		status Status
		want   Purpose
	}{
		"remembers":          {Status{History: []Wanted{{Version: "v2", Millis: 2}}}, ForRollback},
		"without history":    {Status{LacksHistory: true}, WithoutLease},
		"cancelled rollback": {Status{Rollback: "v1"}, WithoutLease},
	} {
		for i := range 3 {
			other := &Status{History: history}
			statuses := []*Status{other, other, other}
			statuses[i] = &c.status
			want(t, fmt.Sprint(name, " on server ", i), choosePurpose(Options{Version: "v2"}, statuses), c.want)
		}
	}
}

func TestOldNoticeOfAnotherServerDoesNotShortenALease(t *testing.T) {
	b := newBench(t, installedState(1))
	b.run(leaseTime)
	b.install(2, ForLease)
	old := noticeOf(2, ForLease)
	old.Age = 55 * sec
	b.Notify(b.now, old)
	b.run(30 * sec)
	want(t, "the scripts", b.scripts, nil)
}

func TestNoticeOfASilentCommandGivesWayToAnEarlierOne(t *testing.T) {
	b := newBench(t, installedState(1))
	for _, step := range []struct {
		after   time.Duration
		release int64
		want    string
	}{{0, 2, "v2"}, {0, 3, "v3"}, {2 * NoticeInterval, 2, "v3"}, {sec, 2, "v2"}} {
		b.run(step.after)
		b.Notify(b.now, noticeOf(step.release, ForLease))
		want(t, fmt.Sprintf("the release in progress after %+v", step), b.status().Running.Version, step.want)
	}
}

func TestServerWithAFailedPeerIsNotAlone(t *testing.T) {
	state := installedState(1)
	state.Record.MinUp, state.Version, state.Installed, state.Leased = 0, "v2", releaseOf(2).Stamp, true
	b := newBench(t, state)
	b.SetMembers([]Member{{Name: "a", Presence: HasFailed}})
	b.run(2 * leaseTime)
	want(t, "the scripts", b.scripts, nil)
}

func TestServerAnnouncesAVersionWithoutACommit(t *testing.T) {
	keepRunning := func(b *bench) {
		for range 8 {
			b.Notify(b.now, noticeOf(2, ForLease))
			b.run(NoticeInterval)
		}
	}
	cancel := func(b *bench) {
		last := noticeOf(2, ForLease)
		last.HasEnded = true
		b.Notify(b.now, last)
	}
	kill := func(b *bench) { b.run(silenceMax) }
	for name, c := range map[string]struct {
		purpose Purpose
		then    func(*bench)
		want    string
	}{
		"running":   {ForLease, keepRunning, "installed"},
		"killed":    {ForLease, kill, "interrupted"},
		"cancelled": {ForLease, cancel, "interrupted"},
		"canary":    {ForCanary, kill, "installed"},
		"no lease":  {WithoutLease, kill, "installed"},
		"rollback":  {ForRollback, kill, "installed"},
		"committed": {ForLease, func(b *bench) { b.Learn(b.now, &Record{Release: releaseOf(2)}) }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, installedState(1))
			want(t, "the tag of the wanted version", b.shown.UncommittedTag(), "")
			b.Notify(b.now, noticeOf(2, c.purpose))
			b.install(2, c.purpose)
			c.then(b)
			b.run(sec)
			want(t, "the tag", b.shown.UncommittedTag(), c.want)
		})
	}
}
