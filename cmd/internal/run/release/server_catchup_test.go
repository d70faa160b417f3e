package release

import (
	"fmt"
	"testing"
	"time"
)

func TestCatchUpBacksOffWithoutEnd(t *testing.T) {
	b := newBench(t, installedState(1))
	b.peers["a"].Status.Highest = releaseOf(9).Stamp // a canary is no obstacle
	record := recordOf(2)
	record.MinUp = 5
	b.Learn(b.now, record)
	b.run(sec)
	b.Cancel(b.now)
	b.Start(b.now, releaseOf(9))
	b.playScript("exit status 22")
	var pauses []time.Duration
	for range 7 {
		pauses = append(pauses, b.awaitScript().Truncate(10*sec)/sec)
		b.ScriptEnded(b.now, "exit status 22")
	}
	want(t, "the pauses in seconds", pauses, []time.Duration{30, 60, 120, 240, 480, 600, 600})
	want(t, "the first result", b.caughtUp[0], Result{Outcome: Failed, Detail: "v2: exit status 22", Cause: FullCause{UndoVersion: "v2"}})
	want(t, "the log", b.lines[1], Line{false, "is catching up to v2"})
	want(t, "the log", b.lines[3], Line{true, "failed to catch up, next attempt in 30s: v2: exit status 22"})
	b.playScript("")
	b.run(time.Minute)
	want(t, "the last result", b.caughtUp[8:], []Result{{Outcome: OK}})
	b.Start(b.now, releaseOf(10))
	b.playScript("exit status 22")
	b.playScript("exit status 22")
	want(t, "the first pause after a success", b.awaitScript().Truncate(10*sec), retryMin)
}

func TestRemedyEndsTheBackoff(t *testing.T) {
	for name, remedy := range map[string]func(*bench){
		"new record": func(b *bench) {
			old := b.Record()
			b.Verified(old, keyNotAllowed)
			b.Learn(b.now, recordOf(3))
			b.Verified(old, keyNotAllowed)
		},
		"maintenance": func(b *bench) { b.Observe(b.now, Host{Maintenance: true}) },
		"key is back": func(b *bench) {
			b.Verified(b.Record(), keyNotAllowed)
			b.run(tick)
			want(t, "the log", b.lines[len(b.lines)-1], Line{true, "cannot catch up or revert: " + keyNotAllowed})
			b.Verified(b.Record(), "")
		},
	} {
		b := newBench(t, State{Record: recordOf(2)})
		b.playScript("exit status 22")
		b.run(sec)
		remedy(b)
		want(t, "the pause after "+name, b.awaitScript().Truncate(10*sec), 0)
	}
}

func TestCatchUpWaitsQuietlyForItsTurn(t *testing.T) {
	b := newBench(t, installedState(1))
	b.peers["a"].Status.Marked = true
	b.Learn(b.now, recordOf(2))
	b.run(10 * time.Minute)
	if attempts := len(b.asked) / 2; attempts < 150 || attempts > 250 {
		t.Errorf("%d attempts in 10 minutes", attempts)
	}
	want(t, "the log", b.lines[1:], []Line{{false, "is behind and is waiting for its turn: a is taking its turn"}})
	want(t, "LastError", b.status().LastError, "waiting for its turn: a is taking its turn")
	want(t, "the failures", b.caughtUp, nil)
	b.peers["a"].Status.Marked = false
	b.until(func() bool { return b.shown.Drained })
	want(t, "LastError in its turn", b.status().LastError, "")
}

func TestRejectedRecordBlocksAnEarlierOne(t *testing.T) {
	const why = "a has a later release: " + keyNotAllowed
	b := newBench(t, State{})
	b.peers["a"] = Reply{Status: &Status{Wanted: releaseOf(3).Stamp}, RecordError: keyNotAllowed}
	b.until(func() bool { return len(b.caughtUp) > 0 })
	want(t, "the result", b.caughtUp, []Result{{Outcome: Skipped, Detail: why}})
	b.Learn(b.now, recordOf(2))
	want(t, "RecordError", b.status().RecordError, why)
	b.run(time.Hour)
	want(t, "the scripts", b.scripts, nil)
	b.peers["a"] = b.peers["b"]
	b.playScript("")
	b.run(time.Minute)
	want(t, "Behind when no server reports that record", b.status().Behind, false)
}

func TestCanaryIsNotBehindARejectedRecord(t *testing.T) {
	b := newBench(t, State{Version: "v4", Installed: releaseOf(4).Stamp})
	b.Replied(b.now, Question{}, Reply{Status: &Status{Wanted: releaseOf(3).Stamp}})
	want(t, "Behind", b.status().Behind, false)
	b.Learn(b.now, recordOf(3))
	want(t, "RecordError", b.status().RecordError, "")
}

