package checker

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"serf/eventbus"
	"serf/eventbus/lamport"
	"serf/membership"
	"serf/swim"
)

var lan = membership.DefaultLAN()

// hosts is a Cluster of which only the hosts are known.
type hosts struct {
	Cluster
	list []Host
	deaf []int // no other host reaches these
}

func (h hosts) Hosts() int      { return len(h.list) }
func (h hosts) Host(i int) Host { return h.list[i] }

func (h hosts) Reaches(from, to int) bool { return !slices.Contains(h.deaf, to) }

// Members lists another member as alive.
func (hosts) Members(int) []*membership.Member {
	return []*membership.Member{{Name: "other", Status: eventbus.StatusAlive}}
}

func running(n int) hosts { return hosts{list: slices.Repeat([]Host{{Started: true, Up: true}}, n)} }

// state returns the state of a member that is in the table.
func state(s swim.Status, incarnation uint32) Known { return Known{true, s, incarnation} }

func user(name string) *eventbus.Event { return &eventbus.Event{Type: eventbus.User, Name: name} }

// equal returns the sight of an event that only its stamp tells from others.
func equal(kind Kind, host int, stamp uint64) Sight {
	return Sight{At: time.Second, Kind: kind, Host: host, Event: user(EqualName), Stamp: stamp}
}

// aged is a Cluster whose members have the same limits for the age of each event.
type aged struct {
	hosts
	least, most time.Duration
}

func (a aged) EventAge(int, *eventbus.Event) (least, most time.Duration) { return a.least, a.most }

// clocked is a Cluster whose hosts have these query clocks.
type clocked struct {
	hosts
	query []uint64
}

func (c clocked) Clocks(i int) Clocks { return Clocks{Query: c.query[i]} }

// deploy returns an event that may be coalesced.
func deploy(version string, ltime uint64) *eventbus.Event {
	return &eventbus.Event{Type: eventbus.User, Name: "deploy", Payload: []byte(version), Coalesce: true, LTime: ltime}
}

// member returns the delivery of a member event.
func member(typ eventbus.EventType, name string) Sight {
	return Sight{Kind: SawEvent, Event: &eventbus.Event{Type: typ, Members: []*eventbus.Member{{Name: name}}}}
}

// saw returns a change of member's state in the failure detector of host.
func saw(host, member int, was, is Known) Sight {
	return Sight{Kind: SawRecord, Host: host, Member: member, Life: 1, Was: was, Is: is}
}

// told returns s as the result of a message.
func told(s Sight) Sight {
	s.Message = swim.TypeDead
	return s
}

// at returns s with the given time.
func at(d time.Duration, s Sight) Sight {
	s.At = d
	return s
}

