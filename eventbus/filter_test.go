package eventbus

import (
	"fmt"
	"strings"
	"testing"

	"serf/sim/testutil"
)

func TestParseFilter(t *testing.T) {
	for _, test := range []struct {
		text  string
		match []Event
		pass  []bool
	}{
		{"", []Event{{Type: MemberJoin}, {Type: Query}}, []bool{true, true}},
		{"*", []Event{{Type: MemberReap}}, []bool{true}},
		{"member-join,*", []Event{{Type: Query}}, []bool{true}},
		{"member-join,member-leave", []Event{{Type: MemberJoin}, {Type: MemberLeave}, {Type: MemberFailed}},
			[]bool{true, true, false}},
		{"user:deploy,query", []Event{{Type: User, Name: "deploy"}, {Type: User, Name: "deployed"}, {Type: Query, Name: "x"}},
			[]bool{true, false, true}},
		{"user:,query:", []Event{{Type: User}, {Type: User, Name: "x"}, {Type: Query, Name: "x"}, {Type: MemberJoin}}, []bool{true, true, true, false}},
		{"query:a:b", []Event{{Type: Query, Name: "a:b"}}, []bool{true}},
	} {
		f, err := ParseFilter(test.text)
		if err != nil {
			t.Errorf("ParseFilter(%q): %v", test.text, err)
			continue
		}
		for i, e := range test.match {
			if got := f.Match(e); got != test.pass[i] {
				t.Errorf("%q matches %v %q: %v, want %v", test.text, e.Type, e.Name, got, test.pass[i])
			}
		}
	}
}

func TestParseFilterRejects(t *testing.T) {
	for _, text := range []string{"bogus", " member-leave", "member-join, user", "member-join:a", "MEMBER-JOIN", ",", "user,"} {
		if f, err := ParseFilter(text); err == nil {
			t.Errorf("ParseFilter(%q) = %v, want an error", text, f)
		}
	}
}

func TestNamesOfTypesAndStatuses(t *testing.T) {
	if got := EventType(200).String() + Status(200).String(); got != "unknownunknown" {
		t.Errorf("unknown values read %q", got)
	}
	if got := StatusLeaving.String(); got != "leaving" {
		t.Errorf("status %q, want leaving", got)
	}
}

func TestMembersArePrintedByName(t *testing.T) {
	if got, want := fmt.Sprint([]*Member{{Name: "web1"}, {Name: "web2\nweb3"}}), `[web1 "web2\nweb3"]`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// A long text must not use more memory than its length allows.
func FuzzParseFilter(f *testing.F) {
	for _, text := range []string{"", "*", "user:deploy,member-join,query", "user:,query:a:b", "member-join:x", "*,nonsense", strings.Repeat("user,", 500) + "user",
		strings.Repeat("*,", 1000) + "user", strings.Repeat(",", 1000)} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		testutil.CheckMemory(t, len(text), func() { _, _ = ParseFilter(text) })
	})
}

func TestRecordsOfSentRequestsMatchOnlyTheirOwnFilter(t *testing.T) {
	for _, typ := range []EventType{QuerySent, RunSent} {
		testutil.Want(t, typ.String(), Filter{}.Match(Event{Type: typ}), false)
		testutil.Want(t, typ.String(), FilterTypes(typ).Match(Event{Type: typ}), true)
	}
}