func TestHoldLastsUntilTheLatestRecordIsInstalled(t *testing.T) {
	b := newBench(t, installedState(1))
	b.host.Maintenance = true
	b.run(sec)
	want(t, "held without a release", b.file.Held, false)
	b.Learn(b.now, recordOf(2))
	want(t, "Drained", b.Announcement(b.now).Drained, true)
	b.run(time.Minute)
	want(t, "the log", b.lines[1:], []Line{{false, "stays drained after maintenance until it has caught up"}})
	want(t, "in maintenance", b.shown, Announcement{Version: "v1", Drained: true})

	b = newBench(t, b.file)
	want(t, "the log", b.lines, []Line{{true, "stays drained until an install succeeds"}})
	want(t, "the health", b.status().Health, Held)
	b.playScript("")
	b.Learn(b.now, recordOf(3))
	b.until(func() bool { return len(b.caughtUp) > 0 })
	want(t, "after v2", b.shown, Announcement{Version: "v2", Drained: true, Watched: true})
	b.playScript("")
	b.run(time.Minute)
	want(t, "after v3", b.shown, Announcement{Version: "v3"})
}

func TestRejectedRecordHoldsAServerAfterItsMaintenance(t *testing.T) {
	b := newBench(t, installedState(1))
	b.host.Maintenance = true
	serving := b.peers["a"]
	b.peers["a"] = Reply{Status: &Status{Wanted: releaseOf(2).Stamp}, RecordError: keyNotAllowed}
	b.run(10 * time.Minute)
	b.host.Maintenance = false
	b.run(time.Hour)
	want(t, "the health", b.status().Health, Held)
	alone := NewServer(b.now, b.file, b.random)
	alone.Tick(b.now)
	want(t, "an install after a restart, before the join", alone.IsActive(), false)
	b.peers["a"] = serving
	b.playScript("")
	b.run(time.Minute)
	want(t, "the file when no server reports that record", b.file, installedState(1))
}

func TestMaintenanceDuringACatchUpIsNotAFailure(t *testing.T) {
	b := newBench(t, State{Record: recordOf(2)})
	b.host.Maintenance = true
	b.run(sec)
	want(t, "the failures", b.caughtUp, nil)
	want(t, "Held", b.file.Held, true)
}

func TestQuestionWithALaterRecordCausesAPoll(t *testing.T) {
	b := newBench(t, installedState(1))
	b.asked = nil
	for polls, have := range []Stamp{releaseOf(1).Stamp, releaseOf(2).Stamp} {
		b.AskedBy(b.now, have)
		b.run(sec)
		want(t, "the polls", len(b.asked), polls)
	}
}

func TestIdleServerAsksOnePeerAtATime(t *testing.T) {
	b := newBench(t, installedState(1))
	have := releaseOf(1).Stamp
	b.SetMembers([]Member{{Name: "a", Presence: Alive}, {Name: "b", Presence: Alive, Up: true}})
	b.run(sec)
	want(t, "the questions at the join", b.asked, []Question{{Server: "a", Have: have}, {Server: "b", Have: have}})
	b.run(20 * pollInterval)
	want(t, "the questions", len(b.asked), 22)
	want(t, "the writes", b.writes, 0)
}

func TestInstallsThatEndTheAgentHavePauses(t *testing.T) {
	for name, end := range map[string]func(*bench){
		"crash": func(*bench) {},
		"shutdown": func(b *bench) {
			b.host.IsLeaving, b.host.Obstacle = true, "leaving"
			b.run(tick)
			b.ScriptEnded(b.now, "signal: terminated")
			b.run(sec)
		},
	} {
		b := newBench(t, installedState(1))
		b.Start(b.now, releaseOf(2))
		var pauses []time.Duration
		for range 5 {
			pauses = append(pauses, b.awaitScript().Truncate(10*sec)/sec)
			end(b)
			b = newBench(t, b.file)
		}
		want(t, "the pauses in seconds after a "+name, pauses, []time.Duration{0, 0, 30, 60, 120})
		want(t, "LastError", b.status().LastError, "its agent exited during the last install (4 in a row); the script must not restart the agent")
		b.playScript("exit status 1")
		b.run(sec)
		want(t, "the pause after a restart that follows a failure", newBench(t, b.file).awaitScript().Truncate(10*sec), 0)
	}
}