// The checker must accept all changes of a case except the last one.
func TestCheckersFindViolations(t *testing.T) {
	unknown := Known{}
	limits := Limits{Hosts: 3}
	for _, test := range []struct {
		name    string
		checker Checker
		sights  []Sight
	}{
		{"an incarnation decreases", incarnationMonotone{}, []Sight{
			saw(1, 2, unknown, state(swim.Alive, 3)),
			saw(1, 2, state(swim.Alive, 3), state(swim.Alive, 4)),
			saw(1, 2, state(swim.Alive, 4), state(swim.Suspect, 3)),
		}},
		{"a dead member is alive again in the same incarnation", legalTransition{}, []Sight{
			saw(1, 2, unknown, state(swim.Alive, 1)),
			saw(1, 2, state(swim.Alive, 1), state(swim.Suspect, 1)),
			saw(1, 2, state(swim.Suspect, 1), state(swim.Dead, 1)),
			saw(1, 2, state(swim.Dead, 1), state(swim.Alive, 1)),
		}},
		{"a suspect is alive again in the same incarnation", legalTransition{}, []Sight{
			saw(1, 2, state(swim.Suspect, 1), state(swim.Alive, 2)),
			saw(1, 2, state(swim.Suspect, 2), state(swim.Alive, 2)),
		}},
		{"an alive member is removed", legalTransition{}, []Sight{
			saw(1, 2, state(swim.Left, 1), unknown),
			saw(1, 2, state(swim.Alive, 1), unknown),
		}},
		{"a host suspects itself", legalTransition{}, []Sight{
			saw(1, 1, state(swim.Alive, 1), state(swim.Left, 1)),
			saw(1, 1, state(swim.Alive, 1), state(swim.Suspect, 1)),
		}},
		{"a host suspects itself with a higher incarnation", legalTransition{}, []Sight{
			saw(1, 2, state(swim.Alive, 1), state(swim.Suspect, 2)),
			saw(1, 1, state(swim.Alive, 1), state(swim.Alive, 2)),
			saw(1, 1, state(swim.Alive, 2), state(swim.Suspect, 3)),
		}},
		{"a member has an incarnation that it did not choose", newSelfOnlyRaises(), []Sight{
			saw(2, 2, unknown, state(swim.Alive, 2)),
			saw(1, 2, unknown, state(swim.Alive, 2)),
			saw(1, 2, state(swim.Alive, 2), state(swim.Suspect, 3)),
		}},
		{"a failed member is marked alive again", newNoResurrection(), []Sight{
			saw(1, 2, unknown, state(swim.Alive, 1)),
			saw(0, 2, unknown, state(swim.Alive, 1)),
			at(time.Second, Sight{Kind: SawCrash, Host: 2}),
			at(5*time.Second, saw(1, 2, state(swim.Alive, 1), state(swim.Dead, 1))),
			at(30*time.Second, saw(1, 2, unknown, state(swim.Alive, 1))), // alive on host 0
			at(31*time.Second, saw(1, 2, state(swim.Alive, 1), state(swim.Dead, 1))),
			at(32*time.Second, saw(0, 2, state(swim.Alive, 1), state(swim.Dead, 1))),
			at(60*time.Second, Sight{Kind: SawRecord, Host: 1, Member: 2, Is: state(swim.Alive, 1), Late: true}),
			at(61*time.Second, saw(1, 2, state(swim.Alive, 1), state(swim.Dead, 1))),
			at(90*time.Second, saw(1, 2, unknown, state(swim.Alive, 1))),
		}},
		{"a clock runs backwards", newLamportMonotone(), []Sight{
			{Kind: SawStart, Host: 1, Clocks: Clocks{1, 1, 1}},
			{Kind: SawClocks, Host: 1, Clocks: Clocks{5, 2, 1}},
			{Kind: SawClocks, Host: 1, Clocks: Clocks{5, 1, 1}},
		}},
		{"a clock is behind the snapshot", newLamportMonotone(), []Sight{
			{Kind: SawStart, Host: 1, Clocks: Clocks{9, 4, 4}, Floor: Clocks{8, 3, 3}},
			{Kind: SawStart, Host: 1, Clocks: Clocks{7, 4, 4}, Floor: Clocks{8, 3, 3}},
		}},
		{"a clock jumps far ahead", newLamportMonotone(), []Sight{
			{Kind: SawStart, Host: 1, Clocks: Clocks{1, 1, 1}},
			{Kind: SawClocks, Host: 1, Clocks: Clocks{1, 1 << 63, 1}},
		}},
		{"a host that was suspended revives a failed member", newNoResurrection(), []Sight{
			saw(1, 2, unknown, state(swim.Alive, 1)),
			saw(0, 2, unknown, state(swim.Alive, 1)),
			{Kind: SawSuspend, Host: 1},
			at(time.Second, Sight{Kind: SawCrash, Host: 2}),
			at(10*time.Second, saw(0, 2, state(swim.Alive, 1), state(swim.Dead, 1))),
			at(60*time.Second, Sight{Kind: SawResume, Host: 1}),
			at(61*time.Second, saw(1, 2, state(swim.Alive, 1), state(swim.Suspect, 1))),
			at(62*time.Second, saw(0, 2, unknown, state(swim.Alive, 1))),
		}},
		{"a clock is set back a little after forged times", newLamportMonotone(), []Sight{
			{Kind: SawStart, Host: 1, Clocks: Clocks{1 << 40, 9, 4}},
			{Kind: SawForge, Host: 1},
			{Kind: SawClocks, Host: 1, Clocks: Clocks{8, 9, 4}},
			{Kind: SawClocks, Host: 1, Clocks: Clocks{8, 8, 4}},
		}},
		{"a clock is set back without forged times", newLamportMonotone(), []Sight{
			{Kind: SawStart, Host: 1, Clocks: Clocks{1 << 40, 9, 4}},
			{Kind: SawClocks, Host: 1, Clocks: Clocks{8, 9, 4}},
		}},
		{"a member gives up its name", keptNames{}, []Sight{{Kind: SawConflictLost, Host: 1}}},
		{"an event is received twice", newExactlyOnceEvents(lan.Swim), []Sight{
			{Kind: SawSend, Host: 0, Life: 1, Event: user("deploy")},
			{Kind: SawEvent, Host: 1, Life: 1, Event: user("deploy")},
			{Kind: SawEvent, Host: 1, Life: 2, Event: user("deploy")},
			{Kind: SawEvent, Host: 1, Life: 1, Event: user("deploy")},
		}},
		{"an event from before the start is received", newNoOldEvents(aged{running(3), time.Hour, time.Hour}, lan.Swim), []Sight{
			{Kind: SawSend, Event: user("old")},
			{Kind: SawStart, Host: 2},
			{Kind: SawSync, Host: 2},
			{Kind: SawEvent, Host: 2, Event: user("old")},
			at(10*time.Second, Sight{Kind: SawSend, Event: user("waited")}),
			at(11*time.Second, Sight{Kind: SawFault, Fault: &Fault{Kind: FaultFreeze, Lasts: 10 * time.Second}}),
			at(20*time.Second, Sight{Kind: SawStart, Host: 1, OnlyNew: true}),
			at(20*time.Second, Sight{Kind: SawStart, Host: 2}),
			at(21*time.Second, Sight{Kind: SawEvent, Host: 2, Event: user("old")}),
			at(21*time.Second, Sight{Kind: SawEvent, Host: 1, Event: user("waited")}),
			at(21*time.Second, Sight{Kind: SawEvent, Host: 1, Event: user("old")}),
		}},
		{"an event is older than a late network explains", newNoOldEvents(aged{running(3), time.Hour, time.Hour}, lan.Swim), []Sight{
			{Kind: SawFault, Fault: &Fault{Kind: FaultDelay, Lasts: 100 * time.Second, Delay: time.Millisecond}},
			at(time.Second, Sight{Kind: SawSend, Event: user("old")}),
			at(90*time.Second, Sight{Kind: SawStart, Host: 1, OnlyNew: true}),
			at(91*time.Second, Sight{Kind: SawEvent, Host: 1, Event: user("old")}),
		}},
		{"a slow link brings an old event that the first peer had", newNoOldEvents(aged{hosts{list: []Host{{}, {Slow: true}}}, 0, time.Minute}, lan.Swim), []Sight{
			{Kind: SawSend, Event: deploy("v1", 4)},
			{Kind: SawSend, Event: deploy("v2", 5)},
			at(20*time.Second, Sight{Kind: SawStart, Host: 1, OnlyNew: true}),
			at(21*time.Second, Sight{Kind: SawSync, Host: 1, Clocks: Clocks{Event: 5}}),
			at(30*time.Second, Sight{Kind: SawEvent, Host: 1, Event: deploy("v2", 5)}),
			at(30*time.Second, Sight{Kind: SawEvent, Host: 1, Event: deploy("v1", 4)}),
		}},
		{"a clock that is behind runs an old event that the first peer had", newNoOldEvents(hosts{list: []Host{{}, {Behind: time.Hour}}}, lan.Swim), []Sight{
			{Kind: SawSend, Event: deploy("v1", 4)},
			{Kind: SawSend, Event: deploy("v2", 5)},
			at(time.Minute, Sight{Kind: SawStart, Host: 1, OnlyNew: true}),
			at(time.Minute, Sight{Kind: SawSync, Host: 1, Clocks: Clocks{Event: 6}, Floor: Clocks{Event: 5}}),
			at(time.Minute, Sight{Kind: SawEvent, Host: 1, Event: deploy("v2", 5)}),
			at(time.Minute, Sight{Kind: SawEvent, Host: 1, Event: deploy("v1", 4)}),
		}},
		{"a sender gossips an event for too long", newNoOldEvents(running(3), lan.Swim), []Sight{
			{Kind: SawSend, Event: user("old")},
			at(10*time.Second, Sight{Kind: SawSend, Event: user("queued")}),
			at(15*time.Second, Sight{Kind: SawStart, Host: 1, OnlyNew: true}),
			at(16*time.Second, Sight{Kind: SawEvent, Host: 1, Event: user("queued")}),
			at(16*time.Second, Sight{Kind: SawEvent, Host: 1, Event: user("old")}),
		}},
		{"an event is older than a step of a clock explains", newNoOldEvents(running(3), lan.Swim), []Sight{
			{Kind: SawSend, Event: user("old")},
			at(30*time.Second, Sight{Kind: SawSend, Event: user("in doubt")}),
			at(60*time.Second, Sight{Kind: SawStart, Host: 1, OnlyNew: true}),
			at(61*time.Second, Sight{Kind: SawStep, Host: 1, Step: 30 * time.Second}),
			at(62*time.Second, Sight{Kind: SawEvent, Host: 1, Event: user("in doubt")}),
			at(62*time.Second, Sight{Kind: SawEvent, Host: 1, Event: user("old")}),
		}},
		{"an event is older than the doubt after a pause explains", newNoOldEvents(aged{running(3), 0, time.Hour}, lan.Swim), []Sight{
			{Kind: SawSend, Event: user("old")},
			at(30*time.Second, Sight{Kind: SawSend, Event: user("in doubt")}),
			at(60*time.Second, Sight{Kind: SawStart, Host: 1, OnlyNew: true}),
			at(60*time.Second, Sight{Kind: SawSync, Host: 1}),
			at(61*time.Second, Sight{Kind: SawFault, Fault: &Fault{Kind: FaultFreeze, Hosts: []int{1}, Lasts: 30 * time.Second}}),
			at(91*time.Second, Sight{Kind: SawEvent, Host: 1, Event: user("in doubt")}),
			at(91*time.Second, Sight{Kind: SawEvent, Host: 1, Event: user("old")}),
		}},
		{"an event is older than a pause before the join explains", newNoOldEvents(aged{running(3), time.Hour, time.Hour}, lan.Swim), []Sight{
			{Kind: SawSend, Event: user("old")},
			at(30*time.Second, Sight{Kind: SawSend, Event: user("waited")}),
			at(60*time.Second, Sight{Kind: SawStart, Host: 1, OnlyNew: true}),
			at(61*time.Second, Sight{Kind: SawFault, Fault: &Fault{Kind: FaultFreeze, Hosts: []int{1}, Lasts: 30 * time.Second}}),
			at(91*time.Second, Sight{Kind: SawSync, Host: 1}),
			at(91*time.Second, Sight{Kind: SawEvent, Host: 1, Event: user("waited")}),
			at(92*time.Second, Sight{Kind: SawFault, Fault: &Fault{Kind: FaultFreeze, Hosts: []int{1}, Lasts: 30 * time.Second}}),
			at(122*time.Second, Sight{Kind: SawEvent, Host: 1, Event: user("old")}),
		}},
		{"an event is newer than its span", newTimeInSpan(aged{running(3), 20 * time.Second, 30 * time.Second}, lan.Swim), []Sight{
			{Kind: SawSend, Event: user("a")},
			at(10*time.Second, Sight{Kind: SawSend, Event: user("b")}),
			at(25*time.Second, Sight{Kind: SawEvent, Host: 1, Event: user("a")}),
			at(25*time.Second, Sight{Kind: SawEvent, Host: 1, Event: user("b")}),
		}},
		{"an event is older than its span", newTimeInSpan(aged{running(3), 20 * time.Second, 30 * time.Second}, lan.Swim), []Sight{
			{Kind: SawSend, Event: user("a")},
			at(30*time.Second, Sight{Kind: SawEvent, Host: 1, Event: user("a")}),
			at(50*time.Second, Sight{Kind: SawEvent, Host: 2, Event: user("a")}),
		}},
		{"an event is gossiped for too long after a cut-off host got it", newTimeInSpan(aged{list: running(4).list, deaf: []int{1}}, lan.Swim), []Sight{
			{Kind: SawSend, Event: user("a")},
			{Kind: SawEvent, Host: 1, Event: user("a")},
			at(10*time.Second, Sight{Kind: SawEvent, Host: 2, Event: user("a")}),
			at(15*time.Second, Sight{Kind: SawEvent, Host: 3, Event: user("a")}),
		}},
		{"an equal event is received twice", newExactlyOnceEvents(lan.Swim), []Sight{
			equal(SawSend, 0, 1), equal(SawSend, 2, 2), equal(SawEvent, 1, 2), equal(SawEvent, 1, 2),
		}},
		{"an event is received after a later one with its name", newNoOldEvents(running(3), lan.Swim), []Sight{
			{Kind: SawStart, Host: 1},
			{Kind: SawSync, Host: 1},
			{Kind: SawSend, Event: deploy("v1", 1)},
			{Kind: SawSend, Event: deploy("v2", 9)},
			at(10*time.Second, Sight{Kind: SawSend, Event: deploy("v3", 5)}),
			{Kind: SawEvent, Host: 1, Event: deploy("v3", 5)},
			{Kind: SawEvent, Host: 1, Event: deploy("v2", 9)},
			{Kind: SawEvent, Host: 1, Event: deploy("v1", 1)},
		}},
		{"an event that no member sent", newExactlyOnceEvents(lan.Swim), []Sight{
			{Kind: SawEvent, Host: 1, Life: 1, Event: user("ghost")},
		}},
		{"a member that was not asked to leave has left", newNoFalseLeave(), []Sight{
			{Kind: SawLeave, Host: 2},
			{Kind: SawForce, Host: 2, Member: 3},
			{Kind: SawStatus, Host: 1, Member: 3, StatusIs: eventbus.StatusLeft},
			{Kind: SawStatus, Host: 1, Member: 2, StatusIs: eventbus.StatusLeaving},
			{Kind: SawStatus, Host: 1, Member: 0, StatusIs: eventbus.StatusLeft},
		}},
		{"an update hides a join", newInformed(), []Sight{
			{Kind: SawStart}, member(eventbus.MemberJoin, "a"), member(eventbus.MemberUpdate, "a"),
			member(eventbus.MemberFailed, "a"), member(eventbus.MemberUpdate, "a"),
		}},
		{"an update hides a new address", newInformed(), []Sight{
			{Kind: SawStart}, member(eventbus.MemberJoin, "a"), member(eventbus.MemberUpdate, "a"),
			{Kind: SawEvent, Event: &eventbus.Event{Type: eventbus.MemberUpdate, Members: []*eventbus.Member{
				{Name: "a", Addr: netip.MustParseAddrPort("10.0.0.2:7946")},
			}}},
		}},
		{"a reap hides a departure", newInformed(), []Sight{
			{Kind: SawStart}, member(eventbus.MemberJoin, "a"), member(eventbus.MemberLeave, "a"), member(eventbus.MemberReap, "a"),
			member(eventbus.MemberJoin, "a"), member(eventbus.MemberReap, "a"),
		}},
		{"a table has more members than the cluster", newBounded(lan, limits), []Sight{
			{Kind: SawStats, Host: 1, Stats: &membership.Stats{Members: 3}},
			{Kind: SawStats, Host: 1, Stats: &membership.Stats{Members: 4}},
		}},
		{"a queue grows beyond its limit", newBounded(lan, limits), []Sight{
			{Kind: SawStats, Host: 1, Stats: &membership.Stats{EventQueue: lan.MaxQueueDepth + 1}},
		}},
		{"a message declares a death that no host has seen", newVerdictsHaveOrigins(), []Sight{
			saw(0, 2, state(swim.Suspect, 1), state(swim.Dead, 1)),
			told(saw(1, 2, state(swim.Alive, 1), state(swim.Dead, 1))),
			told(saw(1, 2, state(swim.Alive, 2), state(swim.Dead, 2))),
		}},
		{"a short pause is reported as a failure", newNoFalseFailure(lan.Swim), []Sight{
			{Kind: SawCalm},
			at(time.Minute, Sight{Kind: SawFault, Fault: &Fault{Kind: FaultFreeze, Hosts: []int{1}, Lasts: time.Minute}}),
			at(time.Minute, Sight{Kind: SawFault, Fault: &Fault{Kind: FaultFreeze, Hosts: []int{2}, Lasts: time.Second}}),
			at(61*time.Second, Sight{Kind: SawStatus, Member: 1, StatusIs: eventbus.StatusFailed}),
			at(61*time.Second, Sight{Kind: SawStatus, Member: 2, StatusIs: eventbus.StatusFailed}),
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			for i := range test.sights {
				err := test.checker.See(&test.sights[i])
				if last := i == len(test.sights)-1; (err != nil) != last {
					t.Errorf("sight %d, %v: error %v", i, &test.sights[i], err)
				}
			}
		})
	}
}

