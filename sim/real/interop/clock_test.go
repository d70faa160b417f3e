//go:build real

package interop

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"serf/agent/rpc"
)

// clockSource is added to the binary. It reads the offset of the time of day, in seconds, from file
// descriptor 3.
const clockSource = `package main

import (
	"bufio"
	"os"
	"strconv"
	"sync/atomic"
	"time"
)

func init() {
	go func() {
		for lines := bufio.NewScanner(os.NewFile(3, "clock")); lines.Scan(); {
			seconds, _ := strconv.ParseInt(lines.Text(), 10, 64)
			atomic.StoreInt64(&time.Wrong, seconds)
		}
	}()
}
`

// buildWithClock builds the agent with an adjustable time of day in time.Now. This has the same
// effect as setting the clock of the host: the monotonic clock does not change. No other code is
// replaced.
func buildWithClock(t *testing.T) side {
	t.Helper()
	dir := t.TempDir()
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}
	library := filepath.Join(strings.TrimSpace(string(root)), "src", "time", "time.go")
	text, err := os.ReadFile(library)
	if err != nil {
		t.Fatal(err)
	}
	changed := string(text) + "\n// Wrong is the offset of the time of day in seconds.\nvar Wrong int64\n"
	for old, new := range map[string]string{
		"\nimport (\n":                          "\nimport (\n\t\"sync/atomic\"\n",
		"\n\tsec, nsec, mono := runtimeNow()\n": "\n\tsec, nsec, mono := runtimeNow()\n\tsec += atomic.LoadInt64(&Wrong)\n",
	} {
		if strings.Count(changed, old) != 1 {
			t.Fatalf("%s has an unexpected form: no %q", library, old)
		}
		changed = strings.Replace(changed, old, new, 1)
	}
	module, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	replace := make(map[string]string)
	for path, content := range map[string]string{library: changed, filepath.Join(module, "cmd/serf/clock_of_test.go.go"): clockSource} {
		replace[path] = filepath.Join(dir, filepath.Base(path))
		if err := os.WriteFile(replace[path], []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "overlay.json"), overlay, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	s := side{"ours", filepath.Join(dir, "serf")}
	// Most of the library depends on package time; it is built at low priority, so that the agents
	// of other tests have time, and without inlining, which takes a quarter less.
	build := exec.Command("nice", "-n", "10", "go", "build", "-tags", "codec.notfastpath", "-gcflags=all=-l",
		"-overlay", filepath.Join(dir, "overlay.json"), "-o", s.path, "serf/cmd/serf")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build: %v\n%s", err, out)
	}
	return s
}

// clocked is an agent with an adjustable time of day.
type clocked struct {
	*agent
	snapshot string
	clock    *os.File
	client   *rpc.Client
	stream   *rpc.Stream
	want     []string // expected records since its start: user events and departures
	received []string // records
	sealed   int      // message count of its key at the last check
}

// clockedMembers is an encrypted cluster of three agents.
type clockedMembers struct {
	t    *testing.T
	all  []*clocked
	sent int
}

// newClocked starts the cluster. Its members have keyrings and snapshots.
func newClocked(t *testing.T) *clockedMembers {
	t.Helper()
	c := &clockedMembers{t: t}
	s, dir := buildWithClock(t), t.TempDir()
	for i := range 3 {
		read, write, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _, _ = read.Close(), write.Close() })
		ring := filepath.Join(dir, fmt.Sprint("ring", i))
		if err := os.WriteFile(ring, []byte(`["`+key32+`"]`), 0o600); err != nil {
			t.Fatal(err)
		}
		a := &clocked{clock: write, snapshot: filepath.Join(dir, fmt.Sprint("snapshot", i))}
		a.agent = newAgent(t, s, fmt.Sprint("clock", i), "-log-level=info", "-keyring-file="+ring, "-snapshot="+a.snapshot,
			"-event-handler=query:up=printf up-$SERF_SELF_NAME")
		a.Prepare = func(cmd *exec.Cmd) { cmd.ExtraFiles = []*os.File{read} }
		c.all = append(c.all, a)
		a.begin(t)
		if i > 0 {
			checkJoined(t, a.must(t, ours, "join", c.all[0].Bind))
		}
	}
	awaitMembers(t, c.agents(), statuses(c.agents(), nil, ""))
	return c
}

