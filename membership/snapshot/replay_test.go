package snapshot

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"

	"serf/sim/testutil"
)

// naiveReplay reads text like HashiCorp Serf, but skips unusable addresses.
func naiveReplay(text string, rejoin bool) Recovered {
	var r Recovered
	alive := make(map[string]netip.AddrPort)
	for {
		line, rest, whole := strings.Cut(text, "\n")
		if !whole {
			break
		}
		text = rest
		if name, ok := strings.CutPrefix(line, "alive: "); ok {
			if i := strings.LastIndexByte(name, ' '); i >= 0 && i <= nameBytesMax {
				addr, ok := parseAddr([]byte(name[i+1:]))
				if ok {
					alive[name[:i]] = netip.MustParseAddrPort(addr)
					r.Left = false
				}
			}
		} else if name, ok := strings.CutPrefix(line, "not-alive: "); ok {
			delete(alive, name)
		} else if line == "leave" {
			r.Left = true
			if !rejoin {
				r = Recovered{Left: true}
				clear(alive)
			}
		}
		for prefix, clock := range map[string]*uint64{"clock: ": &r.Clock, "event-clock: ": &r.EventClock, "query-clock: ": &r.QueryClock} {
			if number, ok := strings.CutPrefix(line, prefix); ok {
				if n, err := strconv.ParseUint(number, 10, 64); err == nil {
					*clock = n
				}
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(alive)) {
		r.Alive = append(r.Alive, JoinTarget{name, alive[name]})
	}
	return r
}

// sampleSnapshot returns a file with all kinds of records.
func sampleSnapshot() []byte {
	s := New(false)
	var file []byte
	put := func(records ...Record) {
		var lines []byte
		for _, r := range records {
			lines = s.AppendRecord(lines, r)
		}
		file = AppendChecksummed(file, lines)
	}
	put(aliveRecord("one", 1), aliveRecord("two", 2), clockRecord(4))
	put(aliveRecord("three", 3), Record{Kind: RecordEventClock, LTime: 17})
	put(failedRecord("two", 2), clockRecord(6), Record{Kind: RecordQueryClock, LTime: 3})
	put(aliveRecord("odd\nname", 4), Record{Kind: RecordGone, Name: "three"}, aliveRecord("four five", 5))
	put(clockRecord(1234567), Record{Kind: RecordEventClock, LTime: 22})
	return file
}

func TestTruncatedSnapshotKeepsCompleteLines(t *testing.T) {
	file := sampleSnapshot()
	for n := range len(file) + 1 {
		s, report := Replay(bytes.NewReader(file[:n]), false)
		whole := bytes.LastIndexByte(file[:n], '\n') + 1
		if report.Clean != int64(whole) || report.Torn != int64(n-whole) || report.Skipped+report.Damaged != 0 {
			t.Fatalf("cut at %d: got %+v, want %d clean bytes", n, report, whole)
		}
		got, want := s.Recovered(), naiveReplay(string(file[:n]), false)
		clear(want.Alive)
		odd := func(m JoinTarget) bool { return strings.Contains(m.Name, "\n") }
		want.Alive = naiveReplay(string(file[:n]), false).Alive
		got.Alive, got.Failed = slices.DeleteFunc(got.Alive, odd), nil
		if len(got.Alive) == 0 {
			got.Alive = nil
		}
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("cut at %d: got %+v, want %+v", n, got, want)
		}
		// Later records are read normally.
		again, report := Replay(bytes.NewReader(AppendChecksummed(slices.Clone(file[:whole]), []byte("clock: 99\nalive: z 127.0.0.9:7946\n"))), false)
		if got := again.Recovered(); got.Clock != 99 || !slices.Contains(got.Alive, JoinTarget{"z", snapAddr(9)}) || report.Damaged != 0 {
			t.Fatalf("appended after %d: got %+v, %+v", whole, got, report)
		}
	}
}

// A damaged byte affects at most two lines, never advances a clock, and is reported.
func TestDamagedByteAffectsFewLines(t *testing.T) {
	file := sampleSnapshot()
	want := recovered(string(file), false)
	for i := range file {
		for _, bit := range []byte{1, 2, 4, 8, 16, 32, 64, 128, '\n' ^ file[i]} {
			damaged := slices.Clone(file)
			damaged[i] ^= bit
			s, report := Replay(bytes.NewReader(damaged), false)
			got := s.Recovered()
			where := fmt.Sprintf("byte %d, bits %#x", i, bit)
			if got.Clock > want.Clock || got.EventClock > want.EventClock || got.QueryClock > want.QueryClock {
				t.Errorf("%s: a clock moved forward: got %+v, want %+v", where, got, want)
			}
			if lost := missing(want, got); lost > 2 {
				t.Errorf("%s: got %+v, want %+v", where, got, want)
			}
			if !reflect.DeepEqual(got, want) && report.Damaged == 0 && report.Skipped == 0 && report.Torn == 0 {
				t.Errorf("%s: the damage was not noticed: got %+v, want %+v", where, got, want)
			}
		}
	}
}

// missing returns the number of members of want that are not in got.
func missing(want, got Recovered) (lost int) {
	for _, m := range want.Alive {
		if !slices.Contains(got.Alive, m) {
			lost++
		}
	}
	for _, m := range want.Failed {
		if !slices.Contains(got.Failed, m) {
			lost++
		}
	}
	return lost
}

// HashiCorp Serf appends lines without checksums, and a compaction by it removes all checksums.
func TestLinesWithoutChecksumsAreRead(t *testing.T) {
	file := append(sampleSnapshot(), "alive: theirs 127.0.0.7:7946\nclock: 1234599\n"...)
	file = AppendChecksummed(file, []byte("event-clock: 40\n"))
	s, report := Replay(bytes.NewReader(file), false)
	got := s.Recovered()
	if got.Clock != 1234599 || got.EventClock != 40 || !slices.Contains(got.Alive, JoinTarget{"theirs", snapAddr(7)}) || report.Damaged != 0 {
		t.Errorf("got %+v, %+v", got, report)
	}
}

func TestReplayDoesNotDependOnReadSizes(t *testing.T) {
	file := append(sampleSnapshot(), bytes.Repeat([]byte("junk\n"), 3)...)
	var big bytes.Buffer
	for range 60 {
		big.Write(file)
		big.Write(bytes.Repeat([]byte("alive: many 127.0.0.1:7946\n"), 200))
	}
	want, wantReport := Replay(bytes.NewReader(big.Bytes()), false)
	for name, wrap := range map[string]func(io.Reader) io.Reader{"byte": iotest.OneByteReader, "half": iotest.HalfReader, "data and error": iotest.DataErrReader} {
		got, report := Replay(wrap(bytes.NewReader(big.Bytes())), false)
		if !reflect.DeepEqual(got.Recovered(), want.Recovered()) || !reflect.DeepEqual(report, wantReport) {
			t.Errorf("%s: got %+v, %+v; want %+v, %+v", name, got.Recovered(), report, want.Recovered(), wantReport)
		}
	}
}

func TestReadErrorEndsTheReplay(t *testing.T) {
	file := sampleSnapshot()
	src := io.MultiReader(bytes.NewReader(file), iotest.ErrReader(io.ErrNoProgress))
	s, report := Replay(src, false)
	if report.Err != io.ErrNoProgress || !reflect.DeepEqual(s.Recovered(), recovered(string(file), false)) {
		t.Errorf("got %+v, %+v", s.Recovered(), report)
	}
}

func TestChecksummedBlocksFitTheReadBuffer(t *testing.T) {
	s := New(false)
	for i := range 2000 {
		s.AppendRecord(nil, aliveRecord(strings.Repeat("\n", i%(nameBytesMax+1))+fmt.Sprint(i), 1))
	}
	f := s.Image()
	file := f.AppendCompacted(nil)
	again, report := Replay(bytes.NewReader(file), false)
	if !reflect.DeepEqual(again.Recovered(), s.Recovered()) {
		t.Error("replay differs")
	}
	for i := range file {
		if file[i] == '\\' { // one byte in the middle of each block
			file[i] = '/'
		}
	}
	_, report = Replay(bytes.NewReader(file), false)
	if report.Damaged < uint64(len(file)/checksumBytesMax) {
		t.Errorf("damaged blocks: got %d of %d bytes", report.Damaged, len(file))
	}
}

// FuzzReplaySnapshot compares Replay with naiveReplay, and checks that compacted and full states
// replay to the same state. Replay may use a fixed amount of memory for its buffer and hints.
func FuzzReplaySnapshot(f *testing.F) {
	const fixed = bufferBytes + 4<<16
	var names []byte
	for i := range 500 {
		names = fmt.Appendf(names, "alive: %d 1.1.1.1:1\n", i)
	}
	f.Add(names, false)
	f.Add(bytes.Repeat([]byte("#\n"), 1000), false)
	f.Add(sampleSnapshot(), true)
	f.Add([]byte("alive: a 127.0.0.1:7946\nclock: 4\nleave\nclock: 9\n"), false)
	f.Add([]byte("# state: begin\n# alive: \"x\\n\" [::1]:1\n# state: end 1\n# crc: 9 00000000\n"), false)
	f.Fuzz(func(t *testing.T, file []byte, rejoin bool) {
		testutil.CheckMemoryLimit(t, len(file), fixed+64*len(file)+64<<10, func() { Replay(bytes.NewReader(file), rejoin) })
		s, report := Replay(bytes.NewReader(file), rejoin)
		got := s.Recovered()
		if report.Clean+report.Torn != int64(len(file)) || report.Lines != uint64(bytes.Count(file, []byte("\n"))) {
			t.Fatalf("report: got %+v of %d bytes", report, len(file))
		}
		if len(file) < bufferBytes && !bytes.Contains(file, []byte("#")) {
			if want := naiveReplay(string(file), rejoin); !reflect.DeepEqual(got, want) {
				t.Fatalf("got %+v, naiveReplay returns %+v", got, want)
			}
		}
		frozen := s.Image()
		again, report := Replay(bytes.NewReader(frozen.AppendCompacted(nil)), rejoin)
		if !sameRecovered(again.Recovered(), got) || report.Skipped+report.Damaged != 0 {
			t.Fatalf("compacted: got %+v, want %+v; %+v", again.Recovered(), got, report)
		}
		file = append(file[:wholeLines(file)], frozen.AppendState(nil)...)
		again, _ = Replay(bytes.NewReader(file), rejoin)
		if !sameRecovered(again.Recovered(), got) {
			t.Fatalf("restated: got %+v, want %+v", again.Recovered(), got)
		}
	})
}

// wholeLines returns the length of the complete lines of file.
func wholeLines(file []byte) int { return bytes.LastIndexByte(file, '\n') + 1 }

// millionLines returns a history of 10,000 members without checksums or compactions.
func millionLines() []byte {
	var b []byte
	for i := range 1_000_000 {
		n := i % 10_000 * 7919 % 10_000 // without an overflow of 32 bits
		switch {
		case i%10 == 9:
			b = fmt.Appendf(b, "clock: %d\n", i)
		case i%3 == 2:
			b = fmt.Appendf(b, "not-alive: node-%05d\n", n)
		default:
			b = fmt.Appendf(b, "alive: node-%05d 10.0.%d.%d:7946\n", n, n/250, n%250+1)
		}
	}
	return b
}

func TestReplayMemoryDependsOnMembersNotLines(t *testing.T) {
	file := millionLines()
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	s, _ := Replay(bytes.NewReader(file), false)
	runtime.ReadMemStats(&after)
	if got, limit := after.TotalAlloc-before.TotalAlloc, uint64(6<<20); got > limit {
		t.Errorf("allocated for %d members in %d bytes: got %d, want at most %d", s.Len(), len(file), got, limit)
	}
	runtime.KeepAlive(s)
}

func BenchmarkReplay(b *testing.B) {
	file := millionLines()
	sealed := AppendChecksummed(nil, file)
	for name, file := range map[string][]byte{"plain": file, "sealed": sealed} {
		b.Run(name, func(b *testing.B) {
			b.SetBytes(int64(len(file)))
			b.ReportAllocs()
			for b.Loop() {
				Replay(bytes.NewReader(file), false)
			}
		})
	}
}

func BenchmarkAppendRecord(b *testing.B) {
	s := New(false)
	var lines []byte
	b.ReportAllocs()
	for i := uint64(0); b.Loop(); i++ {
		lines = s.AppendRecord(lines[:0], Record{Kind: RecordEventClock, LTime: i})
	}
}

func BenchmarkAppendAlive(b *testing.B) {
	s := New(false)
	var lines []byte
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		lines = s.AppendRecord(lines[:0], aliveRecord("node-1", byte(i%2+1)))
	}
}