func TestClocksAtTheLimitOfAcceptanceHaveNotMet(t *testing.T) {
	for ahead, met := range map[uint64]bool{3: true, lamport.AheadMax: false} {
		if err := (clocksMeet{}).Settled(clocked{running(2), []uint64{7, 7 + ahead}}, 0); (err == nil) != met {
			t.Errorf("%d ahead: error %v", ahead, err)
		}
	}
}

func TestExcusesForLostEventsAreNarrow(t *testing.T) {
	const s = time.Second
	sends := func(d time.Duration, host int, e *eventbus.Event) Sight {
		return Sight{At: d, Kind: SawSend, Host: host, Event: e}
	}
	runs := func(d time.Duration, host int, e *eventbus.Event) Sight {
		return Sight{At: d, Kind: SawEvent, Host: host, Event: e}
	}
	crash := Sight{At: 100 * s, Kind: SawCrash}
	block := Sight{At: 200 * s, Kind: SawFault, Fault: &Fault{Kind: FaultDelay, Lasts: 15 * s}}
	v1, v2 := deploy("v1", 1), deploy("v2", 2)
	ranV1 := []Sight{sends(s, 0, v1), runs(s, 0, v1), runs(s, 1, v1), runs(s, 2, v1)}
	for _, test := range []struct {
		name    string
		sights  []Sight
		excused bool
	}{
		{"only the crashed sender had it", []Sight{sends(s, 0, user("a")), runs(s, 0, user("a")), crash}, true},
		{"a second member has it", []Sight{sends(s, 0, user("a")), runs(s, 1, user("a")), crash}, false},
		{"one of two equal events runs", []Sight{
			equal(SawSend, 0, 1), equal(SawSend, 1, 2), equal(SawEvent, 0, 1), equal(SawEvent, 1, 1), equal(SawEvent, 2, 1),
		}, false},
		{"a simultaneous event has run", slices.Concat(ranV1, []Sight{sends(s+s/2, 0, v2)}), true},
		{"an earlier event has run", slices.Concat(ranV1, []Sight{sends(3*s, 0, v2)}), false},
		{"a fault comes later", slices.Concat(ranV1, []Sight{sends(16*s, 0, v2), block}), false},
	} {
		var sights []Sight
		for host := range 3 {
			sights = append(sights, Sight{Kind: SawStart, Host: host, OnlyNew: true}, Sight{Kind: SawSync, Host: host})
		}
		c := newExactlyOnceEvents(lan.Swim)
		for _, sight := range append(sights, test.sights...) {
			if err := c.See(&sight); err != nil {
				t.Fatal(err)
			}
		}
		if err := c.Settled(running(3), 0); (err == nil) != test.excused {
			t.Errorf("%s: error %v", test.name, err)
		}
	}
}

