package serverlist

import (
	"encoding/json"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/cmd/internal/daemon/check/attempt"
	"serf/sim/testutil"
)

var (
	start  = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	sick   = attempt.Result{Kind: attempt.Failed, Err: errors.New("status 503")}
	passed = attempt.Result{}

	tagsOf = map[string]map[string]string{
		"up":        {"port_http": "80"},
		"down":      {"down_http": "80"},
		"drained":   {"down_http": "80", "drain_http": "disk"},
		"deploying": {"down_http": "80", "deploying_http": "deploy"},
		"held":      {"down_http": "80", "deploying_http": "release/held"},
		"both":      {"down_http": "80", "deploying_http": "deploy", "drain_http": "disk"},
		"badport":   {"port_http": "80; evil"},
		"bigport":   {"port_http": "65536"},
		"untagged":  {},
		"spare":     {"port_http": "80", "weight": "0"},
	}
)

func addrOf(name string) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, name[0]}), 7946)
}

// parseView reads a text such as "doubtful a b,failed,drained c,@a". A member is alive and up
// unless a word says otherwise; @a gives it the address of a. The word -a reports a as removed.
// The agent has a member of its own.
func parseView(text string) View {
	if text == "away" {
		return View{}
	}
	v := View{Trusted: true, Connection: 1, Members: []Member{{Name: "lb", Addr: addrOf("lb"), Status: "alive", Excluded: true}}}
	v.Removed = map[string]bool{}
	for word := range strings.FieldsSeq(text) {
		switch word {
		case "doubtful":
			v.Trusted = false
			continue
		case "unanswered":
			v.Unanswered = true
			continue
		case "switched":
			v.KeySwitchedAt = start
			continue
		case "restarted":
			v.Connection++
			continue
		}
		parts := strings.Split(word, ",")
		if name, isRemoved := strings.CutPrefix(word, "-"); isRemoved {
			v.Removed[name] = true
			continue
		}
		m := Member{Name: parts[0], Addr: addrOf(word), Status: "alive", Tags: tagsOf["up"]}
		for _, part := range parts[1:] {
			switch {
			case tagsOf[part] != nil:
				m.Tags = tagsOf[part]
			case part[0] == '@':
				m.Addr = addrOf(part[1:])
			case part == "excluded":
				m.Excluded = true
			case part == "suspect":
				m.Suspect = true
			case part == "forced":
				m.Status, m.WasForced = "left", true
			case part == "self":
				v.Self = m.Name
			default:
				m.Status = part
			}
		}
		v.Members = append(v.Members, m)
	}
	return v
}

func namesOf(servers []Server) (names []string) {
	for _, s := range servers {
		names = append(names, s.Name)
	}
	return names
}

// step is a view, followed by one round of checks.
type step struct {
	view, sick, want string
	after            time.Duration
}

func play(t *testing.T, l *List, steps []step) {
	t.Helper()
	now := start
	for i, s := range append([]step{{view: "c b a", want: "a b c"}}, steps...) {
		now = now.Add(s.after + time.Second)
		v, want := parseView(s.view), strings.Fields(s.want)
		before := namesOf(l.Last)
		for _, server := range l.Update(now, v).Check {
			if l.Unchecked {
				t.Errorf("step %d: %s is checked", i, server.Name)
			}
			var failure attempt.Result
			if strings.Contains(s.sick, server.Name) {
				failure = sick
			}
			l.Record(now, server.Name, server.Addr, failure)
		}
		for _, name := range want {
			if slices.Contains(before, name) && !slices.Contains(namesOf(l.Last), name) {
				t.Errorf("step %d: %s is missing until its check has a result", i, name)
			}
		}
		l.Update(now, v)
		if got := namesOf(l.Last); !slices.Equal(got, want) {
			t.Fatalf("step %d, %+v: got %q", i, s, got)
		}
	}
}

