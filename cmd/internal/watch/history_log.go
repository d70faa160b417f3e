package watch

import (
	"context"
	"errors"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"serf/agent/journal"
	"serf/agent/rpc"
)

// This file reads the history from the log of an agent that has no other record of it, as with
// HashiCorp Serf.

const (
	// linePause is how long the log must be silent before the lines so far are shown. The agent
	// sends its stored lines first, but does not mark their end.
	linePause = 100 * time.Millisecond
	// logLinesMax limits the lines. An agent keeps half as many.
	logLinesMax = 2 * journal.TailLinesMax
	// zoneStep is the smallest difference between time zones.
	zoneStep = 15 * time.Minute
)

// readLog reads the log until ctx ends. After each pause, it calls show with all changes before
// started. It shows nothing if this client may not read the log.
func readLog(ctx context.Context, client *rpc.Client, started time.Time, show func([]record)) {
	monitor, err := client.Monitor(ctx, "info")
	if err != nil {
		return
	}
	var lines []string
	hasNewLines := false // since the last call of show
	showNewLines := func() {
		if hasNewLines {
			show(parseHistory(lines, started, time.Now()))
			hasNewLines = false
		}
	}
	for ctx.Err() == nil && len(lines) < logLinesMax {
		line, err := nextLine(ctx, monitor)
		if errors.Is(err, rpc.ErrClosed) {
			return
		}
		if err != nil {
			// The log has paused, so the stored lines have probably all arrived.
			showNewLines()
			continue
		}
		lines = append(lines, line)
		hasNewLines = true
	}
	showNewLines() // the log of a busy agent never pauses
	_ = monitor.Stop(context.WithoutCancel(ctx))
}

// nextLine returns an error if no line arrives within linePause.
func nextLine(ctx context.Context, monitor *rpc.Monitor) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, linePause)
	defer cancel()
	line, _, err := monitor.Next(ctx)
	return line, err
}

// parseHistory returns the changes before started that lines describe.
func parseHistory(lines []string, started, now time.Time) []record {
	offset := zoneOffset(lines, now)
	var list []record
	for _, line := range lines {
		at, text, isValid := parseLine(line)
		r, isChange := parseChange(text)
		if !isValid || !isChange {
			continue
		}
		r.at = at.Add(offset)
		if r.at.After(started) {
			break // the view has seen this change and the following ones itself
		}
		list = append(list, r)
	}
	return list
}

// zoneOffset returns what converts the times in lines to the local time zone. Lines do not name
// their zone, but the latest client that the agent has accepted is this one, which connected just
// before now. Without such a line, the offset is 0.
func zoneOffset(lines []string, now time.Time) time.Duration {
	accepted := now
	for _, line := range lines {
		at, text, isValid := parseLine(line)
		if isValid && strings.HasPrefix(text, "agent.ipc: Accepted client") {
			accepted = at
		}
	}
	return now.Sub(accepted).Round(zoneStep)
}

// parseLine returns the time of a log line and the text after its level.
func parseLine(line string) (at time.Time, text string, ok bool) {
	if len(line) < len(journal.TimeLayout) {
		return time.Time{}, "", false
	}
	at, err := time.ParseInLocation(journal.TimeLayout, line[:len(journal.TimeLayout)], time.Local)
	_, text, hasLevel := strings.Cut(line, "] ")
	return at, strings.TrimSpace(text), hasLevel && err == nil
}

// parseChange returns the change that the text of a log line describes, without its time.
func parseChange(text string) (r record, ok bool) {
	// After a flood of events, the agent adds the number of lines that it has suppressed.
	if strings.HasSuffix(text, " similar lines suppressed)") || strings.HasSuffix(text, " similar line suppressed)") {
		text, _, _ = strings.CutLast(text, " (")
	}
	if name, ok := strings.CutPrefix(text, "agent: Received event: user-event: "); ok {
		return record{kind: "user", name: unquote(name)}, true
	}
	if name, ok := strings.CutPrefix(text, "agent: Received event: query: "); ok {
		return record{kind: "query", name: unquote(name)}, true
	}
	if change, ok := strings.CutPrefix(text, "serf: EventMember"); ok {
		return parseMemberChange(change)
	}
	return record{}, false
}

// loggedKinds are the changes of members by their names in the log.
var loggedKinds = map[string]string{
	"Join":   "member-join",
	"Leave":  "member-leave",
	"Failed": "member-failed",
	"Update": "member-update",
	"Reap":   "member-reap",
}

// parseMemberChange parses a text such as "Leave (forced): web1 10.0.0.5" or "Update: web1".
func parseMemberChange(text string) (r record, ok bool) {
	logged, member, _ := strings.Cut(text, ": ")
	r.kind = loggedKinds[strings.TrimSuffix(logged, " (forced)")]
	r.name = unquote(withoutAddress(member))
	return r, r.kind != "" && r.name != ""
}

// withoutAddress removes an IP address from the end of text. A name can contain spaces, too.
func withoutAddress(text string) string {
	name, last, _ := strings.CutLast(text, " ")
	if _, err := netip.ParseAddr(last); err != nil || name == "" {
		return text
	}
	return name
}

// unquote returns a name that the agent has quoted because it is not printable.
func unquote(name string) string {
	if text, err := strconv.Unquote(name); err == nil {
		return text
	}
	return name
}
