package health

import (
	"net/netip"
	"strconv"
	"testing"
	"time"

	"serf/agent/internal/diag"
	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
	"serf/swim"
)

func TestCauseNeedsEvidence(t *testing.T) {
	since := time.Unix(100, 0)
	before, first, second := since.Add(-time.Second), since.Add(time.Second), since.Add(2*time.Second)
	for _, c := range []struct {
		name    string
		verdict *swim.Verdict
		seen    observations
		want    string
	}{
		{"table of a peer", nil, observations{diag.Refused: first}, Reported},
		{"report", &swim.Verdict{Reporter: "a"}, observations{}, Reported},
		{"old refusal", &swim.Verdict{Reporter: "a"}, observations{diag.Refused: before}, Reported},
		{"pings only", &swim.Verdict{Reporter: "a", Checked: true}, observations{}, NoResponse},
		{"lost connection", &swim.Verdict{}, observations{diag.Refused: first, diag.NoAnswer: second}, Stopped},
		{"restart", &swim.Verdict{}, observations{diag.Refused: first, diag.OtherKey: second}, KeyMismatch},
		{"still sending", &swim.Verdict{Checked: true}, observations{diag.Refused: second, pinged: first}, NoResponse},
		{"earlier restart", &swim.Verdict{}, observations{diag.Refused: first, pinged: before}, Stopped},
		{"other port", &swim.Verdict{Checked: true}, observations{diag.Refused: first, pingedElsewhere: before}, NoResponse},
		{"firewall", &swim.Verdict{Checked: true, Refusing: true}, observations{diag.Refused: first}, NoResponse},
	} {
		if c.verdict != nil {
			c.verdict.Since = since
		}
		if got := newFailure(second, c.verdict, c.seen); got.Cause != c.want || (c.verdict != nil && got.Reporter != c.verdict.Reporter) {
			t.Errorf("%s: got %+v, want %s", c.name, got, c.want)
		}
	}
}

func TestFailuresOfTheLastHourAreCounted(t *testing.T) {
	var s Failures
	at := time.Unix(0, 0)
	for range 2 * failureTimesMax {
		at = at.Add(time.Second)
		s.add("a", Failure{Time: at})
	}
	for age, want := range map[time.Duration]int{0: failureTimesMax, time.Hour - time.Second: 2, 2 * time.Hour: 0} {
		if got := s.Count("a", at.Add(age)); got != want {
			t.Errorf("after %v: got %d failures, want %d", age, got, want)
		}
	}
}

func TestStopIsRememberedAfterOtherFailures(t *testing.T) {
	var s Failures
	at := time.Unix(0, 0)
	s.add("a", Failure{Time: at, Cause: NoResponse})
	testutil.Want(t, "without a refusal", s.HasStopped("a", at), false)
	s.add("a", Failure{Time: at, Cause: Stopped})
	s.add("a", Failure{Time: at.Add(time.Minute), Cause: Reported})
	testutil.Want(t, "after a report", s.HasStopped("a", at.Add(time.Hour)), true)
	testutil.Want(t, "after more than an hour", s.HasStopped("a", at.Add(time.Hour+time.Second)), false)
}

func TestFailuresAndEvidenceAreBounded(t *testing.T) {
	var s Failures
	var e Evidence
	s.add("still failed", Failure{})
	for i := range 2 * evidenceMax {
		s.add(strconv.Itoa(i), Failure{Cause: Stopped})
		s.end(strconv.Itoa(i))
		s.end(strconv.Itoa(i))
		e.NoteStream(time.Unix(int64(i), 0), netip.AddrPortFrom(netip.IPv6Loopback(), uint16(i)), diag.Refused)
	}
	if _, kept := s.byMember["still failed"]; !kept || len(s.byMember) != formerFailuresMax+1 || len(s.times) != len(s.byMember) {
		t.Errorf("got %d failures, want the current one and %d others", len(s.byMember), formerFailuresMax)
	}
	testutil.Want(t, "times of stops", len(s.stopped), formerFailuresMax)
	if _, kept := e.byAddr[netip.AddrPortFrom(netip.IPv6Loopback(), evidenceMax)]; !kept || len(e.byAddr) != evidenceMax {
		t.Errorf("got evidence of %d addresses, want the latest %d", len(e.byAddr), evidenceMax)
	}
}

func TestOnlyFailuresThatAreOverAreDropped(t *testing.T) {
	var s Failures
	note := func(name string, changes ...eventbus.EventType) {
		for _, change := range changes {
			s.Note(time.Time{}, &membership.Notice{Type: change, Member: &membership.Member{Name: name}}, new(Evidence))
		}
	}
	isKept := func(name string) bool { _, ok := s.Last(name); return ok }
	note("again", eventbus.MemberFailed, eventbus.MemberJoin, eventbus.MemberFailed)
	note("back", eventbus.MemberFailed, eventbus.MemberJoin)
	for i := range formerFailuresMax {
		note(strconv.Itoa(i), eventbus.MemberJoin)
	}
	testutil.Want(t, "kept after joins of others", isKept("back"), true)
	for i := range formerFailuresMax {
		note(strconv.Itoa(i), eventbus.MemberFailed, eventbus.MemberReap)
	}
	testutil.Want(t, "kept after failures of others", isKept("back"), false)
	testutil.Want(t, "kept while the member is failed", isKept("again"), true)
}
