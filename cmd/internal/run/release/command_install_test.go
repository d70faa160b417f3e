package release

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"serf/sim/testutil"
)

// steps drives a Command whose starts the test finishes one by one. Questions take no time.
type steps struct {
	*Command
	t        *testing.T
	now      time.Time
	statuses map[string]*Status // nil for a silent server

	asked    []string
	proposal *Proposal
	starts   []Start
	reports  []Report
	done     *Summary
}

// newSteps returns a command for v2, before its survey. Its servers serve the committed v1.
func newSteps(t *testing.T, o Options, servers ...string) *steps {
	s := &steps{t: t, now: epoch, statuses: map[string]*Status{}}
	var members []Member
	for _, name := range servers {
		members = append(members, Member{Name: name, Presence: Alive, Up: true})
		s.statuses[name] = &Status{Health: Serving, Stored: true, History: installedState(1).History()}
	}
	o.Version = "v2"
	s.Command = NewCommand(epoch, o, members, rand.New(rand.NewPCG(1, 2)))
	return s
}

func (s *steps) run(d time.Duration) {
	for end := s.now.Add(d); s.now.Before(end) && s.done == nil; s.now = s.now.Add(tick) {
		e := s.Tick(s.now)
		s.starts, s.reports, s.done = append(s.starts, e.Start...), append(s.reports, e.Reports...), e.Done
		for _, q := range e.Ask {
			s.asked = append(s.asked, q.Server)
			r := Reply{Refusal: is(Unreachable, "timeout")}
			if status := s.statuses[q.Server]; status != nil {
				if q.Commit {
					status.Wanted = releaseOf(2).Stamp
				}
				r = Reply{Status: new(*status)}
			}
			s.Replied(s.now, q, r)
		}
		if e.Sign != nil {
			s.proposal = e.Sign
			s.Signed(releaseOf(2).Stamp, nil)
		}
	}
}

// wantStarts lets a second pass, and checks and returns the starts since the last call.
func (s *steps) wantStarts(servers ...string) []Start {
	s.t.Helper()
	s.run(sec)
	var got []string
	for _, start := range s.starts {
		got = append(got, start.Server)
	}
	want(s.t, "the starts", got, servers)
	starts := s.starts
	s.starts = nil
	return starts
}

func (s *steps) finish(server string, r Result) {
	if r.Outcome == OK {
		s.statuses[server].Installed = releaseOf(2).Stamp
	}
	s.Finished(s.now, server, r)
}

func withBatch(n int) Options {
	o := defaultOptions()
	o.Batch = n
	return o
}

func TestStartsAndNoticesCarryThePurpose(t *testing.T) {
	s := newSteps(t, withBatch(1), "a", "b")
	want(t, "the notice before the survey", s.Notice(), nil)
	want(t, "the first start", s.wantStarts("a"), []Start{{Server: "a", Purpose: ForLease, Timeout: s.options.Timeout}})
	notice := noticeOf(2, ForLease)
	want(t, "the notice", s.Notice(), &notice)
	s.finish("a", ok)
	want(t, "the second start", s.wantStarts("b"), []Start{{Server: "b", Purpose: ForLease, HasWorked: true, Timeout: s.options.Timeout}})
	s.Reverting("b")
	notice.HasFailed = true
	want(t, "the notice during the revert", s.Notice(), &notice)
}

func TestOnePassStartsAllServersThatAreDown(t *testing.T) {
	s := newSteps(t, withBatch(1), "a", "b", "c", "d")
	s.statuses["b"].Health, s.statuses["c"].Health, s.statuses["d"].Health = Down, Down, Down
	s.wantStarts("b")
	s.Passing()
	s.wantStarts("c", "d")
}

