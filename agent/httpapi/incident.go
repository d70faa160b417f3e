package httpapi

import (
	"maps"
	"time"

	"serf/agent"
	"serf/eventbus"
)

// This file has the parts of responses that explain an incident.

// failureJSON is an agent.Failure.
type failureJSON struct {
	Time     time.Time   `json:"time"`
	Cause    agent.Cause `json:"cause"`
	Detail   string      `json:"detail,omitempty"`
	Reporter string      `json:"reporter,omitempty"`
}

// lastFailure returns the latest failure of a member, or nil.
func lastFailure(a Agent, member string) *failureJSON {
	if f, ok := a.LastFailure(member); ok {
		return &failureJSON{f.Time.UTC(), f.Cause, f.Detail, validUTF8(f.Reporter)}
	}
	return nil
}

// previousJSON is what a member had before an event.
type previousJSON struct {
	Address string            `json:"address"`
	Port    uint16            `json:"port"`
	Tags    map[string]string `json:"tags"`
}

// previousOf returns the address and tags of before if those of after differ, and otherwise nil.
// before may be nil.
func previousOf(before, after *eventbus.Member) *previousJSON {
	if before == nil || (before.Addr == after.Addr && maps.Equal(before.Tags, after.Tags)) {
		return nil
	}
	return &previousJSON{before.Addr.Addr().String(), before.Addr.Port(), validTags(before.Tags)}
}

// HandlerStatus is the state of an event handler. It lacks the script, which readers must not see.
type HandlerStatus struct {
	Filters                   string
	Runs, Failed, FailedInRow uint64
	LastError                 string
	LastFailure, RunningSince time.Time
	Queued                    int
}

type handlerJSON struct {
	Filter       string    `json:"filter"`
	Runs         uint64    `json:"runs"`
	Failed       uint64    `json:"failed"`
	FailedInRow  uint64    `json:"failed_in_row"`
	LastError    string    `json:"last_error,omitempty"`
	LastFailure  time.Time `json:"last_failure,omitzero"`
	RunningSince time.Time `json:"running_since,omitzero"`
	Queued       int       `json:"queued"`
}

func handlersJSON(all []HandlerStatus) []handlerJSON {
	list := make([]handlerJSON, len(all))
	for i, s := range all {
		list[i] = handlerJSON{
			Filter: validUTF8(s.Filters), Runs: s.Runs, Failed: s.Failed, FailedInRow: s.FailedInRow,
			LastError: validUTF8(s.LastError), LastFailure: s.LastFailure.UTC(), RunningSince: s.RunningSince.UTC(), Queued: s.Queued,
		}
	}
	return list
}
