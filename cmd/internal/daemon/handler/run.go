package handler

import (
	"cmp"
	"context"
	"os"
	"sync/atomic"
	"time"

	"serf/agent/journal"
	"serf/agent/shared/procgroup"
)

// outputWait is how long a run waits for the end of the output after its script has ended. The
// output of the script itself is available immediately. Only a background process can keep the
// output open.
const outputWait = 500 * time.Millisecond

// responseWaitMax replaces outputWait for the script of a query. Other events wait meanwhile, so a
// daemon must not hold up its handler for the whole timeout of a long query.
const responseWaitMax = 5 * time.Second

// runRequest describes one run of a script.
type runRequest struct {
	script string
	env    []string // in addition to the environment of the agent
	stdin  []byte
	keep   int  // how many bytes are kept from the end of the output
	split  bool // also keep standard output separately
	// respondBy is the deadline of a query whose response is the output; zero otherwise.
	respondBy time.Time

	collector *collector // lets the caller see the output while the script runs; may be nil
	// program gets the program when it has started; may be nil.
	program *atomic.Pointer[procgroup.Program]
	// stuck is set if the program cannot be killed; may be nil.
	stuck *atomic.Bool
}

// runResult is the result of a run.
type runResult struct {
	output tail // standard output and standard error
	stdout tail // standard output only, if requested by runRequest.split
	held   bool // a background process keeps the output open
	input  error
	err    error // nil: status 0
	cause  error // why the script was killed; nil: it was not
}

// runScript runs r, and logs if it cannot be killed.
func (h *Handlers) runScript(ctx context.Context, r runRequest) runResult {
	r.program = cmp.Or(r.program, new(atomic.Pointer[procgroup.Program]))
	defer procgroup.IfStuck(ctx, func() {
		if r.stuck != nil {
			r.stuck.Store(true)
		}
		h.log.Printf(journal.Warn, component, "Script '%s' has processes that cannot be killed; its handler is busy until they exit%s",
			r.script, procgroup.FormatIDs(r.program.Load().Remaining()))
	})()
	return h.shell.run(ctx, r)
}

// run runs r until it ends. The end of ctx ends the script with all its processes; run then returns
// only when none of them is left.
func (s *shell) run(ctx context.Context, r runRequest) runResult {
	cmd := command(r.script)
	cmd.Env = append(os.Environ(), r.env...)
	out := cmp.Or(r.collector, new(collector))
	out.open(r.keep)
	var p pipes
	if err := p.connect(cmd, r, out); err != nil {
		closeAll(p.childEnds)
		p.closeOwnEnds()
		return runResult{err: err}
	}
	// The script may stop the agent as its first action, so detach must already know the pipes.
	read, written := p.start(r.stdin)
	s.watch(p.readers, read)
	program, err := procgroup.Start(ctx, cmd)
	closeAll(p.childEnds)
	if err != nil {
		p.closeOwnEnds()
		s.forget(read)
		return runResult{err: err, cause: context.Cause(ctx)}
	}
	if r.program != nil {
		r.program.Store(program)
	}
	var cause error
	killed, err := program.Wait(ctx)
	if killed {
		cause = context.Cause(ctx)
	}
	if p.stdin != nil {
		_ = p.stdin.Close() // the script can no longer read
	}
	input := <-written
	if !r.respondBy.IsZero() && err == nil {
		awaitResponse(ctx, read, r.respondBy)
	}
	held := p.awaitEnd(read, outputWait)
	if held {
		s.linger(read)
	} else {
		s.forget(read)
	}
	o := out.finish()
	o.held, o.err, o.cause, o.input = held, err, cause, input
	return o
}

// awaitResponse lets the background jobs of a script print the rest of its response. read is closed
// at the end of the output. The caller's wait of outputWait counts towards the limit.
func awaitResponse(ctx context.Context, read <-chan struct{}, deadline time.Time) {
	// A daemon never closes its output, so a quarter of the time is kept for sending the response.
	limit := min(time.Until(deadline)/4*3, responseWaitMax)
	select {
	case <-read:
	case <-ctx.Done():
	case <-time.After(limit - outputWait):
	}
}

// ended waits for done, for timeout at most, and reports whether it was closed.
func ended(done <-chan struct{}, timeout time.Duration) bool {
	select {
	case <-done:
		return true
	case <-time.After(timeout):
		return false
	}
}
