package handler

import (
	"context"
	"errors"
	"syscall"
	"time"

	"serf/agent/journal"
)

const (
	// startRetryTimeout is how long the start of a script is retried while the system lacks
	// resources. After that the event is lost.
	startRetryTimeout = 20 * time.Second
	// The backoff between two attempts doubles from startBackoffMin to startBackoffMax.
	startBackoffMin = 10 * time.Millisecond
	startBackoffMax = time.Second
)

// start runs r. It retries while the system lacks descriptors, processes or memory, because the
// event would otherwise be lost.
func (h *Handlers) start(ctx context.Context, r runRequest) runResult {
	end := time.Now().Add(startRetryTimeout)
	for pause := startBackoffMin; ; pause = min(2*pause, startBackoffMax) {
		out := h.run(ctx, r)
		if !isShortage(out.err) || !time.Now().Before(end) {
			return out
		}
		h.log.PrintfLimited("handler start", journal.Warn, component, "Script '%s' could not be started, retrying: %v", r.script, out.err)
		if ended(ctx.Done(), pause) {
			return out
		}
	}
}

// isShortage reports whether err means that the system temporarily lacks resources.
func isShortage(err error) bool {
	errno, _ := errors.AsType[syscall.Errno](err)
	return errno == syscall.EMFILE || errno == syscall.ENFILE || errno == syscall.EAGAIN || errno == syscall.ENOMEM
}