func TestUndoTreatsEachServerOfABatchByItsResult(t *testing.T) {
	s := newSteps(t, withBatch(6), "a", "b", "c", "d", "e", "f")
	s.wantStarts("a", "b", "c", "d", "e", "f")
	s.finish("a", ok)
	s.finish("b", Result{Outcome: OK, WasDown: true})
	s.finish("c", Result{Outcome: Failed, Detail: "x", Revert: OK})
	s.finish("d", is(Busy, "a is taking its turn"))
	s.finish("e", is(Unknown, "y"))
	s.finish("f", ok)
	for _, start := range s.wantStarts("a", "e", "f") {
		want(t, "IsUndo of "+start.Server, start.IsUndo, true)
	}
	s.finish("a", is(OK, "reverted"))
	s.finish("e", is(NotInstalled, ""))
	s.finish("f", is(InMaintenance, detailMaintenance))
	s.run(sec)
	want(t, "the reports", s.reports[2:], []Report{
		{"c", Failed, "x", FullCause{Reverted: true}}, {"d", Skipped, "a is taking its turn", FullCause{}},
		{"e", Unknown, "y", FullCause{}}, {"f", OK, "", FullCause{}},
		{"a", Failed, "undone: reverted", FullCause{Reverted: true}}, {"e", Unknown, "y; it does not have the release", FullCause{}},
		{"f", Failed, "not undone: in maintenance", FullCause{}},
	})
	want(t, "the summary", s.done, &Summary{
		ExitStatus: ExitNotCommitted, Problem: "the install has failed on c", Servers: 6, Installed: []string{"b", "f"}, IsLeased: true,
	})
}

func TestUndoEndsAtTheFirstServerWithoutATurn(t *testing.T) {
	s := newSteps(t, withBatch(1), "a", "b", "c")
	for _, name := range []string{"a", "b"} {
		s.wantStarts(name)
		s.finish(name, ok)
	}
	s.wantStarts("c")
	s.finish("c", Result{Outcome: Failed, Revert: OK})
	s.wantStarts("a")
	s.run(s.options.Timeout)
	s.finish("a", is(Busy, "c is taking its turn"))
	s.wantStarts()
	want(t, "the servers that keep the release", s.done.Installed, []string{"a", "b"})
}

func TestStopInAnyReplyHaltsTheRollout(t *testing.T) {
	for stopped, problem := range map[int64]string{1: "", 3: "the release was stopped by bob"} {
		s := newSteps(t, withBatch(1), "a", "b")
		s.wantStarts("a")
		s.statuses["a"].Stopped, s.statuses["a"].StoppedBy = Stamp{Millis: stopped}, "stopped by bob"
		s.finish("a", ok)
		s.run(sec)
		want(t, "the problem", s.summary.Problem, problem)
		want(t, "whether the next start is an undo", s.starts[0].IsUndo, problem != "")
	}
}

func TestStampExceedsThatOfEveryServer(t *testing.T) {
	ahead := epoch.Add(time.Hour).UnixMilli()
	s := newSteps(t, withBatch(1), "a", "b", "c", "d")
	s.statuses["a"], s.statuses["b"].Highest.Millis, s.statuses["c"].Highest.Millis = nil, ahead, ahead-1
	s.statuses["b"].Health = Maintenance
	s.run(patienceMin + sec)
	want(t, "the proposal", s.proposal, &Proposal{Millis: ahead + 1, Servers: []string{"c", "d"}})
}

func TestEachCanaryMustBeAvailable(t *testing.T) {
	o := withBatch(1)
	o.Canaries = []string{"a", "x"}
	s := newSteps(t, o, "a", "b")
	s.wantStarts()
	want(t, "the problem", s.done.Problem, "the canary x is not available")
	want(t, "the reports", s.reports, []Report{{Server: "a", Outcome: Skipped}, {Server: "x", Outcome: Skipped, Detail: "it does not offer the service"}})
}

func TestAwaitedNamesWhatEachServerOwes(t *testing.T) {
	s := newSteps(t, withBatch(1), "a", "b", "c")
	a := s.statuses["a"]
	s.statuses["a"], s.statuses["b"].Health, s.statuses["b"].Problem = nil, Checking, "slow"
	s.run(sec)
	want(t, "in the survey", s.Awaited(), map[string]string{"a": "its reply", "b": "its check to pass (slow)"})
	s.statuses["a"], s.statuses["b"].Health, s.statuses["c"].Stored = a, Serving, false
	for _, name := range []string{"a", "b", "c"} {
		s.wantStarts(name)
		s.finish(name, ok)
	}
	s.run(sec)
	want(t, "in the commit", s.Awaited(), map[string]string{"c": "its disk"})
	s.run(patienceMin)
	want(t, "at the end", s.Awaited(), nil)
}

