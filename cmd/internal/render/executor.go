package render

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"serf/agent/shared/diskwait"
)

// execution is one execution of a template.
type execution struct {
	layout *layout
	input  lists
	page   *page
	err    error
}

// executor executes a template outside the loop, for one input at a time. Its owner passes each
// value of results to accept.
type executor struct {
	results chan execution
	last    execution // only layout and input
	began   time.Time // zero unless an execution is in progress
	group   sync.WaitGroup
}

func newExecutor() *executor { return &executor{results: make(chan execution)} }

// follow starts an execution, unless one is in progress or the last one had the same arguments.
func (e *executor) follow(ctx context.Context, l *layout, input lists) {
	if e.isBusy() {
		return
	}
	if l == e.last.layout && input.equal(e.last.input) {
		e.last.input = input // the next comparison with it is quick
		return
	}
	e.last, e.began = execution{layout: l, input: input}, time.Now()
	e.group.Go(func() {
		p, err := l.fill(ctx, input)
		if ctx.Err() == nil {
			send(ctx, e.results, execution{l, input, p, err})
		}
	})
}

func (e *executor) isBusy() bool { return !e.began.IsZero() }

func (e *executor) accept(result execution) {
	e.began = time.Time{}
	if errors.Is(result.err, errTooSlow) {
		e.last = execution{} // the process may have stalled, so the same input gets another attempt
	}
}

// edit is the result of reading the template again.
type edit struct {
	layout *layout
	err    error
}

// followEdits reads the template and tries it on samples after each request, until ctx ends.
func followEdits(ctx context.Context, requests <-chan os.Signal, path string, c checks, timeout time.Duration, edits chan<- edit) {
	for {
		select {
		case <-requests:
		case <-ctx.Done():
			return
		}
		var e edit
		text, err := readWithin(ctx, path, timeout)
		if e.err = err; err == nil {
			e.layout, e.err = parseLayout(ctx, path, text, c, timeout)
		}
		if ctx.Err() == nil {
			send(ctx, edits, e)
		}
	}
}

// readWithin abandons the read of a template that is a pipe, or is on a hung disk.
func readWithin(ctx context.Context, path string, timeout time.Duration) (string, error) {
	errTimeout := fmt.Errorf("cannot read -template %q within %v", path, timeout)
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, errTimeout)
	defer cancel()
	text, err := diskwait.Do(ctx, "template "+path, func() (string, error) { return readTemplate(path) })
	if errors.Is(err, diskwait.ErrHung) {
		err = fmt.Errorf("cannot read -template %q: %w", path, err)
	}
	return text, err
}
