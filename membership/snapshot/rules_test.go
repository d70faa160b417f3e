package snapshot

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"serf/sim/testutil"
)

func TestNameAndSeedsAreWrittenOnceAndSurviveCompaction(t *testing.T) {
	node, seeds := Record{Kind: RecordNode, Name: "a\nb"}, Record{Kind: RecordSeeds, Hash: 7}
	s, text := writeAll(false, node, node, seeds, seeds, Record{Kind: RecordNode, Name: strings.Repeat("n", nameBytesMax+1)})
	testutil.Want(t, "lines", text, "# node: \"a\\nb\"\n# seeds: 7\n")
	image := s.Image()
	for _, text := range []string{text, string(image.AppendCompacted(nil))} {
		r := recovered(text, false)
		testutil.Want(t, "name and seeds", fmt.Sprint(r.Node, r.Seeds), "a\nb7")
	}
}

func TestInvalidOrDamagedCommentsChangeNothing(t *testing.T) {
	damaged := func(line string) string { return fmt.Sprintf("%s\n# crc: %d 00000000\n", line, len(line)+1) }
	const before = "alive: a 10.0.0.1:1\n# node: \"a\"\n# seeds: 7\n"
	for lines, skipped := range map[string]uint64{
		"# node: b\n": 1, "# node: \"" + strings.Repeat("n", nameBytesMax+1) + "\"\n": 1, damaged(`# node: "b"`): 0,
		damaged("# seeds: 8"): 1, "# not-alive: \"a\n": 1,
		"# state: begin\n# state: end x\n": 0, "# state: begin\n# state: end 1\n": 0, "# state: end 0\n": 0,
		damaged("# state: begin") + "# state: end 0\n": 0, "# state: begin\n" + damaged("# state: end 0"): 0,
	} {
		s, report := Replay(strings.NewReader(before+lines), false)
		r := s.Recovered()
		testutil.Want(t, fmt.Sprintf("%.40q", lines), fmt.Sprint(r.Node, r.Seeds, len(r.Alive), report.Skipped), fmt.Sprint("a", 7, 1, skipped))
	}
}

func TestDamagedListOfEventsFinishesAllEarlierOnes(t *testing.T) {
	const before = "# events-before: 2\n# event: 5 1\nevent-clock: 5\n"
	r := recovered(before, false)
	testutil.Want(t, "intact", fmt.Sprint(r.EventsBefore, r.Events), "2 [{5 1}]")
	for _, lines := range []string{
		"# event: x 1\n", "# event: 4 x\n", "# events-before: x\n",
		"# event: 9 1\n# crc: 13 00000000\n", "# events-before: 9\n# crc: 19 00000000\n",
	} {
		r := recovered(before+lines, false)
		testutil.Want(t, lines, fmt.Sprint(r.EventsBefore, r.Events, r.EventClock), "0 [] 5")
	}
}

// wantSameAsCompacted compares s and its size to the replay of its compacted file.
func wantSameAsCompacted(t interface{ Fatalf(string, ...any) }, s *State) {
	image := s.Image()
	fresh, _ := Replay(strings.NewReader(string(image.AppendCompacted(nil))), s.rejoin)
	describe := func(s *State) string {
		r := s.Recovered()
		return fmt.Sprint(s.Len(), s.CompactAbove(0), r.Alive, r.Failed)
	}
	if got, want := describe(s), describe(fresh); got != want {
		t.Fatalf("got %.300s, want %.300s", got, want)
	}
}

func TestSizeOfTheStateDoesNotDependOnItsHistory(t *testing.T) {
	lines := []string{"leave", "# state: begin", "# state: end 1", "# state: end 2", "alive: a nowhere", "# failed: a nowhere", "# failed: a"}
	for _, name := range []string{"a", "b", "c"} {
		lines = append(lines, "alive: "+name+" 10.0.0.1:1", "# failed: "+name+" 10.0.0.2:1", "not-alive: "+name, "not-alive: "+name)
	}
	rapid.Check(t, func(t *rapid.T) {
		text := strings.Join(rapid.SliceOfN(rapid.SampledFrom(lines), 5, 25).Draw(t, "lines"), "\n") + "\n"
		s, _ := Replay(strings.NewReader(text), rapid.Bool().Draw(t, "rejoin"))
		wantSameAsCompacted(t, s)
	})
}

func TestEarliestFailuresAreRemovedFirst(t *testing.T) {
	s, _ := writeAll(false, aliveRecord("alive", 1), aliveRecord("0", 1), aliveRecord("last", 1))
	for i := range failedMax {
		s.AppendRecord(nil, failedRecord(fmt.Sprint(i), 1))
	}
	s.AppendRecord(nil, failedRecord("last", 1))
	r := s.Recovered()
	testutil.Want(t, "members", fmt.Sprint(s.Len(), len(r.Alive), r.Failed[0].Name, " ", r.Failed[len(r.Failed)-1].Name), "15361 1last 1025")
	testutil.Want(t, "size", s.CompactAbove(0), 15361*lineCostBytes)
}

