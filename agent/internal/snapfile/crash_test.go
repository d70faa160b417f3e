package snapfile

import (
	"bufio"
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"serf/agent/journal"
	"serf/membership/snapshot"
	"serf/sim/testutil"
)

// The tests are short by default. Complete runs use -snapshot.kills=200 -snapshot.cuts=20000.
var (
	snapshotKills = flag.Int("snapshot.kills", 20, "how often to kill a writer of snapshots")
	snapshotCuts  = flag.Int("snapshot.cuts", 1500, "how often to cut the power of a writer of snapshots")
)

const (
	// snapshotChildVariable contains the path of the file that the test binary writes until it is
	// killed.
	snapshotChildVariable = "SERF_TEST_SNAPSHOT"
	// snapshotChildMin is small, so that the writer compacts the file often.
	snapshotChildMin = 4096
)

func init() {
	if path := os.Getenv(snapshotChildVariable); path != "" {
		writeHistory(path)
	}
}

// writeHistory continues the history in the file and prints the last step written.
func writeHistory(path string) {
	s := newFile(osDisk{}, path, nil, snapshotChildMin)
	recovered, err := s.open(false)
	if err != nil {
		fmt.Println("error", err)
		os.Exit(1)
	}
	h := newHistory()
	for i := recovered.EventClock + 1; ; i++ {
		s.Append(h.records(i)...)
		if i%7 == 0 {
			if err := s.write(time.Now()); err != nil {
				fmt.Println("error", err)
				os.Exit(1)
			}
			fmt.Println(i)
		}
	}
}

// history is an endless, deterministic sequence of records. Step i ends with event clock i, which
// identifies the step in a recovered state.
type history struct{ names int }

func newHistory() history { return history{names: 40} }

func (h history) records(i uint64) []snapshot.Record {
	rng := rand.New(rand.NewPCG(i, 1))
	r := aliveRecord(rng.IntN(h.names))
	if rng.IntN(8) == 0 {
		r.Name += "\nodd"
	}
	about := &snapshot.About{Tags: map[string]string{"step": fmt.Sprint(i, "\n")}}
	switch rng.IntN(6) {
	case 0:
		r.Kind = snapshot.RecordFailed
		about.Since = int64(i)
		about.IsPrivate = rng.IntN(2) == 0
	case 1:
		r.Kind = snapshot.RecordLeft
		about.Since = int64(i)
	case 2:
		r.Kind = snapshot.RecordGone
	}
	records := []snapshot.Record{r, {Kind: snapshot.RecordAbout, Name: r.Name, About: about}}
	switch rng.IntN(8) {
	case 0:
		records = append(records, snapshot.Record{Kind: snapshot.RecordWatch, Hash: i})
	case 1:
		records = append(records, snapshot.Record{Kind: snapshot.RecordKnownAt, LTime: i + 1})
	case 2:
		records = append(records, snapshot.Record{Kind: snapshot.RecordDrains, About: about})
	}
	return append(records, eventRecord(i))
}

// walk applies a history to a state in memory.
type walk struct {
	history
	state *snapshot.State
	at    uint64
}

func newWalk() *walk { return &walk{history: newHistory(), state: snapshot.New(false)} }

// to returns the state after step i.
func (w *walk) to(i uint64) snapshot.Recovered {
	for ; w.at < i; w.at++ {
		for _, r := range w.records(w.at + 1) {
			w.state.AppendRecord(nil, r)
		}
	}
	return w.state.Recovered()
}

// check fails unless got is the state after the acknowledged step or a later one, perhaps with a
// part of the next step.
func (w *walk) check(t *testing.T, got snapshot.Recovered, acknowledged uint64) {
	t.Helper()
	if got.EventClock < acknowledged {
		t.Fatalf("step %d was acknowledged, but only %d recovered", acknowledged, got.EventClock)
	}
	want := w.to(got.EventClock)
	image := w.state.Image()
	file := image.AppendCompacted(nil)
	var lines []byte
	for _, r := range w.records(w.at + 1) {
		lines = w.state.AppendRecord(lines, r)
	}
	// A step has several lines, and the file can end after each of them.
	for line := range bytes.Lines(lines) {
		if reflect.DeepEqual(got, want) {
			return
		}
		file = append(file, line...)
		next, _ := snapshot.Replay(bytes.NewReader(file), false)
		want = next.Recovered()
	}
	t.Fatalf("step %d: got %v, want a state before %v", got.EventClock, got, want)
}

func TestKilledSnapshotWriterLosesNoWrittenRecord(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "snap")
	rng := rand.New(rand.NewPCG(uint64(time.Now().UnixNano()), 0))
	for round := range *snapshotKills {
		acknowledged := killWriter(t, self, path, time.Duration(rng.IntN(40_000))*time.Microsecond)
		file, err := os.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		s, report := snapshot.Replay(file, false)
		_ = file.Close()
		if report.Skipped+report.Damaged != 0 {
			t.Errorf("round %d: got %+v", round, report)
		}
		newWalk().check(t, s.Recovered(), acknowledged)
	}
	if info, err := os.Stat(path); err != nil || info.Size() > 16*snapshotChildMin {
		t.Errorf("the file at the end: got %v, %v", info, err)
	}
}