func (c *clockedMembers) agents() (list []*agent) {
	for _, a := range c.all {
		list = append(list, a.agent)
	}
	return list
}

// begin starts a and subscribes to its events.
func (a *clocked) begin(t *testing.T) {
	t.Helper()
	a.MustStart(t)
	a.client, a.want, a.received = dialAgent(t, a.agent), nil, nil
	stream, err := a.client.Stream(t.Context(), "user,member-failed,member-leave,member-reap")
	if err != nil {
		t.Fatal(err)
	}
	a.stream = stream
}

// jump sets the offset of the time of day of a.
func (a *clocked) jump(t *testing.T, d time.Duration) {
	t.Helper()
	if _, err := fmt.Fprintf(a.clock, "%d\n", int64(d/time.Second)); err != nil {
		t.Fatal(err)
	}
}

// event sends an event and waits until all members have delivered it.
func (c *clockedMembers) event(by *clocked) {
	c.t.Helper()
	name := fmt.Sprint("e", c.sent)
	c.sent++
	if err := by.client.UserEvent(c.t.Context(), name, nil, false); err != nil {
		c.t.Fatalf("event %s: %v", name, err)
	}
	for _, a := range c.all {
		a.delivers(c.t, "user "+name)
	}
}

// delivers waits until a has delivered what and all earlier records. Any other record fails the
// test.
func (a *clocked) delivers(t *testing.T, what string) {
	t.Helper()
	a.want = append(a.want, what)
	ctx, cancel := context.WithTimeout(t.Context(), convergeTimeout)
	defer cancel()
	for len(a.received) < len(a.want) {
		e, err := a.stream.Next(ctx)
		if err != nil {
			t.Fatalf("%s has delivered %v, want %v: %v", a.Node, a.received, a.want, err)
		}
		a.received = append(a.received, strings.TrimSpace(e.Type+" "+e.Name))
	}
	if !slices.Equal(a.received, a.want) {
		t.Fatalf("%s has delivered %v, want %v", a.Node, a.received, a.want)
	}
}

// TestClockChangesDoNotDisturbCluster changes the clocks of two of three members in opposite
// directions, by an hour and by a day, during events, queries, changes of keys and tags, and
// undecryptable packets. There must be no false positives, lost or duplicate events, hangs or
// floods of log lines. A later crash must be detected.
func TestClockChangesDoNotDisturbCluster(t *testing.T) {
	if testing.Short() {
		t.Skip(`compiles most of the standard library again; "make suite SUITE=clock" runs it`)
	}
	t.Parallel()
	c := newClocked(t)
	for i, d := range []time.Duration{-time.Hour, time.Hour, -24 * time.Hour, 24 * time.Hour, 0} {
		c.changeClocks(i, d)
	}
	for i, a := range c.all {
		a.logIsCalm(t, i < 2)
	}
	c.crashInAnotherTime()
}

// changeClocks changes the clocks, with traffic before, during and after the change.
func (c *clockedMembers) changeClocks(round int, d time.Duration) {
	t, by := c.t, c.all[round%2]
	c.event(c.all[round%3])
	query, err := by.client.Query(t.Context(), rpc.QueryParams{Name: "up", Timeout: 2 * time.Second, Ack: true, WaitFull: true})
	if err != nil {
		t.Fatal(err)
	}
	unreadable(t, by.agent)
	c.all[0].jump(t, d)
	c.all[1].jump(t, -d)
	unreadable(t, by.agent)
	answered(t, query, len(c.all))
	c.event(c.all[(round+1)%3])
	by.must(t, ours, "keys", "-install="+key16)
	by.must(t, ours, "keys", "-remove="+key16)
	by.must(t, ours, "tags", "-set", "turn="+strconv.Itoa(round))
	c.event(c.all[(round+2)%3])
	awaitMembers(t, c.agents(), statuses(c.agents(), nil, ""))
	for _, a := range c.all {
		a.isStored(t)
	}
}

