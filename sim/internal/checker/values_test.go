package checker

import (
	"strings"
	"testing"

	"serf/membership/valuetable"
)

type entries = map[string]valuetable.Entry

// set returns an entry that host a has written. An empty text is a deletion.
func set(text string, stamp int64) valuetable.Entry {
	return valuetable.Entry{Text: text, Stamp: stamp, By: "a"}
}

// has returns the sight of a host's new table.
func has(host int, floor int64, e entries) []Sight {
	return []Sight{{Kind: SawValues, Host: host, Values: &valuetable.Table{Floor: floor, Entries: e}}}
}

// writes returns the sights of a write after which the host has the table.
func writes(host int, texts map[string]string, floor int64, e entries) []Sight {
	after := has(host, floor, e)[0]
	return []Sight{{Kind: SawWrite, Host: host, Texts: texts, Values: after.Values}, after}
}

// Each case follows a write of x=1 on host 0, which host 1 has received.
func TestValuesAreOnlyReplacedByLaterWrites(t *testing.T) {
	first := entries{"x": set("1", 10)}
	second, deleted := entries{"x": set("2", 20)}, entries{"x": set("", 20)}
	setsSecond := writes(0, map[string]string{"x": "2"}, 0, second)
	deletes := map[string]string{"x": ""}
	pair := writes(0, map[string]string{"x": "2", "y": "2"}, 0, entries{"x": set("2", 20), "y": set("2", 20)})
	for name, test := range map[string]struct {
		steps [][]Sight
		want  string // in the error of the last sight; empty if there is none
	}{
		"later write":      {[][]Sight{setsSecond, has(1, 0, second)}, ""},
		"earlier write":    {[][]Sight{setsSecond, has(0, 0, first)}, "gone back"},
		"lost value":       {[][]Sight{has(1, 0, nil)}, "gone back"},
		"empty disk":       {[][]Sight{setsSecond, {{Kind: SawStart}}, has(0, 0, first)}, ""},
		"revived deletion": {[][]Sight{writes(0, deletes, 0, deleted), has(0, 0, first)}, "gone back"},
		"revived floor":    {[][]Sight{writes(0, deletes, 20, nil), has(0, 20, first)}, "gone back"},
		"deleted by floor": {[][]Sight{writes(0, deletes, 20, nil), has(1, 20, nil)}, ""},
		"floor of a member with the value": {
			[][]Sight{writes(0, map[string]string{"y": ""}, 20, first), has(1, 20, nil)}, "gone back",
		},
		"invented text":    {[][]Sight{has(1, 0, second)}, "never written"},
		"invented stamp":   {[][]Sight{has(1, 0, entries{"x": set("1", 11)})}, "another stamp"},
		"half of a change": {[][]Sight{pair, has(1, 0, second)}, "lacks y"},
		"write with an old stamp": {
			[][]Sight{writes(1, map[string]string{"x": "2"}, 0, entries{"x": set("2", 10)})[:1]}, "stamps up to 10",
		},
	} {
		c := newValuesKept()
		steps := append([][]Sight{writes(0, map[string]string{"x": "1"}, 0, first), has(1, 0, first)}, test.steps...)
		var err error
		for _, step := range steps {
			for i := range step {
				if err != nil {
					t.Fatalf("%s: %v before the last sight", name, err)
				}
				err = c.See(&step[i])
			}
		}
		wantError(t, name, err, test.want)
	}
}

// Each case follows a write of x=2 and y=2 on host 0.
func TestResultMustNotPromiseMoreThanTheDisksHave(t *testing.T) {
	saves := func(host int, e entries) Sight {
		return Sight{Kind: SawSaved, Host: host, Values: &valuetable.Table{Entries: e}}
	}
	change, earlier := entries{"x": set("2", 20), "y": set("2", 20)}, entries{"x": set("1", 10)}
	half, later := entries{"x": set("2", 20)}, entries{"x": set("3", 30), "y": set("2", 20)}
	wipe := Sight{Kind: SawSaved, Host: 1}
	one := valuetable.Result{Saved: 1, Confirmed: true}
	two := valuetable.Result{Saved: 2, Confirmed: true}
	for name, test := range map[string]struct {
		disks  []Sight
		result valuetable.Result
		want   string
	}{
		"not confirmed":    {nil, valuetable.Result{}, ""},
		"no disk":          {nil, valuetable.Result{Confirmed: true}, "would lose"},
		"earlier table":    {[]Sight{saves(0, earlier)}, one, "would lose"},
		"half of a change": {[]Sight{saves(0, half)}, one, "would lose"},
		"two disks":        {[]Sight{saves(0, change), saves(1, later)}, two, ""},
		"one of two disks": {[]Sight{saves(0, change), saves(0, later), saves(1, earlier)}, two, "leave it on 1"},
		"wiped afterwards": {[]Sight{saves(0, change), saves(1, change), wipe, saves(1, earlier)}, two, ""},
	} {
		c := newValuesKept()
		sights := writes(0, map[string]string{"x": "2", "y": "2"}, 0, change)
		for _, s := range append(sights, test.disks...) {
			wantError(t, name, c.See(&s), "")
		}
		result := sights[0]
		result.Kind, result.Result = SawResult, &test.result
		wantError(t, name, c.See(&result), test.want)
	}
}

// wantError checks that err contains a text, or is nil if that is empty.
func wantError(t *testing.T, what string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
		t.Errorf("%s: got the error %v, want %q", what, err, want)
	}
}

func TestRunningMembersMustHaveTheSameValues(t *testing.T) {
	c, cluster := newValuesKept(), running(2)
	for _, s := range writes(0, map[string]string{"x": "1"}, 0, entries{"x": set("1", 10)}) {
		wantError(t, "the write", c.See(&s), "")
	}
	wantError(t, "both run", c.Settled(cluster, 0), "different values")
	cluster.list[1].Up = false
	wantError(t, "one is down", c.Settled(cluster, 0), "")
}