func TestCommitCombinesTheRepliesOfAllServers(t *testing.T) {
	servers := strings.Fields("a b c d e f g h")
	s := newSteps(t, withBatch(len(servers)), servers...)
	s.statuses["a"].Failed, s.statuses["b"].Failed, s.statuses["c"].Failed = []string{"x"}, []string{"d", "y"}, []string{"e", "z"}
	for _, start := range s.wantStarts(servers...) {
		s.finish(start.Server, ok)
	}
	for count := testutil.LoopLimit(t, 100_000); s.stage != stageCommit; count() {
		s.now = s.now.Add(tick)
		for _, q := range s.Tick(s.now).Ask {
			status := *s.statuses[q.Server]
			switch {
			case !q.Commit:
				// This is the last look.
			case q.Server == "h":
				status.Wanted = releaseOf(2).Stamp
			default:
				status.Wanted = releaseOf(3).Stamp
			}
			s.Replied(s.now, q, Reply{Status: &status})
		}
	}
	s.run(sec)
	want(t, "the summary", s.done, &Summary{
		ExitStatus: ExitIncomplete, Committed: true, Servers: 11, Cause: Cause{Superseded: true}, IsLeased: true,
		Installed: []string{"h"}, Lacking: strings.Fields("a b c d e f g x y z"),
	})
}

func TestLookAsksTheFirstServerAndEachWithAProblem(t *testing.T) {
	s := newSteps(t, withBatch(5), "a", "b", "c", "d", "e")
	s.wantStarts("a", "b", "c", "d", "e")
	for _, name := range []string{"a", "b", "c", "d"} {
		s.finish(name, ok)
	}
	s.SetMembers([]Member{
		{Name: "a", Presence: Alive, Maintenance: true}, {Name: "b", Presence: Alive, Up: true}, {Name: "c", Presence: Alive, Up: true},
		{Name: "d", Presence: Alive}, {Name: "e", Presence: Alive},
	})
	s.asked = nil
	s.run(2 * lookInterval)
	want(t, "the questions of two looks", s.asked, []string{"b", "d", "b", "d"})
}

func TestResultOfOneServerRestartsTheWaitOfTheOthers(t *testing.T) {
	targets, random := map[string]*target{}, rand.New(rand.NewPCG(1, 2))
	for _, name := range []string{"a", "b", "c"} {
		targets[name] = &target{status: &healthy}
	}
	r := newRollout([]string{"a", "b", "c"}, Options{Batch: 3, Timeout: time.Minute})
	r.next(epoch, targets)
	now := epoch.Add(50 * sec)
	r.retry(now, "b", random)
	r.remove(now, "a")
	want(t, "the server in its pause", r.next(now, targets), []Start{{Server: "b", Timeout: time.Minute}})
	want(t, "a retry of the server whose start was in progress", r.retry(now.Add(20*sec), "c", random), true)
	want(t, "its next start", r.next(now.Add(30*sec), targets), []Start{{Server: "c", Timeout: 30 * sec}})
}

// The tag of b is older than its status, and the check of c has no fresh result.
func TestServerCountsAsDownByItsLatestSign(t *testing.T) {
	s := newSteps(t, withBatch(1), "a", "b", "c", "d")
	members := []Member{
		{Name: "a", Presence: Alive, Up: true}, {Name: "b", Presence: Alive, Up: true}, {Name: "c", Presence: Alive, Up: true}, {Name: "d", Presence: Alive},
	}
	s.SetMembers(members)
	s.statuses["b"].Health, s.statuses["c"].Health, s.statuses["d"].Health = Down, Checking, Checking
	s.run(patienceMin)
	s.wantStarts("b")
	s.SetMembers(members)
	s.finish("b", is(Busy, ""))
	s.Passing()
	s.run(busyBackoffMax)
	s.wantStarts("d", "b")
}

func TestFullDiskOfAnotherServerDoesNotStopACanary(t *testing.T) {
	o := withBatch(1)
	o.Canaries = []string{"b"}
	s := newSteps(t, o, "a", "b", "c")
	s.statuses["a"].StoreError = "no space"
	s.wantStarts("b")
}

func TestSupersededStartIsReportedAsSkipped(t *testing.T) {
	s := newSteps(t, withBatch(1), "a", "b")
	s.wantStarts("a")
	s.finish("a", is(Superseded, detailSuperseded))
	s.wantStarts()
	want(t, "the report", s.reports[0], Report{Server: "a", Outcome: Skipped, Detail: detailSuperseded})
	want(t, "Superseded", s.done.Cause.Superseded, true)
}

func TestUnknownOutcomeWithARevertNeedsNoUndo(t *testing.T) {
	s := newSteps(t, withBatch(1), "a", "b")
	s.wantStarts("a")
	s.finish("a", Result{Outcome: Unknown, Revert: OK})
	s.wantStarts()
}
