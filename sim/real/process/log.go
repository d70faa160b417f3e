package process

import (
	"slices"
	"sort"
	"strings"
	"time"
)

// linesMax bounds the memory for the output of an agent. At the limit the older half is dropped.
const linesMax = 1 << 18

// Line is a line that an agent has printed.
type Line struct {
	At   time.Time // when it was read
	Text string    // without the newline
}

// Lines returns what the agent has printed since its last start.
func (a *Agent) Lines() []Line { return a.log.last(linesMax) }

// Log returns Lines as one text.
func (a *Agent) Log() string { return join(a.Lines()) }

// Tail returns the last lines that the agent has printed.
func (a *Agent) Tail() string { return a.log.tail(tailLinesMax) }

// agentLog is an io.Writer that records the output of an agent.
type agentLog struct {
	lineWriter
	ready chan struct{} // closed after readyText
	lines []Line        // guarded by lineWriter.mu
}

func newAgentLog(onLine func(string)) *agentLog {
	l := &agentLog{ready: make(chan struct{})}
	isReady := false
	l.onLine = func(line string) {
		if !isReady && strings.Contains(line, readyText) {
			isReady = true
			close(l.ready)
		}
		if len(l.lines) == linesMax {
			l.lines = slices.Delete(l.lines, 0, linesMax/2)
		}
		l.lines = append(l.lines, Line{time.Now(), line})
		if onLine != nil {
			onLine(line)
		}
	}
	return l
}

// last returns a copy of the last n lines.
func (l *agentLog) last(n int) []Line {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.lines[max(0, len(l.lines)-n):])
}

func (l *agentLog) tail(n int) string { return strings.TrimSpace(join(l.last(n))) }

// find returns the first matching line that is not older than since.
func (l *agentLog) find(since time.Time, matches func(string) bool) (Line, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	first := sort.Search(len(l.lines), func(i int) bool { return !l.lines[i].At.Before(since) })
	for _, line := range l.lines[first:] {
		if matches(line.Text) {
			return line, true
		}
	}
	return Line{}, false
}

func join(lines []Line) string {
	var b strings.Builder
	for _, line := range lines {
		b.WriteString(line.Text)
		b.WriteByte('\n')
	}
	return b.String()
}
