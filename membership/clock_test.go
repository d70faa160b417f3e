package membership

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	"serf/eventbus"
	"serf/eventbus/lamport"
	"serf/membership/internal/delivery"
	"serf/membership/internal/roster"
	"serf/membership/snapshot"
	"serf/sim/testutil/membertest"
	"serf/swim"
)

// withLANAndSnapshot sets the timing of agents in one data centre, enables the snapshot, and
// disables coalescing.
func withLANAndSnapshot(c *Config) {
	withLAN(c)
	c.UserCoalescePeriod, c.SnapshotEnabled = 0, true
}

// latestAcceptedQuery returns a message with a query whose Lamport time is the highest that members
// accept.
func latestAcceptedQuery(now uint64) []byte {
	m := eventbus.QueryMessage{LTime: now + lamport.AheadMax, Name: []byte("x")}
	return eventbus.AppendQuery([]byte{byte(swim.TypeUser)}, &m)
}

// checkMessaging sends an event and a query from each running member, and changes the keys. All
// members must receive them.
func (w *world) checkMessaging() {
	w.t.Helper()
	var want []string
	running := 0
	for _, h := range w.hosts {
		if h.Cluster != nil {
			h.delivered = nil
			running++
			want = append(want, h.name+"-event=")
		}
	}
	for _, h := range w.hosts {
		if h.Cluster == nil {
			continue
		}
		h.event(h.name+"-event", "")
		h.ask(2, QueryParams{Name: eventbus.QueryPing, Ack: true})
		if d := h.wait(2); d.Query.Acks != running {
			w.t.Errorf("%s got %d acks, want %d", h.name, d.Query.Acks, running)
		}
	}
	slices.Sort(want)
	w.run(10 * time.Second)
	for _, h := range w.hosts {
		if got := slices.Sorted(slices.Values(h.delivered)); h.Cluster != nil && !slices.Equal(got, want) {
			w.t.Errorf("%s received %v, want %v; clocks %+v", h.name, got, want, []uint64{h.Stats().MemberTime, h.Stats().EventTime, h.Stats().QueryTime})
		}
	}
}

func TestNewMemberJoinsClusterWithForgedClocks(t *testing.T) {
	w := newWorld(t, 5, 4, withKeys(1))
	existing, joiner := w.hosts[0], w.hosts[3]
	w.hosts[1].join(existing)
	w.hosts[2].join(existing)
	w.run(15 * time.Second)
	existing.receive(w.hosts[1], latestAcceptedQuery(1))
	existing.receive(w.hosts[1], gossiped(1+lamport.AheadMax, "x"))
	existing.ask(2, QueryParams{Name: "ordinary"})
	for i := range 520 { // until push/pulls no longer contain the forged event
		existing.event("ordinary", fmt.Sprint(i))
	}
	existing.wait(2)
	w.run(time.Minute)
	joiner.start(withKeys(1))
	joiner.join(existing)
	if d := existing.runKeyOperation(func(c *Cluster, now time.Time) error { return c.InstallKey(now, 1, key(1), 0) }); d.Keys.NumResp != 4 {
		t.Errorf("%d of %d members installed a key, want all 4", d.Keys.NumResp, d.Keys.NumNodes)
	}
	w.checkMessaging()
}

// All members restart one after the other, without a snapshot.
func TestRollingRestartAfterForgedClocks(t *testing.T) {
	w := newWorld(t, 6, 4, withLANAndSnapshot)
	w.joinAll()
	for i := range uint64(3) {
		w.hosts[0].receive(w.hosts[1], latestAcceptedQuery(1+i*(lamport.AheadMax+1)))
		w.hosts[0].receive(w.hosts[1], gossiped(1+(i+1)*lamport.AheadMax, "x"))
		w.run(10 * time.Second)
	}
	for i, h := range w.hosts {
		h.crash()
		w.run(time.Minute)
		h.start(withLANAndSnapshot)
		h.join(w.hosts[(i+1)%len(w.hosts)])
	}
	w.checkMessaging()
	if now := w.hosts[0].Stats().QueryTime; now < 2*lamport.AheadMax {
		t.Errorf("query clock at %d: the restarted members did not follow", now)
	}
}

