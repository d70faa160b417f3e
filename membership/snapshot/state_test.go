package snapshot

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"serf/eventbus/lamport"
	"serf/sim/testutil"
)

// snapshotVector is a test vector. Kind is replay or write.
type snapshotVector struct {
	Name    string
	Kind    string
	Text    string
	Rejoin  bool `json:"rejoin_after_leave"`
	Decoded struct {
		Alive                           map[string]string
		Clock, Event_clock, Query_clock uint64
	}
	Events []struct {
		Event     string
		Nodes     []string
		Set_clock uint64
		LTime     uint64
	}
	Start_clock      uint64
	Min_compact_size int64
}

func TestSnapshotVectors(t *testing.T) {
	var list []json.RawMessage
	testutil.ReadVectors(t, "snapshot.json", &list)
	kinds := make(map[string]int)
	for _, raw := range list {
		var v snapshotVector
		if err := json.Unmarshal(raw, &v); err != nil {
			t.Fatalf("%s: %v", raw, err)
		}
		kinds[v.Kind]++
		t.Run(v.Name, func(t *testing.T) {
			if v.Kind == "write" {
				v.checkWrite(t)
			} else {
				v.checkReplay(t)
			}
		})
	}
	if kinds["replay"] == 0 || kinds["write"] == 0 || len(kinds) != 2 {
		t.Errorf("kinds of vectors: got %v", kinds)
	}
}

func (v snapshotVector) checkReplay(t *testing.T) {
	s, _ := Replay(strings.NewReader(v.Text), v.Rejoin)
	got := s.Recovered()
	want := make(map[string]string)
	for name, addr := range v.Decoded.Alive {
		// HashiCorp Serf keeps the \r, which makes the address unusable.
		want[name] = strings.TrimSuffix(addr, "\r")
	}
	if alive := aliveTexts(got.Alive); !maps.Equal(alive, want) {
		t.Errorf("alive: got %q, want %q", alive, want)
	}
	clocks := [3]uint64{got.Clock, got.EventClock, got.QueryClock}
	wantClocks := [3]uint64{v.Decoded.Clock, v.Decoded.Event_clock, v.Decoded.Query_clock}
	// HashiCorp Serf forgets which events and queries it has delivered.
	if v.Name == "leave_at_end" {
		wantClocks = [3]uint64{0, 5, 6}
	}
	if clocks != wantClocks {
		t.Errorf("clocks: got %v, want %v", clocks, wantClocks)
	}
}

// checkWrite records the events like membership.Cluster, with a compaction whenever one is due.
func (v snapshotVector) checkWrite(t *testing.T) {
	s := New(false)
	clock := lamport.ClockAt(v.Start_clock)
	text := ""
	record := func(r Record) {
		text += visible(string(s.AppendRecord(nil, r)))
		if int64(len(text)) > s.CompactAbove(v.Min_compact_size) {
			f := s.Image()
			text = visible(string(f.AppendCompacted(nil)))
		}
	}
	for _, e := range v.Events {
		if e.Set_clock > 0 {
			clock = lamport.ClockAt(e.Set_clock)
		}
		for _, name := range e.Nodes {
			addr := netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, name[0] - 'a' + 1}), 7946)
			switch e.Event {
			case "member-join":
				record(Record{Kind: RecordAlive, Name: name, Addr: addr})
			case "member-failed":
				record(Record{Kind: RecordFailed, Name: name, Addr: addr})
			case "member-leave":
				record(Record{Kind: RecordGone, Name: name})
			}
		}
		switch e.Event {
		case "user":
			record(Record{Kind: RecordEventClock, LTime: e.LTime})
		case "query":
			record(Record{Kind: RecordQueryClock, LTime: e.LTime})
		default:
			record(ClockRecord(RecordClock, clock))
		}
	}
	if text != v.Text {
		t.Errorf("text: got\n%s\nwant\n%s", text, v.Text)
	}
}

// visible returns text without comments, as HashiCorp Serf reads it.
func visible(text string) string {
	var out strings.Builder
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(line, "#") {
			out.WriteString(line)
		}
	}
	return out.String()
}

func aliveTexts(list []JoinTarget) map[string]string {
	out := make(map[string]string, len(list))
	for _, m := range list {
		out[m.Name] = m.Addr.String()
	}
	return out
}

