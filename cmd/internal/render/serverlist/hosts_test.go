package serverlist

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/membership"
)

func TestHosts(t *testing.T) {
	for name, steps := range map[string][]step{
		"sick hosts stay": {{view: "a,failed b,down c,untagged d,failed", want: "a b c d"}},
		"departures":      {{view: "a,left b,excluded d", want: "a d"}, {view: "a,left d", after: membership.RestartWithin, want: "d"}},
		"rolling restart": {
			{view: "a,left b c", want: "a b c"}, {view: "restarted", want: "a b c"}, {view: "restarted a b c", want: "a b c"},
			{view: "restarted a b c,left", after: time.Minute, want: "a b c"}, {view: "restarted a b c", after: time.Hour, want: "a b c"},
		},
		"left and pruned":   {{view: "a,left b c", want: "a b c"}, {view: "b c", want: "b c"}},
		"failed, then left": {{view: "a,failed b c", want: "a b c"}, {view: "a,left b c", want: "b c"}},
		"unseen failure":    {{view: "a,forced b c", want: "b c"}},
		"forced in a doubt": {{view: "doubtful a,forced b c", want: "a b c"}, {view: "a,forced b c", want: "b c"}},
		"address is reused": {{view: "a,left b c d,@a", want: "b c d"}},
		"all pruned":        {{view: "", want: ""}},
		"doubts only add":   {{view: "doubtful a,left d", want: "a b c d"}, {view: "away", after: ReserveAfter, want: "a b c d"}},
		"not rejoined yet":  {{view: "restarted", want: "a b c"}, {view: "restarted a b", after: membership.RestartWithin, want: "a b"}},
		"two restart at once": {
			{view: "a b c,left", want: "a b c"}, {view: "restarted a b", after: time.Minute, want: "a b c"},
			{view: "restarted a b d,@c", after: time.Minute, want: "a b d"},
		},
		"failed and pruned": {{view: "a,failed b c", want: "a b c"}, {view: "b c", want: "b c"}},
		"failed and forgotten": {
			{view: "a,failed b,failed c,failed", want: "a b c"}, {view: "a,failed b,failed c", after: ForgetAfter, want: "a b c"},
			{view: "restarted d", after: 2 * ForgetAfter, want: "a b d"}, {view: "restarted d e,@b", after: 2 * ForgetAfter, want: "a d e"},
			{view: "restarted d", after: ReserveAfter, want: "d"},
		},
		"forgotten and removed": {
			{view: "a,failed b,failed c", want: "a b c"}, {view: "restarted c -x", want: "a b c"},
			{view: "restarted doubtful c -a", want: "a b c"}, {view: "restarted c -a", want: "b c"},
			{view: "restarted a c -a", want: "a b c"}, {view: "restarted a,failed c -a", want: "a b c"},
		},
		"fails while the agent is down": {
			{view: "restarted a,failed b c", after: membership.RestartWithin, want: "a b c"},
			{view: "restarted b c", after: ReserveAfter, want: "b c"},
		},
		"last peers are removed":   {{view: "a,failed b,failed c,failed", want: "a b c"}, {view: "restarted -a -b", want: "c"}},
		"leaves unseen to restart": {{view: "restarted a,left b c -a", want: "a b c"}},
		"pruned unseen":            {{view: "restarted b c -a", want: "b c"}},
		"being locked out":         {{view: "switched a,leaving b,leaving c -a", want: "b c"}},
		"alone for good":           {{view: "restarted", after: ForgetAfter, want: ""}},
	} {
		var h Hosts
		h.Update(start, parseView("c b a"))
		for _, s := range steps {
			got := namesOf(h.Update(start.Add(s.after), parseView(s.view)).Listed)
			if !slices.Equal(got, strings.Fields(s.want)) {
				t.Errorf("%s: %+v: got %q", name, s, got)
			}
		}
	}
}

func TestOnlyATrustedViewMarksAHostAsFailed(t *testing.T) {
	for name, steps := range map[string][]step{
		"failure and return": {{view: "a,failed b c", want: "a"}, {view: "doubtful a,failed b,failed c", want: "a"}, {view: "a b c"}},
		"restart":            {{view: "a,left b c"}, {view: "away"}, {view: "restarted a b c"}},
		"cut off":            {{view: "doubtful a,failed b,failed c"}, {view: "doubtful a,failed b,failed c"}, {view: "a,failed b c", want: "a"}},
		"forgotten":          {{view: "a,failed b c", want: "a"}, {view: "away", want: "a"}, {view: "restarted b c", want: "a"}},
	} {
		var h Hosts
		h.Update(start, parseView("c b a"))
		for _, s := range steps {
			h.Update(start, parseView(s.view))
			if got := slices.Sorted(maps.Keys(h.Failed())); !slices.Equal(got, strings.Fields(s.want)) {
				t.Errorf("%s: %+v: got %q", name, s, got)
			}
		}
	}
}

// A lock-out does not prune the members that have left if they are many.
func TestHostThatLeftBeforeALockOutIsNotRestarting(t *testing.T) {
	for switchedAfter, want := range map[time.Duration]string{time.Second: "b", -time.Second: "a b"} {
		var h Hosts
		h.Update(start, parseView("a b"))
		v := parseView("a,left b")
		v.KeySwitchedAt = start.Add(switchedAfter)
		if got := namesOf(h.Update(start.Add(2*time.Second), v).Listed); !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("a switch after %v: got %q, want %q", switchedAfter, got, want)
		}
	}
}
