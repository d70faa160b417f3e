package release

import (
	"fmt"
	"testing"
	"time"
)

func TestInstallTakesItsSteps(t *testing.T) {
	b := newBench(t, installedState(1))
	b.wantProgress(false, "")
	b.Start(b.now, releaseOf(2))
	b.run(tick)
	b.wantProgress(false, WaitsForTurn)
	want(t, "while asking", b.shown, Announcement{Version: "v1", Watched: true})
	want(t, "health while asking", b.status().Health, Serving)
	b.run(tick)
	b.wantProgress(false, "")
	want(t, "while draining", b.shown, Announcement{Version: "v1", Installing: "v2", Drained: true, Deploying: true, Watched: true})
	want(t, "the file while draining", b.file, installedState(1))
	want(t, "the drain", b.awaitScript(), 3*sec+2*tick)
	b.wantProgress(true, "")
	want(t, "the file", b.file, State{Record: recordOf(1), Version: Unfinished, Held: true, KeepsTurn: true, Uncommitted: Uncommitted{"v2"},
		Setback: Setback{Version: "v2", Millis: 2}})
	b.ScriptEnded(b.now, "")
	b.run(tick)
	b.wantProgress(true, "its check to keep passing")
	want(t, "while checking", b.shown, Announcement{Version: Unfinished, Installing: "v2", Deploying: true, Watched: true})
	want(t, "health while checking", b.status().Health, Installing)
	want(t, "Behind while checking", b.status().Behind, false)
	want(t, "the trial", b.wantResult(Result{Outcome: OK}), 4*sec+tick)
	want(t, "the file", b.file, State{Record: recordOf(1), Version: "v2", Installed: releaseOf(2).Stamp, Uncommitted: Uncommitted{"v2"}})
	want(t, "the log", b.lines, []Line{{false, "is installing v2"}, {false, "installed v2"}})
}

func TestFailedInstallReverts(t *testing.T) {
	b := newBench(t, installedState(1))
	b.Start(b.now, releaseOf(2))
	b.playScript("exit status 1")
	b.wantProgress(true, "its revert, triggered by: exit status 1")
	want(t, "the version that has failed", b.Announcement(b.now).Reverting, "v2")
	b.Cancel(b.now)
	want(t, "a later start", b.Start(b.now, releaseOf(3)).Outcome, Busy)
	b.playScript("")
	b.wantResult(Result{Outcome: Failed, Detail: "exit status 1; reverted to v1", Revert: OK})
	want(t, "that version after the revert", b.Announcement(b.now).Reverting, "")
	reverted := installedState(1)
	reverted.Uncommitted.add("v2")
	reverted.Setback = Setback{Version: "v2", Millis: 2}
	want(t, "the file", b.file, reverted)
	want(t, "LastError", b.status().LastError, "v2: exit status 1")
	want(t, "the log", b.lines[1:3], []Line{{true, "failed to install v2: exit status 1"}, {false, "is reverting to v1"}})
	want(t, "an earlier start", b.Start(b.now, releaseOf(2)).Outcome, Superseded)
	b.Learn(b.now, recordOf(3))
	b.playScript("")
	b.run(time.Minute)
	want(t, "LastError after a success", b.status().LastError, "")
}

func TestNextReleaseDoesNotShowTheErrorOfTheLast(t *testing.T) {
	b := newBench(t, State{})
	b.Start(b.now, releaseOf(1))
	b.playScript("exit status 1")
	b.run(time.Minute)
	b.Start(b.now, releaseOf(2))
	b.run(sec)
	want(t, "LastError in the drain", b.status().LastError, "v1: exit status 1")
	b.awaitScript()
	want(t, "LastError in the script", b.status().LastError, "")
}

func TestFailedRevertKeepsTheTurn(t *testing.T) {
	for name, end := range map[string]func(*bench){
		"recovery": func(b *bench) { b.isBroken = false }, "maintenance": func(b *bench) { b.host.Maintenance = true },
	} {
		b := newBench(t, installedState(1))
		b.Start(b.now, releaseOf(2))
		b.playScript("")
		b.isBroken = true
		b.playScript("")
		b.wantResult(Result{Outcome: Unhealthy, Detail: "status 503; failed to revert to v1: status 503", Cause: FullCause{FailedRevert: "v1"}, Revert: Unhealthy})
		b.playScript("exit status 1") // a catch-up, which needs no turn
		want(t, "the stored turn", b.file.KeepsTurn, true)
		b.run(sec)
		want(t, "Marked", b.status().Marked, true)
		end(b)
		b.run(sec)
		want(t, "Marked after "+name, b.status().Marked, false)
	}
}

