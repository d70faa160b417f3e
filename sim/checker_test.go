package sim

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership"
	"serf/swim"
)

// state returns the state of a member that is in the table.
func state(s swim.Status, incarnation uint32) Known { return Known{true, s, incarnation} }

func user(name string) *eventbus.Event { return &eventbus.Event{Type: eventbus.User, Name: name} }

// deploy returns an event of World.Deploy.
func deploy(version string, ltime uint64) *eventbus.Event {
	return &eventbus.Event{Type: eventbus.User, Name: "deploy", Payload: []byte(version), Coalesce: true, LTime: ltime}
}

// saw returns a change of member's state in the failure detector of host.
func saw(host, member int, was, is Known) Sight {
	return Sight{Kind: SawRecord, Host: host, Member: member, Life: 1, Was: was, Is: is}
}

// at returns s with the given time.
func at(d time.Duration, s Sight) Sight {
	s.At = d
	return s
}

// The checker must accept all changes of a case except the last one.
func TestCheckersFindViolations(t *testing.T) {
	unknown := Known{}
	world := newWorld(t, Options{Seed: 1, Hosts: 3, Network: lan})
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
		{"an event is received twice", newExactlyOnceEvents(world), []Sight{
			{Kind: SawSend, Host: 0, Life: 1, Event: user("deploy")},
			{Kind: SawEvent, Host: 1, Life: 1, Event: user("deploy")},
			{Kind: SawEvent, Host: 1, Life: 2, Event: user("deploy")},
			{Kind: SawEvent, Host: 1, Life: 1, Event: user("deploy")},
		}},
		{"an event from before the start is received", newNoOldEvents(world), []Sight{
			{Kind: SawSend, Event: user("old")},
			at(10*time.Second, Sight{Kind: SawSend, Event: user("waited")}),
			at(11*time.Second, Sight{Kind: SawFault, Fault: &Fault{Kind: FaultFreeze, For: 10 * time.Second}}),
			at(20*time.Second, Sight{Kind: SawStart, Host: 1, OnlyNew: true}),
			at(20*time.Second, Sight{Kind: SawStart, Host: 2}),
			at(21*time.Second, Sight{Kind: SawEvent, Host: 2, Event: user("old")}),
			at(21*time.Second, Sight{Kind: SawEvent, Host: 1, Event: user("waited")}),
			at(21*time.Second, Sight{Kind: SawEvent, Host: 1, Event: user("old")}),
		}},
		{"an event is received after a later one with its name", newNoOldEvents(world), []Sight{
			{Kind: SawStart, Host: 1},
			{Kind: SawSend, Event: deploy("v1", 1)},
			{Kind: SawSend, Event: deploy("v2", 9)},
			at(10*time.Second, Sight{Kind: SawSend, Event: deploy("v3", 5)}),
			{Kind: SawEvent, Host: 1, Event: deploy("v3", 5)},
			{Kind: SawEvent, Host: 1, Event: deploy("v2", 9)},
			{Kind: SawEvent, Host: 1, Event: deploy("v1", 1)},
		}},
		{"an event that no member sent", newExactlyOnceEvents(world), []Sight{
			{Kind: SawEvent, Host: 1, Life: 1, Event: user("ghost")},
		}},
		{"a member that was not asked to leave has left", newNoFalseLeave(), []Sight{
			{Kind: SawLeave, Host: 2},
			{Kind: SawForce, Host: 2, Member: 3},
			{Kind: SawStatus, Host: 1, Member: 3, StatusWas: eventbus.StatusFailed, StatusIs: eventbus.StatusLeft},
			{Kind: SawStatus, Host: 1, Member: 2, StatusWas: eventbus.StatusAlive, StatusIs: eventbus.StatusLeaving},
			{Kind: SawStatus, Host: 1, Member: 0, StatusWas: eventbus.StatusFailed, StatusIs: eventbus.StatusLeft},
		}},
		{"a table has more members than the cluster", newBounded(world), []Sight{
			{Kind: SawStats, Host: 1, Stats: &membership.Stats{Members: 3}},
			{Kind: SawStats, Host: 1, Stats: &membership.Stats{Members: 4}},
		}},
		{"a queue grows beyond its limit", newBounded(world), []Sight{
			{Kind: SawStats, Host: 1, Stats: &membership.Stats{EventQueue: membership.DefaultLAN().MaxQueueDepth + 1}},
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

func TestEventThatDidNotArriveIsMissing(t *testing.T) {
	o := Options{Seed: 62, Hosts: 3, Network: lan, Direct: true}
	w := newWorld(t, o)
	events := newExactlyOnceEvents(w)
	w.Check(events)
	form(t, w)
	w.Partition(2)
	must(t, w.Event(0, "deploy", nil))
	w.Run(5 * time.Second)
	if events.Settled(w) == nil {
		t.Error("the checker did not report an event that was lost in a partition")
	}
	w.Heal()
	if !w.RunUntil(3*time.Minute, time.Second, func() bool { return events.Settled(w) == nil }) {
		t.Error(events.Settled(w))
	}
}

func TestOnlyALaterEventMayReplaceAnother(t *testing.T) {
	for received, ok := range map[string]bool{"v1": false, "v2": true} {
		w := newWorld(t, Options{Hosts: 1})
		c := newExactlyOnceEvents(w)
		for _, s := range []Sight{
			{Kind: SawStart, OnlyNew: true}, {Kind: SawSync},
			at(time.Second, Sight{Kind: SawSend, Event: deploy("v1", 9)}),
			at(10*time.Second, Sight{Kind: SawSend, Event: deploy("v2", 1)}),
			{Kind: SawEvent, Event: deploy(received, 0)},
		} {
			must(t, c.See(&s))
		}
		if err := c.Settled(w); (err == nil) != ok {
			t.Errorf("only %s was received: error %v", received, err)
		}
	}
}

// A checker that sees none of the deliveries on host 3 must report that exactly if it has a path.
func TestMissedQueryIsReportedIfThereIsAPath(t *testing.T) {
	for name, test := range map[string]struct {
		fault    Fault
		reported bool
	}{
		"link is down": {Fault{Kind: FaultLink, For: Forever, Hosts: []int{0, 3}}, true},
		"no path":      {Fault{Kind: FaultLink, For: Forever, Hosts: []int{3}, Peers: []int{0, 1, 2}}, false},
		"pause":        {Fault{Kind: FaultSuspend, For: time.Second, Hosts: []int{3}}, false},
	} {
		w := newWorld(t, Options{Seed: 1, Hosts: 4, Network: lan, Direct: true})
		w.Check(blindTo{newQueriesArrive(w), 3})
		form(t, w)
		w.Calm()
		w.Run(20 * time.Second)
		test.fault.Apply(&Operator{World: w})
		must(t, w.Query(0, membership.QueryParams{Name: "uptime", Timeout: 2 * time.Second}))
		if w.Run(5 * time.Second); (w.Violation() != nil) != test.reported {
			t.Errorf("%s: violation %v", name, w.Violation())
		}
	}
}

// blindTo hides the events that a host receives from a checker.
type blindTo struct {
	Checker
	host int
}

func (b blindTo) See(s *Sight) error {
	if s.Kind == SawEvent && s.Host == b.host {
		return nil
	}
	return b.Checker.See(s)
}

// A member that leaves must report its events that no other member has received, unless it was
// alone.
func TestUnreportedEventsAreMissingUnlessTheSenderWasAlone(t *testing.T) {
	for others := range 2 {
		c := newExactlyOnceEvents(newWorld(t, Options{}))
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

func TestConvergedReportsDifferences(t *testing.T) {
	w := joined(t, Options{Seed: 63, Hosts: 4, Network: lan, Direct: true})
	w.Crash(3)
	if w.Converged() == nil {
		t.Error("a crash is not reported before members detect it")
	}
	agree(t, w, "after the crash", time.Minute)
	must(t, w.ForceLeave(0, 3, false))
	if w.Converged() == nil {
		t.Error("tables that disagree on left and failed are not reported")
	}
	agree(t, w, "after the forced leave", time.Minute)
	must(t, w.SetTags(1, map[string]string{"role": "web"}))
	if w.Converged() == nil {
		t.Error("changed tags are not reported before members receive them")
	}
	agree(t, w, "after the tags", time.Minute)
	must(t, w.Leave(2))
	if w.Converged() == nil {
		t.Error("a leave is not reported before members receive it")
	}
	agree(t, w, "after the leave", time.Minute)
}

// alarm reports a violation at a given time.
type alarm struct{ at time.Duration }

func (alarm) Name() string { return "alarm" }

func (a alarm) See(s *Sight) error {
	if s.At >= a.at {
		return errTimeout
	}
	return nil
}

func TestRunStopsAtViolation(t *testing.T) {
	w := newWorld(t, Options{Seed: 64, Hosts: 5, Network: lan, Direct: true})
	w.Check(alarm{10 * time.Second})
	form(t, w)
	w.Run(time.Minute)
	v := w.Violation()
	if v == nil || v.Checker != "alarm" || v.At < 10*time.Second || v.At > 12*time.Second || len(v.Last) == 0 {
		t.Fatalf("violation %+v, want one at about 10 s with the last changes", v)
	}
	if w.Now() != v.At {
		t.Errorf("the simulation continued until %v", w.Now())
	}
}

func TestLastEventMustAgreeWithTheTable(t *testing.T) {
	addr := netip.MustParseAddrPort("10.0.0.1:7946")
	is := eventbus.Member{Name: "a", Addr: addr, Status: eventbus.StatusAlive, Tags: map[string]string{"version": "2"}}
	old, elsewhere, gone := is, is, is
	old.Tags, elsewhere.Addr, gone.Status = nil, netip.MustParseAddrPort("10.0.0.2:7946"), eventbus.StatusFailed
	for _, test := range []struct {
		name  string
		last  delivered
		shown eventbus.Member
		ok    bool
	}{
		{"joined", delivered{eventbus.MemberJoin, &is}, is, true},
		{"updated", delivered{eventbus.MemberUpdate, &is}, is, true},
		{"failed", delivered{eventbus.MemberFailed, &gone}, gone, true},
		{"failed before this member started", delivered{}, gone, true},
		{"no event", delivered{}, is, false},
		{"old tags", delivered{eventbus.MemberJoin, &old}, is, false},
		{"old address", delivered{eventbus.MemberJoin, &elsewhere}, is, false},
		{"failure of an alive member", delivered{eventbus.MemberFailed, &gone}, is, false},
		{"join of a failed member", delivered{eventbus.MemberJoin, &is}, gone, false},
	} {
		if err := test.last.agrees(&test.shown); (err == nil) != test.ok {
			t.Errorf("%s: %v", test.name, err)
		}
	}
}

func TestMovedHostHasOnlyItsNewAddress(t *testing.T) {
	w := joined(t, Options{Seed: 65, Hosts: 4, Network: lan, Direct: true})
	before := w.hosts[2].addr()
	w.Move(2)
	if w.hostAt(before) != -1 || w.hostAt(w.hosts[2].addr()) != 2 {
		t.Errorf("host 2 moved from %v to %v, but these addresses lead to hosts %d and %d", before, w.hosts[2].addr(), w.hostAt(before), w.hostAt(w.hosts[2].addr()))
	}
	if w.Converged() == nil {
		t.Error("a new address is not reported before it is announced")
	}
	agree(t, w, "after the move", time.Minute)
}

func TestSuspendedHostLosesTraffic(t *testing.T) {
	w := joined(t, Options{Seed: 66, Hosts: 4, Network: lan, Direct: true})
	delayed := w.Counts().Delayed
	w.Suspend(2, time.Minute)
	must(t, w.Event(0, "deploy", nil))
	w.Run(59 * time.Second)
	if got := statusOf(w, 0, 2); got != eventbus.StatusFailed {
		t.Errorf("a host that has been suspended for 59 s is %v", got)
	}
	if n := w.Counts().Delayed - delayed; n > 4 { // the ends of its own streams
		t.Errorf("%d inputs are queued at a suspended host", n)
	}
	w.Run(time.Second)
	agree(t, w, "after it resumed", time.Minute)
}
