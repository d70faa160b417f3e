package membership

import (
	"encoding/hex"
	"fmt"
	"math"
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"

	"serf/broadcast"
	"serf/eventbus"
	"serf/membership/internal/delivery"
	"serf/membership/internal/spread"
	"serf/sim/testutil/membertest"
	"serf/swim"
)

// This file tests how intents and push/pulls change the status of members. The vectors were
// recorded from HashiCorp Serf.

var start = membertest.Start

func TestPushPullMergeVectors(t *testing.T) {
	different := map[string]string{"left_inflation": "TestLeftMemberDoesNotDriveClocks"}
	membertest.RunSteps(t, "push_pull_merge.json", different, func(local string) func(*testing.T, *membertest.Op, *membertest.Result) {
		m := newTestCluster(local)
		return func(t *testing.T, op *membertest.Op, want *membertest.Result) {
			relay := m.do(t, op)
			m.endInputWithoutNode()
			want.Compare(t, &m.table, relay)
			m.compare(t, want)
			m.check(t)
		}
	})
}

// testCluster is a Cluster whose failure detector gets no input. Tests call the functions that
// process its events.
type testCluster struct {
	*Cluster
	now     time.Time
	events  []string
	network *membertest.Network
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
	n := new(membertest.Network)
	once := cfg.settings()
	once.RetransmitMult = 0 // each intent is sent once
	c.gossip = spread.New(once, &c.env, n, &c.table)
	c.events.ReleaseStartupBuffer(start)
	return &testCluster{Cluster: c, now: start, network: n}
}

// unicasts returns all packets so far, including those that were delayed.
func (m *testCluster) unicasts() []membertest.Packet {
	m.gossip.Flush(m.now.Add(time.Minute))
	return m.network.Packets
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

func (m *testCluster) do(t *testing.T, s *membertest.Op) (relay bool) {
	t.Helper()
	at := m.env.At(m.now)
	switch s.Op {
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
		m.mergeUserState(m.now, membertest.Unhex(t, s.PushPullHex), delivery.MergeOptions{IgnoreOld: s.IgnoreOld && s.IsJoin})
	default:
		t.Fatalf("unknown operation %q", s.Op)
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

// compare compares what the member table does not have.
func (m *testCluster) compare(t *testing.T, want *membertest.Result) {
	t.Helper()
	if want.EventClock != nil {
		membertest.Check(t, "event clock", m.Cluster.events.Time(), *want.EventClock)
		membertest.Check(t, "query clock", m.queries.Time(), *want.QueryClock)
		membertest.Check(t, "event minimum", m.Cluster.events.MinTime(), *want.EventMinTime)
	}
	var events []string
	for _, e := range want.Events {
		if e.Type == "user" {
			events = append(events, fmt.Sprintf("user %s@%d=%s %v", e.Name, e.LTime, e.Payload, e.Coalesce))
		}
		for _, member := range e.Members {
			events = append(events, e.Type+" "+member)
		}
	}
	membertest.Check(t, "events", m.events, events)
	membertest.Check(t, "queued", m.queued(), want.Queued)
}

// queued removes and returns the queued broadcasts, in hexadecimal and without the type byte of
// user messages.
func (m *testCluster) queued() (messages []string) {
	var b broadcast.Batch
	m.network.Queues[spread.Intents].TakeFor(netip.AddrPort{}, &b, 3, math.MaxInt32, 1, broadcast.Selection{Below: math.MaxInt, Copies: 1})
	for message := range b.All {
		messages = append(messages, hex.EncodeToString(message[1:]))
	}
	return messages
}

// check tests the invariants of the table.
func (m *testCluster) check(t *testing.T) { membertest.CheckTable(t, &m.table) }
