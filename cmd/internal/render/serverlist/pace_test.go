package serverlist

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/cmd/internal/daemon/check/attempt"
	"serf/sim/testutil"
)

// Special response times in a phase.
const hung, refused = time.Hour, time.Duration(-1)

// phase is a view that lasts for a while. The servers a, b and all others respond in the given
// times, and want is the list at the end. A wanted server must not leave the list meanwhile.
type phase struct {
	view  string
	waits [3]time.Duration
	lasts time.Duration
	want  string
}

// requests are the checks of one kind that are in progress or wait for their interval, by server.
type requests map[string]request

type request struct{ began, ends time.Time }

// advance returns the checks of the servers at now, and passes those that end to record.
func (running requests) advance(now time.Time, p phase, servers []Server, limit time.Duration,
	record func(Server, time.Duration, attempt.Result)) requests {
	next := requests{}
	for _, s := range servers {
		r, isRunning := running[s.Name]
		wait := p.waits[min(s.Name[0]-'a', 2)]
		if !isRunning || (r.ends.IsZero() && now.Sub(r.began) >= resultAgeMax) {
			r = request{now, now.Add(min(wait, limit))}
		}
		if took := now.Sub(r.began); !r.ends.IsZero() && !now.Before(r.ends) {
			result := passed
			switch {
			case wait == refused:
				result = attempt.Result{Kind: attempt.Refused, Err: errors.New("connection refused")}
			case took >= limit:
				result = attempt.Result{Kind: attempt.Slow, Err: errors.New("no result")}
			}
			record(s, took, result)
			r.ends = time.Time{}
		}
		next[s.Name] = r
	}
	return next
}

func playTimed(t *testing.T, phases []phase) *List {
	t.Helper()
	l, now := &List{Service: "http", IsTimed: true}, start
	var timed, checked requests
	all := regexp.MustCompile(`,\w+`).ReplaceAllString(phases[0].view, "")
	for i, p := range append([]phase{{view: all, lasts: time.Minute, want: all}}, phases...) {
		for end := now.Add(p.lasts); now.Before(end); now = now.Add(time.Second / 10) {
			before := namesOf(l.Last)
			result := l.Update(now, parseView(p.view))
			timed = timed.advance(now, p, result.Time, attempt.BusyMax, func(s Server, took time.Duration, r attempt.Result) {
				l.RecordTime(now, s.Name, s.Addr, took, r)
			})
			checked = checked.advance(now, p, result.Check, resultAgeMax, func(s Server, _ time.Duration, r attempt.Result) {
				l.Record(now, s.Name, s.Addr, r)
			})
			for name := range strings.FieldsSeq(p.want) {
				if slices.Contains(before, name) && !slices.Contains(namesOf(l.Last), name) {
					t.Fatalf("phase %d: %s has left the list", i, name)
				}
			}
		}
		testutil.Want(t, "the list after "+p.view, strings.Join(namesOf(l.Last), " "), p.want)
	}
	return l
}