func TestOnlyALaterEventMayReplaceAnother(t *testing.T) {
	for received, ok := range map[string]bool{"v1": false, "v2": true} {
		c := newExactlyOnceEvents(lan.Swim)
		for _, s := range []Sight{
			{Kind: SawStart, OnlyNew: true}, {Kind: SawSync},
			at(time.Second, Sight{Kind: SawSend, Event: deploy("v1", 9)}),
			at(10*time.Second, Sight{Kind: SawSend, Event: deploy("v2", 1)}),
			at(11*time.Second, Sight{Kind: SawEvent, Event: deploy(received, 0)}),
		} {
			if err := c.See(&s); err != nil {
				t.Fatal(err)
			}
		}
		if err := c.Settled(running(1), 0); (err == nil) != ok {
			t.Errorf("only %s was received: error %v", received, err)
		}
	}
}

// A member that leaves must report its events that no other member has received, unless it was
// alone.
func TestUnreportedEventsAreMissingUnlessTheSenderWasAlone(t *testing.T) {
	for others := range 2 {
		c := newExactlyOnceEvents(lan.Swim)
		sights := []Sight{
			{Kind: SawStart}, {Kind: SawCalm, At: 1},
			{Kind: SawSend, At: 2, Event: &eventbus.Event{Type: eventbus.User, Name: "deploy"}},
			{Kind: SawCrash, At: 3, Stats: new(membership.Stats)},
		}
		for i := range others {
			sights = slices.Insert(sights, 1, Sight{Kind: SawStart, Host: i + 1})
		}
		for i := range sights {
			if err := c.See(&sights[i]); err != nil {
				t.Fatal(err)
			}
		}
		if err := c.accounted(); (err != nil) != (others > 0) {
			t.Errorf("%d other members: error %v", others, err)
		}
	}
}