func TestClockRecordNeverUnderflows(t *testing.T) {
	for _, c := range []struct{ time, want uint64 }{{0, 0}, {1, 0}, {2, 1}, {math.MaxUint64, math.MaxUint64 - 1}} {
		r := ClockRecord(RecordClock, lamport.ClockAt(c.time))
		if r.LTime != c.want {
			t.Errorf("clock at %d: got %d, want %d", c.time, r.LTime, c.want)
		}
	}
	if got := New(false).AppendRecord(nil, ClockRecord(RecordClock, lamport.ClockAt(0))); len(got) != 0 {
		t.Errorf("line of a clock at 0: got %q, want none", got)
	}
}

// Without rejoin nothing may follow a leave, and a compaction keeps it.
func TestLeaveClearsSnapshot(t *testing.T) {
	s, text := writeAll(false, aliveRecord("a", 1), clockRecord(4), Record{Kind: RecordLeave},
		clockRecord(9), aliveRecord("b", 2), Record{Kind: RecordLeave})
	if want := "alive: a 127.0.0.1:7946\nclock: 4\nleave\n"; text != want {
		t.Errorf("text: got %q, want %q", text, want)
	}
	f := s.Image()
	compacted := f.AppendCompacted(nil)
	if want := "clock: 0\nevent-clock: 0\nquery-clock: 0\nleave\n"; visible(string(compacted)) != want {
		t.Errorf("compacted: got %q, want %q", visible(string(compacted)), want)
	}
	for _, text := range []string{text, string(compacted)} {
		if got, want := recovered(text, false), (Recovered{Left: true}); !reflect.DeepEqual(got, want) {
			t.Errorf("replay of %q: got %+v, want %+v", text, got, want)
		}
	}
}

func TestLeaveWithRejoinKeepsMembersAndClocks(t *testing.T) {
	s, text := writeAll(true, aliveRecord("a", 1), clockRecord(4), Record{Kind: RecordLeave}, clockRecord(9), Record{Kind: RecordGone, Name: "a"})
	want := Recovered{Alive: []JoinTarget{{"a", snapAddr(1)}}, Clock: 9, Left: true}
	f := s.Image()
	for _, text := range []string{text, string(f.AppendCompacted(nil))} {
		if got := recovered(text, true); !reflect.DeepEqual(got, want) {
			t.Errorf("replay of %q: got %+v, want %+v", text, got, want)
		}
		got := recovered(text, false)
		if len(got.Alive) != 0 || !got.Left {
			t.Errorf("replay of %q without rejoin: got %+v, want no members", text, got)
		}
	}
}

func TestMemberIsRecordedAgainAfterLeave(t *testing.T) {
	s, _ := Replay(strings.NewReader("alive: a 127.0.0.1:7946\nleave\n"), true)
	want := "alive: a 127.0.0.1:7946\n"
	if got := string(s.AppendRecord(nil, aliveRecord("a", 1))); got != want {
		t.Errorf("first time: got %q, want %q", got, want)
	}
	if got := string(s.AppendRecord(nil, aliveRecord("a", 1))); got != "" {
		t.Errorf("second time: got %q, want nothing", got)
	}
}

func TestFailedMembersAreRecovered(t *testing.T) {
	s, text := writeAll(false, aliveRecord("a", 1), aliveRecord("b", 2), aliveRecord("c", 3), aliveRecord("d", 4),
		failedRecord("b", 2), failedRecord("a", 1), failedRecord("c", 3), failedRecord("d", 4),
		aliveRecord("d", 4), Record{Kind: RecordGone, Name: "c"})
	want := Recovered{Alive: []JoinTarget{{"d", snapAddr(4)}}, Failed: []JoinTarget{{"a", snapAddr(1)}, {"b", snapAddr(2)}}}
	f := s.Image()
	for _, text := range []string{text, string(f.AppendCompacted(nil))} {
		if got := recovered(text, false); !reflect.DeepEqual(got, want) {
			t.Errorf("replay of %q: got %+v, want %+v", text, got, want)
		}
	}
	if got, want := naiveReplay(visible(text), false).Alive, []JoinTarget{{"d", snapAddr(4)}}; !reflect.DeepEqual(got, want) {
		t.Errorf("read by HashiCorp Serf: got %v, want %v", got, want)
	}
}

