package render

import (
	"context"
	"time"
)

// effect is what a reload has done to the program. An error alone does not show that the program
// has rejected the text: a command can reload it, and fail in a later step.
type effect int

const (
	effectUnknown effect = iota // the reload has failed, and it is not known at which step
	effectLate                  // the program may still load the text
	effectNone                  // nginx or HAProxy is known to have kept its configuration
	effectLoaded                // the program has the text, even if the command has failed

	// Only an attempt, which can have several reloads, ends with these.
	effectOldValues  // the text has failed only with its new values
	effectBothFailed // it has failed without them too, and the program may have either
)

// try reloads the file, which has c, and records a load. c may be nil.
func (r *reloader) try(ctx context.Context, c *content) (effect, error) {
	e, err := r.observeReload(ctx)
	if e != effectLoaded {
		return e, err
	}
	r.file.noteLoaded(c)
	if c != nil {
		r.loaded = c.values.changes
	}
	return e, err
}

// observeReload reloads the file, and returns what that has done.
func (r *reloader) observeReload(ctx context.Context) (effect, error) {
	before, err := r.reload(ctx)
	e := effectLoaded
	if err != nil {
		e = r.effectOf(ctx, before, err)
	}
	r.lateSince = nil
	switch e {
	case effectLate:
		r.lateSince = &before
	case effectLoaded:
		r.bootsUntil = time.Time{}
		r.standstill.end()
	}
	return e, err
}

// effectOf judges a reload that has found the program as before, and has failed.
func (r *reloader) effectOf(ctx context.Context, before processes, failure error) effect {
	if showsLoads(before.pid) {
		return r.visibleEffect(ctx, before)
	}
	after, _ := lookAt(r.pidFile)
	if showsLoads(after.pid) {
		// The command may have started it with this text, or a boot with an earlier one.
		return effectLate
	}
	// A program that rejects a text silently looks like a slow one, but never gets a new process.
	isSilent := r.lateSince != nil && len(after.newSince(*r.lateSince)) == 0
	if isLate(failure) && !isSilent {
		return effectLate
	}
	return effectUnknown
}

// visibleEffect is effectOf for nginx and HAProxy, whose processes show whether they are loading.
func (r *reloader) visibleEffect(ctx context.Context, before processes) effect {
	if before.isLoading {
		return effectLate // a new process may be that of the earlier load
	}
	// HAProxy begins its load a moment after the signal. The reload has reported any error.
	after, _ := r.awaitNew(ctx, before, r.timing.tick)
	if len(after.newSince(before)) == 0 && !after.isLoading {
		// A look lists the children first, so it lacks the child of a load that has ended during it.
		after, _ = r.settle(ctx)
	}
	switch {
	case after.isLoading:
		return effectLate
	case len(after.newSince(before)) > 0 && !after.hasReplacedAWorker(before):
		return effectLoaded
	case after.pid == before.pid && !isStopped(after.pid):
		return effectNone
	}
	return effectUnknown
}