func TestFirstReleaseHasNothingToRevertTo(t *testing.T) {
	b := newBench(t, State{})
	b.Start(b.now, releaseOf(1))
	b.playScript("exit status 1")
	b.wantResult(Result{Outcome: Failed, Detail: "exit status 1; not reverted: no earlier release was committed"})
	want(t, "the log", b.lines[2], Line{true, "did not revert: no earlier release was committed"})
	b.run(sec)
	want(t, "the file", b.file, State{Version: Unfinished, Uncommitted: Uncommitted{"v1"}, Setback: Setback{Version: "v1", Millis: 1}})
	b.Undo(b.now, releaseOf(1))
	b.wantResult(Result{Outcome: Skipped, Detail: "its last install is unfinished"})
	want(t, "drained after a restart", newBench(t, b.file).shown.Drained, false)
}

func TestUndoNeedsTheReleaseAndARecord(t *testing.T) {
	b := newBench(t, State{Version: "v2", Installed: releaseOf(2).Stamp})
	b.Undo(b.now, releaseOf(3))
	b.wantResult(Result{Outcome: NotInstalled})
	b.Undo(b.now, releaseOf(2))
	b.until(func() bool { return b.shown.Drained || !b.IsActive() })
	want(t, "Drained", b.shown.Drained, false)
	b.wantResult(Result{Outcome: Skipped, Detail: "no earlier release was committed"})
	b.peers["a"] = Reply{Status: &Status{Wanted: releaseOf(1).Stamp}, Record: recordOf(1)}
	b.Undo(b.now, releaseOf(2))
	b.playScript("")
	b.wantResult(Result{Outcome: OK, Detail: "reverted to v1"})
}

func TestInstallEndsDuringItsDrain(t *testing.T) {
	for _, c := range []struct {
		during func(*bench)
		want   Result
	}{
		{func(b *bench) { b.Cancel(b.now) }, Result{Outcome: Skipped, Detail: "cancelled before the script started"}},
		{func(b *bench) { b.Stop(b.now, "stopped") }, Result{Outcome: Skipped, Detail: "stopped before the script started"}},
		{func(b *bench) { b.host.Maintenance = true }, Result{Outcome: InMaintenance, Detail: detailMaintenance}},
		{func(b *bench) { b.host.Obstacle = "leaving" }, Result{Outcome: Busy, Detail: "leaving"}},
		{func(b *bench) { b.Start(b.now, releaseOf(3)) }, Result{Outcome: Superseded, Detail: detailSuperseded}},
		{func(b *bench) { b.diskError = "no space" }, unwritable(Skipped, "no space")},
		{func(b *bench) { b.isDiskHung = true }, unwritable(Skipped, "cannot write release_file: timeout")},
	} {
		b := newBench(t, installedState(1))
		b.Start(b.now, releaseOf(2))
		b.run(sec)
		c.during(b)
		b.wantResult(c.want)
		b.Cancel(b.now)
		b.Stop(b.now, "again")
		want(t, "the scripts", b.scripts, nil)
		want(t, "the announcement", b.shown, Announcement{Version: "v1", Watched: true})
	}
}

func TestStopDuringTheCheckReverts(t *testing.T) {
	b := newBench(t, installedState(1))
	b.Start(b.now, releaseOf(2))
	b.playScript("")
	b.Stop(b.now, "stopped")
	b.playScript("")
	b.isDiskHung = true
	b.wantResult(Result{Outcome: Failed, Detail: "stopped while waiting for its check; reverted to v1", Revert: OK})
}

func TestPassWithAnotherCauseIsNoSuccess(t *testing.T) {
	b := newBench(t, installedState(1))
	b.Start(b.now, releaseOf(2))
	b.playScript("")
	b.isBroken, b.host.OtherCause = true, "repaired"
	b.run(5 * sec)
	b.wantProgress(true, "status 503")
	b.isBroken = false
	b.playScript("")
	b.wantResult(Result{Outcome: Unknown, Detail: "repaired; reverted to v1", Cause: FullCause{Overtaken: true}, Revert: OK})
}

