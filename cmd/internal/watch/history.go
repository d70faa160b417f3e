package watch

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"serf/agent/journal"
	"serf/agent/rpc"
	"serf/cmd/internal/display"
)

const (
	// historyTime is how long the view waits for the recent log lines of the agent.
	historyTime = 5 * time.Second
	// historyPause ends a group of lines.
	historyPause = 100 * time.Millisecond
	// historyLinesMax limits the lines. An agent keeps half as many.
	historyLinesMax = 2 * journal.TailLinesMax
	// zoneStep is the smallest difference between time zones.
	zoneStep = 15 * time.Minute
)

// readHistory reads the recent events and log lines of an agent and passes the changes in them to
// show. It calls show again with all of them when there are more. An agent that does not allow this
// client to read its log has only the events.
func readHistory(ctx context.Context, client *rpc.Client, o Options, show func([]record)) {
	started := time.Now()
	ctx, cancel := context.WithTimeout(ctx, historyTime)
	defer cancel()
	recent := eventRecords(recentEvents(ctx, o), started, time.Now())
	if len(recent) > 0 {
		show(recent)
	}
	monitor, err := client.Monitor(ctx, "info")
	if err != nil {
		return
	}
	var lines []string
	shown := 0
	for ctx.Err() == nil && len(lines) < historyLinesMax {
		line, err := nextLine(ctx, monitor)
		switch {
		case err == nil:
			lines = append(lines, line)
		case errors.Is(err, rpc.ErrClosed):
			return
		case len(lines) > shown:
			show(withEvents(parseHistory(lines, started, time.Now()), recent))
			shown = len(lines)
		}
	}
	if len(lines) > shown { // the log of a busy agent has no pause
		show(withEvents(parseHistory(lines, started, time.Now()), recent))
	}
	_ = monitor.Stop(context.WithoutCancel(ctx))
}

// recentEvents returns the events that the agent remembers. It uses a connection of its own,
// because agents without this command, such as those of HashiCorp Serf, close it.
func recentEvents(ctx context.Context, o Options) []rpc.RecentEvent {
	client, err := o.Connect(ctx)
	if err != nil {
		return nil
	}
	defer client.Close()
	events, _ := client.RecentEvents(ctx)
	return events
}

// eventRecords returns the records of the events before started.
func eventRecords(events []rpc.RecentEvent, started, now time.Time) []record {
	var list []record
	for _, e := range events {
		at := now.Add(-e.Age)
		if at.After(started) {
			break
		}
		list = append(list, record{at: at, kind: display.Printable(e.Event), name: e.Name, text: display.Printable(string(e.Payload))})
	}
	return list
}

// withEvents replaces the user events and queries in logged by those in recent, which have a
// payload. Older ones are only in the log. The log has whole seconds.
func withEvents(logged, recent []record) []record {
	if len(recent) == 0 {
		return logged
	}
	before := recent[0].at.Add(-time.Second)
	logged = slices.DeleteFunc(logged, func(r record) bool { return !r.ofMember() && r.at.After(before) })
	all := slices.Concat(logged, recent)
	slices.SortStableFunc(all, func(a, b record) int { return a.at.Compare(b.at) })
	return all
}

func nextLine(ctx context.Context, monitor *rpc.Monitor) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, historyPause)
	defer cancel()
	line, _, err := monitor.Next(ctx)
	return line, err
}

// parseHistory returns the changes before started that lines describe. The agent may be in another
// time zone, which shows in the line about the latest client: that is this one.
func parseHistory(lines []string, started, now time.Time) []record {
	var list []record
	accepted := now
	for _, line := range lines {
		at, text, ok := parseLine(line)
		if !ok {
			continue
		}
		if strings.HasPrefix(text, "agent.ipc: Accepted client") {
			accepted = at
		}
		if r, ok := parseChange(text); ok {
			r.at = at
			list = append(list, r)
		}
	}
	zone := now.Sub(accepted).Round(zoneStep)
	for i := range list {
		list[i].at = list[i].at.Add(zone)
		if list[i].at.After(started) {
			return list[:i]
		}
	}
	return list
}

// parseLine returns the time of a log line and the text after its level.
func parseLine(line string) (at time.Time, text string, ok bool) {
	if len(line) < len(journal.TimeLayout) {
		return at, "", false
	}
	at, err := time.ParseInLocation(journal.TimeLayout, line[:len(journal.TimeLayout)], time.Local)
	_, text, ok = strings.Cut(line, "] ")
	return at, strings.TrimSpace(text), ok && err == nil
}

// loggedKinds are the changes of members by their names in the log.
var loggedKinds = map[string]string{
	"Join": "member-join", "Leave": "member-leave", "Failed": "member-failed", "Update": "member-update", "Reap": "member-reap",
}

// parseChange returns the change that the text of a log line describes.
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
	text, ok = strings.CutPrefix(text, "serf: EventMember")
	kind, name, found := strings.Cut(text, ": ")
	r.kind = loggedKinds[strings.TrimSuffix(kind, " (forced)")]
	if i := strings.LastIndexByte(name, ' '); i > 0 {
		if _, err := netip.ParseAddr(name[i+1:]); err == nil {
			name = name[:i]
		}
	}
	r.name = unquote(name)
	return r, ok && found && r.kind != "" && r.name != ""
}

// unquote returns a name that the agent has quoted because it is not printable.
func unquote(name string) string {
	if text, err := strconv.Unquote(name); err == nil {
		return text
	}
	return name
}