// killWriter starts a writer and kills it after its first write and the given time. It returns the
// last acknowledged step.
func killWriter(t *testing.T, self, path string, after time.Duration) (acknowledged uint64) {
	t.Helper()
	cmd := exec.Command(self)
	cmd.Env = append(os.Environ(), snapshotChildVariable+"="+path)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	steps := bufio.NewScanner(out)
	for steps.Scan() {
		n, err := strconv.ParseUint(steps.Text(), 10, 64)
		if err != nil {
			t.Fatalf("unexpected output %q", steps.Text())
		}
		if acknowledged == 0 {
			kill := time.AfterFunc(after, func() { _ = cmd.Process.Kill() })
			defer kill.Stop()
		}
		acknowledged = n
	}
	_ = cmd.Wait()
	if status, ok := cmd.ProcessState.Sys().(syscall.WaitStatus); !ok || status.Signal() != syscall.SIGKILL || acknowledged == 0 {
		t.Fatalf("the writer ended by itself: %v", cmd.ProcessState)
	}
	return acknowledged
}

// The power fails at a random change of the disk. Synced records must survive. Later ones may be
// lost or incomplete.
func TestSyncedRecordsSurvivePowerCut(t *testing.T) {
	testutil.Slow(t)
	seen := make(map[string]int)
	for seed := range uint64(*snapshotCuts) {
		rng := rand.New(rand.NewPCG(seed, 2))
		d := newFakeDisk()
		log := journal.New(journal.Options{})
		d.windows = seed%2 == 1
		mode := []string{"plain", "in place", "full"}[seed%3]
		switch mode {
		case "in place":
			d.fail = func(op, _ string, _ int64) error {
				if op == "rename" {
					return syscall.EBUSY
				}
				return nil
			}
		case "full":
			d.fail = func(op, _ string, _ int64) error {
				if rng.IntN(9) == 0 {
					return syscall.ENOSPC
				}
				return nil
			}
		}
		s := newFile(d, snapPath, log, 600)
		for _, err := s.open(false); err != nil; _, err = s.open(false) {
			s = newFile(d, snapPath, log, 600) // an agent would not start
		}
		d.steps = rng.IntN(120)
		acknowledged, last := writeUntilPowerCut(t, s, d, rng)
		left := d.powerCut(rng, mode != "plain")
		text := left.text(snapPath)
		again := newFile(left, snapPath, log, 600)
		got, err := again.open(false)
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		seen[mode+" "+cutKind(text, got, acknowledged, last)]++
		if mode == "plain" {
			newWalk().check(t, got, acknowledged)
		} else {
			checkUnchanged(t, seed, got, acknowledged, last)
		}
		if t.Failed() {
			t.Fatalf("seed %d, acknowledged %d of %d, file\n%s", seed, acknowledged, last, text)
		}
		for i := range uint64(20) {
			again.Append(newHistory().records(last + 1 + i)...)
			if err := again.write(time.Now()); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
		checkSnapshotFile(t, again, left.text(snapPath))
		if t.Failed() {
			t.Fatalf("seed %d, file after the cut\n%s", seed, text)
		}
	}
	t.Log(seen)
	for _, kind := range []string{"plain torn", "plain lost", "plain all", "in place torn", "in place lost", "full lost"} {
		if *snapshotCuts >= 500 && seen[kind] == 0 {
			t.Errorf("no case of %q: got %v", kind, seen)
		}
	}
}

// cutKind classifies the effect of the power cut on the file.
func cutKind(text string, got snapshot.Recovered, acknowledged, last uint64) string {
	switch {
	case text != "" && !strings.HasSuffix(text, "\n"):
		return "torn"
	case got.EventClock == last:
		return "all"
	case got.EventClock > acknowledged:
		return "some"
	}
	return "lost"
}

// writeUntilPowerCut returns the last step that was durable and the last one recorded.
func writeUntilPowerCut(t *testing.T, s *File, d *fakeDisk, rng *rand.Rand) (acknowledged, last uint64) {
	h := newHistory()
	now := time.Unix(1e9, 0)
	for count := testutil.LoopLimit(t, 1_000_000); ; count() {
		last++
		s.Append(h.records(last)...)
		now = now.Add(time.Second)
		if rng.IntN(3) > 0 {
			continue
		}
		err := s.write(now)
		if err == nil && rng.IntN(4) == 0 {
			err = s.sync()
		} else if err == nil {
			continue
		}
		d.mu.Lock()
		cut := d.steps == 0
		d.mu.Unlock()
		if err == nil {
			acknowledged = last
		}
		if cut {
			return acknowledged, last
		}
	}
}

// checkUnchanged checks a recovered state after disk errors and a power cut. Members without
// records after the last acknowledged step must be unchanged, and clocks between both steps.
func checkUnchanged(t *testing.T, seed uint64, got snapshot.Recovered, acknowledged, last uint64) {
	t.Helper()
	if got.EventClock < acknowledged || got.EventClock > last {
		t.Errorf("seed %d: event clock: got %d, want %d to %d", seed, got.EventClock, acknowledged, last)
	}
	w := newWalk()
	want := statusByName(w.to(acknowledged))
	touched := make(map[string]bool)
	for i := acknowledged + 1; i <= last; i++ {
		touched[w.records(i)[0].Name] = true
	}
	have := statusByName(got)
	for i := range w.names {
		for _, name := range []string{fmt.Sprint("n", i), fmt.Sprint("n", i, "\nodd")} {
			if !touched[name] && have[name] != want[name] {
				t.Errorf("seed %d: %q: got %q, want %q", seed, name, have[name], want[name])
			}
		}
	}
}

// statusByName describes each member: its status, its address and what else the file has about it.
func statusByName(r snapshot.Recovered) map[string]string {
	out := make(map[string]string)
	for _, m := range r.Alive {
		out[m.Name] = "alive " + m.Addr.String()
	}
	for _, m := range r.Failed {
		out[m.Name] = "failed " + m.Addr.String()
	}
	for _, m := range r.Gone {
		out[m.Name] = "left " + m.Addr.String()
	}
	for name, about := range r.About {
		out[name] += fmt.Sprint(" ", about)
	}
	return out
}