// A crash between the two lines of a failure leaves a member both alive and failed.
func TestAliveMemberRemainsWhenItsFailureIsRemoved(t *testing.T) {
	s, _ := Replay(strings.NewReader("alive: a 10.0.0.1:1\n# failed: a 10.0.0.1:1\n"), false)
	for i := range failedMax {
		s.AppendRecord(nil, failedRecord(fmt.Sprint(i), 1))
	}
	r := s.Recovered()
	testutil.Want(t, "all, alive and failed members", fmt.Sprint(s.Len(), len(r.Alive), len(r.Failed)), "15361 1 15360")
}

func TestHalfWrittenFailureIsWithdrawnWhenTheMemberIsAlive(t *testing.T) {
	s, _ := Replay(strings.NewReader(fmt.Sprintf("alive: a %v\n# failed: a %[1]v\n", snapAddr(1))), false)
	testutil.Want(t, "lines", string(s.AppendRecord(nil, aliveRecord("a", 1))), fmt.Sprintf("alive: a %v\n", snapAddr(1)))
}

func TestRepeatedDepartureRemovesOneMember(t *testing.T) {
	s, _ := Replay(strings.NewReader("alive: a 10.0.0.1:1\nalive: b 10.0.0.2:1\nnot-alive: a\nnot-alive: a\n"), false)
	testutil.Want(t, "members", s.Len(), 1)
}

func TestOnlyChangesAreWritten(t *testing.T) {
	long := strings.Repeat("n", nameBytesMax+1)
	for _, tt := range []struct {
		before []Record
		record Record
		want   string
	}{
		{nil, Record{Kind: RecordAlive, Name: "a"}, ""},
		{nil, Record{Kind: RecordFailed, Name: "a"}, ""},
		{nil, aliveRecord(long, 1), ""},
		{nil, failedRecord(long, 1), ""},
		{[]Record{aliveRecord("a", 1)}, Record{Kind: RecordFailed, Name: "a"}, fmt.Sprintf("# failed: a %v\nnot-alive: a\n", snapAddr(1))},
		{[]Record{aliveRecord("a", 1)}, Record{Kind: RecordFailed, Name: "a", Addr: netip.AddrPortFrom(netip.Addr{}, 1)},
			fmt.Sprintf("# failed: a %v\nnot-alive: a\n", snapAddr(1))},
		{[]Record{failedRecord("a", 1)}, failedRecord("a", 1), ""},
		{[]Record{failedRecord("a", 1)}, failedRecord("a", 2), fmt.Sprintf("# failed: a %v\n", snapAddr(2))},
		{[]Record{failedRecord("a", 1)}, aliveRecord("a", 1), fmt.Sprintf("alive: a %v\n", snapAddr(1))},
		{[]Record{clockRecord(5)}, Record{Kind: RecordClock, LTime: 2, SetBack: true}, "clock: 2\n"},
		{[]Record{{Kind: RecordLeave}}, Record{Kind: RecordQueryClock, LTime: 2}, "query-clock: 2\n"},
		{[]Record{{Kind: RecordEventsBefore, LTime: 5}}, Record{Kind: RecordEvent, LTime: 4}, ""},
	} {
		s, _ := writeAll(false, tt.before...)
		testutil.Want(t, fmt.Sprintf("%.60v", tt.record), string(s.AppendRecord(nil, tt.record)), tt.want)
	}
}

func TestImageIsNotChangedByLaterEvents(t *testing.T) {
	s := New(false)
	for _, ltime := range []uint64{5, 6, 7} {
		s.AppendRecord(nil, Record{Kind: RecordEvent, LTime: ltime})
	}
	image := s.Image()
	s.AppendRecord(nil, Record{Kind: RecordEvent, LTime: 2})
	testutil.Want(t, "events", fmt.Sprint(recovered(string(image.AppendCompacted(nil)), false).Events), "[{5 0} {6 0} {7 0}]")
}

func TestReportCountsMalformedChecksumsAndLeaves(t *testing.T) {
	const line = "clock: 5\n"
	for _, checksum := range []string{"9", "x 00000000", "0 00000000", "9 0000000", "9 0000000g", "10 00000000", "8 00000000"} {
		s, report := Replay(strings.NewReader(line+"# crc: "+checksum+"\n"), false)
		testutil.Want(t, checksum, fmt.Sprint(report.Damaged, s.Recovered().Clock), "1 5")
	}
	s, report := Replay(strings.NewReader("leave\nleave\ncoordinate: x\nalive: a# crc: 10.0.0.1:1\n"), false)
	testutil.Want(t, "report", fmt.Sprint(report.Leaves, report.Skipped, report.Damaged, s.Len(), s.Recovered().Left), "2 0 0 1 false")
}
