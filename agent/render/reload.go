package render

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"serf/agent/file"
	"serf/agent/internal/procgroup"
)

// pidBytesMax limits the content of -pid-file.
const pidBytesMax = 4096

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
	results          chan error
}

func newReloader(o Options, t timing) *reloader {
	return &reloader{o.Reload, o.PIDFile, t, make(chan struct{}, 1), make(chan error)}
}

// request asks for a reload. One that is in progress does not count: it may have read the old file.
func (r *reloader) request() {
	select {
	case r.requests <- struct{}{}:
	default:
	}
}

// serve handles requests until ctx ends.
func (r *reloader) serve(ctx context.Context) {
	var retry <-chan time.Time
	backoff := r.timing.backoffMin
	for {
		select {
		case <-r.requests:
		case <-retry:
		case <-ctx.Done():
			return
		}
		err := r.reload(ctx)
		if ctx.Err() != nil {
			return
		}
		send(ctx, r.results, err)
		if err == nil {
			retry, backoff = nil, r.timing.backoffMin
		} else {
			retry, backoff = time.After(backoff), min(2*backoff, r.timing.backoffMax)
		}
	}
}

func (r *reloader) reload(ctx context.Context) error {
	if r.pidFile == "" {
		return r.runCommand(ctx)
	}
	overlaps, unmark := markReload(r.pidFile)
	defer unmark()
	old, _ := r.children() // the command may start the process
	// HAProxy ignores the signal while it starts, or reloads for another list. Its next child
	// then has the old list, and proves only that the earlier load has ended.
	mayBeLoading := overlaps || len(old) == 0
	err := r.renewChild(ctx, old)
	if err != nil || !mayBeLoading {
		return err
	}
	old, _ = r.children()
	return r.renewChild(ctx, old)
}

// renewChild runs the command, and waits for a child that is not in old.
func (r *reloader) renewChild(ctx context.Context, old []int) error {
	if err := r.runCommand(ctx); err != nil {
		return err
	}
	return r.awaitChild(ctx, old)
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
		send(ctx, r.results, errors.New("the command is hung and cannot be killed"+procgroup.FormatIDs(program.Remaining())))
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

// awaitChild waits for a child that is not in old. The child must be found twice, because a new
// worker may be the one that reads the configuration, and exit if that is invalid.
func (r *reloader) awaitChild(ctx context.Context, old []int) error {
	deadline := time.Now().Add(r.timing.childTimeout)
	var previous []int
	isLasting := func(pid int) bool { return slices.Contains(previous, pid) && !slices.Contains(old, pid) }
	for {
		children, err := r.children()
		if slices.ContainsFunc(children, isLasting) {
			return nil
		}
		previous = children
		if time.Now().Before(deadline) && sleep(ctx, r.timing.tick) {
			continue
		}
		if err != nil {
			return fmt.Errorf("-pid-file: %w", err)
		}
		return fmt.Errorf("the process in %s has no new child after %v; see the log of that program", r.pidFile, r.timing.childTimeout)
	}
}

func (r *reloader) children() ([]int, error) {
	content, err := file.Read(r.pidFile, pidBytesMax)
	if err != nil {
		return nil, err
	}
	line, _, _ := strings.Cut(string(content), "\n")
	pid, err := strconv.Atoi(strings.TrimSpace(line))
	if err != nil || pid <= 0 {
		return nil, fmt.Errorf("%s does not begin with a process ID", r.pidFile)
	}
	return procgroup.Children(pid)
}