// A member restarts with clocks that are far ahead of those of the cluster.
func TestDamagedSnapshotClocksAreCorrected(t *testing.T) {
	for _, clock := range []uint64{1 << 33, lamport.RestoreMax} {
		for others := 1; others <= 3; others++ {
			t.Run(fmt.Sprint(clock, " ", others), func(t *testing.T) {
				w := newWorld(t, 3, others+1, withLANAndSnapshot)
				h := w.hosts[others]
				h.crash()
				for _, other := range w.hosts[1:others] {
					other.join(w.hosts[0])
				}
				w.run(15 * time.Second)
				h.start(withLANAndSnapshot, func(c *Config) {
					c.Recovered = &snapshot.Recovered{Clock: clock, EventClock: clock, QueryClock: clock}
					c.UserCoalescePeriod = 3 * time.Second
				})
				h.join(w.hosts[0])
				for range 100 { // one event waits in the coalescer when the clock is set back
					h.do(func(c *Cluster, now time.Time) error { return c.UserEvent(now, "state", nil, true) })
					w.run(300 * time.Millisecond)
				}
				w.run(time.Minute)
				w.checkMessaging()
				h.do(func(c *Cluster, now time.Time) error { return c.Leave(now, 3) })
				h.wait(3)
				h.crash()
				w.run(time.Minute)
				if got := w.hosts[0].status(h); got != "left" {
					t.Errorf("after its leave, the member is %s", got)
				}
				if others == 1 {
					return // two members that start together keep the later clock
				}
				snap := snapshot.New(true)
				for _, r := range append([]snapshot.Record{{Kind: snapshot.RecordClock, LTime: clock}, {Kind: snapshot.RecordEventClock, LTime: clock}, {Kind: snapshot.RecordQueryClock, LTime: clock}}, h.records...) {
					snap.AppendRecord(nil, r)
				}
				if r := snap.Recovered(); max(r.Clock, r.EventClock, r.QueryClock) > 1000 {
					t.Errorf("the snapshot still has the clocks %d, %d and %d", r.Clock, r.EventClock, r.QueryClock)
				}
			})
		}
	}
}

// New members do not follow clocks beyond lamport.RestoreMax.
func TestNewMemberJoinsClusterWithClocksAtTheEnd(t *testing.T) {
	w := newWorld(t, 9, 6, withLANAndSnapshot)
	joiner := w.hosts[5]
	joiner.crash()
	for _, h := range w.hosts[1:5] {
		h.join(w.hosts[0])
	}
	w.run(15 * time.Second)
	forged := encodePushPull(&roster.PushPull{LTime: lamport.RestoreMax, EventLTime: lamport.RestoreMax, QueryLTime: lamport.RestoreMax})
	for _, h := range w.hosts[:5] {
		for range 10 {
			h.repair.MergeStatuses(w.now, forged, false)
		}
		h.endInput(w.now)
		h.drain()
	}
	w.checkMessaging() // also advances the clocks
	joiner.start(withLANAndSnapshot)
	joiner.join(w.hosts[0])
	w.run(5 * time.Minute)
	w.checkMessaging()
	if now := joiner.Stats().EventTime; now > 1000 {
		t.Errorf("the event clock is still at %d", now)
	}
}

// A forged message that HashiCorp Serf accepted has moved its clocks permanently.
func TestClusterFollowsClocksOfHashiCorpSerf(t *testing.T) {
	w := newWorld(t, 8, 6, withLANAndSnapshot)
	w.joinAll()
	for _, h := range w.hosts[:2] { // as after a forged message
		for range 4 {
			h.table.FollowClock(h.table.Time() + lamport.AheadMax)
			h.Cluster.events.FollowClock(h.Cluster.events.Time() + lamport.AheadMax)
			h.Cluster.queries.FollowClock(h.Cluster.queries.Time() + lamport.AheadMax)
		}
	}
	w.run(20 * time.Minute)
	w.checkMessaging()
}

