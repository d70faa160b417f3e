package roster

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/sim/testutil"
)

// The vectors were recorded from HashiCorp Serf. Package membership compares the user events in
// them.
const vectors = "../../../../testdata/vectors/"

// stepVector is a sequence of operations with the state after each of them.
type stepVector struct {
	Name      string
	LocalNode string `json:"local_node"`
	Steps     []struct {
		Op struct {
			Op, Node, Role, State string
			LTime                 uint64
			Prune                 bool
			PushPullHex           string `json:"push_pull_hex"`
		}
		Result stepResult
	}
}

type stepResult struct {
	Clock   uint64
	Members map[string]statusPair
	Events  []struct {
		Type    string
		Members []string
	}
	Rebroadcast   *bool
	Failed, Left  []string
	RecentIntents map[string]statusPair `json:"recent_intents"`
	Queued        []string
}

// statusPair is a two-element list: a word and a Lamport time.
type statusPair struct {
	word  string
	ltime uint64
}

func (p *statusPair) UnmarshalJSON(b []byte) error {
	return json.Unmarshal(b, &[]any{&p.word, &p.ltime})
}

// intendedDifferences contains the vectors in which this package differs from HashiCorp Serf, and
// the tests of these differences.
var intendedDifferences = map[string]string{
	"refute_self_old":     "TestLeaveIntentWithEqualTimeIsRefuted",
	"ltime_max_wrap":      "TestFarLamportTimeIsRejected",
	"left_inflation":      "TestLeftMemberDoesNotDriveClocks",
	"intent_not_consumed": "TestIntentIsUsedOnce",
}

func TestMemberStatusVectors(t *testing.T)  { runSteps(t, "member_status.json") }
func TestPushPullMergeVectors(t *testing.T) { runSteps(t, "push_pull_merge.json") }

func runSteps(t *testing.T, file string) {
	var vs []stepVector
	testutil.ReadVectors(t, vectors+file, &vs)
	different := 0
	for _, v := range vs {
		if intendedDifferences[v.Name] != "" {
			different++
			continue
		}
		t.Run(v.Name, func(t *testing.T) {
			m := newFixture(v.LocalNode)
			for i, s := range v.Steps {
				relay := m.do(t, s.Op.Op, &v, i)
				m.table.firePrunes(0, func(string) bool { return false })
				m.takeChanges()
				m.compare(t, i, &s.Result, relay)
				m.check(t)
				m.keepIntents(&s.Result)
				if t.Failed() {
					t.Fatalf("step %d: %+v", i, s.Op)
				}
			}
		})
	}
	if want := map[string]int{"member_status.json": 3, "push_pull_merge.json": 1}[file]; different != want {
		t.Errorf("%d vectors are left to other tests, want %d", different, want)
	}
}

func (m *fixture) do(t *testing.T, op string, v *stepVector, i int) (relay bool) {
	t.Helper()
	at, s := int64(0), &v.Steps[i].Op
	switch op {
	case "notify_join":
		if _, there := m.table.intents.byName[s.Node]; there {
			m.used[s.Node] = true
		}
		if err := m.table.OnJoin(at, roleInfo(s.Node, s.Role)); err != nil {
			t.Fatal(err)
		}
	case "notify_leave":
		m.table.OnDeparture(at, s.Node, false, nil)
	case "notify_update":
		m.table.OnUpdate(roleInfo(s.Node, s.Role), true)
	case "join_intent":
		relay, _ = m.table.OnJoinIntent(at, s.LTime, s.Node)
	case "leave_intent":
		relay, _ = m.table.OnLeaveIntent(at, s.LTime, s.Node, s.Prune)
	case "set_state":
		m.env.SetState(map[string]env.State{"alive": env.Alive, "leaving": env.Leaving, "left": env.Left, "shutdown": env.Shutdown}[s.State])
	case "expire_intents":
		m.table.intents.expire(env.Never)
	case "reap":
		m.table.reap(at + int64(1000*time.Hour))
	case "merge":
		m.merge(unhex(t, s.PushPullHex))
	default:
		t.Fatalf("unknown operation %q", op)
	}
	return relay
}

func (m *fixture) compare(t *testing.T, step int, want *stepResult, relay bool) {
	t.Helper()
	check := func(what string, got, want any) {
		t.Helper()
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("step %d: %s %v, want %v", step, what, got, want)
		}
	}
	check("clock", m.table.Time(), want.Clock)
	check("members", m.statuses(), want.Members)
	var events []string
	for _, e := range want.Events {
		for _, member := range e.Members {
			events = append(events, e.Type+" "+member)
		}
	}
	check("events", m.events, events)
	if want.Rebroadcast != nil {
		check("rebroadcast", relay, *want.Rebroadcast)
	}
	check("failed", m.named(eventbus.StatusFailed), slices.Sorted(slices.Values(want.Failed)))
	check("left", m.named(eventbus.StatusLeft), slices.Sorted(slices.Values(want.Left)))
	check("queued", m.announced, want.Queued)

	intents := make(map[string]statusPair)
	for name, i := range m.table.intents.byName {
		intents[name] = pairOf(i)
	}
	maps.DeleteFunc(want.RecentIntents, func(name string, _ statusPair) bool { return m.used[name] && m.table.find(name) != nil })
	for name, p := range want.RecentIntents {
		if _, there := intents[name]; !there && m.used[name] {
			intents[name] = p // keepIntents puts it back
		}
	}
	check("intents", intents, want.RecentIntents)
}

// keepIntents restores the used intents that HashiCorp Serf keeps, so that the next steps can be
// compared.
func (m *fixture) keepIntents(want *stepResult) {
	for name, p := range want.RecentIntents {
		if _, there := m.table.intents.byName[name]; !there {
			m.table.intents.byName[name] = intent{leave: p.word == "leave", ltime: p.ltime}
		}
	}
}

func pairOf(i intent) statusPair {
	if i.leave {
		return statusPair{"leave", i.ltime}
	}
	return statusPair{"join", i.ltime}
}

func (m *fixture) named(s eventbus.Status) (names []string) {
	for _, member := range m.table.List() {
		if member.Status == s {
			names = append(names, member.Name)
		}
	}
	return names
}
