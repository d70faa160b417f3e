package render

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// This file decides which text the file has after a failed reload. A rejected text would keep the
// program from restarting. But a reload also fails for a typo in another site, or for a missing
// sudo rule, and the old text would then keep dead servers. One reload of the old text tells these
// causes apart. There are two exceptions:
//
//   - Without a pid file, the command may apply whatever it gets, so the old text is not tried if
//     only the servers have changed.
//   - A missing or empty file is tried only on a running process in a pid file.
//
// If the old text is rejected too, the new text is written back. But if "serf render" has started
// with a template that was never loaded, the previous file first stays for up to two minutes,
// because the load balancer may still be starting.

// attempt makes the program load the latest text, and returns that text if it got so far. The error
// is nil only if the text was loaded. previous is the text that the last attempt has returned.
func (r *reloader) attempt(ctx context.Context, previous *content) (*content, error) {
	if err := r.awaitProgram(ctx); err != nil {
		return nil, err
	}
	offered, err := r.file.offer()
	if err != nil {
		return nil, err
	}
	if offered != nil && !offered.equal(previous) {
		// A retry can begin between a write and its request. A late load of the previous text must
		// not count for this one, which the program may reject.
		r.forgetLateLoads()
	}
	return offered, r.tryText(ctx, offered)
}

// tryText reloads the text that was offered, and decides what the file has afterwards.
func (r *reloader) tryText(ctx context.Context, offered *content) error {
	failure := r.reload(ctx)
	if failure == nil {
		r.bootsUntil = time.Time{}
		r.file.noteLoaded(offered)
		r.file.release()
		return nil
	}
	isHeld, err := r.restore(ctx, offered, failure)
	if err != nil {
		return fmt.Errorf("%w; cannot restore the previous file: %w", failure, err)
	}
	if !isHeld {
		r.file.release()
		return failure
	}
	if r.file.knownCause() == causeBoot {
		return fmt.Errorf("%w; %s", failure, waitReasons[causeBoot])
	}
	return fmt.Errorf("%w; the new output was rejected, so the previous file was restored", failure)
}

// restore puts the good text back after failure, and reports whether that must stay.
func (r *reloader) restore(ctx context.Context, offered *content, failure error) (bool, error) {
	known := r.file.knownCause()
	// A shutdown is no evidence against a text, but must not leave one that is known to be bad.
	if known == causeOther || (known == causeUnknown && ctx.Err() != nil) {
		return false, nil
	}
	if known == causeUnknown && r.file.wasMissing() && !r.isRunning() {
		// A script would remove all servers, and a program that starts just now would lack its
		// file.
		return false, nil
	}
	if isWithdrawn, err := r.file.withdraw(offered); !isWithdrawn {
		return false, err
	}
	r.forgetLateLoads()
	// The cause is proved only once, because each reload leaves old workers running.
	return known == causeText || r.blameText(ctx, failure), nil
}

// isRunning reports whether there is a pid file, and its process is running.
func (r *reloader) isRunning() bool {
	p, _ := lookAt(r.pidFile) // the reload has reported its error
	return p.pid != 0
}

// blameText reloads the good text after failure, and reports whether that text must stay.
func (r *reloader) blameText(ctx context.Context, failure error) bool {
	send(ctx, r.results, reloadResult{err: failure}) // the next reload can take long
	err := r.reload(ctx)
	r.forgetLateLoads()
	if err != nil {
		return r.file.noteBothFailed(time.Now().Before(r.bootsUntil)) == causeBoot
	}
	r.bootsUntil = time.Time{}
	r.file.setCause(causeText)
	if rejected, isRejected := errors.AsType[*rejectedLoad](failure); isRejected {
		rejected.before = r.idle // this reload is not the operator's repair
	}
	return true
}

// waitReasons has the causes for which the previous file stays while the program may be starting.
var waitReasons = map[cause]string{
	causeText: "the template was rejected earlier, so the previous file is kept",
	causeBoot: "the template has changed, so the previous file is kept while the program may still be starting",
}

// awaitProgram returns an error while the program may be starting, if this command has started with
// a rejected or untried template. During a boot, the program could otherwise read the text of a
// retry.
func (r *reloader) awaitProgram(ctx context.Context) error {
	known := r.file.knownCause()
	reason := waitReasons[known]
	mayBeStarting := reason != "" && time.Now().Before(r.bootsUntil)
	if mayBeStarting && !r.file.isGoodOutdated() {
		err := r.reload(ctx)
		r.forgetLateLoads()
		if err != nil {
			return fmt.Errorf("%w; %s", err, reason)
		}
		r.bootsUntil = time.Time{}
	}
	if known == causeBoot {
		r.file.forgetCause()
	}
	return nil
}
