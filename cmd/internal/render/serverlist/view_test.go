package serverlist

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/sim/testutil"
)

// watched returns a view whose watch began at the given offset from start.
func watched(text string, offset time.Duration) View {
	v := parseView(text)
	v.WatchedSince = start.Add(offset)
	return v
}

// All rules have seen a, b and c at start, and then get one view after a restart of the agent.
func TestAbsenceIsAPruneOnlyIfTheClusterHasWatched(t *testing.T) {
	withoutTags := watched("restarted c", -time.Hour)
	withoutTags.WithoutTags = map[string]bool{"a": true}
	for name, tt := range map[string]struct {
		view  View
		after time.Duration
		want  string
	}{
		"one was pruned":         {watched("restarted b c", -time.Hour), time.Minute, "b c"},
		"most were locked out":   {watched("restarted c", -time.Hour), time.Minute, "c"},
		"the agent saw a prune":  {watched("restarted c -a -b", -time.Hour), time.Minute, "c"},
		"one has failed":         {watched("restarted a,failed b c", -time.Hour), time.Minute, "a b c"},
		"all agents restarted":   {watched("restarted c", time.Second), time.Minute, "a b c"},
		"the agent has no watch": {parseView("restarted c"), time.Minute, "a b c"},
		"the view is doubtful":   {watched("restarted doubtful c", -time.Hour), time.Minute, "a b c"},
		"the clock is behind":    {watched("restarted c", -time.Hour), -time.Minute, "a b c"},
		"its tags are unknown":   {withoutTags, time.Minute, "a c"},
	} {
		for _, kind := range []string{"checked", "timed", "hosts"} {
			r := rules[kind]()
			r.Update(start, parseView("a b c"))
			got := namesOf(r.Update(start.Add(tt.after), tt.view).Listed)
			testutil.Want(t, name+", "+kind, strings.Join(got, " "), tt.want)
		}
	}
}

func TestHostWithoutTagsHasFailedAndKeepsItsTags(t *testing.T) {
	var h Hosts
	h.Update(start, parseView("a b"))
	v := parseView("restarted b")
	v.WithoutTags = map[string]bool{"a": true, "x": true}
	listed := h.Update(start.Add(time.Hour), v).Listed
	testutil.WantEqual(t, "hosts", namesOf(listed), []string{"a", "b"})
	testutil.WantEqual(t, "tags", listed[0].Tags, tagsOf["up"])
	testutil.WantEqual(t, "failed", slices.Collect(maps.Keys(h.Failed())), []string{"a"})
}

func TestLockedOutServerIsNeverKept(t *testing.T) {
	for name, steps := range map[string][]step{
		"most, before their removal": {{view: "switched a,leaving b,leaving c -a -b", want: "c"}},
		"the others go down": {
			{view: "switched b c", want: "b c"}, {view: "switched b,down c,down", want: "b c"},
		},
		"the only working server": {
			{view: "a b,drained c,drained", want: "a"}, {view: "switched b,drained c,drained"},
			{view: "away"}, {view: "restarted b c,drained", want: "b"},
		},
		"trusted agents stop": {{view: "switched a,leaving b,leaving c", want: "a b c"}},
		"trusted agents crash": {
			{view: "switched b c", want: "b c"}, {view: "switched b,failed c,failed", want: "b c"},
		},
		"a prune without a switch": {{view: "a,leaving b,leaving c -a -b", want: "a b c"}},
	} {
		t.Run(name, func(t *testing.T) { play(t, &List{Service: "http"}, steps) })
	}
}

func TestRestartDoesNotDropServersThatWereSeenToGo(t *testing.T) {
	l := &List{Service: "http"}
	l.Update(start, watched("a b c", -time.Hour))
	l.Update(start.Add(time.Second), watched("c", -time.Hour))
	listed := restore(t, l).Update(start.Add(time.Minute), watched("c", -time.Hour)).Listed
	testutil.WantEqual(t, "servers", namesOf(listed), []string{"a", "b", "c"})
}

// Without the switch, a and b would stay listed, because they outnumber c.
func TestServersThatLeftBeforeALockOutAreNeverKept(t *testing.T) {
	for switchedAfter, want := range map[time.Duration]string{time.Second: "c", -time.Second: "a b c"} {
		l := &List{Service: "http"}
		l.Update(start, parseView("a b c"))
		v := parseView("a,left b,left c")
		v.KeySwitchedAt = start.Add(switchedAfter)
		listed := l.Update(start.Add(2*time.Second), v).Listed
		testutil.Want(t, "servers", strings.Join(namesOf(listed), " "), want)
		testutil.Want(t, "the last list", strings.Join(namesOf(l.Last), " "), want)
	}
}

// A list keeps its last server even if that no longer announces the service.
func TestLockOutRemovesALastServerThatHasNoEntry(t *testing.T) {
	for _, lost := range []string{"untagged", "excluded"} {
		for view, want := range map[string]string{
			"switched -a":                        "",
			"switched a,leaving," + lost + " -a": "",
			"switched a,left," + lost:            "",
			"switched a," + lost:                 "a",
			"switched a,failed," + lost:          "a",
			"-a":                                 "a",
		} {
			t.Run(lost+": "+view, func(t *testing.T) {
				play(t, &List{Service: "http"}, []step{
					{view: "a b,untagged c,untagged", want: "a"}, {view: "a," + lost, want: "a"},
					{view: view, want: want}, {view: "away", want: want},
				})
			})
		}
	}
}

func TestLastServerThatRestartsAfterALockOutStays(t *testing.T) {
	play(t, &List{Service: "http"}, []step{
		{view: "a b,untagged c,untagged", want: "a"}, {view: "a,untagged", want: "a"},
		{view: "switched a,untagged", want: "a"}, {view: "switched a,left,untagged", want: "a"},
	})
}

func TestRestoredListKnowsWhoWasAliveAfterALockOut(t *testing.T) {
	for view, want := range map[string][]string{"switched a,untagged": {"a"}, "a,untagged": nil} {
		l := &List{Service: "http"}
		l.Update(start, parseView("a"))
		l.Update(start.Add(time.Second), parseView(view))
		l = restore(t, l)
		l.Update(start.Add(2*time.Second), parseView("away"))
		l.Update(start.Add(3*time.Second), parseView("switched a,left,untagged"))
		if got := namesOf(l.Last); !slices.Equal(got, want) {
			t.Errorf("after the view %q: got %q, want %q", view, got, want)
		}
		l.Update(start.Add(ForgetAfter), parseView("away"))
		testutil.Want(t, "names that are stored after the lock-out", len(l.AliveAfter), 0)
	}
}
