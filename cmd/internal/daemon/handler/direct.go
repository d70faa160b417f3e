package handler

import (
	"cmp"
	"context"
	"errors"
	"hash/crc32"
	"os/exec"
	"slices"
	"time"

	"serf/agent/shared/procgroup"
	"serf/cmd/internal/run/runhost"
	"serf/eventbus"
)

// This file runs scripts for "serf run". They are never queued, and other handlers do not wait for
// them.

// directDeadline is the time until the deadline that a query handler is given without
// Options.Timeout. A run has none.
const directDeadline = 24 * time.Hour

// ForRuns returns what runs and releases need of h.
func (h *Handlers) ForRuns() runhost.Scripts { return direct{h} }

// direct implements runhost.Scripts.
type direct struct{ h *Handlers }

// Find implements runhost.Scripts.
func (d direct) Find(name string) runhost.Match {
	d.h.mu.Lock()
	defer d.h.mu.Unlock()
	m, _ := d.find(name)
	return m
}

// find also returns the queue of a matching handler. Scripts of handlers that a reload has replaced
// still count as running. The caller holds Handlers.mu.
func (d direct) find(name string) (m runhost.Match, found *queue) {
	var remaining []int
	for i, q := range slices.Concat(d.h.queues, d.h.removedQueues) {
		signed := q.handler.has(signedPrefix + name)
		if !signed && !q.handler.has("query:"+name) {
			continue
		}
		m.Running += q.running
		for _, j := range q.begun {
			remaining = append(remaining, j.program.Load().Remaining()...)
		}
		if i < len(d.h.queues) {
			m.Handlers, m.Signed, found = m.Handlers+1, m.Signed || signed, q
		}
	}
	m.Busy = d.h.closed || m.Running >= max(1, d.h.current().Concurrency)
	m.Remaining = procgroup.FormatIDs(remaining)
	return m, found
}

// Reserve implements runhost.Scripts.
func (d direct) Reserve(s runhost.Script) runhost.Slot {
	h := d.h
	h.mu.Lock()
	defer h.mu.Unlock()
	m, q := d.find(s.Name)
	fits := m.Handlers == 1 && m.Signed == (s.Signer != "")
	lacksExclusiveUse := s.Exclusive && m.Running > 0
	if !fits || m.Busy || h.isExcluded(q) || lacksExclusiveUse {
		return nil
	}
	if s.Exclusive {
		q.exclusive = s.Name
	}
	return d.newSlot(q, s)
}

// newSlot counts s as a running script of q. The caller holds Handlers.mu.
func (d direct) newSlot(q *queue, s runhost.Script) *slot {
	q.running++
	q.runningQueries++ // keeps a query for the same handler from starting early
	return &slot{direct: d, queue: q, script: s, options: d.h.current()}
}

// isExcluded reports whether an exclusive run keeps q from starting scripts. A reload may have
// replaced q, or the handler of that run. The caller holds mu.
func (h *Handlers) isExcluded(q *queue) bool {
	excludes := func(other *queue) bool { return other.exclusive != "" && q.handler.has("query:"+other.exclusive) }
	return q.exclusive != "" || slices.ContainsFunc(h.removedQueues, excludes) ||
		(q.isRemoved && slices.ContainsFunc(h.queues, excludes))
}

// Stop implements runhost.Scripts.
func (d direct) Stop(name string) (ends []<-chan struct{}) {
	d.h.mu.Lock()
	defer d.h.mu.Unlock()
	for _, q := range slices.Concat(d.h.queues, d.h.removedQueues) {
		for _, j := range q.begun {
			if j.stop != nil && q.handler.has("query:"+name) {
				j.stop(runhost.Stopped{})
				ends = append(ends, j.done)
			}
		}
	}
	return ends
}

// slot implements runhost.Slot.
type slot struct {
	direct
	queue   *queue
	script  runhost.Script
	options *Options
	output  collector
}

