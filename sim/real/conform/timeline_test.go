//go:build real

package conform

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// timeline records the messages and steps of a check, to explain its failure. It is safe for
// concurrent use.
type timeline struct {
	mu      sync.Mutex
	start   time.Time
	ended   bool
	moments []moment
	names   map[string]string // of the agents, by IP address
}

// moment is one message or step.
type moment struct {
	at time.Duration
	// text is called only after a failure, because decoding every message would slow the checks.
	text func() string
}

const (
	// repeatWithin is the number of preceding lines in which an equal line is counted instead of
	// printed. Polling and gossip repeat a few lines in turn.
	repeatWithin = 4
	// linesAtEachEnd is what remains of a long timeline. Its start has the cause, and its end the
	// effect.
	linesAtEachEnd = 30
)

func (l *timeline) add(text func() string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.ended {
		l.moments = append(l.moments, moment{time.Since(l.start), text})
	}
}

// note records a step of the check.
func (l *timeline) note(format string, args ...any) {
	l.add(func() string { return fmt.Sprintf(format, args...) })
}

// noteLate is note for something that may become known only after the failure.
func (l *timeline) noteLate(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.moments = append(l.moments, moment{time.Since(l.start), func() string { return fmt.Sprintf(format, args...) }})
}

// message records the messages of one packet or stream. text has a line for each.
func (l *timeline) message(from, to string, text func() string) {
	l.add(func() string {
		route := from + " > " + to + "  "
		return route + strings.ReplaceAll(text(), "\n", "\n"+route)
	})
}

// end records the failure. Later messages cannot explain it, and are not recorded.
func (l *timeline) end() {
	l.note("the check fails")
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ended = true
}

// addAgent makes sender return a name for an address.
func (l *timeline) addAgent(name, ip string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.names[ip] = name
}

// sender returns the name of the agent at an address. An agent need not open streams from its own
// address, so any address stands for a single agent.
func (l *timeline) sender(addr net.Addr) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	ip, _, _ := net.SplitHostPort(addr.String()) // the address of a socket always has a port
	for at, name := range l.names {
		if at == ip || len(l.names) == 1 {
			return name
		}
	}
	return ip
}

// timedLine is a line of a timeline with its repetitions.
type timedLine struct {
	text        string
	first, last time.Duration
	count       int
}

func (l timedLine) String() string {
	text := fmt.Sprintf("%7.3f  %s", l.first.Seconds(), l.text)
	if l.count > 1 {
		text += fmt.Sprintf(" (%d times, until %.3f)", l.count, l.last.Seconds())
	}
	return text
}

// String returns the lines in the order of time.
func (l *timeline) String() string {
	l.mu.Lock()
	moments := l.moments
	l.mu.Unlock()
	var lines []timedLine
	for _, m := range moments {
		for text := range strings.SplitSeq(m.text(), "\n") {
			recent := lines[max(0, len(lines)-repeatWithin):]
			if i := slices.IndexFunc(recent, func(l timedLine) bool { return l.text == text }); i >= 0 {
				recent[i].count, recent[i].last = recent[i].count+1, m.at
				continue
			}
			lines = append(lines, timedLine{text, m.at, m.at, 1})
		}
	}
	var texts []string
	for _, line := range lines {
		texts = append(texts, line.String())
	}
	if omitted := len(texts) - 2*linesAtEachEnd; omitted > 1 {
		texts = slices.Replace(texts, linesAtEachEnd, linesAtEachEnd+omitted, fmt.Sprintf("%9s(%d lines omitted)", "", omitted))
	}
	return strings.Join(texts, "\n")
}

func TestTimelineCountsEqualLines(t *testing.T) {
	var l timeline
	for i, text := range []string{"start", "request", "reply\ngossip", "request", "reply", "request", "dead"} {
		l.moments = append(l.moments, moment{time.Duration(i) * 250 * time.Millisecond, func() string { return text }})
	}
	want := `  0.000  start
  0.250  request (3 times, until 1.250)
  0.500  reply (2 times, until 1.000)
  0.500  gossip
  1.500  dead`
	if got := l.String(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestLongTimelineKeepsItsStartAndItsFailure(t *testing.T) {
	l := timeline{start: time.Now()}
	for i := range 100 {
		l.note("step %d", i)
	}
	l.end()
	l.note("too late")
	got := l.String()
	wantTexts(t, got, "step 0\n", "step 29\n         (41 lines omitted)\n", "step 71\n")
	if !strings.HasSuffix(got, "the check fails") {
		t.Errorf("the failure is not the last line:\n%s", got)
	}
}
