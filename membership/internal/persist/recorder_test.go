package persist_test

import (
	"fmt"
	"testing"
	"time"

	"serf/eventbus"
	"serf/eventbus/lamport"
	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/membership/snapshot"
	"serf/sim/testutil"
)

func recording() *parttest.Parts {
	return parttest.New(1, func(c *env.Settings) { c.Recovered = new(snapshot.Recovered) })
}

func TestMemberEventsAreRecordedUntilTheLeave(t *testing.T) {
	for _, tt := range []struct {
		typ    eventbus.EventType
		status eventbus.Status
		state  env.State
		want   string
	}{
		{eventbus.MemberJoin, eventbus.StatusAlive, env.Alive, "record alive a, record about a, record clock 4"},
		{eventbus.MemberUpdate, eventbus.StatusLeaving, env.Alive, "record alive a, record clock 4"},
		{eventbus.MemberUpdate, eventbus.StatusFailed, env.Alive, "record clock 4"},
		{eventbus.MemberFailed, eventbus.StatusFailed, env.Alive, "record failed a, record about a, record clock 4"},
		{eventbus.MemberLeave, eventbus.StatusLeft, env.Alive, "record left a, record about a, record clock 4"},
		{eventbus.MemberReap, eventbus.StatusFailed, env.Alive, "record gone a, record clock 4"},
		{eventbus.MemberJoin, eventbus.StatusAlive, env.Leaving, "record clock 4"},
		{eventbus.MemberJoin, eventbus.StatusAlive, env.Shutdown, ""},
	} {
		p := recording()
		p.Env.SetState(tt.state)
		p.Recorder.RecordMember(p.Now, &eventbus.Change{Type: tt.typ, Member: &eventbus.Member{Name: "a", Status: tt.status}}, lamport.ClockAt(5))
		testutil.Want(t, fmt.Sprint(tt), p.Did(), tt.want)
	}
}

func TestTimesAreRecordedOnceUnlessAClockIsSetBack(t *testing.T) {
	p := recording()
	record := func(ltime uint64) string {
		p.Recorder.RecordClock(lamport.ClockAt(ltime + 1))
		p.Recorder.RecordQuery(ltime)
		p.Recorder.RecordEvent(&eventbus.Event{LTime: ltime, Coalesce: true}, 0, false, 100)
		p.Recorder.RecordIgnored(ltime)
		return p.Did()
	}
	accept := func(uint64) bool { return true }
	p.Recorder.Restore(&snapshot.Recovered{Clock: 8, EventClock: 8, QueryClock: 8}, accept, accept, accept)
	p.Recorder.ResumeEvents(8)
	testutil.Want(t, "restored times", record(7), "")
	testutil.Want(t, "later times", record(9), "record clock 9, record query clock 9, record event 9, record event clock 9, record before 9")
	testutil.Want(t, "same times", record(9), "record event 9")
	for _, kind := range []snapshot.RecordKind{snapshot.RecordClock, snapshot.RecordEventClock, snapshot.RecordQueryClock} {
		p.Recorder.SetBack(kind)
	}
	testutil.Want(t, "set back", p.Did(), "record clock 0, record event clock 0, record query clock 0")
	testutil.Want(t, "earlier times", record(2), "record clock 2, record query clock 2, record event 2, record event clock 2, record before 2")
	p.Recorder.RecordEvent(&eventbus.Event{LTime: 9}, 0, true, 3)
	testutil.Want(t, "event from before", p.Did(), "")
	p.Recorder.Restore(&snapshot.Recovered{Clock: 8}, func(uint64) bool { return false }, accept, accept)
	testutil.Want(t, "rejected clock: counters", p.Counted(), "LTimeRefused")
	testutil.Want(t, "rejected clock: effects", p.Did(), "log dropped")
}

// The next run would otherwise restore the wrong time.
func TestClockIsSetBackDuringALeave(t *testing.T) {
	p := recording()
	p.Env.SetState(env.Leaving)
	p.Recorder.SetBack(snapshot.RecordEventClock)
	testutil.Want(t, "records", p.Did(), "record event clock 0")
}

func TestAdvancedClockIsRecordedWithinHalfASecond(t *testing.T) {
	p := recording()
	p.Recorder.Arm(0, lamport.ClockAt(2))
	p.Recorder.Arm(100, lamport.ClockAt(3))
	testutil.Want(t, "deadline", p.Recorder.Deadline(), int64(time.Second/2))
	p.Recorder.RecordClock(lamport.ClockAt(3))
	p.Recorder.Arm(200, lamport.ClockAt(3))
	testutil.Want(t, "deadline afterwards", p.Recorder.Deadline(), env.Never)
	p = parttest.New(1)
	p.Recorder.Arm(0, lamport.ClockAt(2))
	testutil.Want(t, "deadline without a snapshot", p.Recorder.Deadline(), env.Never)
}

func TestEachAdvanceOfTheClockGetsItsOwnDelay(t *testing.T) {
	p := recording()
	for i := range uint64(2) {
		at, clock := int64(i)*int64(time.Minute), lamport.ClockAt(2+i)
		p.Recorder.Arm(at, clock)
		testutil.Want(t, "deadline", p.Recorder.Deadline(), at+int64(time.Second/2))
		p.Recorder.RecordClock(clock)
		p.Recorder.Arm(at, clock)
	}
}

func TestRecordsHaveWhatTheNextRunNeeds(t *testing.T) {
	p, m, e := recording(), &eventbus.Member{Name: "a", Addr: parttest.Addr(5), Status: eventbus.StatusAlive}, &eventbus.Event{LTime: 3, Name: "e", Coalesce: true}
	p.Recorder.RecordMember(p.Now, &eventbus.Change{Type: eventbus.MemberJoin, Member: m}, lamport.ClockAt(1))
	p.Recorder.RecordMember(p.Now, &eventbus.Change{Type: eventbus.MemberFailed, Member: m}, lamport.ClockAt(1))
	p.Recorder.RecordEvent(e, 0, true, 9)
	p.Recorder.SetBack(snapshot.RecordQueryClock)
	var got []snapshot.Record
	for x := p.Env.Next(); x != nil; x = p.Env.Next() {
		if x.Record.Kind != snapshot.RecordAbout {
			got = append(got, *x.Record)
		}
	}
	testutil.WantList(t, "records", got,
		snapshot.Record{Kind: snapshot.RecordAlive, Name: "a", Addr: m.Addr},
		snapshot.Record{Kind: snapshot.RecordFailed, Name: "a", Addr: m.Addr},
		snapshot.Record{Kind: snapshot.RecordEvent, LTime: 3, Hash: e.Key().Hash},
		snapshot.Record{Kind: snapshot.RecordEvent, LTime: 3, Hash: eventbus.NameKey(e).Hash},
		snapshot.Record{Kind: snapshot.RecordEventClock, LTime: 3},
		snapshot.Record{Kind: snapshot.RecordQueryClock, SetBack: true})
}
