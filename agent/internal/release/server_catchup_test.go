package release

import (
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
	want(t, "the first result", b.caughtUp[0], Result{Outcome: Failed, Detail: "v2: exit status 22"})
	want(t, "the log", b.lines[1], Line{false, "catches up with v2"})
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
	want(t, "the log", b.lines[1:], []Line{{false, "is behind, and waits for its turn: a has the turn"}})
	want(t, "LastError", b.status().LastError, "waits for its turn: a has the turn")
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
	want(t, "the log", b.lines[1:], []Line{{false, "stays drained after its maintenance until it has caught up"}})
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
