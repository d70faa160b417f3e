package membership

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"serf/broadcast"
	"serf/eventbus"
	"serf/membership/internal/delivery"
	"serf/membership/internal/roster"
	"serf/membership/internal/spread"
	"serf/sim/testutil"
	"serf/swim"
)

// This file tests how intents and push/pulls change the status of members. The vectors were
// recorded from HashiCorp Serf.

// start is the time at which all tests begin.
var start = time.Unix(1_000_000, 0).UTC()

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
			IsJoin                bool   `json:"is_join"`
			IgnoreOld             bool   `json:"ignore_old"`
		}
		Result stepResult
	}
}

type stepResult struct {
	Clock        uint64
	EventClock   *uint64 `json:"event_clock"`
	QueryClock   *uint64 `json:"query_clock"`
	EventMinTime *uint64 `json:"event_min_time"`
	Members      map[string]statusPair
	Events       []struct {
		Type          string
		Members       []string
		Name, Payload string
		LTime         uint64
		Coalesce      bool
	}
	Rebroadcast  *bool
	Failed, Left []string
	Queued       []string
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
	"left_inflation": "TestLeftMemberDoesNotDriveClocks",
}

func TestPushPullMergeVectors(t *testing.T) { runSteps(t, "push_pull_merge.json") }

func runSteps(t *testing.T, file string) {
	var vs []stepVector
	testutil.ReadVectors(t, file, &vs)
	different := 0
	for _, v := range vs {
		if intendedDifferences[v.Name] != "" {
			different++
			continue
		}
		t.Run(v.Name, func(t *testing.T) {
			m := newTestCluster(v.LocalNode)
			for i, s := range v.Steps {
				relay := m.do(t, s.Op.Op, &v, i)
				m.endInputWithoutNode()
				m.compare(t, i, &s.Result, relay)
				m.check(t)
				if t.Failed() {
					t.Fatalf("step %d: %+v", i, s.Op)
				}
			}
		})
	}
	if different != len(intendedDifferences) {
		t.Errorf("%d vectors are left to other tests, want %d", different, len(intendedDifferences))
	}
}

// testCluster is a Cluster whose failure detector gets no input. Tests call the functions that
// process its events.
type testCluster struct {
	*Cluster
	now     time.Time
	events  []string
	network *testNetwork
}

func newTestCluster(local string) *testCluster {
	cfg := DefaultLAN()
	cfg.Swim.Name = local
	cfg.BroadcastTimeout, cfg.LeavePropagateDelay = 0, 0
	cfg.ReplayMissed = true // as with HashiCorp Serf
	return newTestClusterOf(cfg)
}

func newTestClusterOf(cfg Config) *testCluster {
	cfg.CoalescePeriod, cfg.UserCoalescePeriod = 0, 0
	if !cfg.Swim.Advertise.IsValid() {
		cfg.Swim.Advertise = newAddr(1)
	}
	c := new(Cluster)
	err := c.init(cfg, start, rand.New(rand.NewPCG(1, 2)))
	if err != nil {
		panic(err)
	}
	n := new(testNetwork)
	once := cfg.spread()
	once.RetransmitMult = 0 // each intent is sent once
	c.gossip = spread.New(once, &c.env, n, &c.table)
	c.events.ReleaseStartupBuffer(start)
	return &testCluster{Cluster: c, now: start, network: n}
}

// testNetwork records what a testCluster sends.
type testNetwork struct {
	spread.Network
	queues  []*broadcast.Queue
	packets []testPacket
}

type testPacket struct {
	to      netip.AddrPort
	message []byte
}

func (n *testNetwork) Attach(q *broadcast.Queue)      { n.queues = append(n.queues, q) }
func (*testNetwork) RelaysOnce(*broadcast.Queue) bool { return false }
func (*testNetwork) Repaired() bool                   { return false }
func (*testNetwork) HasGossipTarget() bool            { return true }

func (n *testNetwork) SendUser(_ time.Time, to netip.AddrPort, m []byte) error {
	n.packets = append(n.packets, testPacket{to, m})
	return nil
}

// unicasts returns all packets so far, including those that were delayed.
func (m *testCluster) unicasts() []testPacket {
	m.gossip.Flush(m.now.Add(time.Minute))
	return m.network.packets
}

// encodeUserState returns the user state of a push/pull.
func (c *Cluster) encodeUserState(now time.Time) []byte {
	defer c.repair.Observe()
	return c.repair.WithUserState(now, oneMember).User
}

