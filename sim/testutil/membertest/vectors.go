package membertest

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"

	"serf/eventbus"
	"serf/sim/testutil"
)

// The vectors were recorded from HashiCorp Serf.

// MessageVector is an encoded message, and what became of it.
type MessageVector struct {
	Name, Message, Outcome string
	Hex                    *string
	TypeByte               byte `json:"type_byte"`
	Len                    int
	Decoded                json.RawMessage
}

// Unhex decodes the bytes of a vector.
func Unhex(t testing.TB, s string) []byte {
	t.Helper()
	b, err := hex.DecodeString(s)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// Op is an input of a member.
type Op struct {
	Op, Node, Role, State string
	LTime                 uint64
	Prune                 bool
	PushPullHex           string `json:"push_pull_hex"`
	IsJoin                bool   `json:"is_join"`
	IgnoreOld             bool   `json:"ignore_old"`
}

// Result is the state of a member after an Op, and what the Op has caused.
type Result struct {
	Clock        uint64
	EventClock   *uint64 `json:"event_clock"`
	QueryClock   *uint64 `json:"query_clock"`
	EventMinTime *uint64 `json:"event_min_time"`
	Members      map[string]Status
	Events       []struct {
		Type          string
		Members       []string
		Name, Payload string
		LTime         uint64
		Coalesce      bool
	}
	Rebroadcast   *bool
	Failed, Left  []string
	RecentIntents map[string]Status `json:"recent_intents"`
	Queued        []string
}

// Status is the status of a member or the kind of an intent, with its Lamport time.
type Status struct {
	Word  string
	LTime uint64
}

// UnmarshalJSON decodes a list of two elements.
func (s *Status) UnmarshalJSON(b []byte) error { return json.Unmarshal(b, &[]any{&s.Word, &s.LTime}) }

// RunSteps runs each sequence of operations in a file of vectors as a subtest. start returns a
// function that takes one step on a new member with the given name. different has the sequences
// whose results differ on purpose, each with the test of that difference.
func RunSteps(t *testing.T, file string, different map[string]string, start func(local string) func(*testing.T, *Op, *Result)) {
	var vectors []struct {
		Name      string
		LocalNode string `json:"local_node"`
		Steps     []struct {
			Op     Op
			Result Result
		}
	}
	testutil.ReadVectors(t, file, &vectors)
	unseen := maps.Clone(different)
	for _, v := range vectors {
		delete(unseen, v.Name)
		if different[v.Name] != "" {
			continue
		}
		t.Run(v.Name, func(t *testing.T) {
			step := start(v.LocalNode)
			for i, s := range v.Steps {
				step(t, &s.Op, &s.Result)
				if t.Failed() {
					t.Fatalf("step %d: %+v", i, s.Op)
				}
			}
		})
	}
	if len(unseen) > 0 {
		t.Errorf("%s does not have the vectors %v", file, unseen)
	}
}

// Check reports an error unless got and want print the same, as nil and empty lists do.
func Check(t *testing.T, what string, got, want any) {
	t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%s %v, want %v", what, got, want)
	}
}

// Table is what tests read of a member table.
type Table interface {
	All(yield func(*eventbus.Member) bool)
	List() []*eventbus.Member
	LTime(name string) uint64
	Time() uint64
	Len() int
	Present() int
	Failed() int
}

// Statuses returns the status and Lamport time of every member, by name.
func Statuses(table Table) map[string]Status {
	statuses := make(map[string]Status)
	for m := range table.All {
		statuses[m.Name] = Status{m.Status.String(), table.LTime(m.Name)}
	}
	return statuses
}

// Compare compares r with a table, and with its decision to relay the intent of the step.
func (r *Result) Compare(t *testing.T, table Table, relay bool) {
	t.Helper()
	Check(t, "clock", table.Time(), r.Clock)
	Check(t, "members", Statuses(table), r.Members)
	Check(t, "failed", named(table, eventbus.StatusFailed), slices.Sorted(slices.Values(r.Failed)))
	Check(t, "left", named(table, eventbus.StatusLeft), slices.Sorted(slices.Values(r.Left)))
	if r.Rebroadcast != nil {
		Check(t, "rebroadcast", relay, *r.Rebroadcast)
	}
}

func named(table Table, s eventbus.Status) (names []string) {
	for m := range table.All {
		if m.Status == s {
			names = append(names, m.Name)
		}
	}
	return names
}

// CheckTable tests the invariants of a table.
func CheckTable(t *testing.T, table Table) {
	t.Helper()
	for m := range table.All {
		if ltime := table.LTime(m.Name); ltime >= table.Time() && ltime != math.MaxUint64 {
			t.Errorf("%s has Lamport time %d, the clock %d", m.Name, ltime, table.Time())
		}
	}
	Check(t, "count of failed members", table.Failed(), len(named(table, eventbus.StatusFailed)))
	Check(t, "count of left members", table.Len()-table.Present()-table.Failed(), len(named(table, eventbus.StatusLeft)))
	byName := func(a, b *eventbus.Member) int { return strings.Compare(a.Name, b.Name) }
	if got, want := table.List(), slices.SortedFunc(table.All, byName); !slices.Equal(got, want) {
		t.Errorf("list %v, want %v", got, want)
	}
}
