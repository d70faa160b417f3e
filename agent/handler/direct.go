package handler

import (
	"cmp"
	"context"
	"errors"
	"hash/crc32"
	"os/exec"
	"slices"
	"time"

	"serf/agent/internal/runlink"
	"serf/eventbus"
)

// This file runs scripts for "serf run". They are never queued, and other handlers do not wait for
// them.

// directDeadline is the time until the deadline that a query handler is given without
// Options.Timeout. A run has none.
const directDeadline = 24 * time.Hour

func init() {
	runlink.ScriptsOf = func(h any) runlink.Scripts { return direct{h.(*Handlers)} }
}

// direct implements runlink.Scripts.
type direct struct{ h *Handlers }

// Find implements runlink.Scripts.
func (d direct) Find(name string) runlink.Match {
	d.h.mu.Lock()
	defer d.h.mu.Unlock()
	m, _ := d.find(name)
	return m
}

// find also returns the queue of a matching handler. Scripts of handlers that a reload has replaced
// still count as running. The caller holds Handlers.mu.
func (d direct) find(name string) (m runlink.Match, found *queue) {
	running := 0
	for i, q := range slices.Concat(d.h.queues, d.h.removedQueues) {
		signed := q.handler.has(signedPrefix + name)
		if !signed && !q.handler.has("query:"+name) {
			continue
		}
		running += q.running
		if i < len(d.h.queues) {
			m.Handlers, m.Signed, found = m.Handlers+1, m.Signed || signed, q
		}
	}
	m.Busy = d.h.closed || running >= max(1, d.h.current().Concurrency)
	return m, found
}

// Start implements runlink.Scripts.
func (d direct) Start(s runlink.Script, done func(runlink.Exit)) bool {
	h := d.h
	h.mu.Lock()
	defer h.mu.Unlock()
	m, q := d.find(s.Name)
	if m != (runlink.Match{Handlers: 1, Signed: s.Signer != ""}) {
		return false
	}
	j := &job{queue: q, begun: time.Now()}
	q.begun = append(q.begun, j)
	q.running++
	q.runningQueries++ // keeps a query for the same handler from starting early
	h.runs.Go(func() {
		exit := d.run(j, s)
		h.mu.Lock()
		q.running--
		q.runningQueries--
		h.dispatch()
		h.mu.Unlock()
		done(exit)
	})
	return true
}

// run runs the script of j. Unlike Handlers.start, it makes only one attempt, because the
// permission to start expires.
func (d direct) run(j *job, s runlink.Script) runlink.Exit {
	h, handler, o := d.h, j.queue.handler, d.h.current()
	ctx, cancel := h.runContext(o)
	defer cancel()
	kind, r := d.newRequest(handler.Script, s, o)
	out := h.run(ctx, r)
	h.count(j, out, time.Since(j.begun))
	h.logOutput(handler.Script, kind, out)
	output := &out.output
	if o.AnswerStdoutOnly {
		output = &out.stdout
	}
	exit := runlink.Exit{Output: output.bytes()}
	exit.Omitted = output.total - int64(len(exit.Output))
	if out.err != nil {
		h.onFailure(handler.Script, out, o)
		exit.Failure, exit.Status = describeFailure(out, o)
	}
	return exit
}

// newRequest returns the request to run script for s, and the value of SERF_EVENT.
func (d direct) newRequest(script string, s runlink.Script, o *Options) (kind string, r runRequest) {
	e := eventbus.Event{Type: eventbus.Query, Name: s.Name, Payload: s.Payload}
	if s.Signer == "" {
		e.LTime, e.From, e.ID = s.Origin.LTime, s.Origin.Name, crc32.ChecksumIEEE([]byte(s.ID))
		e.Deadline = time.Now().Add(cmp.Or(o.Timeout, directDeadline))
		return e.Type.String(), d.h.newRequest(script, e, o)
	}
	self := d.h.member.Self()
	env, notes := signedEnvironment(self, s, o.ExtraEnvironment)
	d.h.logReplaced(signedKind, notes)
	r = runRequest{script: script, env: env, stdin: appendText(nil, e), keep: responseBytesMax, split: o.AnswerStdoutOnly}
	if o.JSON {
		v := eventJSON{Event: signedKind, Self: toJSON(self)}
		v.setMessage(s.Name, s.Payload)
		r.stdin = v.appendTo(nil)
	}
	return signedKind, r
}

// describeFailure returns why a script has failed, and its exit status or -1.
func describeFailure(out runResult, o *Options) (text string, status int) {
	switch out.cause {
	case errTimeout:
		return "killed after handler_timeout of " + runlink.FormatDuration(o.Timeout), -1
	case context.Canceled:
		return "killed because the agent ends", -1
	}
	if exit, ok := errors.AsType[*exec.ExitError](out.err); ok {
		return exit.Error(), exit.ExitCode()
	}
	return "cannot start: " + out.err.Error(), -1
}