var oneMember = &swim.State{Members: make([]swim.MemberState, 1)}

func roleInfo(name, role string) *swim.Info {
	return &swim.Info{Name: name, Meta: AppendTags(nil, 5, map[string]string{"role": role})}
}

func (m *testCluster) do(t *testing.T, op string, v *stepVector, i int) (relay bool) {
	t.Helper()
	at, s := m.env.At(m.now), &v.Steps[i].Op
	switch op {
	case "notify_join":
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
		m.env.SetState(map[string]LocalState{"alive": StateAlive, "leaving": StateLeaving, "left": StateLeft, "shutdown": StateShutdown}[s.State])
	case "merge":
		m.mergeUserState(m.now, unhex(t, s.PushPullHex), delivery.MergeOptions{IgnoreOld: s.IgnoreOld && s.IsJoin})
	default:
		t.Fatalf("unknown operation %q", op)
	}
	return relay
}

// endInputWithoutNode is Cluster.endInput without a failure detector.
func (m *testCluster) endInputWithoutNode() {
	m.deliverChanges(m.now)
	m.events = nil
	for e := m.NextEffect(); e != nil; e = m.NextEffect() {
		if e.Kind == EffectEvent && e.Event.Type == eventbus.User {
			e := e.Event
			m.events = append(m.events, fmt.Sprintf("user %s@%d=%x %v", e.Name, e.LTime, e.Payload, e.Coalesce))
		}
		if e.Kind == EffectEvent {
			for _, member := range e.Event.Members {
				m.events = append(m.events, fmt.Sprintf("%v %s=%v", e.Event.Type, member.Name, member.Status))
			}
		}
	}
}

func (m *testCluster) compare(t *testing.T, step int, want *stepResult, relay bool) {
	t.Helper()
	check := func(what string, got, want any) {
		t.Helper()
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("step %d: %s %v, want %v", step, what, got, want)
		}
	}
	check("clock", m.table.Time(), want.Clock)
	if want.EventClock != nil {
		check("event clock", m.Cluster.events.Time(), *want.EventClock)
		check("query clock", m.queries.Time(), *want.QueryClock)
		check("event minimum", m.Cluster.events.MinTime(), *want.EventMinTime)
	}
	check("members", m.statuses(), want.Members)
	var events []string
	for _, e := range want.Events {
		if e.Type == "user" {
			events = append(events, fmt.Sprintf("user %s@%d=%s %v", e.Name, e.LTime, e.Payload, e.Coalesce))
		}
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
	check("queued", m.queued(), want.Queued)
}

func (m *testCluster) named(s Status) (names []string) {
	for _, member := range m.table.List() {
		if member.Status == s {
			names = append(names, member.Name)
		}
	}
	return names
}

// queued removes and returns the queued broadcasts, in hexadecimal and without the type byte of
// user messages.
func (m *testCluster) queued() (messages []string) {
	var b broadcast.Batch
	m.network.queues[spread.Intents].Take(&b, 3, math.MaxInt32, 1)
	for message := range b.All {
		messages = append(messages, hex.EncodeToString(message[1:]))
	}
	return messages
}

// check tests the invariants of the table.
func (m *testCluster) check(t *testing.T) { checkTable(t, &m.table) }

// statuses returns name, status and Lamport time of every member.
func (m *testCluster) statuses() map[string]statusPair {
	statuses := make(map[string]statusPair)
	for member := range m.table.All {
		statuses[member.Name] = statusPair{member.Status.String(), m.table.LTime(member.Name)}
	}
	return statuses
}

func checkTable(t *testing.T, table *roster.Table) {
	t.Helper()
	counts := make(map[Status]int)
	for m := range table.All {
		counts[m.Status]++
		if ltime := table.LTime(m.Name); ltime >= table.Time() && ltime != math.MaxUint64 {
			t.Errorf("%s has Lamport time %d, the clock %d", m.Name, ltime, table.Time())
		}
	}
	if left := table.Stats().Left; table.Failed() != counts[eventbus.StatusFailed] || left != counts[eventbus.StatusLeft] {
		t.Errorf("counted %d failed and %d left, want %v", table.Failed(), left, counts)
	}
	if got, want := table.List(), slices.Collect(table.All); !slices.Equal(got, want) {
		t.Errorf("list %v, want %v", got, want)
	}
}