func BenchmarkImage(b *testing.B) {
	s := New(false)
	for i := range 10_000 {
		s.AppendRecord(nil, aliveRecord(fmt.Sprint("node-", i), 1))
	}
	b.Run("copy", func(b *testing.B) {
		for b.Loop() {
			s.Image()
		}
	})
	b.Run("compact", func(b *testing.B) {
		var dst []byte
		for b.Loop() {
			f := s.Image()
			dst = f.AppendCompacted(dst[:0])
		}
	})
}

// endless reads like a snapshot with the given number of members.
type endless struct {
	next, members int
	rest          string
}

func (e *endless) Read(b []byte) (int, error) {
	for e.rest == "" {
		if e.next == e.members {
			return 0, io.EOF
		}
		e.rest = "alive: " + strconv.Itoa(e.next) + " 10.0.0.1:1\n"
		e.next++
	}
	n := copy(b, e.rest)
	e.rest = e.rest[n:]
	return n, nil
}

func TestReplayLimitsMembers(t *testing.T) {
	testutil.Long(t)
	s, report := Replay(&endless{members: membersMax + 3}, false)
	if s.Len() != membersMax || report.Skipped != 3 || len(report.Examples) != 3 {
		t.Errorf("%d members, %d lines skipped, want %d and 3", s.Len(), report.Skipped, membersMax)
	}
}