func TestRule(t *testing.T) {
	const cut = "doubtful a,failed b,failed c,failed"
	const allDown = "a,down b,down c,down"
	for name, steps := range map[string][]step{
		"announced and sick":       {{view: "a b c", sick: "a", want: "a b c"}},
		"down and back":            {{view: "a,down b c", want: "b c"}, {view: "a b c", want: "a b c"}},
		"drains":                   {{view: "a,drained b,deploying c", want: "c"}},
		"drain during a doubt":     {{view: "doubtful a,drained b c", want: "b c"}, {view: "doubtful a b c", want: "a b c"}},
		"drain outlasts a cut":     {{view: "a,drained b,both c", want: "c"}, {view: "away", want: "c"}},
		"no port":                  {{view: "a,untagged b c", want: "b c"}, {view: "away", want: "b c"}},
		"invalid ports":            {{view: "a,badport b,bigport c", want: "c"}},
		"no longer selected":       {{view: "a,excluded b,excluded c", want: "c"}},
		"same address and port":    {{view: "a b c d,@a", want: "a b c"}},
		"moved":                    {{view: "a,@x b c", want: "a b c"}},
		"moved during a doubt":     {{view: "doubtful a,@x b c", want: "b c"}},
		"address reused":           {{view: "a,failed b c d,@a,untagged,excluded", want: "b c"}, {view: "a,failed b c", want: "b c"}},
		"failed":                   {{view: "a,failed b,failed c", sick: "b", want: "a c"}},
		"locked out":               {{view: "switched c", want: "c"}},
		"switched alone":           {{view: "switched " + cut, want: "a b c"}},
		"failed after a lock-out":  {{view: "switched a,failed b,failed c", want: "a b c"}},
		"left after a lock-out":    {{view: "switched a,left b,left c", want: "a b c"}},
		"pruned long afterwards":   {{view: "switched a b c", after: ForgetAfter, want: "a b c"}, {view: "switched c", want: "a b c"}},
		"failed while down":        {{view: "a,failed,down b c", want: "b c"}},
		"never announced":          {{view: "a b c d,failed", want: "a b c"}, {view: "doubtful a b c e", want: "a b c"}},
		"cut off":                  {{view: cut, sick: "c", want: "a b"}},
		"agent away":               {{view: "away", sick: "a", want: "b c"}},
		"agent has forgotten":      {{view: "restarted b c", want: "a b c"}},
		"forgotten and removed":    {{view: "restarted b c -x", want: "a b c"}, {view: "restarted b c -a", want: "b c"}, {view: "away", want: "b c"}},
		"removed and back":         {{view: "restarted b c -a", want: "b c"}, {view: "restarted a b c -a", want: "a b c"}, {view: "restarted a,failed b c -a", want: "a b c"}},
		"removed in a doubt":       {{view: "restarted doubtful b c -a", want: "a b c"}, {view: "restarted b c -a", want: "b c"}},
		"most are removed":         {{view: "restarted c -a -b", want: "a b c"}},
		"deploy ends unseen":       {{view: "a,deploying b,deploying c", want: "c"}, {view: "away", sick: "b", want: "a c"}},
		"failed in a deploy":       {{view: "a,deploying b c", want: "b c"}, {view: "a,deploying,failed b c", want: "a b c"}},
		"failed in a held install": {{view: "a,held b c", want: "b c"}, {view: "a,held,failed b c", want: "b c"}},
		"local deploy is seen":     {{view: "doubtful a,deploying,self b,failed c,failed", want: "b c"}},
		"one leaves":               {{view: "a,leaving b c", want: "b c"}, {view: "restarted b c", want: "b c"}},
		"one is pruned":            {{view: "b c", want: "b c"}, {view: "away", want: "b c"}},
		"most leave":               {{view: "a,left b c", want: "b c"}, {view: "a,left b,left c", want: "a b c"}},
		"most leave together":      {{view: "a,left b,left c", want: "a b c"}},
		"most leave and stop":      {{view: "a,left b,left c", sick: "a", want: "c"}},
		"drained before leaving":   {{view: "a,left,drained b,left,deploying c", want: "c"}},
		"left drains are gone":     {{view: "a b c d", want: "a b c d"}, {view: "a,left,drained b,left c,left d", want: "b c d"}},
		"drain and reserve":        {{view: "a,left b c", want: "b c"}, {view: "a,left b,drained c,deploying", want: "b c"}},
		"outage and reserve":       {{view: "a,left b,down c,down", want: "a"}},
		"left and back":            {{view: "a,left b c", want: "b c"}, {view: "a b c", want: "a b c"}, {view: "away", want: "a b c"}},
		"last server":              {{view: "a,drained b,down c", want: "c"}, {view: "a,drained b,down c,drained", want: "c"}},
		"all away for a week":      {{view: "away", after: 7 * ReserveAfter, sick: "c", want: "a b"}},
		"sick at the start of a cut": {
			{view: "unanswered a b,self c", sick: "ab", want: "a b c"},
			{view: "unanswered a b,self c", sick: "ab", want: "a b c"},
			{view: "unanswered a b,self c", sick: "ab", want: "b c"},
			{view: cut, sick: "ac", want: "b"},
			{view: "a b c", sick: "ac", want: "a b c"},
		},
		"lost packets end no drain": {
			{view: "unanswered a,deploying b c", want: "b c"},
			{view: "unanswered a,deploying b c", want: "b c"},
			{view: "unanswered a b c,drained d", want: "a b d"},
		},
		"wrong check at the start of a cut": slices.Repeat([]step{{view: "unanswered a b c", sick: "abc", want: "a b c"}}, 4),
		"all go down within seconds": {
			{view: "a,down b c", want: "b c"}, {view: "a,down b,down c", want: "c"}, {view: "a,down b,down c,down", want: "a b c"},
			{view: "a,down b,drained c,down", after: time.Hour, want: "a c"}, {view: "a b,drained c,down", want: "a c"},
			{view: "a b,drained c,down", after: recoverWithin, want: "a"},
		},
		"all fail their checks within seconds": {
			{view: cut, sick: "a", want: "b c"}, {view: cut, sick: "a b c", want: "b c"},
			{view: cut, sick: "a b c", want: "b c"}, {view: cut, sick: "a b c", want: "a b c"},
		},
		"all down, and one is up for a moment": {
			{view: allDown, want: "a b c"}, {view: allDown, after: time.Minute, want: "a b c"},
			{view: "a b,down c,down", want: "a b c"}, {view: allDown, want: "a b c"},
			{view: "a b,down c,down", want: "a b c"}, {view: "a b,down c,down", after: recoverWithin, want: "a"},
			{view: allDown, want: "a b c"},
		},
		"all recover within seconds": {
			{view: allDown, want: "a b c"}, {view: "a,down b c,down", want: "a b c"}, {view: "a b c,down", want: "a b c"},
			{view: "a b c", want: "a b c"}, {view: "a,down b c", want: "b c"},
		},
		"drained or gone during a recovery": {
			{view: allDown, want: "a b c"}, {view: "a b,down c,down", want: "a b c"},
			{view: "a b,drained c,down", want: "a c"}, {view: "a b,down c,down,left", want: "a"},
		},
		"the first to recover is drained": {
			{view: allDown, want: "a b c"}, {view: "a b,down c,down", want: "a b c"}, {view: "a,drained b,down c,down", want: "a"},
		},
		"a new server ends an outage": {
			{view: allDown, want: "a b c"}, {view: allDown + " d,@a", want: "b c d"},
			{view: allDown + " d,@a", after: recoverWithin, want: "d"},
		},
		"a drain ends while the only other server is down": {
			{view: "a,drained b,drained c", want: "c"}, {view: "a,drained b,drained c,down", want: "c"},
			{view: "a b,drained c,down", want: "a"},
		},
		"all down, and their agents fail": {
			{view: allDown, want: "a b c"},
			{view: "a,down,failed b,down,failed c,down", after: ForgetAfter / 2, want: "a b c"},
			{view: "a,down,failed b,down,failed c,down", after: ForgetAfter / 2, want: "a b c"},
		},
		"retired just before the others go down": {
			{view: "a,left b c", sick: "a", want: "b c"}, {view: "a,left b,down c,down", sick: "a", want: "b c"},
		},
		"down long before the others": {
			{view: "a,down b c", want: "b c"}, {view: "a,down b c", after: time.Minute, want: "b c"}, {view: "a,down b,down c,down", want: "b c"},
		},
		"all down, with a shared address": {{view: "a b c d,@a", want: "a b c"}, {view: "a,down b,down c,down d,@a,down", want: "a b c"}},
		"failed for a day": {
			{view: "a,failed b c", after: 23 * time.Hour, want: "a b c"}, {view: "a,failed b c", after: time.Hour, want: "b c"},
		},
		"three failures and two passes": {
			{view: cut, want: "a b c"}, {view: cut, sick: "a", want: "a b c"}, {view: cut, want: "a b c"},
			{view: cut, sick: "a", want: "a b c"}, {view: cut, sick: "a", want: "a b c"}, {view: cut, sick: "a", want: "b c"},
			{view: cut, want: "b c"}, {view: cut, want: "a b c"},
			{view: "a b c", want: "a b c"}, {view: cut, sick: "a", want: "b c"},
		},
		"forgotten": {
			{view: cut, sick: "a b", want: "c"}, {view: cut, sick: "a", after: 9 * time.Minute, want: "c"},
			{view: cut, sick: "a", want: "b c"}, {view: cut, after: time.Minute, want: "b c"}, {view: cut, want: "b c"},
		},
		"not forgotten without servers": {
			{view: cut, sick: "a b c", want: "a b c"}, {view: cut, sick: "a b", after: time.Hour, want: "a b c"},
			{view: cut, sick: "a b", want: "a b c"}, {view: cut, sick: "a b", after: recoverWithin, want: "c"},
			{view: cut, want: "c"}, {view: cut, want: "a b c"},
		},
	} {
		t.Run(name, func(t *testing.T) { play(t, &List{Service: "http"}, steps) })
	}
}

