package release

import (
	"fmt"
	"testing"
	"time"

	"serf/cmd/internal/daemon/check/attempt"
)

func TestTurnDependsOnTheOtherServers(t *testing.T) {
	serving, marked := &Status{Health: Serving}, &Status{Health: Serving, Marked: true}
	tooFew := func(have, want int) Result {
		return Result{Outcome: Busy, Detail: fmt.Sprintf("too few other servers are serving (%d; need %d)", have, want)}
	}
	noReply := func(from string) Result {
		return Result{Outcome: Busy, Detail: "no reply from " + from + ", so too few other servers are known to be serving (0; need 1)", Unanswered: true}
	}
	for name, c := range map[string]struct {
		a, b         *Status
		batch, minUp int
		isDown       bool
		waitHealthy  time.Duration
		want         Result
		took         time.Duration
	}{
		"one is silent":         {a: serving, batch: 1, minUp: 1, want: Result{Outcome: OK}},
		"one is undecided":      {a: serving, b: &Status{Health: Checking}, batch: 1, minUp: 1, want: Result{Outcome: OK}},
		"alone":                 {batch: 1, minUp: 1, want: noReply("a, b")},
		"alone, and allowed":    {batch: 1, want: Result{Outcome: OK}},
		"batch is full":         {a: marked, b: marked, batch: 2, want: Result{Outcome: Busy, Detail: "a is taking its turn"}},
		"batch has room":        {a: marked, b: serving, batch: 2, minUp: 1, want: Result{Outcome: OK}},
		"marked does not count": {a: marked, b: serving, batch: 2, minUp: 2, want: tooFew(1, 2)},
		"hung check":            {a: &Status{Health: Checking}, batch: 1, minUp: 1, want: noReply("b"), took: patienceMin},
		"slow check":            {a: &Status{Health: Checking}, batch: 1, minUp: 1, waitHealthy: time.Minute, want: noReply("b"), took: time.Minute},
		"down needs no turn":    {a: marked, batch: 1, minUp: 1, isDown: true, want: Result{Outcome: OK, WasDown: true}},
		"later release":         {a: &Status{Highest: releaseOf(3).Stamp}, batch: 1, want: Result{Outcome: Superseded, Detail: detailSuperseded}},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, installedState(1))
			b.peers, b.isBroken = map[string]Reply{"a": {Status: c.a}, "b": {Status: c.b}}, c.isDown
			b.run(hiccupTime + sec)
			r := releaseOf(2)
			r.Batch, r.MinUp, r.WaitHealthy = c.batch, c.minUp, c.waitHealthy
			b.Start(b.now, r)
			want(t, "Marked", b.status().Marked, !c.isDown)
			want(t, "the time for the turn", b.until(func() bool { return b.shown.Drained || !b.IsActive() }).Truncate(sec), c.took)
			if c.want.Outcome == OK {
				b.playScript("")
				b.isBroken = false
			}
			b.wantResult(c.want)
		})
	}
}

func TestBusyServersTakeTurnsExceptInARollback(t *testing.T) {
	for _, c := range []struct {
		purpose        Purpose
		other          Status
		isMarked, goes bool
	}{
		{releaseOf(2).Purpose, Status{Health: Down}, true, true},
		{releaseOf(2).Purpose, Status{Health: Installing, Marked: true}, true, false},
		{releaseOf(2).Purpose, Status{Health: Down, Marked: true}, true, false},
		{releaseOf(2).Purpose, Status{Health: Down, Marked: true, IsMarkIdle: true}, true, true},
		{ForRollback, Status{Health: Installing, Marked: true}, false, true},
	} {
		b := newBench(t, installedState(1))
		b.peers = map[string]Reply{"a": {Status: &c.other}, "b": {Status: &Status{Health: Down}}}
		b.isBroken, b.failure = true, attempt.Slow
		b.run(hiccupTime + sec)
		r := releaseOf(2)
		r.Purpose, r.Batch, r.MinUp = c.purpose, 1, 1
		b.Start(b.now, r)
		want(t, "Marked", b.status().Marked, c.isMarked)
		b.until(func() bool { return b.shown.Drained || !b.IsActive() })
		want(t, "the server is drained", b.shown.Drained, c.goes)
	}
}

func TestOldReplyGivesNoTurn(t *testing.T) {
	b := newBench(t, installedState(1))
	b.Start(b.now, releaseOf(2))
	b.run(tick)
	b.now = b.now.Add(replyAgeMax)
	b.wantResult(Result{Outcome: Busy, Detail: "too few other servers are serving (0; need 1)"})
}

func TestOldFailureDoesNotWaiveTheTurn(t *testing.T) {
	for isHung, took := range map[bool]time.Duration{false: 0, true: patienceMin - sec} {
		b := newBench(t, installedState(1))
		b.isBroken = true
		b.run(tick)
		b.isBroken, b.isCheckHung = false, true
		b.run(time.Minute)
		b.Start(b.now, releaseOf(2))
		b.run(sec)
		b.isCheckHung = isHung
		want(t, "the wait", b.wantResult(Result{Outcome: Busy, Detail: "its service may have recovered"}).Truncate(sec), took)
	}
}

func TestManyServersAreAskedAFewAtATime(t *testing.T) {
	b := newBench(t, installedState(1))
	var members []Member
	for i := range 100 {
		members = append(members, Member{Name: fmt.Sprint(100 + i), Presence: Alive})
	}
	b.asked = nil
	b.SetMembers(members)
	b.Start(b.now, releaseOf(2))
	b.run(pollInterval)
	want(t, "the questions in progress", len(b.asked), 2*questionsMax)
	b.SetMembers(members)
	for _, m := range members {
		b.peers[m.Name] = b.peers["a"]
	}
	for _, q := range b.asked {
		b.Replied(b.now, q, b.peers["a"])
	}
	b.awaitScript()
	want(t, "the questions for records, for the turn, and of one poll", len(b.asked), 201)
}