func TestRollbackHoldsCatchUpsBack(t *testing.T) {
	for name, begin := range map[string]func(*bench){
		"before the turn":  func(b *bench) {},
		"during the drain": func(b *bench) { b.until(func() bool { return b.shown.Drained }) },
	} {
		b := newBench(t, installedState(1))
		b.Learn(b.now, recordOf(2))
		begin(b)
		b.Notify(b.now, noticeOf(3, ForRollback))
		b.run(tick)
		b.asked = nil
		b.run(20 * sec)
		want(t, "the questions for a turn "+name, b.asked, nil)
		want(t, "LastError "+name, b.status().LastError, waitsForTurnBecause+"a rollback to v3 has started")
		b.Learn(b.now, recordOf(3))
		want(t, "the wait after the commit", b.awaitScript().Truncate(10*sec), 0)
		want(t, "the scripts", b.scripts, []string{"v3"})
	}
}

func TestRollbackDoesNotWaitForADeadVersionToStart(t *testing.T) {
	state := State{Record: recordOf(2)}
	state.Record.WaitHealthy = time.Hour
	b := newBench(t, state)
	b.isBroken = true
	b.playScript("")
	r := releaseOf(3)
	b.Start(b.now, r)
	b.run(time.Minute)
	want(t, "busy for another release", b.IsActive(), true)
	r.Purpose = ForRollback
	b.Start(b.now, r)
	b.run(sec)
	want(t, "busy for a rollback", b.IsActive(), false)
}

func TestStartInMaintenanceWaitsForTheRecord(t *testing.T) {
	for name, c := range map[string]struct {
		reply Reply
		want  Health
		took  time.Duration
	}{
		"behind":   {Reply{Status: &Status{Wanted: releaseOf(2).Stamp}, Record: recordOf(2)}, Installing, 0},
		"current":  {Reply{Status: &Status{Wanted: releaseOf(1).Stamp}}, Serving, 0},
		"no reply": {Reply{}, Serving, recordTimeout - 20*sec},
	} {
		b := &bench{Server: NewServer(epoch, installedState(1), nil), t: t, now: epoch, peers: map[string]Reply{"a": c.reply}}
		b.host.Maintenance = true
		b.run(sec)
		b.host.Maintenance = false
		b.run(19 * sec)
		want(t, name+": announced before the join", b.host.Announced, false)
		b.random = newBench(t, State{}).random
		b.SetMembers([]Member{{Name: "a", Presence: Alive}})
		took := b.until(func() bool { return b.host.Announced || len(b.scripts) > 0 })
		want(t, name+": the wait", took.Truncate(10*sec), c.took)
		want(t, name+": the health", b.status().Health, c.want)
	}
}

func TestRecoveryEndsTheCountOfCutOffInstalls(t *testing.T) {
	for name, recovery := range map[string]func(*bench){
		"maintenance": func(b *bench) { b.Observe(b.now, Host{Maintenance: true}) },
		"new record":  func(b *bench) { b.Learn(b.now, recordOf(3)) },
		"success": func(b *bench) {
			b.playScript("")
			b.until(func() bool { return !b.IsActive() })
		},
	} {
		b := newBench(t, State{Record: recordOf(2), Version: Unfinished, Held: true, CutOff: 2})
		want(t, "the log", b.lines[1:], []Line{{true, "will try to catch up again in 1m0s: " + b.status().LastError}})
		recovery(b)
		b.run(tick)
		want(t, "CutOff after the "+name, b.file.CutOff, 0)
	}
}

func TestMaintenanceDoesNotExcuseARemovedKey(t *testing.T) {
	b := newBench(t, installedState(1))
	b.Verified(b.Record(), keyNotAllowed)
	b.Observe(b.now, Host{Maintenance: true})
	b.run(sec)
	want(t, "RecordError", b.status().RecordError, keyNotAllowed)
}

func TestWaitForATurnIsLoggedAgainAfterAFailure(t *testing.T) {
	const waits = "waiting for its turn: a is taking its turn"
	b := newBench(t, installedState(1))
	b.Learn(b.now, recordOf(2))
	for range 2 {
		b.peers["a"].Status.Marked = true
		b.run(time.Minute)
		want(t, "the log", b.lines[len(b.lines)-1], Line{false, "is behind and is " + waits})
		want(t, "LastError", b.status().LastError, waits)
		b.peers["a"].Status.Marked = false
		b.playScript("exit status 1")
		b.run(sec)
	}
}

func TestFailureOfACatchUpReplacesItsWait(t *testing.T) {
	b := newBench(t, installedState(1))
	b.peers["a"].Status.Marked = true
	b.Learn(b.now, recordOf(2))
	b.run(sec)
	b.Verified(b.Record(), keyNotAllowed)
	b.until(func() bool { return len(b.caughtUp) > 0 })
	want(t, "LastError", b.status().LastError, keyNotAllowed)
}