// Run implements runhost.Slot. Unlike Handlers.start, it makes only one attempt, because the
// permission to start expires. Failures are not among the counters of errors: the command reports
// them, and they include each grep without a match.
func (s *slot) Run(stop context.Context) runhost.Exit {
	h, script, o := s.h, s.queue.handler.Script, s.options
	j := s.begin()
	if j == nil {
		return runhost.Exit{Failure: "cannot start: the agent is shutting down", Status: -1}
	}
	defer h.runs.Done()
	stoppable, end := context.WithCancelCause(h.ctx)
	defer end(nil)
	defer context.AfterFunc(stop, func() { end(context.Cause(stop)) })()
	ctx, cancel := runContext(stoppable, o)
	defer cancel()
	kind, r := s.newRequest(s.queue.handler, s.script, o)
	r.collector, r.program, r.stuck = &s.output, &j.program, &j.stuck
	out := h.run(ctx, r)
	h.count(j, out, time.Since(j.begun))
	if !s.script.IsPrivate { // a shell repeats the line that has failed, with its secret
		h.logOutput(script, kind, out)
	}
	if out.err == nil {
		return runhost.Exit{}
	}
	text, status := describeFailure(out, o)
	return runhost.Exit{Failure: text, Status: status}
}

// begin adds the script to Handlers.runs. It returns nil if the handlers have been closed.
func (s *slot) begin() *job {
	s.h.mu.Lock()
	defer s.h.mu.Unlock()
	if s.h.closed {
		return nil
	}
	j := &job{queue: s.queue, begun: time.Now(), forRun: s.queue.handler.value == ""}
	s.queue.begun = append(s.queue.begun, j)
	s.h.runs.Add(1)
	return j
}

// Output implements runhost.Slot.
func (s *slot) Output() (end []byte, omitted int64) {
	s.output.mu.Lock()
	defer s.output.mu.Unlock()
	output := &s.output.result.output
	if s.options.AnswerStdoutOnly {
		output = &s.output.result.stdout
	}
	end = output.bytes()
	return end, output.total - int64(len(end))
}

// Release implements runhost.Slot.
func (s *slot) Release() {
	s.h.mu.Lock()
	defer s.h.mu.Unlock()
	s.queue.running--
	s.queue.exclusive = ""
	s.queue.runningQueries--
	s.h.dispatch()
}

// newRequest returns the request to run handler for s, and the value of SERF_EVENT.
func (d direct) newRequest(handler Handler, s runhost.Script, o *Options) (kind string, r runRequest) {
	e := eventbus.Event{Type: eventbus.Query, Name: s.Name, Payload: s.Payload}
	script := handler.Script
	switch {
	case handler.service != "":
		kind = releaseKind
	case handler.value != "":
		return valueKind, d.h.newValueRequest(script, s, o)
	case s.Signer != "":
		kind = signedKind
	default:
		e.LTime, e.From, e.ID = s.Origin.LTime, s.Origin.Name, crc32.ChecksumIEEE([]byte(s.ID))
		e.Deadline = time.Now().Add(cmp.Or(o.Timeout, directDeadline))
		r = d.h.newRequest(script, e, o)
		if !o.JSON {
			r.stdin = runInput(e)
		}
		return e.Type.String(), r
	}
	self := d.h.member.Self()
	env, notes := signedEnvironment(kind, self, s, o.ExtraEnvironment)
	d.h.logReplaced(kind, notes)
	r = runRequest{script: script, env: env, stdin: runInput(e), keep: responseBytesMax, split: o.AnswerStdoutOnly}
	if o.JSON && kind == signedKind {
		v := eventJSON{Event: signedKind, Self: toJSON(self)}
		v.setMessage(s.Name, s.Payload)
		r.stdin = v.appendTo(nil)
	}
	return kind, r
}

// describeFailure returns why a script has failed, and its exit status or -1.
func describeFailure(out runResult, o *Options) (text string, status int) {
	switch out.cause {
	case errTimeout:
		return "killed after handler_timeout of " + runhost.FormatDuration(o.Timeout), -1
	case context.Canceled:
		return "killed because the agent is shutting down", -1
	}
	if out.cause != nil {
		return out.cause.Error(), -1
	}
	if exit, ok := errors.AsType[*exec.ExitError](out.err); ok {
		return exit.Error(), exit.ExitCode()
	}
	return "cannot start: " + out.err.Error(), -1
}