func TestRoundPausesBeforeItAsksAgain(t *testing.T) {
	r := newRound(epoch, []string{"a"})
	r.questions(epoch, Question{})
	r.note(epoch, "a", Reply{}, false)
	want(t, "immediately", r.questions(epoch, Question{}), nil)
	want(t, "later", r.questions(epoch.Add(sec), Question{}), []Question{{Server: "a", PassAgeMax: sec + Freshness, round: r}})
}

func TestServerThatHasJustServedNeedsATurn(t *testing.T) {
	state := installedState(1)
	for _, hasRebooted := range []bool{false, true} {
		b := &bench{Server: NewServer(epoch, state, newBench(t, state).random), t: t, now: epoch, isBroken: hasRebooted}
		b.run(sec)
		b.isBroken = true
		record := recordOf(2)
		record.WaitHealthy = time.Minute
		b.Learn(b.now, record)
		if took := b.awaitScript(); took < 55*sec || took > 70*sec {
			t.Errorf("after a reboot: %v: the last server has installed after %v, want about a minute", hasRebooted, took)
		}
	}
}

func TestWaitOfACommandIsShownAndLoggedOnce(t *testing.T) {
	b := newBench(t, installedState(1))
	b.peers["a"].Status.Marked = true
	for range 3 {
		b.Start(b.now, releaseOf(2))
		b.wantResult(Result{Outcome: Busy, Detail: "a is taking its turn"})
	}
	want(t, "the log", b.lines, []Line{{false, "was asked to install v2 and is waiting for its turn: a is taking its turn"}})
	want(t, "LastError", b.status().LastError, "waiting for its turn: a is taking its turn")
	b.run(time.Minute)
	want(t, "LastError after the command has gone", b.status().LastError, "")
}

func TestOnlyARollbackThatHasWorkedWaivesTheTurnOfAHiccup(t *testing.T) {
	for _, c := range []struct {
		purpose              Purpose
		hasWorked, needsTurn bool
	}{{ForRollback, false, true}, {ForRollback, true, false}, {ForLease, true, true}} {
		b := newBench(t, installedState(1))
		b.isBroken = true
		b.run(5 * sec)
		r := releaseOf(2)
		r.Purpose, r.HasWorked = c.purpose, c.hasWorked
		b.Start(b.now, r)
		want(t, fmt.Sprint("Marked for ", c), b.status().Marked, c.needsTurn)
	}
}

func TestEachHiccupNeedsATurn(t *testing.T) {
	b := newBench(t, installedState(1))
	for range 2 {
		b.isBroken = false
		b.run(time.Minute)
		b.isBroken = true
		for _, needsTurn := range []bool{true, false} {
			b.run(hiccupTime - sec)
			b.Start(b.now, releaseOf(2))
			want(t, "Marked", b.status().Marked, needsTurn)
			b.Cancel(b.now)
		}
	}
}

// Load balancers may still list the server from before the restart of its agent.
func TestDrainIsNotSkippedAfterTheStartOfTheAgent(t *testing.T) {
	b := &bench{Server: NewServer(epoch, State{}, nil), t: t, now: epoch, isBroken: true}
	b.run(tick)
	b.Start(b.now, releaseOf(1))
	want(t, "the drain", b.awaitScript().Truncate(sec), releaseOf(1).Drain)
}

func TestTurnEndsTheWaitAndTheNextReleaseLogsItsOwn(t *testing.T) {
	b := newBench(t, installedState(1))
	for _, r := range []Release{releaseOf(2), releaseOf(3)} {
		b.peers["a"].Status.Marked, b.lines, b.asked = true, nil, nil
		b.Start(b.now, r)
		b.wantResult(Result{Outcome: Busy, Detail: "a is taking its turn"})
		want(t, "the log", b.lines, []Line{{false, "was asked to install " + r.Version + " and is waiting for its turn: a is taking its turn"}})
		want(t, "the record in the question", b.asked[0].Have, releaseOf(1).Stamp)
		b.peers["a"].Status.Marked = false
		b.Start(b.now, r)
		b.until(func() bool { return b.shown.Drained })
		want(t, "LastError in its turn", b.status().LastError, "")
		b.playScript("")
		b.wantResult(Result{Outcome: OK})
	}
}

func TestTallyJudgesEachServerByItself(t *testing.T) {
	record, r := recordOf(1), newRound(epoch, nil)
	for name, status := range map[string]*Status{
		"a": nil,
		"b": {Health: Serving, Version: "v1", Highest: releaseOf(5).Stamp},
		"c": {Health: Serving, Version: "v1", Marked: true},
		"d": {Health: Serving, Version: "v1", Unsteady: true},
		"e": {Health: Down, Version: "v2", Marked: true, Highest: releaseOf(2).Stamp},
		"f": {Health: Down, Version: "v1"},
		"g": nil,
		"h": {Health: Serving, Version: "v2"},
	} {
		r.note(epoch, name, Reply{Status: status}, true)
	}
	want(t, "the tally", tallyOf(epoch, r, State{Record: record}), tally{
		marked: 2, serving: 3, holder: "c", highest: releaseOf(5).Stamp, replied: 6, silent: []string{"a", "g"},
		servingWanted: 2, failingWanted: 2, differs: true,
	})
}