// A member that is cut off receives two forged messages. Afterwards its clocks are further ahead
// than the other members accept.
func TestForgedClocksOfOneMemberAreCorrected(t *testing.T) {
	for _, n := range []int{3, 7, 20} {
		w := newCluster(t, 5, n, withLANAndSnapshot)
		h := w.hosts[1]
		w.cut = func(from, to *host) bool { return (from == h) != (to == h) }
		for i := range uint64(2) {
			h.receive(w.hosts[0], latestAcceptedQuery(1+i*(lamport.AheadMax+1)))
			h.receive(w.hosts[0], gossiped(1+(i+1)*lamport.AheadMax, "x"))
		}
		w.run(20 * time.Second)
		w.cut = func(_, _ *host) bool { return false }
		w.run(5 * time.Minute)
		w.checkMessaging()
	}
}

func TestFarLamportTimeIsRejected(t *testing.T) {
	m := newTestCluster("self")
	m.join("self", "a")
	for _, ltime := range []uint64{math.MaxUint64, math.MaxUint64 - 1, 2 + lamport.AheadMax} {
		if relay, err := m.table.OnJoinIntent(0, ltime, "a"); relay || !errors.Is(err, eventbus.ErrLTime) {
			t.Errorf("join at %d: relay %v, error %v, want ErrLTime", ltime, relay, err)
		}
		if relay, err := m.table.OnLeaveIntent(0, ltime, "b", false); relay || !errors.Is(err, eventbus.ErrLTime) {
			t.Errorf("leave at %d: relay %v, error %v, want ErrLTime", ltime, relay, err)
		}
	}
	m.mergeUserState(m.now, encodePushPull(&roster.PushPull{
		LTime: math.MaxUint64, EventLTime: math.MaxUint64, QueryLTime: 40, LeftMembers: []string{"b"},
		StatusLTimes: []roster.StatusLTime{{Name: "a", LTime: 6}, {Name: "self", LTime: math.MaxUint64}, {Name: "b", LTime: math.MaxUint64}},
	}), delivery.MergeOptions{IgnoreOld: true})
	want := map[string]membertest.Status{"self": {Word: "alive", LTime: 0}, "a": {Word: "alive", LTime: 6}}
	if got := membertest.Statuses(&m.table); !maps.Equal(got, want) {
		t.Errorf("members %v, want %v", got, want)
	}
	if c, e, q := m.table.Time(), m.Cluster.events.Time(), m.queries.Time(); c != 7 || e != 1 || q != 40 {
		t.Errorf("clocks %d, %d, %d, want 7, 1, 40", c, e, q)
	}
	if got := m.Cluster.events.MinTime(); got != 0 {
		t.Errorf("event minimum %d, want 0", got)
	}
	if got := m.Stats().LTimeRefused; got != 9 {
		t.Errorf("LTimeRefused %d, want 9", got)
	}
}

func (m *testCluster) join(names ...string) {
	for _, name := range names {
		if err := m.table.OnJoin(0, roleInfo(name, "")); err != nil {
			panic(err)
		}
	}
}

// The state has the same members, but the clock of the peer is far behind.
func TestIdenticalStateSetsClockBack(t *testing.T) {
	peer, m := newTestCluster("self"), newTestCluster("self")
	for _, m := range []*testCluster{peer, m} {
		m.join("self", "a")
	}
	m.table.RestoreClock(1 << 40)
	state := peer.encodeUserState(peer.now)
	m.encodeUserState(m.now)
	for range 2 { // the clock follows the second peer that is behind
		m.mergeUserState(m.now, state, delivery.MergeOptions{})
	}
	if got, want := m.table.Time(), peer.table.Time(); got < want || got > want+1 {
		t.Errorf("clock %d, want about %d", got, want)
	}
}