func TestReportLimitsExamples(t *testing.T) {
	const lines = 10 * examplesMax
	_, report := Replay(strings.NewReader(strings.Repeat("alive: "+strings.Repeat("x", 5*exampleBytesMax)+"\n", lines)), false)
	if report.Skipped != lines || len(report.Examples) != examplesMax {
		t.Errorf("%d lines skipped, %d examples, want %d and %d", report.Skipped, len(report.Examples), lines, examplesMax)
	}
	for _, e := range report.Examples {
		if len(e.Text) > exampleBytesMax {
			t.Errorf("example of %d bytes, want %d at most", len(e.Text), exampleBytesMax)
		}
	}
}

func TestChecksumLengthIsLimited(t *testing.T) {
	for size, want := range map[int64]bool{1: true, checksumBytesMax: true, checksumBytesMax + 1: false, 1 << 40: false} {
		if _, _, ok := parseChecksum(fmt.Append(nil, size, " 0123abcd")); ok != want {
			t.Errorf("a checksum of %d bytes is understood: %v", size, ok)
		}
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
		what := fmt.Sprintf("%.40q", lines)
		testutil.Want(t, what+": name", r.Node, "a")
		testutil.Want(t, what+": seeds", r.Seeds, 7)
		testutil.Want(t, what+": alive members", len(r.Alive), 1)
		testutil.Want(t, what+": skipped lines", report.Skipped, skipped)
	}
}

func TestReportCountsMalformedChecksumsAndLeaves(t *testing.T) {
	const line = "clock: 5\n"
	for _, checksum := range []string{"9", "x 00000000", "0 00000000", "9 0000000", "9 0000000g", "10 00000000", "8 00000000"} {
		s, report := Replay(strings.NewReader(line+"# crc: "+checksum+"\n"), false)
		testutil.Want(t, checksum+": Damaged", report.Damaged, 1)
		testutil.Want(t, checksum+": Clock", s.Recovered().Clock, 5)
	}
	s, report := Replay(strings.NewReader("leave\nleave\ncoordinate: x\nalive: a# crc: 10.0.0.1:1\n"), false)
	testutil.Want(t, "report: Leaves", report.Leaves, 2)
	testutil.Want(t, "report: Skipped", report.Skipped, 0)
	testutil.Want(t, "report: Damaged", report.Damaged, 0)
	testutil.Want(t, "report: Len", s.Len(), 1)
	testutil.Want(t, "report: Left", s.Recovered().Left, false)
}
