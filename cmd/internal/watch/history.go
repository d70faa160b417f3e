package watch

import (
	"context"
	"slices"
	"time"

	"serf/agent/rpc"
	"serf/cmd/internal/display"
)

// This file fetches the history: the changes and events before the view has started.

// historyTimeout is how long the view waits for the history.
const historyTimeout = 5 * time.Second

// readHistory passes the history to show, oldest first. It may call show several times, and each
// list replaces the previous one.
func readHistory(ctx context.Context, client *rpc.Client, o Options, show func([]record)) {
	started := time.Now() // the view sees everything after this itself
	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	recentEvents, recentChanges := fetchRecent(ctx, o)
	events := recentEvents.recordsBefore(started)
	changes := recentChanges.recordsBefore(started)
	show(mergeByTime(changes, events))
	if len(recentChanges.list) > 0 {
		return
	}
	// An agent that records changes has at least that of its own join. This one only logs them.
	readLog(ctx, client, started, func(logged []record) { show(withEvents(logged, events)) })
}

// recentReply is a list from the agent with the time of its arrival. The ages in the list count
// back from that time, so two replies must not share one.
type recentReply struct {
	list      []rpc.RecentEvent
	arrivedAt time.Time
}

// fetchRecent returns what the agent has recorded, or nothing after an error. It uses a connection
// of its own, because HashiCorp Serf closes that after an unknown command.
func fetchRecent(ctx context.Context, o Options) (events, changes recentReply) {
	client, err := o.Connect(ctx)
	if err != nil {
		return recentReply{}, recentReply{}
	}
	defer client.Close()
	events.list, err = client.RecentEvents(ctx)
	if err != nil {
		return recentReply{}, recentReply{}
	}
	events.arrivedAt = time.Now()
	changes.list, _ = client.RecentChanges(ctx) // without changes, readHistory uses the log
	changes.arrivedAt = time.Now()
	return events, changes
}

// recordsBefore returns the records of the events before started.
func (r recentReply) recordsBefore(started time.Time) []record {
	var list []record
	for _, e := range r.list {
		at := r.arrivedAt.Add(-e.Age)
		if at.After(started) {
			break
		}
		kind := display.Printable(e.Event)
		payload := display.Printable(string(e.Payload))
		list = append(list, record{at: at, kind: kind, name: e.Name, text: payload})
	}
	return list
}

// withEvents replaces the user events and queries in logged by those in recent, which have a
// payload. Older ones are only in the log, and stay.
func withEvents(logged, recent []record) []record {
	if len(recent) == 0 {
		return logged
	}
	// The log has whole seconds, so it dates an event up to a second too early.
	replacedAfter := recent[0].at.Add(-time.Second)
	isReplaced := func(r record) bool { return !r.ofMember() && r.at.After(replacedAfter) }
	return mergeByTime(slices.DeleteFunc(logged, isReplaced), recent)
}

// mergeByTime returns the records of both lists, oldest first.
func mergeByTime(a, b []record) []record {
	all := slices.Concat(a, b)
	slices.SortStableFunc(all, func(x, y record) int { return x.at.Compare(y.at) })
	return all
}
