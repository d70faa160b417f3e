package main

import (
	"context"
	"errors"
	"os"
	"os/signal"
)

// errInterrupted is the cause of a context that Ctrl-C has canceled, or that "| head" has.
var errInterrupted = errors.New("interrupted")

// interruptible returns a context for commands that wait. The first interrupt cancels it, and the
// end of a program that reads the output through a pipe.
func (p *program) interruptible(ctx context.Context) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	signals := p.signals
	stopNotify := func() {}
	if signals == nil {
		c := make(chan os.Signal, 1)
		signal.Notify(c, os.Interrupt)
		signals, stopNotify = c, func() { signal.Stop(c) }
	}
	gone := readerGone(p.stdout)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		select {
		case <-signals:
			cancel(errInterrupted)
		case <-gone:
			cancel(errInterrupted)
		case <-ctx.Done():
		}
	}()
	return ctx, func() {
		cancel(nil)
		stopNotify()
		<-ended
	}
}

// interrupted reports whether an interrupt has canceled ctx.
func interrupted(ctx context.Context) bool { return errors.Is(context.Cause(ctx), errInterrupted) }