func TestRuleWithoutCheck(t *testing.T) {
	for name, steps := range map[string][]step{
		"failed":    {{view: "a,failed b c", want: "b c"}, {view: "doubtful a,failed b,failed c,failed", want: "b c"}},
		"cut off":   {{view: "doubtful a,failed b,failed c", want: "a b c"}, {view: "away", after: ReserveAfter, want: "a b c"}},
		"left":      {{view: "doubtful a,left b,left c", want: "c"}},
		"reaped":    {{view: "doubtful b,failed c,failed", after: ReserveAfter, want: "a b c"}, {view: "b c", want: "b c"}},
		"deploy":    {{view: "a,deploying b c", want: "b c"}, {view: "away", want: "b c"}},
		"forgotten": {{view: "restarted", want: "a b c"}, {view: "restarted b c", want: "b c"}},
	} {
		t.Run(name, func(t *testing.T) { play(t, &List{Service: "http", Unchecked: true}, steps) })
	}
}

func TestEachChangeIsReportedOnceWithItsReason(t *testing.T) {
	l := &List{Service: "http"}
	l.Update(start, parseView("a b c"))
	for _, tt := range []struct {
		view, reason string
		listed       bool
	}{
		{"a,drained b c", "drained", false},
		{"a b c", "announced", true},
		{"a,failed b c", "the member has failed; the check has no result yet", true},
		{"a,left b c", "the member has left", false},
		{"a,excluded b c", "it does not match -tag", false},
	} {
		changes := l.Update(start, parseView(tt.view)).Changes
		if len(changes) != 1 || changes[0].Name != "a" || changes[0].Reason != tt.reason || changes[0].Listed != tt.listed {
			t.Errorf("%+v: got %+v", tt, changes)
		}
		testutil.Want(t, "repeated changes", len(l.Update(start, parseView(tt.view)).Changes), 0)
	}
}

func TestSampleIsOnAnotherHostIfPossible(t *testing.T) {
	for view, want := range map[string]string{"a b c": "a", "a,self b c": "b", "a b,self c": "a", "a,self b,drained": "a"} {
		l := &List{Service: "http"}
		testutil.Want(t, view, l.Update(start, parseView(view)).Samples[0].Name, want)
	}
}

// restore returns l as a new process reads it.
func restore(t *testing.T, l *List) *List {
	t.Helper()
	stored, err := json.Marshal(l)
	testutil.Require(t, err)
	next := &List{Service: l.Service}
	testutil.Require(t, json.Unmarshal(stored, next))
	testutil.Want(t, "valid", next.Valid(), true)
	return next
}

func TestStoredServersAge(t *testing.T) {
	l := &List{Service: "http"}
	l.Update(start, parseView("a b"))
	for age, want := range map[time.Duration][]string{time.Hour: {"a", "b"}, ReserveAfter: {"b"}} {
		if got := namesOf(restore(t, l).Update(start.Add(age), parseView("b")).Listed); !slices.Equal(got, want) {
			t.Errorf("after %v: got %q, want %q", age, got, want)
		}
	}
}