func TestBusyServersStayAndBrokenOnesLeave(t *testing.T) {
	const s = time.Second
	type waits = [3]time.Duration
	peak := phase{"a b,down c,down", waits{2 * s, 4 * s, 5 * s}, 30 * s, "a b c"}
	for name, phases := range map[string][]phase{
		"peak": {
			{"a b c,down", waits{s, 2 * s, 3 * s}, 5 * s, "a b c"},
			{"a,down b,down c,down", waits{4 * s, 5 * s, 6 * s}, time.Minute, "a b c"},
			{"a b,down c,down", waits{0, 3 * s, 4 * s}, 15 * s, "a b c"},
			{"a b c,down", waits{0, 0, 0}, 5 * s, "a b c"},
		},
		"servers go down before the first response": {
			{"a,down b c d e", waits{3 * s, 3 * s, 3 * s}, s, "a b c d e"},
			{"a,down b,down c d e", waits{3 * s, 3 * s, 3 * s}, 10 * s, "a b c d e"},
		},
		"servers seem busy for a moment during a recovery": {
			{"a,down b,down c,down", waits{s / 2, s / 2, s / 2}, s / 5, "a b c"},
			{"a b,down c,down", waits{0, s / 2, s / 2}, 9 * s, "a b c"},
			{"a b,down c,down", waits{0, s / 2, s / 2}, 2 * s, "a"},
		},
		"a spare has no queue":    {{"a,spare b,down c,down", waits{0, 3 * s, 3 * s}, 20 * s, "a b c"}},
		"hang beside a spare":     {{"a,spare c,down", waits{0, 0, hung}, s / 2, "a"}},
		"one is slow":             {{"a b c,down", waits{0, 0, 3 * s}, s / 2, "a b"}},
		"two are slow":            {{"a b,down c,down", waits{0, 3 * s, 3 * s}, s / 2, "a"}},
		"two are hung":            {{"a b,down c,down", waits{0, hung, hung}, s / 2, "a"}},
		"hang in a peak":          {{"a b c,down", waits{2 * s, 2 * s, hung}, 9 * s, "a b"}},
		"crash in a peak":         {{"a b c,down", waits{2 * s, 2 * s, refused}, s / 2, "a b"}},
		"drain in a peak":         {peak, {"a b,down c,drained", peak.waits, s / 10, "a b"}},
		"leave in a peak":         {peak, {"a b,down c,down,left", peak.waits, s / 10, "a b"}},
		"agent has another check": {{"a b c,down", waits{2 * s, 2 * s, 0}, s / 2, "a b"}},
		"slow after the peak":     {peak, {"a b c,down", waits{0, 0, 5 * s}, 15 * s, "a b"}},
		"new version is hung": {
			{"a b c,deploying", waits{2 * s, 2 * s, hung}, s, "a b"},
			{"a b c,down", waits{2 * s, 2 * s, hung}, s / 10, "a b"},
		},
		"removal overloads the strongest server": {
			{"a b,down c,down", waits{0, 3 * s, hung}, 4 * s, "a"},
			{"a b,down c,down", waits{2 * s, 0, hung}, 5 * s, "a b"},
		},
		"agent dies in a peak": {
			peak, {"a b,down c,down,failed", peak.waits, 20 * s, "a b c"},
			{"a b c,down,failed", waits{}, time.Minute, "a b c"},
			{"a b c,down,failed", waits{0, 0, refused}, 7 * s, "a b"},
		},
		"agent dies before a peak": {
			{"a b c,failed", waits{}, 10 * s, "a b c"},
			{"a b,down c,failed", peak.waits, time.Minute, "a b c"},
			{"a b c,failed", waits{}, time.Minute, "a b c"},
		},
		"agent dies, and its server hangs": {{"a b c,failed", waits{0, 0, hung}, 3 * s, "a b"}},
		"agent dies after it has found a fault": {
			{"a b c,down", waits{}, s / 10, "a b c"},
			{"a b c,down,failed", waits{}, time.Minute, "a b"},
		},
		"agent dies long after a peak": {
			peak, {"a b c,down", waits{}, 30 * s, "a b"}, {"a b c,down,failed", waits{}, time.Minute, "a b"},
		},
		"drained in a peak, and its agent dies": {
			peak, {"a b,down c,drained,failed", peak.waits, s, "a b"}, {"a b c,drained,failed", waits{}, time.Minute, "a b"},
		},
		"newcomer has no queue yet": {
			{"a,drained b c", waits{}, 10 * s, "b c"},
			{"a b c", waits{}, 3 * s, "a b c"},
			{"a b,down c,down", waits{0, 4 * s, 4 * s}, 20 * s, "a b c"},
		},
	} {
		t.Run(name, func(t *testing.T) { playTimed(t, phases) })
	}
}

func TestServerThatWasBusyIsStillCheckedAfterARestart(t *testing.T) {
	waits := [3]time.Duration{3 * time.Second, 3 * time.Second, 3 * time.Second}
	l := restore(t, playTimed(t, []phase{{"a b,down", waits, 10 * time.Second, "a b"}}))
	testutil.WantList(t, "checks", namesOf(l.Update(start.Add(2*time.Minute), parseView("a b,down,failed")).Check), "b")
}

func TestOnlyASuspectOrFailedMemberMayBeDead(t *testing.T) {
	l := &List{Service: "http"}
	l.Update(start, parseView("a b c d"))
	l.Update(start, parseView("a b,suspect c,failed d,left"))
	for name, want := range map[string]bool{"a": false, "b": true, "c": true, "d": false, "e": false} {
		testutil.Want(t, name, l.MayBeDead(name), want)
	}
}

func TestNothingIsTimedAfterAFailedCheck(t *testing.T) {
	l := &List{Service: "http", IsTimed: true}
	testutil.Want(t, "timed while all work", len(l.Update(start, parseView("a b c d e")).Time), 0)
	v := parseView("a b c d e,down")
	timed := l.Update(start, v).Time
	testutil.Want(t, "timed", strings.Join(namesOf(timed), " "), "e a b c")
	l.RecordTime(start, "e", timed[0].Addr, 0, sick)
	l.Update(start, v)
	testutil.Want(t, "timed afterwards", len(l.Update(start, v).Time), 0)
}