func TestDoubtDoesNotTakeOutTheOnlyServerThatWorks(t *testing.T) {
	b := newBench(t, installedState(1))
	b.isBroken, b.peers["a"].Status.Health, b.peers["b"].Status.Health = true, Down, Down
	b.run(hiccupTime + sec)
	b.Start(b.now, releaseOf(2))
	b.playScript("")
	b.isBroken, b.host.OtherCause = false, "repaired"
	b.run(10 * time.Minute)
	want(t, "the results", b.finished, []Result{{Outcome: Unknown, Detail: "repaired; not reverted: it was already down", Cause: FullCause{Overtaken: true}, WasDown: true}})
	want(t, "the scripts", b.scripts, []string{"v2"})
	want(t, "the health", b.status().Health, Serving)
}

func TestSuccessMustBeStored(t *testing.T) {
	for detail, fault := range map[string]func(*bench){
		"installed v2, but no space":                           func(b *bench) { b.diskError = "no space" },
		"installed v2, but cannot write release_file: timeout": func(b *bench) { b.isDiskHung = true },
	} {
		b := newBench(t, installedState(1))
		b.Start(b.now, releaseOf(2))
		b.playScript("")
		fault(b)
		b.wantResult(Result{Outcome: Failed, Detail: detail, Cause: FullCause{Unwritable: true}})
		want(t, "the health", b.status().Health, Serving)
	}
}

func TestRevertDoesNotOutlastItsCommand(t *testing.T) {
	state := installedState(1)
	state.Record.HealthyFor = 20 * time.Minute
	b := newBench(t, state)
	b.Start(b.now, releaseOf(2))
	b.playScript("exit status 1")
	b.playScript("")
	took := b.wantResult(Result{Outcome: Failed, Detail: "exit status 1; reverted to v1", Revert: OK})
	want(t, "the trial of the revert", took.Truncate(sec), releaseOf(2).HealthyFor)
}

func TestScriptThatFailsDuringAShutdownCountsAsInterrupted(t *testing.T) {
	for name, begin := range map[string]func(*bench){
		"release":  func(b *bench) { b.Start(b.now, releaseOf(2)) },
		"catch-up": func(b *bench) { b.Learn(b.now, recordOf(2)) },
	} {
		b := newBench(t, installedState(1))
		begin(b)
		b.awaitScript()
		b.host.IsLeaving, b.host.Obstacle = true, "leaving"
		b.run(tick)
		b.ScriptEnded(b.now, "signal: terminated")
		b.run(sec)
		want(t, "drained after the "+name, newBench(t, b.file).shown.Drained, true)
	}
}

func TestTrialBeginsAgainAfterAFailure(t *testing.T) {
	at := func(s time.Duration) time.Time { return epoch.Add(s * sec) }
	type look struct {
		now     time.Duration
		check   Check
		outcome Outcome
		detail  string
	}
	const lasting = "its check to keep passing"
	for name, looks := range map[string][]look{
		"old pass": {
			{1, Check{Up: true, PassedAt: at(-1)}, "", "its check"},
			{10, Check{Up: true, PassedAt: at(-1)}, Unhealthy, "its check has not passed since the script ended"},
		},
		"failure between two looks": {
			{1, Check{Up: true, PassedAt: at(1), FailedAt: at(0)}, "", lasting},
			{5, Check{Up: true, PassedAt: at(5), FailedAt: at(3)}, "", "its check"},
			{8, Check{Up: true, PassedAt: at(8), FailedAt: at(3)}, "", lasting},
			{12, Check{Up: true, PassedAt: at(11), FailedAt: at(3)}, "", lasting},
			{13, Check{Up: true, PassedAt: at(12), FailedAt: at(3)}, OK, ""},
		},
		"death": {
			{1, Check{Up: true, PassedAt: at(1)}, "", lasting},
			{2, Check{Problem: "x"}, "", "x"},
			{10, Check{Problem: "x"}, Unhealthy, "x, after passing earlier"},
		},
	} {
		p := trial{began: epoch}
		for _, l := range looks {
			got := p.judge(at(l.now), l.check, defaultOptions().Plan)
			want(t, name, Result{Outcome: got.Outcome, Detail: got.Detail}, Result{Outcome: l.outcome, Detail: l.detail})
		}
	}
	got := (&trial{began: epoch}).judge(at(2), Check{Up: true, PassedAt: at(1)}, Plan{})
	want(t, "without -healthy-for", got, Result{Outcome: OK})
}

