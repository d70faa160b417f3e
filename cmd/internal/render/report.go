package render

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	"serf/agent/journal"
	"serf/cmd/internal/render/serverlist"
)

// The levels of log lines.
const levelErr, levelWarn, levelInfo = journal.Err, journal.Warn, journal.Info

const (
	// component is the name of this command in log lines.
	component = "render"
	// flushTimeout is how long the exit waits for the reader of the log.
	flushTimeout = 2 * time.Second
)

// lineLog takes the text of one log line.
type lineLog func(level journal.Level, text string)

// printLines returns a log that waits for w, and so loses no line.
func printLines(w io.Writer) lineLog {
	return func(level journal.Level, text string) {
		fmt.Fprintln(w, journal.NewLine(time.Now(), level, component, text).Text)
	}
}

// queueLines returns a log that never waits for w, and is safe for concurrent use. A list must
// follow the cluster even if its log is not read. flush waits up to flushTimeout for the queued
// lines.
func queueLines(w io.Writer) (log lineLog, flush func()) {
	j := journal.New(journal.Options{})
	j.AddSink(w, levelInfo)
	log = func(level journal.Level, text string) { j.Printf(level, component, "%s", text) }
	return log, func() { j.Flush(flushTimeout) }
}

// reporter writes the log, and repeats the problems that last. Their subjects only tell them apart.
type reporter struct {
	lines    lineLog
	remind   time.Duration
	problems map[string]*problem // by subject
}

type problem struct {
	level           journal.Level
	text            string
	since, loggedAt time.Time
}

func newReporter(lines lineLog, remind time.Duration) *reporter {
	return &reporter{lines: lines, remind: remind, problems: map[string]*problem{}}
}

func (r *reporter) printf(level journal.Level, format string, args ...any) {
	r.lines(level, fmt.Sprintf(format, args...))
}

// change logs a decision about a server, with one of the phrases in verdicts.go.
func (r *reporter) change(key string, c serverlist.Change, phrase string) {
	addr := c.Addr.String()
	if key == membersKey || c.Addr.Port() == 0 {
		addr = c.Addr.Addr().String()
	}
	r.printf(levelInfo, "%s: %s (%s) %s: %s", label(key), journal.QuoteUnprintable(c.Name), addr, phrase, c.Reason)
}

// set notes the problem of a subject, or its end if err is nil. It logs the beginning, each new
// cause, and the end.
func (r *reporter) set(subject string, level journal.Level, err error) {
	p := r.problems[subject]
	switch {
	case err != nil && (p == nil || p.level != level):
		r.problems[subject] = &problem{level, err.Error(), time.Now(), time.Now()}
		r.printf(level, "%v", err)
	case err != nil:
		if withoutDigits(p.text) != withoutDigits(err.Error()) {
			r.printf(level, "%v", err)
		}
		p.text = err.Error()
	case p != nil:
		delete(r.problems, subject)
		r.printf(levelInfo, "this earlier problem is resolved: %s", p.text)
	}
}

// withoutDigits removes the times, ports and process IDs that differ in each attempt.
func withoutDigits(text string) string {
	return strings.Join(strings.FieldsFunc(text, unicode.IsDigit), "")
}

// drop removes the problem of a subject without calling it resolved.
func (r *reporter) drop(subject string) { delete(r.problems, subject) }

// repeat logs the problems again that have lasted for another interval.
func (r *reporter) repeat(now time.Time) {
	for _, p := range r.sorted() {
		if now.Sub(p.loggedAt) >= r.remind {
			p.loggedAt = now
			r.printf(p.level, "%s (for %v)", p.text, now.Sub(p.since).Round(time.Second))
		}
	}
}

// summary returns all problems in one line, or "".
func (r *reporter) summary() string {
	var texts []string
	for _, p := range r.sorted() {
		texts = append(texts, fmt.Sprintf("[%s] %s", p.level, p.text))
	}
	return strings.Join(texts, " ")
}

// sorted returns the problems, with the errors first.
func (r *reporter) sorted() []*problem {
	return slices.SortedFunc(maps.Values(r.problems), func(a, b *problem) int {
		return cmp.Or(cmp.Compare(b.level, a.level), strings.Compare(a.text, b.text))
	})
}

// wrap puts a text before err, unless that is nil.
func wrap(err error, format string, args ...any) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), err)
}
