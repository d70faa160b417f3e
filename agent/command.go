package agent

import (
	"context"
	"time"

	"serf/membership"
)

const (
	// commandsMax is the maximum number of commands that wait for the event loop. Callers of
	// further commands wait.
	commandsMax = 64
	// startedMax is the maximum number of commands in progress. Further commands, except a leave,
	// fail with ErrBusy.
	startedMax = 256
)

// command is a request from a caller to the event loop. It gets one result unless the event loop
// stops first. Its functions must not refer to data of the caller, which may return early.
type command struct {
	ctx   context.Context
	reply chan<- result // with a buffer of one; nil if the result is not needed

	// Exactly one of the functions is set. run executes the whole command. begin starts a command
	// that ends with the Done effect of tok, or with an error of begin.
	run   func(l *loop, now time.Time) error
	begin func(l *loop, now time.Time, tok membership.Token) error

	// isLeave exempts the command from startedMax. Otherwise an application that sends much to an
	// unreachable member could not leave, and would be reported as failed. Only one leave can be in
	// progress.
	isLeave bool
}

// result is the result of a command.
type result struct {
	done   membership.Done // only of commands with begin
	err    error
	merges []pendingMerge // of the states that a join has brought
}

// pendingResult is a result that is sent after the next View is published.
type pendingResult struct {
	reply  chan<- result
	result result
}

// do executes c in the event loop and waits for the result. It returns ErrBusy if too many commands
// are in progress, ErrClosed if the agent stops, or the error of ctx or c.
func (a *Agent) do(ctx context.Context, c command) (membership.Done, error) {
	r := a.execute(ctx, c)
	return r.done, r.err
}

// execute is like do, and returns the whole result.
func (a *Agent) execute(ctx context.Context, c command) result {
	reply, err := a.submit(ctx, c)
	if err != nil {
		return result{err: err}
	}
	return a.await(ctx, reply)
}

// ask executes f in the event loop and returns its result. It returns the same errors as do.
func ask[T any](ctx context.Context, a *Agent, f func(l *loop, now time.Time) (T, error)) (T, error) {
	value := new(T) // belongs to the event loop until it has replied
	_, err := a.do(ctx, command{run: func(l *loop, now time.Time) (err error) {
		*value, err = f(l, now)
		return err
	}})
	if err != nil {
		return *new(T), err
	}
	return *value, nil
}

// submit passes c to the event loop. If it returns an error, c is not executed. The event loop does
// not execute c either if ctx has ended when it receives c.
func (a *Agent) submit(ctx context.Context, c command) (<-chan result, error) {
	select {
	case <-a.stopped:
		return nil, ErrClosed
	default:
	}
	reply := make(chan result, 1)
	c.ctx, c.reply = ctx, reply
	select {
	case a.commands <- c:
		return reply, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-a.stopped:
		return nil, ErrClosed
	}
}

// await returns the result of a submitted command. withPublicError describes its error.
func (a *Agent) await(ctx context.Context, reply <-chan result) (r result) {
	select {
	case r = <-reply:
	case <-ctx.Done():
		r.err = ctx.Err()
	case <-a.stopped:
		select {
		case r = <-reply: // sent when the event loop stopped
		default:
			r.err = ErrClosed
		}
	}
	r.err = withPublicError(r.err)
	return r
}

func (l *loop) onCommand(now time.Time, c command) {
	if err := c.ctx.Err(); err != nil {
		l.reply(c.reply, result{err: err})
		return
	}
	if c.run != nil {
		l.reply(c.reply, result{err: c.run(l, now)})
		return
	}
	if len(l.started) >= startedMax && !c.isLeave {
		l.agent.stats.commandsRejected.Add(1)
		l.reply(c.reply, result{err: ErrBusy})
		return
	}
	l.token++
	l.started[l.token] = c.reply
	if err := c.begin(l, now, l.token); err != nil {
		delete(l.started, l.token)
		l.reply(c.reply, result{err: err})
	}
}

// onDone ends the command or query with the token of done.
func (l *loop) onDone(done membership.Done) {
	if q, ok := l.queries[done.Token]; ok {
		delete(l.queries, done.Token)
		q.finish(queryEnd(done.Err))
		return
	}
	reply, ok := l.started[done.Token]
	if !ok {
		return
	}
	delete(l.started, done.Token)
	l.reply(reply, result{err: done.Err, done: done, merges: l.merges[done.Token]})
	delete(l.merges, done.Token)
}

// reply sends r after the next View is published, so that the caller sees the effect of its
// command.
func (l *loop) reply(reply chan<- result, r result) {
	if reply != nil {
		l.results = append(l.results, pendingResult{reply: reply, result: r})
	}
}