func TestFirstServerOfAnOutageWaitsForTheScriptsOfTheOthers(t *testing.T) {
	for passesOnce, took := range map[bool]time.Duration{false: 10 * sec, true: 50 * sec} {
		b := newBench(t, installedState(1))
		b.isBroken = true
		b.run(time.Minute)
		b.Start(b.now, releaseOf(2))
		b.awaitScript()
		b.run(40 * sec)
		b.ScriptEnded(b.now, "")
		b.isBroken = !passesOnce
		b.run(tick)
		want(t, "HasPassed", b.HasPassed(), passesOnce)
		b.isBroken = true
		want(t, "the trial", b.until(func() bool { return !b.IsActive() }).Truncate(10*sec), took)
	}
}

func TestServerStaysDrainedUntilItsScriptHasEnded(t *testing.T) {
	b := newBench(t, installedState(1))
	b.Start(b.now, releaseOf(2))
	b.until(func() bool { return b.shown.Drained })
	b.until(func() bool { return !b.shown.Drained || b.file.Held })
	want(t, "the file before the script", b.file, State{Record: recordOf(1), Version: Unfinished, Held: true, KeepsTurn: true, Uncommitted: Uncommitted{"v2"},
		Setback: Setback{Version: "v2", Millis: 2}})
	want(t, "the scripts", b.scripts, nil)
	want(t, "drained while it stores", b.shown.Drained, true)
	b.run(time.Minute)
	want(t, "drained during the script", b.shown.Drained, true)
	want(t, "HasPassed during the script", b.HasPassed(), false)
}

func TestRevertIsSkippedOnlyIfTheServerWasOut(t *testing.T) {
	canary := State{Version: "v2", Installed: releaseOf(2).Stamp}
	for name, c := range map[string]struct {
		state           State
		purpose         Purpose
		isDown, reverts bool
	}{
		"wanted version is down":    {installedState(1), ForLease, true, false},
		"canary is down":            {canary, ForLease, true, false},
		"rollback of a dead canary": {canary, ForRollback, true, false},
		"rollback of a working one": {canary, ForRollback, false, true},
		"rollback of a held server": {State{Version: Unfinished, Held: true, CutOff: 9}, ForRollback, false, false},
	} {
		c.state.Record = recordOf(1)
		b := newBench(t, c.state)
		b.isBroken, b.peers["a"].Status.Version = c.isDown, "v1"
		b.run(2 * hiccupTime)
		r := releaseOf(3)
		r.Purpose = c.purpose
		b.Start(b.now, r)
		b.playScript("exit status 1")
		want(t, name, b.IsReverting(), c.reverts)
	}
}

func TestOnlyAServerThatTakesSomethingOutKeepsItsTurn(t *testing.T) {
	for _, c := range []struct{ isMarked, wasDown, skipsRevert, keepsTurn bool }{
		{true, false, false, true}, {true, true, false, true}, {true, false, true, true}, {true, true, true, false}, {false, true, false, false},
	} {
		state := installedState(1)
		state.beginScript(&job{release: releaseOf(2), isMarked: c.isMarked, wasDown: c.wasDown, skipsRevert: c.skipsRevert})
		want(t, fmt.Sprintf("KeepsTurn for %+v", c), state.KeepsTurn, c.keepsTurn)
	}
}

func TestFullDiskDoesNotFailACatchUpThatWorks(t *testing.T) {
	b := newBench(t, State{Record: recordOf(2)})
	b.playScript("")
	b.diskError = "no space"
	b.until(func() bool { return len(b.caughtUp) > 0 })
	want(t, "the result", b.caughtUp, []Result{{Outcome: OK}})
}

func TestFailedCatchUpKeepsAHold(t *testing.T) {
	b := newBench(t, State{Record: recordOf(2), Held: true})
	b.playScript("exit status 1")
	b.run(sec)
	want(t, "the health", b.status().Health, Held)
}

// Only a catch-up installs the record for its own sake.
func TestRollbackAndRejectedRecordDoNotHoldBackAnInstall(t *testing.T) {
	b := newBench(t, installedState(1))
	b.Replied(b.now, Question{}, Reply{Status: &Status{Wanted: releaseOf(2).Stamp}})
	b.Notify(b.now, noticeOf(3, ForRollback))
	b.install(3, ForRollback)
	want(t, "the version", b.status().Version, "v3")
}
