package persist

import (
	"slices"
	"testing"

	"serf/eventbus/lamport"
	"serf/membership/internal/env"
	"serf/membership/snapshot"
)

func TestTimesAreRecordedOnceUnlessTheClockIsSetBack(t *testing.T) {
	var e env.Env
	w := New(&e, true)
	for _, ltime := range []uint64{5, 5, 4} {
		w.RecordQuery(ltime)
	}
	w.SetBack(snapshot.RecordQueryClock)
	w.RecordQuery(2)
	var got []uint64
	for x := e.Next(); x != nil; x = e.Next() {
		got = append(got, x.Record.LTime)
	}
	if want := []uint64{5, 0, 2}; !slices.Equal(got, want) {
		t.Errorf("recorded %v, want %v", got, want)
	}
}

func TestTimerRunsWhileTheClockIsNotRecorded(t *testing.T) {
	w, clock := New(new(env.Env), true), lamport.ClockAt(7)
	w.Arm(0, clock)
	if w.Deadline() != int64(persistInterval) {
		t.Errorf("deadline %d, want %d", w.Deadline(), persistInterval)
	}
	w.RecordClock(clock)
	w.Arm(1, clock)
	if w.Deadline() != env.Never {
		t.Errorf("deadline %d after the record, want none", w.Deadline())
	}
}