// No name breaks a line or makes HashiCorp Serf read a member that does not exist.
func TestUnusualNamesDoNotBreakLines(t *testing.T) {
	names := []string{
		"", " ", "a b", " a", "a ", "x\nleave", "x\nclock: 9", "\n", `"q"`, `"q` + "\n", "\r", "a\r", "\x00", "\xff\xfe", "ümlaut", "#x",
		"leave", strings.Repeat("n", 255), strings.Repeat("\n", 255), `back\slash`,
	}
	s := New(false)
	var text []byte
	for i, name := range names {
		text = s.AppendRecord(text, aliveRecord(name, byte(i+1)))
		if i%3 == 0 {
			text = s.AppendRecord(text, failedRecord(name, byte(i+1)))
		}
	}
	want := s.Recovered()
	if got := len(want.Alive) + len(want.Failed); got != len(names) {
		t.Errorf("recorded: got %d names, want %d", got, len(names))
	}
	f := s.Image()
	for _, text := range []string{string(text), string(f.AppendCompacted(nil)), "alive: z 1.2.3.4:5\n" + string(f.AppendState(nil))} {
		if got := recovered(text, false); !reflect.DeepEqual(got, want) {
			t.Errorf("replay of %q: got %+v, want %+v", text, got, want)
		}
	}
	for name := range aliveTexts(naiveReplay(visible(string(text)), false).Alive) {
		if !slices.Contains(names, name) {
			t.Errorf("HashiCorp Serf would read a member %q", name)
		}
	}
	for _, name := range names {
		text = s.AppendRecord(text, Record{Kind: RecordGone, Name: name})
	}
	if got := recovered(string(text), false); !reflect.DeepEqual(got, Recovered{}) {
		t.Errorf("after all left: got %+v, want no members", got)
	}
}

func TestUnusableRecordsAreNotWritten(t *testing.T) {
	for _, r := range []Record{
		{}, {Kind: 99}, {Kind: RecordAlive, Name: "a"},
		{Kind: RecordAlive, Name: "a", Addr: netip.MustParseAddrPort("10.0.0.1:0")},
		{Kind: RecordAlive, Name: "a", Addr: netip.MustParseAddrPort("0.0.0.0:7946")},
		{Kind: RecordAlive, Name: "a", Addr: netip.MustParseAddrPort("224.0.0.1:7946")},
		{Kind: RecordAlive, Name: "a", Addr: netip.AddrPortFrom(netip.MustParseAddr("fe80::1").WithZone("e\nleave"), 7946)},
		{Kind: RecordAlive, Name: strings.Repeat("n", nameBytesMax+1), Addr: snapAddr(1)},
		{Kind: RecordFailed, Name: "a"}, {Kind: RecordGone, Name: "a"}, {Kind: RecordEventClock},
	} {
		s := New(false)
		if got := s.AppendRecord(nil, r); len(got) != 0 || s.Len() != 0 {
			t.Errorf("%+v: got %q and %d members, want nothing", r, got, s.Len())
		}
	}
}

func TestReplayValidatesAddresses(t *testing.T) {
	for _, c := range []struct {
		addr, want string
		reason     string
	}{
		{addr: "10.0.0.1:7946", want: "10.0.0.1:7946"},
		{addr: "[::ffff:10.0.0.1]:7946", want: "10.0.0.1:7946"},
		{addr: "[fe80::1%eth0]:7946", want: "[fe80::1%eth0]:7946"},
		{addr: "10.0.0.1:7946\r", want: "10.0.0.1:7946"},
		{addr: "10.0.0.1", reason: reasonAddr},
		{addr: "10.0.0.1:0", reason: reasonAddr},
		{addr: "10.0.0.1:79460", reason: reasonAddr},
		{addr: "10.0.0.256:7946", reason: reasonAddr},
		{addr: "0.0.0.0:7946", reason: reasonAddr},
		{addr: "[::]:7946", reason: reasonAddr},
		{addr: "239.1.1.1:7946", reason: reasonAddr},
		{addr: "host:7946", reason: reasonAddr},
		{addr: "", reason: reasonAddr},
	} {
		s, report := Replay(strings.NewReader("alive: n "+c.addr+"\n"), false)
		got := ""
		for _, m := range s.Recovered().Alive {
			got += m.Addr.String()
		}
		reason := ""
		for _, l := range report.Examples {
			reason += l.Reason
		}
		if got != c.want || reason != c.reason {
			t.Errorf("%q: got %q (%s), want %q (%s)", c.addr, got, reason, c.want, c.reason)
		}
	}
}