func TestLastEventMustAgreeWithTheTable(t *testing.T) {
	addr := netip.MustParseAddrPort("10.0.0.1:7946")
	is := eventbus.Member{Name: "a", Addr: addr, Status: eventbus.StatusAlive, Tags: map[string]string{"version": "2"}}
	old, elsewhere, gone := is, is, is
	old.Tags, elsewhere.Addr, gone.Status = nil, netip.MustParseAddrPort("10.0.0.2:7946"), eventbus.StatusFailed
	leaving := is
	leaving.Status = eventbus.StatusLeaving
	joined := delivered{}.then(eventbus.MemberJoin, &is)
	for _, test := range []struct {
		name  string
		last  delivered
		shown eventbus.Member
		ok    bool
	}{
		{"joined", joined, is, true},
		{"updated", joined.then(eventbus.MemberUpdate, &is), is, true},
		{"failed", joined.then(eventbus.MemberFailed, &gone), gone, true},
		{"failed before this member started", delivered{}, gone, true},
		{"leaving", joined, leaving, true},
		{"leaving without a join", delivered{}, leaving, false},
		{"no event", delivered{}, is, false},
		{"old tags", joined.then(eventbus.MemberJoin, &old), is, false},
		{"old address", joined.then(eventbus.MemberJoin, &elsewhere), is, false},
		{"failure of an alive member", joined.then(eventbus.MemberFailed, &gone), is, false},
		{"join of a failed member", joined, gone, false},
	} {
		if err := test.last.agrees(&test.shown); (err == nil) != test.ok {
			t.Errorf("%s: %v", test.name, err)
		}
	}
}

func TestRemovedMemberMustNotStayInTheListOfAScript(t *testing.T) {
	c := newInformed()
	for _, test := range []struct {
		sight Sight
		ok    bool
	}{
		{Sight{Kind: SawStart}, false},
		{member(eventbus.MemberJoin, "other"), true},
		{member(eventbus.MemberJoin, "removed"), false},
		{member(eventbus.MemberFailed, "removed"), true},
	} {
		if err := c.See(&test.sight); err != nil {
			t.Fatal(err)
		}
		if err := c.Settled(running(1), 0); (err == nil) != test.ok {
			t.Errorf("after %+v: error %v", test.sight.Event, err)
		}
	}
}
