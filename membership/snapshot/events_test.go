package snapshot

import (
	"bytes"
	"fmt"
	"net/netip"
	"os"
	"reflect"
	"strings"
	"testing"

	"serf/eventbus"
	"serf/sim/testutil"
)

// The files were written or continued by HashiCorp Serf or the first release.
func TestEventClockOfOtherAgentsFinishesEvents(t *testing.T) {
	e := eventbus.EventKey{LTime: 5, Hash: 0xab}
	for file, want := range map[string]Recovered{
		"event-clock: 7\n":                                                                   {EventClock: 7},
		"# event: 5 ab\nevent-clock: 5\n":                                                    {EventClock: 5, EventsBefore: 1, Events: []eventbus.EventKey{e}},
		"# event: 5 ab\nevent-clock: 5\nevent-clock: 7\n":                                    {EventClock: 7},
		"# events-before: 5\n# event: 5 ab\nevent-clock: 5\n":                                {EventClock: 5, EventsBefore: 5, Events: []eventbus.EventKey{e}},
		"# event: 5 ab\nevent-clock: 5\n# events-before: 6\n":                                {EventClock: 5},
		"# event: 5 ab\nevent-clock: 5\n# event: 3 xyz\n":                                    {EventClock: 5},
		"# event: 5 ab\n# crc: 14 00000000\nevent-clock: 5\n":                                {EventClock: 5},
		"# event: 900 ab\nevent-clock: 900\nevent-clock: 0\n# event: 5 ab\nevent-clock: 5\n": {EventClock: 5, EventsBefore: 1, Events: []eventbus.EventKey{e}},
	} {
		s, _ := Replay(strings.NewReader(file), false)
		if got := s.Recovered(); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%q: got %+v, want %+v", file, got, want)
		}
	}
}

// The first release compacted the file, appended a full state and then further records.
func TestSnapshotOfFirstReleaseOpens(t *testing.T) {
	file, err := os.ReadFile("testdata/first_release.snapshot")
	if err != nil {
		t.Fatal(err)
	}
	s, report := Replay(bytes.NewReader(file), true)
	addr := func(i byte) netip.AddrPort {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, i}), 7946)
	}
	want := Recovered{
		Alive: []JoinTarget{
			{"n0", addr(1)}, {"n1", addr(2)}, {"n2", addr(3)}, {"n6", addr(7)}, {"odd\nname", addr(9)},
		},
		Failed: []JoinTarget{{"n4", addr(5)}, {"n3", addr(4)}},
		Clock:  40, EventClock: 22, QueryClock: 9, Left: true,
	}
	if got := s.Recovered(); !reflect.DeepEqual(got, want) || report.Skipped+report.Damaged > 0 {
		t.Errorf("got %+v, %+v", got, report)
	}
}

func TestFinishedEventsAreBounded(t *testing.T) {
	s := New(false)
	var file []byte
	for i := range uint64(2 * eventsMax) {
		file = s.AppendRecord(file, Record{Kind: RecordEvent, LTime: 1 + i, Hash: i})
		file = s.AppendRecord(file, Record{Kind: RecordEventClock, LTime: 1 + i})
		if n := len(s.events.list); n > eventsMax {
			t.Fatalf("%d events are remembered", n)
		}
	}
	r := s.Recovered()
	if last := uint64(2 * eventsMax); r.EventClock != last || r.EventsBefore+uint64(len(r.Events)) != last+1 {
		t.Errorf("clock %d, %d events from %d on", r.EventClock, len(r.Events), r.EventsBefore)
	}
	f := s.Image()
	for _, text := range [][]byte{file, f.AppendCompacted(nil), f.AppendState(file)} {
		again, _ := Replay(strings.NewReader(string(text)), false)
		if got := again.Recovered(); fmt.Sprint(got) != fmt.Sprint(r) {
			t.Errorf("replay: clock %d, %d events from %d on", got.EventClock, len(got.Events), got.EventsBefore)
		}
	}
	if compacted := len(f.AppendCompacted(nil)); int64(compacted) > s.CompactAbove(CompactBytesMin)/2 {
		t.Errorf("a compacted file of %d bytes would soon be compacted again", compacted)
	}
}

func TestDamagedListOfEventsFinishesAllEarlierOnes(t *testing.T) {
	const before = "# events-before: 2\n# event: 5 1\nevent-clock: 5\n"
	r := recovered(before, false)
	testutil.Want(t, "intact: EventsBefore", r.EventsBefore, 2)
	testutil.WantList(t, "intact", r.Events, eventbus.EventKey{LTime: 5, Hash: 1})
	for _, lines := range []string{
		"# event: x 1\n", "# event: 4 x\n", "# events-before: x\n",
		"# event: 9 1\n# crc: 13 00000000\n", "# events-before: 9\n# crc: 19 00000000\n",
	} {
		r := recovered(before+lines, false)
		testutil.Want(t, lines+": EventsBefore", r.EventsBefore, 0)
		testutil.WantList(t, lines, r.Events)
		testutil.Want(t, lines+": EventClock", r.EventClock, 5)
	}
}

func TestImageIsNotChangedByLaterEvents(t *testing.T) {
	s := New(false)
	for _, ltime := range []uint64{5, 6, 7} {
		s.AppendRecord(nil, Record{Kind: RecordEvent, LTime: ltime})
	}
	image := s.Image()
	s.AppendRecord(nil, Record{Kind: RecordEvent, LTime: 2})
	want := []eventbus.EventKey{{LTime: 5}, {LTime: 6}, {LTime: 7}}
	testutil.WantList(t, "events",
		recovered(string(image.AppendCompacted(nil)), false).Events, want...)
}