func TestReplayReportsSkippedLines(t *testing.T) {
	text := "# note\n\nalive: x\nwhatever\nclock: 5 \nalive: a 127.0.0.1:7946\n# failed: \"x 1.2.3.4:5\n" +
		strings.Repeat("junk\n", 20) + "event-clock: 7\nalive: b 127"
	s, report := Replay(strings.NewReader(text), false)
	if got, want := s.Recovered(), (Recovered{Alive: []JoinTarget{{"a", snapAddr(1)}}, EventClock: 7}); !reflect.DeepEqual(got, want) {
		t.Errorf("state: got %+v, want %+v", got, want)
	}
	want := Report{Lines: 28, Skipped: 25, Clean: int64(len(text) - 12), Torn: 12, Examples: []SkippedLine{
		{2, "", reasonUnknown}, {3, "alive: x", reasonSpace}, {4, "whatever", reasonUnknown}, {5, "clock: 5 ", reasonNumber},
		{7, `# failed: "x 1.2.3.4:5`, reasonName}, {8, "junk", reasonUnknown}, {9, "junk", reasonUnknown}, {10, "junk", reasonUnknown},
	}}
	if !reflect.DeepEqual(report, want) {
		t.Errorf("report: got %+v, want %+v", report, want)
	}
}

func TestReplaySkipsLinesLongerThanItsBuffer(t *testing.T) {
	for _, n := range []int{bufferBytes - 30, bufferBytes - 1, bufferBytes, bufferBytes + 1, 5*bufferBytes + 7} {
		before, after := "alive: a 127.0.0.1:7946\n", "clock: 3\nevent-clock: 4\n"
		text := before + strings.Repeat("x", n) + "\n" + after + strings.Repeat("y", n)
		s, report := Replay(strings.NewReader(text), false)
		if got, want := s.Recovered(), (Recovered{Alive: []JoinTarget{{"a", snapAddr(1)}}, Clock: 3, EventClock: 4}); !reflect.DeepEqual(got, want) {
			t.Errorf("line of %d: got %+v, want %+v", n, got, want)
		}
		report.Examples = nil
		want := Report{Lines: 4, Skipped: 1, Clean: int64(len(text) - n), Torn: int64(n)}
		if !reflect.DeepEqual(report, want) {
			t.Errorf("line of %d: got %+v, want %+v", n, report, want)
		}
	}
}

// A full state replaces the state before it unless it is incomplete.
func TestFullStateReplacesEarlierState(t *testing.T) {
	old := "alive: old 127.0.0.9:7946\nalive: a 127.0.0.8:7946\nalive: b 127.0.0.2:7946\n# failed: f 127.0.0.7:7946\nclock: 90\n"
	s, _ := writeAll(false, aliveRecord("a", 1), aliveRecord("b", 2), failedRecord("b", 2), clockRecord(4))
	f := s.Image()
	restated := string(f.AppendState(nil))
	if got, want := recovered(old+restated, false), s.Recovered(); !reflect.DeepEqual(got, want) {
		t.Errorf("whole: got %+v, want %+v", got, want)
	}
	before, _, _ := strings.Cut(restated, stateEndPrefix)
	cut, report := Replay(strings.NewReader(old+before), false)
	got := cut.Recovered()
	if want := []JoinTarget{{"a", snapAddr(1)}, {"old", snapAddr(9)}}; !reflect.DeepEqual(got.Alive, want) || !report.Unfinished {
		t.Errorf("without its end: got %+v, want %+v; %+v", got.Alive, want, report)
	}
	damaged := strings.Replace(restated, "b 127.0.0.2", "X 127.0.0.2", 1)
	if got := recovered(old+damaged, false); len(got.Alive) != 3 {
		t.Errorf("damaged: got %+v, want no member removed", got.Alive)
	}
}

func TestMemoryOfRemovedMembersIsReclaimed(t *testing.T) {
	s := New(false)
	for i := range 100_000 {
		name := fmt.Sprint("n", i)
		s.AppendRecord(nil, aliveRecord(name, 1))
		s.AppendRecord(nil, Record{Kind: RecordGone, Name: name})
	}
	if len(s.members) > 2*removedMin || len(s.index) != len(s.members) || s.Len() != 0 {
		t.Errorf("after 100000 members that left: got room for %d, index of %d, %d remembered", len(s.members), len(s.index), s.Len())
	}
}

