package serverlist

import (
	"regexp"
	"strings"
	"testing"
	"time"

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

func playTimed(t *testing.T, phases []phase) {
	t.Helper()
	type attempt struct{ began, ends time.Time }
	l, now, running := &List{Service: "http", IsTimed: true}, start, map[string]attempt{}
	all := regexp.MustCompile(`,\w+`).ReplaceAllString(phases[0].view, "")
	for i, p := range append([]phase{{view: all, lasts: time.Minute, want: all}}, phases...) {
		for end := now.Add(p.lasts); now.Before(end); now = now.Add(time.Second / 10) {
			before, next := strings.Join(namesOf(l.Last), " "), map[string]attempt{}
			for _, s := range l.Update(now, parseView(p.view)).Time {
				a, isRunning := running[s.Name]
				wait := p.waits[min(s.Name[0]-'a', 2)]
				if !isRunning || (a.ends.IsZero() && now.Sub(a.began) >= resultAgeMax) {
					a = attempt{now, now.Add(min(wait, Patience))}
				}
				if !a.ends.IsZero() && !now.Before(a.ends) {
					var failure error
					if wait == refused || now.Sub(a.began) >= Patience {
						failure = errSick
					}
					l.RecordTime(now, s.Name, s.Addr, now.Sub(a.began), failure)
					a.ends = time.Time{}
				}
				next[s.Name] = a
			}
			running = next
			for name := range strings.FieldsSeq(p.want) {
				if strings.Contains(before, name) && !strings.Contains(strings.Join(namesOf(l.Last), " "), name) {
					t.Fatalf("phase %d: %s has left the list", i, name)
				}
			}
		}
		testutil.Want(t, "the list after "+p.view, strings.Join(namesOf(l.Last), " "), p.want)
	}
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
		"newcomer has no queue yet": {
			{"a,drained b c", waits{}, 10 * s, "b c"},
			{"a b c", waits{}, 3 * s, "a b c"},
			{"a b,down c,down", waits{0, 4 * s, 4 * s}, 20 * s, "a b c"},
		},
	} {
		t.Run(name, func(t *testing.T) { playTimed(t, phases) })
	}
}

func TestNothingIsTimedAfterAFailedCheck(t *testing.T) {
	l := &List{Service: "http", IsTimed: true}
	testutil.Want(t, "timed while all work", len(l.Update(start, parseView("a b c d e")).Time), 0)
	v := parseView("a b c d e,down")
	timed := l.Update(start, v).Time
	testutil.Want(t, "timed", strings.Join(namesOf(timed), " "), "e a b c")
	l.RecordTime(start, "e", timed[0].Addr, 0, errSick)
	l.Update(start, v)
	testutil.Want(t, "timed afterwards", len(l.Update(start, v).Time), 0)
}
