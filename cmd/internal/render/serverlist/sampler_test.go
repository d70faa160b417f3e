package serverlist

import (
	"strings"
	"testing"
	"time"

	"serf/cmd/internal/daemon/check/attempt"
	"serf/sim/testutil"
)

// sampling is a list with its sampler.
type sampling struct {
	Sampler
	t    *testing.T
	list List
	view string
	now  time.Time
	err  attempt.Result // of a server that fails
}

func newSampling(t *testing.T, view string) *sampling {
	s := &sampling{Interval: 10 * time.Second, t: t, list: List{Service: "http"}, now: start, err: sick}
	s.see(view)
	return s
}

func (s *sampling) see(view string) {
	v := parseView(view)
	s.view = view
	s.Update(s.now, &s.list, s.list.Update(s.now, v).Samples, v.Self)
}

// wantTurns lets one interval pass for each letter of want. The servers in failing fail.
func (s *sampling) wantTurns(want, failing string) {
	s.t.Helper()
	got := ""
	for end := s.now.Add(time.Duration(len(want)) * s.Interval); s.now.Before(end); s.now = s.now.Add(time.Second) {
		s.see(s.view)
		if server, isDue := s.Next(s.now); isDue {
			got += server.Name
			s.Record(server, map[bool]attempt.Result{true: s.err}[strings.Contains(failing, server.Name)])
		}
	}
	testutil.Want(s.t, "turns", got, want)
}

func (s *sampling) want(isCheckWrong bool, reported string) {
	s.t.Helper()
	got := ""
	for _, f := range s.Failures() {
		got += f.Name
	}
	testutil.Want(s.t, "the check is wrong", s.IsCheckWrong(), isCheckWrong)
	testutil.Want(s.t, "reported", got, reported)
}

func TestServersAreSampledInTurn(t *testing.T) {
	s := newSampling(t, "a,self b c d,drained e,down")
	s.wantTurns("bcabca", "")
	s.want(false, "")
}

func TestOnlyAFirewallLeavesOneReachedServer(t *testing.T) {
	s := newSampling(t, "a b")
	s.err = attempt.Result{Kind: attempt.Unreachable, Err: sick.Err}
	s.wantTurns("aa", "ab")
	testutil.Want(t, "before its test", s.OnlyReached(), "")
	s.wantTurns("abb", "ab")
	testutil.Want(t, "without any reached server", s.OnlyReached(), "")
	s.wantTurns("ab", "a")
	testutil.Want(t, "with a firewall", s.OnlyReached(), "b")
	for _, view := range []string{"a,drained b", "a b,drained"} {
		s.see(view)
		testutil.Want(t, "with "+view, s.OnlyReached(), "")
		s.see("a b")
		testutil.Want(t, "after "+view, s.OnlyReached(), "b")
	}
	s.see("a b c")
	testutil.Want(t, "with an untested server", s.OnlyReached(), "")

	s = newSampling(t, "a b")
	s.wantTurns("aaab", "a")
	testutil.Want(t, "with a private health path", s.OnlyReached(), "")
}

func TestFailingServersAreRetestedAmongTheOthers(t *testing.T) {
	s := newSampling(t, "a b c d")
	s.wantTurns("ab", "bd")
	s.want(true, "")
	s.wantTurns("b", "bd")
	s.want(true, "b")
	s.wantTurns("bcbdd", "bd")
	s.want(true, "bd")
	s.wantTurns("ba", "d")
	s.want(true, "d")
	s.wantTurns("d", "")
	s.want(false, "")
}

func TestSingleFailuresAreNotReported(t *testing.T) {
	s := newSampling(t, "a")
	for range 2 {
		s.wantTurns("a", "a")
		s.want(true, "")
		s.wantTurns("a", "")
		s.want(false, "")
	}
}

func TestStartOfACutDoesNotMakeTheCheckWrong(t *testing.T) {
	s := newSampling(t, "a b")
	s.wantTurns("a", "")
	server, _ := s.Next(s.now)
	s.Record(server, sick)
	for _, view := range []string{"a b", "unanswered a b", "unanswered a b"} {
		s.now = s.now.Add(3 * time.Second)
		s.see(view)
		s.want(false, "")
	}
}

func TestFirstResultCountsImmediately(t *testing.T) {
	s := newSampling(t, "a b")
	server, _ := s.Next(s.now)
	s.Record(server, sick)
	s.want(true, "")
}

func TestBareConnectionsGoOnlyToTheFirstServer(t *testing.T) {
	s := newSampling(t, "")
	s.FirstOnly = true
	s.see("a b c")
	s.wantTurns("aaaa", "a")
	s.want(true, "a")
	s.see("a,drained b c")
	s.wantTurns("bb", "a")
	s.want(false, "")
}

func TestCheckStaysWrongAcrossADeploy(t *testing.T) {
	s := newSampling(t, "a b")
	s.wantTurns("abb", "b")
	s.see("a b,deploying")
	s.want(true, "") // the check may fail everywhere by now
	s.wantTurns("a", "b")
	s.want(false, "")
	s.see("a b")
	s.want(true, "")
	s.wantTurns("bb", "b")
	s.want(true, "b")
}

func TestLocalServerDoesNotClearAWrongCheck(t *testing.T) {
	s := newSampling(t, "a b c,self")
	s.wantTurns("abca", "")
	s.wantTurns("b", "ab")
	s.see("a b,drained c,self")
	s.wantTurns("c", "ab")
	s.want(true, "")
}

func TestNewFirstServerIsSampledImmediately(t *testing.T) {
	s := newSampling(t, "b")
	s.Next(s.now)
	s.Record(s.list.Last[0], passed)
	s.see("a b")
	server, _ := s.Next(s.now)
	testutil.Want(t, "server", server.Name, "a")
}

func TestLostPacketsDoNotRestartTheTurns(t *testing.T) {
	s := newSampling(t, "a b c d")
	for _, want := range []string{"ab", "ac", "ad"} {
		s.wantTurns(want, "")
		s.see("unanswered a b c d")
		s.see("a b c d")
	}
}

func TestResultsEndWithTheirServer(t *testing.T) {
	for _, view := range []string{"a,drained b", "a,@x b", "a,untagged b"} {
		s := newSampling(t, "a b")
		s.wantTurns("aa", "a")
		server, _ := s.Next(s.now)
		s.see(view)
		testutil.Want(t, view+": the result counts", s.Record(server, sick), false)
		testutil.Want(t, view+": reported", len(s.Failures()), 0)
	}
	s := newSampling(t, "a b")
	s.wantTurns("a", "a")
	s.see("a,untagged b")
	testutil.Want(t, "remembered servers", len(s.byName), 1)
}