func TestFailedMembersAreBounded(t *testing.T) {
	s := New(false)
	var text []byte
	for i := range 3 * failedMax {
		text = s.AppendRecord(text, failedRecord(fmt.Sprint("n", i), 1))
	}
	got := s.Recovered().Failed
	if len(got) > failedMax || len(got) < failedMax*7/8 || got[0].Name != fmt.Sprint("n", 3*failedMax-1) {
		t.Errorf("got %d failed members, the latest %v", len(got), got[0])
	}
	if len(s.members) > 3*failedMax {
		t.Errorf("room: got %d", len(s.members))
	}
	f := s.Image()
	for _, text := range [][]byte{text, f.AppendCompacted(nil)} {
		if again := recovered(string(text), false).Failed; !slices.Equal(again, got) {
			t.Errorf("replay: got %d, want the same %d", len(again), len(got))
		}
	}
}

// Records replay to the state of the writer, also after restarts, compactions and full states.
func TestReplayReturnsWrittenState(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rejoin := rapid.Bool().Draw(t, "rejoin")
		s := New(rejoin)
		m := newSnapModel(rejoin)
		var file []byte
		for range rapid.IntRange(0, 60).Draw(t, "steps") {
			switch rapid.IntRange(0, 11).Draw(t, "step") {
			case 0:
				f := s.Image()
				file = f.AppendCompacted(file[:0])
			case 1:
				f := s.Image()
				file = f.AppendState(file)
			case 2:
				s, _ = Replay(bytes.NewReader(file), rejoin)
				m.ended = false
			default:
				r := drawRecord(t)
				m.record(r)
				file = AppendChecksummed(file, s.AppendRecord(nil, r))
			}
			got, want := s.Recovered(), m.recovered()
			if got.EventsBefore == 0 { // all up to the clock
				got.EventsBefore = got.EventClock + 1
			}
			got.Events = nil
			if !sameRecovered(got, want) {
				t.Fatalf("state: got %+v, want %+v", got, want)
			}
			again, report := Replay(bytes.NewReader(file), rejoin)
			if got, want := again.Recovered(), s.Recovered(); !sameRecovered(got, want) {
				t.Fatalf("replay: got %+v, want %+v of\n%s", got, want, file)
			}
			if report.Skipped+report.Damaged != 0 || report.Torn != 0 {
				t.Fatalf("report: got %+v", report)
			}
		}
	})
}

// sameRecovered ignores Left, which a compaction in the next run clears.
func sameRecovered(a, b Recovered) bool {
	a.Left, b.Left = false, false
	return reflect.DeepEqual(a, b)
}

func drawRecord(t *rapid.T) Record {
	name := rapid.SampledFrom([]string{"a", "b", "c d", "e\nleave", `"f"`, ""}).Draw(t, "name")
	addr := snapAddr(byte(rapid.IntRange(1, 3).Draw(t, "addr")))
	kind := rapid.SampledFrom([]RecordKind{RecordAlive, RecordAlive, RecordAlive, RecordFailed, RecordFailed, RecordGone,
		RecordClock, RecordEventClock, RecordQueryClock, RecordLeave, RecordEvent, RecordEvent, RecordEventsBefore}).Draw(t, "kind")
	r := Record{Kind: kind, Name: name, Addr: addr, LTime: rapid.Uint64Range(0, 50).Draw(t, "time")}
	if kind == RecordEvent {
		r.Hash = rapid.Uint64Range(0, 3).Draw(t, "hash")
	}
	return r
}

// snapModel is a simple model of State.
type snapModel struct {
	rejoin, ended bool
	alive         map[string]netip.AddrPort
	failed        []JoinTarget // the latest last
	clocks        [3]uint64
	eventsBefore  uint64
	events        map[uint64]bool // times of finished events
}

func newSnapModel(rejoin bool) *snapModel {
	return &snapModel{rejoin: rejoin, alive: make(map[string]netip.AddrPort), eventsBefore: 1, events: make(map[uint64]bool)}
}

