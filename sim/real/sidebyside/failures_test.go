//go:build real

package sidebyside

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// failedText precedes the name of a failed member in the log.
const failedText = "EventMemberFailed: "

// failedNode returns the member that a log line reports as failed.
func failedNode(line string) (node string, found bool) {
	_, rest, found := strings.Cut(line, failedText)
	node, _, _ = strings.Cut(rest, " ")
	return node, found
}

// failureLog finds reports that a running agent has failed. It is safe for concurrent use.
type failureLog struct {
	mu      sync.Mutex
	killed  []string
	reports []string
	firstAt time.Time // of the first report
}

// expect makes later reports about node count as true.
func (f *failureLog) expect(node string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.killed = append(f.killed, node)
}

// read examines a line that the agent named reporter has logged.
func (f *failureLog) read(reporter, line string) {
	node, found := failedNode(line)
	if !found {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if !slices.Contains(f.killed, node) {
		f.firstAt = cmp.Or(f.firstAt, time.Now())
		f.reports = append(f.reports, reporter+" reported "+node)
	}
}

func (f *failureLog) falseReports() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.reports)
}

// firstReportAt returns when the first false report was read, or the zero time.
func (f *failureLog) firstReportAt() time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.firstAt
}

func TestFailureIsFalseUnlessTheAgentWasKilled(t *testing.T) {
	var f failureLog
	f.read("a", "[INFO] serf: EventMemberJoin: n1 127.0.0.1")
	f.read("b", "[INFO] serf: EventMemberFailed: n1 127.0.0.1")
	f.expect("n1")
	f.read("c", "[INFO] serf: EventMemberFailed: n1 127.0.0.1")
	f.read("d", "[INFO] serf: EventMemberFailed: n10 127.0.0.10")
	if got, want := f.falseReports(), []string{"b reported n1", "d reported n10"}; !slices.Equal(got, want) {
		t.Errorf("false reports %q, want %q", got, want)
	}
}
