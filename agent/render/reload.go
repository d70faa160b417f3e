package render

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"serf/agent/internal/procgroup"
)

// validateReload finds what can never work. The pid file may be missing, as during a boot.
func validateReload(command, pidFile string) error {
	if runtime.GOOS == "windows" {
		if pidFile != "" {
			return errors.New("-pid-file is not supported on Windows")
		}
		return nil
	}
	if info, err := os.Stat(pidFile); err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("invalid -pid-file %q: want a regular file", pidFile)
	}
	if command == "" {
		return nil
	}
	if output, err := exec.Command("/bin/sh", "-n", "-c", command).CombinedOutput(); err != nil {
		return fmt.Errorf("invalid -reload %q: %w", command, tail(output).explain(err))
	}
	return nil
}

// reloader runs the reload command, one at a time, until it has succeeded for the latest file.
type reloader struct {
	command, pidFile string
	timing           timing
	requests         chan struct{} // holds a value while a reload is pending
	latest           atomic.Uint64 // the number of the last request
	results          chan reloadResult

	// idle is the program after the last reload. It is zero if a load may be in progress: at the
	// start, because the previous command may have begun one, and after a failure.
	idle processes
	// undecided is the program before the first of two reloads for the latest file, if that has
	// not ended in time.
	undecided *processes
	// unconfirmed is the program before a reload that it has accepted for the latest file, but has
	// not completed in time. It is nil if there is no such reload.
	unconfirmed *processes
}

// reloadResult is the result of an attempt, or the problem of one that is still in progress.
type reloadResult struct {
	request uint64
	err     error
}

func newReloader(o Options, t timing) *reloader {
	return &reloader{
		command: o.Reload, pidFile: o.PIDFile, timing: t,
		requests: make(chan struct{}, 1), results: make(chan reloadResult),
	}
}

// request asks for a reload. One that is in progress does not count: it may have read the old file.
func (r *reloader) request() {
	r.latest.Add(1)
	notify(r.requests)
}

// isLatest reports whether no reload was requested after the attempt of result began.
func (r *reloader) isLatest(result reloadResult) bool { return result.request == r.latest.Load() }

// serve handles requests until ctx ends.
func (r *reloader) serve(ctx context.Context) {
	var retry <-chan time.Time
	var result reloadResult
	backoff := r.timing.backoffMin
	for {
		select {
		case <-r.requests:
		case <-retry:
		case <-ctx.Done():
			return
		}
		latest := r.latest.Load()
		if result.request != latest {
			// A load that ends late has read an earlier file, and another such load may follow.
			r.undecided, r.unconfirmed = nil, nil
		} else if result.err == nil {
			continue // the last attempt has already covered this request
		}
		result.request = latest
		result.err = r.reload(ctx)
		if ctx.Err() != nil {
			return
		}
		send(ctx, r.results, result)
		if result.err == nil {
			retry, backoff = nil, r.timing.backoffMin
		} else {
			retry, backoff = time.After(backoff), min(2*backoff, r.timing.backoffMax)
		}
	}
}

// reload makes the program load the file. HAProxy ignores the signal while it starts or reloads.
// Its next child then has an older list, and proves only that the earlier load has ended. If a load
// may be in progress, the command therefore runs twice.
func (r *reloader) reload(ctx context.Context) error {
	if r.pidFile == "" {
		return r.runCommand(ctx)
	}
	overlaps, unmark := markReload(r.pidFile)
	defer unmark()
	old, _ := r.settle(ctx) // the command may start the process
	hasLoaded := r.undecided != nil && old.continues(*r.undecided) && len(old.newSince(*r.undecided)) > 0
	isKnownIdle := hasLoaded || old.continues(r.idle)
	mayBeLoading := overlaps || old.isLoading || !isKnownIdle
	r.idle, r.undecided = processes{}, nil
	if r.unconfirmed != nil {
		return r.confirm(ctx, old)
	}
	if mayBeLoading {
		next, err := r.renew(ctx, old, &r.undecided)
		if err != nil {
			return err
		}
		old = next
	}
	next, err := r.renew(ctx, old, &r.unconfirmed)
	if err == nil {
		r.idle = next
	}
	return err
}

// renew runs the command, and waits for a new process. If none comes, it stores old in late, so
// that the next attempt can recognise one that comes later.
func (r *reloader) renew(ctx context.Context, old processes, late **processes) (processes, error) {
	if err := r.runCommand(ctx); err != nil {
		return processes{}, err
	}
	next, err := r.awaitNew(ctx, old)
	if err != nil {
		*late = &old
	}
	return next, err
}

// confirm completes a reload that was not confirmed in time. Any process that is new since then has
// the latest file. Starting over would never succeed with a program whose load takes that long.
func (r *reloader) confirm(ctx context.Context, now processes) error {
	if len(now.newSince(*r.unconfirmed)) == 0 {
		// The load is still in progress, or has failed.
		if err := r.runCommand(ctx); err != nil {
			return err
		}
	}
	_, err := r.awaitNew(ctx, *r.unconfirmed)
	if err == nil {
		r.unconfirmed = nil
	}
	return err
}

// runCommand leaves background processes alone, because the command may start the load balancer.
func (r *reloader) runCommand(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, r.timing.reloadTimeout)
	defer cancel()
	cmd := shellCommand(r.command)
	finish, err := capture(cmd, r.timing.tick)
	if err != nil {
		return err
	}
	program, err := procgroup.Start(limited, cmd)
	if err != nil {
		return finish().explain(err)
	}
	defer procgroup.IfStuck(limited, func() {
		send(ctx, r.results, reloadResult{err: errors.New("the command is hung and cannot be killed" + procgroup.FormatIDs(program.Remaining()))})
	})()
	killed, err := program.Wait(limited)
	output := finish()
	switch {
	case killed:
		return output.explain(fmt.Errorf("the command was ended after %v", r.timing.reloadTimeout))
	case err == nil:
		return nil
	}
	return output.explain(err)
}

// settle looks at the program when it is no longer known to be loading, or after reloadTimeout.
func (r *reloader) settle(ctx context.Context) (processes, error) {
	for began := time.Now(); ; {
		p, err := lookAt(r.pidFile)
		if !p.isLoading || time.Since(began) >= r.timing.reloadTimeout || !sleep(ctx, r.timing.tick) {
			return p, err
		}
	}
}

// awaitNew waits for a process that old lacks. It must be found twice, because a new worker may be
// the one that reads the configuration, and exit if that is invalid.
func (r *reloader) awaitNew(ctx context.Context, old processes) (processes, error) {
	deadline := time.Now().Add(r.timing.childTimeout)
	var previous []int
	for wasLate := false; ; {
		p, err := r.settle(ctx)
		found := p.newSince(old)
		if !p.isLoading && slices.ContainsFunc(found, func(pid int) bool { return slices.Contains(previous, pid) }) {
			return p, nil
		}
		// A slow load ends after the deadline, and its process still needs the second look.
		isLate := !time.Now().Before(deadline)
		needsLook := !isLate || (len(found) > 0 && !wasLate)
		previous, wasLate = found, isLate
		if needsLook && sleep(ctx, r.timing.tick) {
			continue
		}
		switch {
		case err != nil:
			return p, fmt.Errorf("-pid-file: %w", err)
		case p.isLoading:
			return p, fmt.Errorf("the process in %s is still loading after %v", r.pidFile, r.timing.reloadTimeout)
		}
		return p, fmt.Errorf("the process in %s has no new child after %v; see the log of that program", r.pidFile, r.timing.childTimeout)
	}
}