func (m *snapModel) record(r Record) {
	clock := (r.Kind >= RecordClock && r.Kind <= RecordQueryClock) || r.Kind >= RecordEvent
	if m.ended && (!clock || (r.Kind == RecordClock && !m.rejoin)) {
		return
	}
	was := slices.IndexFunc(m.failed, func(t JoinTarget) bool { return t.Name == r.Name })
	switch {
	case r.Kind == RecordEvent:
		m.events[r.LTime] = r.LTime >= m.eventsBefore
	case r.Kind == RecordEventsBefore:
		m.eventsBefore = max(m.eventsBefore, r.LTime)
	case clock:
		c := &m.clocks[r.Kind-RecordClock]
		if r.Kind == RecordEventClock && r.LTime > *c && !(m.events[r.LTime] && r.LTime >= m.eventsBefore) {
			m.eventsBefore = max(m.eventsBefore, r.LTime+1)
		}
		*c = max(*c, r.LTime)
	case r.Kind == RecordLeave:
		m.ended = true
		if !m.rejoin {
			m.alive, m.failed, m.clocks[0] = make(map[string]netip.AddrPort), nil, 0
		}
	default:
		if r.Kind == RecordFailed && was >= 0 && m.failed[was].Addr == r.Addr {
			return
		}
		delete(m.alive, r.Name)
		if was >= 0 {
			m.failed = slices.Delete(m.failed, was, was+1)
		}
		if r.Kind == RecordAlive {
			m.alive[r.Name] = r.Addr
		}
		if r.Kind == RecordFailed {
			m.failed = append(m.failed, JoinTarget{r.Name, r.Addr})
		}
	}
}

func (m *snapModel) recovered() Recovered {
	r := Recovered{Clock: m.clocks[0], EventClock: m.clocks[1], QueryClock: m.clocks[2], EventsBefore: m.eventsBefore}
	for _, name := range slices.Sorted(maps.Keys(m.alive)) {
		r.Alive = append(r.Alive, JoinTarget{name, m.alive[name]})
	}
	r.Failed = append(r.Failed, m.failed...)
	slices.Reverse(r.Failed)
	return r
}

func snapAddr(i byte) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, i}), 7946)
}

func aliveRecord(name string, i byte) Record {
	return Record{Kind: RecordAlive, Name: name, Addr: snapAddr(i)}
}

func failedRecord(name string, i byte) Record {
	return Record{Kind: RecordFailed, Name: name, Addr: snapAddr(i)}
}

func clockRecord(t uint64) Record { return Record{Kind: RecordClock, LTime: t} }

func writeAll(rejoin bool, records ...Record) (*State, string) {
	s := New(rejoin)
	var text []byte
	for _, r := range records {
		text = s.AppendRecord(text, r)
	}
	return s, string(text)
}

func recovered(text string, rejoin bool) Recovered {
	s, _ := Replay(strings.NewReader(text), rejoin)
	return s.Recovered()
}

func TestNameAndSeedsAreWrittenOnceAndSurviveCompaction(t *testing.T) {
	node, seeds := Record{Kind: RecordNode, Name: "a\nb"}, Record{Kind: RecordSeeds, Hash: 7}
	s, text := writeAll(false, node, node, seeds, seeds, Record{Kind: RecordNode, Name: strings.Repeat("n", nameBytesMax+1)})
	testutil.Want(t, "lines", text, "# node: \"a\\nb\"\n# seeds: 7\n")
	image := s.Image()
	for _, text := range []string{text, string(image.AppendCompacted(nil))} {
		r := recovered(text, false)
		testutil.Want(t, "name", r.Node, "a\nb")
		testutil.Want(t, "seeds", r.Seeds, 7)
	}
}

// wantSameAsCompacted compares s and its size to the replay of its compacted file.
func wantSameAsCompacted(t interface{ Fatalf(string, ...any) }, s *State) {
	image := s.Image()
	fresh, _ := Replay(strings.NewReader(string(image.AppendCompacted(nil))), s.rejoin)
	if got, want := s.Len(), fresh.Len(); got != want {
		t.Fatalf("Len: got %d, want %d", got, want)
	}
	if got, want := s.CompactAbove(0), fresh.CompactAbove(0); got != want {
		t.Fatalf("CompactAbove: got %d, want %d", got, want)
	}
	got, want := s.Recovered(), fresh.Recovered()
	if !slices.Equal(got.Alive, want.Alive) {
		t.Fatalf("alive members: got %v, want %v", got.Alive, want.Alive)
	}
	if !slices.Equal(got.Failed, want.Failed) {
		t.Fatalf("failed members: got %v, want %v", got.Failed, want.Failed)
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
