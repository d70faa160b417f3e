//go:build unix

package handler

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"serf/agent/journal"
	"serf/eventbus"
	"serf/sim/testutil"
)

// patience is the timeout of conditions that a correct program fulfils much earlier.
const patience = testutil.HangTimeout

// world contains Handlers with their log, and a member that records the responses to queries.
type world struct {
	*Handlers
	t     *testing.T
	log   *journal.Journal
	lines *journal.Reader
	seen  []string // lines that waitForLog has read

	mu         sync.Mutex
	answers    []string
	respondErr func(payload []byte) error // error of Respond; may be nil
}

var _ Member = (*world)(nil)

// start runs the handlers of specs.
func start(t *testing.T, o Options, specs ...string) *world {
	t.Helper()
	w := &world{t: t, log: journal.New(journal.Options{})}
	w.lines = w.log.Subscribe(journal.Trace, 1<<14)
	w.Handlers = New(w, w.log)
	w.set(o, specs...)
	t.Cleanup(w.closeNow)
	return w
}

func (w *world) set(o Options, specs ...string) {
	w.t.Helper()
	handlers, err := ParseAll(specs)
	if err != nil {
		w.t.Fatal(err)
	}
	w.Set(handlers, o)
}

// closeNow closes the handlers and kills their scripts.
func (w *world) closeNow() {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	w.Close(ctx)
	w.closeAndWait() // Close waits only some seconds for a killed script
}

// closeAndWait closes the handlers and waits for their scripts.
func (w *world) closeAndWait() {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	w.Close(ctx)
	if ctx.Err() != nil {
		w.t.Fatal("handlers do not end")
	}
}

func (w *world) Self() *eventbus.Member { return self }

func (w *world) Respond(_ context.Context, _ eventbus.QueryID, payload []byte) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.respondErr != nil {
		if err := w.respondErr(payload); err != nil {
			return err
		}
	}
	if len(w.answers) > 0 {
		return eventbus.ErrResponded
	}
	w.answers = append(w.answers, string(payload))
	return nil
}

// response returns the response that was sent, or "" if there was none.
func (w *world) response() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return strings.Join(w.answers, "|")
}

// sendUserEvents passes user events with these names to the handlers.
func (w *world) sendUserEvents(names ...string) {
	for i, name := range names {
		w.Handle(eventbus.Event{Type: eventbus.User, Name: name, LTime: uint64(i + 1)})
	}
}

func (w *world) sendQuery(name, payload string) {
	w.Handle(eventbus.Event{Type: eventbus.Query, Name: name, LTime: 7, Payload: []byte(payload), Deadline: time.Now().Add(time.Minute)})
}

// waitForLog waits for a line that contains text and returns it without its time.
func (w *world) waitForLog(text string) string {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for {
		l, _, err := w.lines.Next(ctx)
		if err != nil {
			w.t.Fatalf("no %q in the log:\n%s", text, strings.Join(w.seen, "\n"))
		}
		line := datePattern.ReplaceAllString(l.Text, "")
		w.seen = append(w.seen, line)
		if strings.Contains(line, text) {
			return line
		}
	}
}

var datePattern = regexp.MustCompile(`^[0-9/]{10} [0-9:]{8} `)

// logText returns the lines of the log, without time.
func (w *world) logText() string {
	var b strings.Builder
	for _, l := range w.log.Tail() {
		b.WriteString(datePattern.ReplaceAllString(l.Text, "") + "\n")
	}
	return b.String()
}

// wantLog checks that the log contains the lines of want in this order.
func (w *world) wantLog(want ...string) {
	w.t.Helper()
	rest := w.logText()
	for _, line := range want {
		_, after, found := strings.Cut(rest, line+"\n")
		if !found {
			w.t.Errorf("no %q, or not in this order, in the log:\n%s", line, w.logText())
			return
		}
		rest = after
	}
}

// wantStats checks that exactly the counters in want are not zero, and their values.
func (w *world) wantStats(want map[string]uint64) {
	w.t.Helper()
	got := w.Stats()
	for name, n := range want {
		if got[name] != n {
			w.t.Errorf("%s is %d, want %d; all: %v", name, got[name], n, got)
		}
	}
	if len(got) != len(want) {
		w.t.Errorf("counters %v, want %v", got, want)
	}
}

// newGate returns a shell command that waits until open is called.
func newGate(t *testing.T) (wait string, open func()) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "gate")
	testutil.Require(t, syscall.Mkfifo(path, 0o600))
	fifo, err := os.OpenFile(path, os.O_RDWR, 0)
	testutil.Require(t, err)
	t.Cleanup(func() { _ = fifo.Close() })
	return "read x <" + journal.ShellWord(path), func() {
		_, err := fifo.WriteString("x\n")
		testutil.Require(t, err)
	}
}