func TestCatchUpWaitsOnlyWhileTheRecordMayDoHarm(t *testing.T) {
	const failing, dead = "v1" + detailFailing, "v1 has been down here and is not serving on any other server"
	for name, c := range map[string]struct {
		server Server
		isDown bool
		others tally
		want   string
	}{
		"record fails elsewhere":       {Server{}, false, tally{failingWanted: 1}, failing},
		"record fails on half":         {Server{}, false, tally{failingWanted: 1, servingWanted: 1}, failing},
		"record serves on most":        {Server{}, false, tally{failingWanted: 1, servingWanted: 2}, ""},
		"record fails, down":           {Server{}, true, tally{failingWanted: 1}, ""},
		"repaired":                     {Server{wantedWasDown: true}, false, tally{}, dead},
		"repaired, down again":         {Server{wantedWasDown: true}, true, tally{failingWanted: 1}, ""},
		"repaired by a rollback, down": {Server{wantedWasDown: true, rollback: "v0"}, true, tally{}, dead},
		"record has failed here":       {Server{failedVersion: "v1", state: State{Installed: releaseOf(2).Stamp}}, false, tally{}, "v1 failed to install on this server"},
		"catch-up has failed here":     {Server{failedVersion: "v1"}, false, tally{}, ""},
	} {
		c.server.state.Record, c.others.replied = recordOf(1), 2
		want(t, name, c.server.objection(&job{isMarked: !c.isDown}, c.others), c.want)
	}
}

func TestCatchUpLeavesTheRolloutToACommand(t *testing.T) {
	committed := noticeOf(2, ForRollback)
	committed.GoesOn = true
	ended := committed
	ended.HasEnded = true
	for name, c := range map[string]struct {
		notice                   Notice
		isDown, keepsTurn, waits bool
	}{
		"rollback":                  {noticeOf(3, ForRollback), true, true, true},
		"committed rollback":        {committed, true, false, true},
		"its turn is needed":        {committed, true, true, false},
		"its end":                   {ended, false, false, false},
		"release":                   {noticeOf(3, ForLease), false, false, true},
		"release, while it is down": {noticeOf(3, ForLease), true, false, false},
		"canary":                    {noticeOf(3, ForCanary), false, false, false},
	} {
		s := NewServer(epoch, State{Record: recordOf(2), KeepsTurn: c.keepsTurn}, nil)
		s.Notify(epoch, c.notice)
		s.Observe(epoch, Host{Announced: !c.isDown})
		want(t, name, s.awaitedCommand(epoch) != "", c.waits)
	}
}

func TestHeldServerWaitsForARollbackUnlessItHasTheTurn(t *testing.T) {
	for _, keepsTurn := range []bool{false, true} {
		s := NewServer(epoch, State{Record: recordOf(2), Held: true, KeepsTurn: keepsTurn}, nil)
		s.Notify(epoch, noticeOf(3, ForRollback))
		want(t, fmt.Sprint("the wait with KeepsTurn=", keepsTurn), s.awaitedCommand(epoch) != "", !keepsTurn)
	}
}

func TestHeldServerKeepsItsTurn(t *testing.T) {
	b := newBench(t, State{Record: recordOf(1), Version: Unfinished, Held: true, KeepsTurn: true, CutOff: 9})
	b.run(time.Minute)
	want(t, "Marked", b.status().Marked, true)
}

func TestUnchangedVerdictAboutAKeyEndsNoBackoff(t *testing.T) {
	b := newBench(t, State{Record: recordOf(2)})
	b.playScript("exit status 1")
	b.run(sec)
	b.Verified(b.Record(), "")
	b.Learn(b.now, recordOf(2))
	want(t, "the pause", b.awaitScript().Truncate(10*sec), retryMin)
}

func TestStartInMaintenanceWaitsForEachKnownServer(t *testing.T) {
	b := &bench{Server: NewServer(epoch, installedState(1), nil), t: t, now: epoch, host: Host{Maintenance: true}}
	b.SetMembers([]Member{{Name: "a", Presence: Alive}, {Name: "b", Presence: Alive}})
	b.run(sec)
	want(t, "LastError in maintenance", b.status().LastError, "")
	b.host.Maintenance = false
	for i, reply := range []Reply{{Status: new(Status)}, {}} {
		b.Replied(b.now, b.asked[i], reply)
		b.run(tick)
		want(t, fmt.Sprint("drained after reply ", i), b.shown.Drained, i == 0)
	}
}

func TestHeldServerAnnouncesItsInstallAndItsHold(t *testing.T) {
	b := newBench(t, State{Record: recordOf(2), Held: true})
	b.playScript("")
	b.run(tick)
	want(t, "the announcement", b.shown, Announcement{Version: Unfinished, Drained: true, Deploying: true, Held: true, Watched: true})
	want(t, "Behind", b.status().Behind, true)
}
