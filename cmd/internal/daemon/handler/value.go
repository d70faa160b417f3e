package handler

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"serf/agent/journal"
	"serf/agent/shared/runlink"
	"serf/cmd/internal/run/runhost"
	"serf/eventbus"
	"serf/membership/valuetable"
)

// This file has the filter value:NAME, whose script applies the current value of a name.

const (
	valueKind   = "value"
	valuePrefix = valueKind + ":"
	// valueBackoffMax limits the time between the attempts of a script that keeps failing.
	valueBackoffMax = 5 * time.Minute
)

func isValueFilter(element string) bool { return strings.HasPrefix(element, valuePrefix) }

// parseValue parses a handler with a filter for a value. That must be its only filter: a run for
// any other would overlap with that for the value.
func parseValue(filters, script string) (Handler, error) {
	if strings.Contains(filters, ",") {
		return Handler{}, fmt.Errorf("invalid filters %q: value:NAME must be the only filter of its handler", filters)
	}
	name := strings.TrimPrefix(filters, valuePrefix)
	if err := valuetable.Check(name, ""); err != nil {
		return Handler{}, fmt.Errorf("invalid filter %q: %w", filters, err)
	}
	if strings.TrimSpace(script) == "" {
		return Handler{}, fmt.Errorf("%s needs a script", filters)
	}
	return Handler{Script: script, entries: []entry{{text: filters, signed: true}}, value: name}, nil
}

// ForValues is for the packages of this module only. Its result may change in any release.
func (h *Handlers) ForValues() runlink.ValueScripts { return valueScripts{h} }

// valueScripts implements runlink.ValueScripts.
type valueScripts struct{ h *Handlers }

// Exist implements runlink.ValueScripts.
func (v valueScripts) Exist() bool {
	v.h.mu.Lock()
	defer v.h.mu.Unlock()
	return slices.ContainsFunc(v.h.queues, func(q *queue) bool { return q.handler.value != "" })
}

// Apply implements runlink.ValueScripts.
func (v valueScripts) Apply(text func(name string) string) {
	v.h.mu.Lock()
	defer v.h.mu.Unlock()
	v.h.valueText = text
	v.startDue()
}

// startDue starts each script that has not been started for the latest text of its value. The
// caller holds Handlers.mu.
func (v valueScripts) startDue() {
	h := v.h
	for _, q := range h.queues {
		name := q.handler.value
		// The script of a handler that a reload has replaced must not end after its successor.
		isRunning := func(other *queue) bool { return other.handler.value == name && other.running > 0 }
		if name == "" || h.closed || h.valueText == nil || isRunning(q) || slices.ContainsFunc(h.removedQueues, isRunning) {
			continue
		}
		if text := h.valueText(name); q.applied == nil || *q.applied != text {
			q.applied = &text
			go v.run(q, q.applied, direct{h}.newSlot(q, runhost.Script{Name: name, Payload: []byte(text)}))
		}
	}
}

// run runs one script, and plans another attempt if it fails.
func (v valueScripts) run(q *queue, text *string, s *slot) {
	h := v.h
	failure := s.Run(context.Background()).Failure
	s.Release()
	h.mu.Lock()
	defer h.mu.Unlock()
	if failure != "" && !h.closed {
		backoff := min(time.Second<<min(q.results.FailedInRow, 10)/2, valueBackoffMax)
		h.counters.failed.Add(1)
		h.log.Printf(journal.Err, component, "Handler for %s failed, retrying in %v: %s", q.handler.filters(), backoff, failure)
		time.AfterFunc(backoff, func() {
			h.mu.Lock()
			defer h.mu.Unlock()
			if q.applied == text { // otherwise the script has been started for a later text
				q.applied = nil
				v.startDue()
			}
		})
	}
	v.startDue()
}

// newValueRequest returns the request to run script for the value in s. The text is never in the
// environment, where a shell or a library could interpret it.
func (h *Handlers) newValueRequest(script string, s runhost.Script, o *Options) runRequest {
	self := h.member.Self()
	var b environ
	b.addCommon(valueKind, self)
	b.add("SERF_VALUE_NAME", s.Name)
	if o.ExtraEnvironment {
		b.addAddress(self)
	}
	h.logReplaced(valueKind, b.notes)
	r := runRequest{script: script, env: b.env, stdin: runInput(eventbus.Event{Type: eventbus.User, Payload: s.Payload}), keep: outputBytesMax}
	if o.JSON {
		e := eventJSON{Event: valueKind, Self: toJSON(self)}
		e.setMessage(s.Name, s.Payload)
		r.stdin = e.appendTo(nil)
	}
	return r
}
