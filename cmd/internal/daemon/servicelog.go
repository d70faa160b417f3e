package daemon

import (
	"io"
	"strings"
	"time"

	"serf/agent/journal"
)

// ServiceLog returns the writer for the log of another command that runs as a service. If w is
// systemd's journal, it marks each message with its priority; otherwise it is w. Each write must be
// one whole message.
func ServiceLog(w io.Writer, getenv func(string) string) io.Writer {
	if !isJournald(w, getenv("JOURNAL_STREAM")) {
		return w
	}
	return priorityWriter{w}
}

type priorityWriter struct{ w io.Writer }

func (p priorityWriter) Write(message []byte) (int, error) {
	text := strings.TrimSuffix(string(message), "\n")
	level := levelOf(text)
	stamp, rest, _ := strings.Cut(text, " [")
	if _, err := time.Parse(journal.TimeLayout, stamp); err == nil {
		name, _, _ := strings.Cut(rest, "]")
		level, _ = journal.ParseLevel(name)
		text = "[" + rest // the journal records the time itself
	}
	if _, err := io.WriteString(p.w, addPriority(level, text)+"\n"); err != nil {
		return 0, err
	}
	return len(message), nil
}
