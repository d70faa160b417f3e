package handler

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"serf/agent/journal"
	"serf/eventbus"
)

const (
	// outputBytesMax is how much output of a run is logged, as in HashiCorp Serf.
	outputBytesMax = 8192
	// responseBytesMax is how much output is kept as the response to a query. No larger response
	// can be sent.
	responseBytesMax = 64 << 10
	// slowAfter is the duration after which a run is logged as slow.
	slowAfter = time.Second
	// component is the component in log lines.
	component = "agent"
)

// errTimeout is the cause when Options.Timeout ends the context of a run.
var errTimeout = errors.New("handler timeout")

// handle runs script for j, logs the result and responds to a query.
func (h *Handlers) handle(ctx context.Context, script string, j *job) {
	o := h.current()
	isQuery := j.event.Type == eventbus.Query
	ctx, cancel := runContext(ctx, o)
	defer cancel()
	r := h.newRequest(script, j.event, o)
	r.program, r.stuck = &j.program, &j.stuck
	if isQuery {
		r.respondBy = j.event.Deadline
	}
	slow := time.AfterFunc(slowAfter, func() {
		h.log.Printf(journal.Warn, component, "Script '%s' slow, execution exceeding %v", script, slowAfter)
	})
	begin := time.Now()
	out := h.start(ctx, r)
	slow.Stop()
	h.count(j, out, time.Since(begin))
	h.awaitEarlier(j)
	h.logOutput(script, j.event.Type.String(), out)
	switch {
	case out.err != nil:
		h.onFailure(script, out, o)
	case isQuery && o.AnswerStdoutOnly:
		h.respondWithOutput(script, j, &out.stdout, o)
	case isQuery:
		h.respondWithOutput(script, j, &out.output, o)
	}
	if j.event.Type.OfMember() {
		h.planRepeat(j, out.err != nil)
	}
}

// runContext returns the context whose end kills a script.
func runContext(ctx context.Context, o *Options) (context.Context, context.CancelFunc) {
	if o.Timeout > 0 {
		return context.WithTimeoutCause(ctx, o.Timeout, errTimeout)
	}
	return ctx, func() {}
}

// count counts a finished run.
func (h *Handlers) count(j *job, out runResult, took time.Duration) {
	handler := j.queue.handler
	h.noteResult(j, out)
	h.runCounter.add(handler.filters(), Runs{1, took})
	if measure := h.measure.Load(); measure != nil {
		(*measure)(handler.Script, took)
	}
}

// newRequest returns the request to run script for e.
func (h *Handlers) newRequest(script string, e eventbus.Event, o *Options) runRequest {
	self := h.member.Self()
	env, notes := environment(self, e, o.ExtraEnvironment)
	h.logReplaced(e.Type.String(), notes)
	r := runRequest{script: script, env: env, keep: outputBytesMax}
	if o.JSON {
		r.stdin = appendJSON(nil, self, e)
	} else {
		r.stdin = appendText(nil, e)
	}
	if e.Type == eventbus.Query {
		r.keep, r.split = responseBytesMax, o.AnswerStdoutOnly
	}
	return r
}

// logReplaced logs and counts the values that were changed to fit into the environment.
func (h *Handlers) logReplaced(kind string, notes []string) {
	for _, note := range notes {
		h.counters.replaced.Add(1)
		h.log.PrintfLimited("handler environment", journal.Warn, component, "Event '%s': %s", kind, note)
	}
}

// logOutput logs the output of a run, at ERR if the script failed and at DEBUG otherwise.
func (h *Handlers) logOutput(script, kind string, out runResult) {
	text := out.output.bytes()
	text = text[max(0, len(text)-outputBytesMax):]
	level := journal.Debug
	if out.err != nil && len(text) > 0 {
		level = journal.Err
	}
	h.log.Printf(level, component, "Event '%s' script output: %s", kind, escapeControl(strings.TrimSuffix(string(text), "\n")))
	if out.output.total > outputBytesMax {
		h.counters.truncated.Add(1)
		h.log.Printf(journal.Warn, component, "Script '%s' wrote %d bytes, of which the last %d are logged",
			script, out.output.total, len(text))
	}
	if out.held {
		h.logHeldOutput(script, kind == eventbus.Query.String() && out.err == nil)
	}
	if out.input != nil {
		h.log.Printf(journal.Err, "", "Error writing payload: %v", out.input)
	}
}

// logHeldOutput logs that a background process holds the output of script. If a response may lack
// some of it, the first line is a warning. Later ones are not, because a daemon causes them too.
func (h *Handlers) logHeldOutput(script string, responds bool) {
	const format = "Script '%s' left a background process that is holding its output open"
	if responds {
		if _, again := h.heldOutput.LoadOrStore(script, true); !again {
			h.log.Printf(journal.Warn, component, format+"; responses will not include its later output. "+
				"End the script with wait, or redirect the output if the process is a daemon", script)
			return
		}
	}
	h.log.Printf(journal.Debug, component, format, script)
}

// onFailure logs and counts a run that did not end with status 0.
func (h *Handlers) onFailure(script string, out runResult, o *Options) {
	h.counters.failed.Add(1)
	h.log.Printf(journal.Err, component, "Error invoking script '%s': %v", script, out.err)
	switch out.cause {
	case errTimeout:
		h.counters.timedOut.Add(1)
		h.log.Printf(journal.Warn, component, "Script '%s' was killed: it ran longer than the handler timeout of %v", script, o.Timeout)
	case context.Canceled:
		h.counters.killedAtExit.Add(1)
		h.log.Printf(journal.Warn, component, "Script '%s' was killed: the agent is shutting down", script)
	}
}

// onDropped logs and counts n events that were dropped because the queue of script was full with
// queued events. total includes earlier ones. An empty script means all handlers.
func (h *Handlers) onDropped(script string, queued int, n, total uint64) {
	h.counters.dropped.Add(n)
	what := "event handlers"
	if script != "" {
		what = fmt.Sprintf("Script '%s'", script)
	}
	h.log.PrintfLimited("handler queue "+script, journal.Warn, component,
		"%s too slow, queue of %d events full, dropping the oldest (%d so far)", what, queued, total)
}

// onNotRun logs and counts n events for which script did not run before the agent ended.
func (h *Handlers) onNotRun(script string, n int) {
	h.counters.dropped.Add(uint64(n))
	h.log.Printf(journal.Warn, component, "Script '%s' was not run for %d more events: the agent is shutting down", script, n)
}

// escapeControl returns text with escaped control characters, except newline and tab, and escaped
// bytes that are not UTF-8. Output can contain text from other hosts, which must not control the
// terminal that shows the log.
func escapeControl(text string) string {
	safe := func(r rune) bool {
		isText := r != utf8.RuneError && !unicode.IsControl(r)
		return isText || r == '\n' || r == '\t'
	}
	if !strings.ContainsFunc(text, func(r rune) bool { return !safe(r) }) {
		return text
	}
	var b strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		if safe(r) || (size > 1 && r == utf8.RuneError) {
			b.WriteString(text[:size])
		} else {
			for _, c := range []byte(text[:size]) {
				fmt.Fprintf(&b, `\x%02x`, c)
			}
		}
		text = text[size:]
	}
	return b.String()
}
