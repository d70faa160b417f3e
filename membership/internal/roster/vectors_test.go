package roster

import (
	"maps"
	"testing"
	"time"

	"serf/membership/internal/env"
	"serf/sim/testutil/membertest"
)

// The vectors were recorded from HashiCorp Serf. Package membership compares the user events in
// them.
const vectors = "../../../../testdata/vectors/"

func TestMemberStatusVectors(t *testing.T) {
	membertest.RunSteps(t, vectors+"member_status.json", map[string]string{
		"refute_self_old":     "TestLeaveIntentWithEqualTimeIsRefuted",
		"ltime_max_wrap":      "TestFarLamportTimeIsRejected",
		"intent_not_consumed": "TestIntentIsUsedOnce",
	}, startSteps)
}

func TestPushPullMergeVectors(t *testing.T) {
	different := map[string]string{"left_inflation": "TestLeftMemberDoesNotDriveClocks"}
	membertest.RunSteps(t, vectors+"push_pull_merge.json", different, startSteps)
}

func startSteps(local string) func(*testing.T, *membertest.Op, *membertest.Result) {
	m := newFixture(local)
	m.table.cfg.HashiCorp = true // see TestOvertakenPruneIsRelayedOnce
	return func(t *testing.T, op *membertest.Op, want *membertest.Result) {
		relay := m.do(t, op)
		m.table.firePrunes(0, func(string) bool { return false })
		m.takeChanges()
		want.Compare(t, &m.table, relay)
		m.compare(t, want)
		m.check(t)
		m.keepIntents(want)
	}
}

func (m *fixture) do(t *testing.T, s *membertest.Op) (relay bool) {
	t.Helper()
	at := int64(0)
	switch s.Op {
	case "notify_join":
		if _, there := m.table.intents[s.Node]; there {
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
		m.merge(membertest.Unhex(t, s.PushPullHex))
	default:
		t.Fatalf("unknown operation %q", s.Op)
	}
	return relay
}

// compare compares the member events, the announcements and the stored intents.
func (m *fixture) compare(t *testing.T, want *membertest.Result) {
	t.Helper()
	var events []string
	for _, e := range want.Events {
		for _, member := range e.Members {
			events = append(events, e.Type+" "+member)
		}
	}
	membertest.Check(t, "events", m.events, events)
	membertest.Check(t, "queued", m.announced, want.Queued)

	intents := make(map[string]membertest.Status)
	for name, i := range m.table.intents {
		intents[name] = pairOf(i)
	}
	maps.DeleteFunc(want.RecentIntents, func(name string, _ membertest.Status) bool { return m.used[name] && m.table.find(name) != nil })
	for name, p := range want.RecentIntents {
		if _, there := intents[name]; !there && m.used[name] {
			intents[name] = p // keepIntents puts it back
		}
	}
	membertest.Check(t, "intents", intents, want.RecentIntents)
}

// keepIntents restores the used intents that HashiCorp Serf keeps, so that the next steps can be
// compared.
func (m *fixture) keepIntents(want *membertest.Result) {
	for name, p := range want.RecentIntents {
		if _, there := m.table.intents[name]; !there {
			m.table.intents[name] = intent{leave: p.Word == "leave", ltime: p.LTime}
		}
	}
}

func pairOf(i intent) membertest.Status {
	if i.leave {
		return membertest.Status{Word: "leave", LTime: i.ltime}
	}
	return membertest.Status{Word: "join", LTime: i.ltime}
}