// unreadable sends packets that are encrypted with another key.
func unreadable(t *testing.T, a *agent) {
	nc := a.packets(t)
	for i := range 50 {
		_, _ = nc.Write(append([]byte{1, byte(i)}, make([]byte, 60)...))
	}
}

// answered waits for the acks and responses of all members, and for the end of the query.
func answered(t *testing.T, q *rpc.Query, members int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), convergeTimeout)
	defer cancel()
	got := make(map[string]bool)
	for {
		a, err := q.Next(ctx)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatalf("query: %v", err)
		}
		got[fmt.Sprint(a.Kind, " of ", a.From)] = true
	}
	if len(got) != 2*members {
		t.Errorf("got %v, want an ack and a response of each of %d members", got, members)
	}
}

// isStored waits until the snapshot of a contains the latest event. It checks that the message
// count of the key has not decreased.
func (a *clocked) isStored(t *testing.T) {
	t.Helper()
	// event_time is the next time, and the snapshot has the last one.
	clock := fmt.Sprintf("event-clock: %d\n", figure(t, a.client, "serf", "event_time")-1)
	eventually(t, a.snapshot+" holds the latest event", func() error {
		if b, err := os.ReadFile(a.snapshot); err != nil || !strings.Contains(string(b), clock) {
			return fmt.Errorf("no %q, %v", clock, err)
		}
		return nil
	})
	sealed := figure(t, a.client, "encryption", "messages_sealed")
	if sealed <= a.sealed {
		t.Errorf("%s has sealed %d messages, and %d before", a.Node, sealed, a.sealed)
	}
	a.sealed = sealed
}

// longStall matches a process stall of at least a minute. A busy machine causes shorter ones.
var longStall = regexp.MustCompile(`process stalled for \d+[hm]\d`)

// logIsCalm checks that the log of a is short, has no false positives, and shows the changes of its
// clock.
func (a *clocked) logIsCalm(t *testing.T, jumped bool) {
	t.Helper()
	const unreadable = "Decrypt packet failed" // 500 packets were sent
	past, future, lines := false, false, strings.Split(a.Log(), "\n")
	for _, line := range lines {
		line = strings.TrimSpace(line)
		if len(line) > 19 {
			if at, err := time.ParseInLocation("2006/01/02 15:04:05", line[:19], time.Local); err == nil {
				past, future = past || time.Since(at) > 23*time.Hour, future || time.Until(at) > 23*time.Hour
			}
		}
		isOtherError := strings.Contains(line, "[ERR]") && !strings.Contains(line, unreadable)
		if isOtherError || strings.Contains(line, "Suspect") || longStall.MatchString(line) {
			t.Errorf("%s logged: %s", a.Node, line)
		}
	}
	if past != jumped || future != jumped {
		t.Errorf("the log of %s has times of yesterday: %v, of tomorrow: %v, want both: %v", a.Node, past, future, jumped)
	}
	if n := strings.Count(a.Log(), unreadable); n > 6 {
		t.Errorf("%s logged %d lines about packets that it cannot read", a.Node, n)
	}
	if len(lines) > 150 {
		t.Errorf("%s logged %d lines:\n%s", a.Node, len(lines), a.Log())
	}
}

// crashInAnotherTime kills a member, and starts it with a clock before the time of its snapshot.
func (c *clockedMembers) crashInAnotherTime() {
	t, victim := c.t, c.all[2]
	rest := c.agents()[:2]
	victim.Kill()
	c.all[0].jump(t, time.Hour)
	c.all[1].jump(t, -time.Hour)
	awaitMembers(t, rest, statuses(c.agents(), victim.agent, "failed"))
	for _, a := range c.all[:2] {
		a.delivers(t, "member-failed")
	}
	victim.jump(t, -24*time.Hour)
	victim.begin(t)
	awaitMembers(t, c.agents(), statuses(c.agents(), nil, ""))
	c.event(c.all[1]) // must be the first record: events of the previous run are not repeated
	victim.isStored(t)
}
