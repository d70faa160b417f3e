// Package procgroup runs and ends the programs of users: handlers, checks and lists of addresses.
//
// A program consists of all processes in the session that [Start] creates for it. That includes
// those in a process group of their own, as under timeout, and the sessions in which su and sudo
// run their commands. A daemon starts its own session, and is then no longer a part of the program.
// Other systems than Linux know only the process group, or on Windows the tree of processes.
//
// To end a program, its processes get SIGTERM, which sudo passes on and traps can handle, and later
// SIGKILL. The program has ended only when none of them is left. That can take forever, because
// they may belong to another user or wait for a hung disk.
package procgroup

import (
	"cmp"
	"context"
	"errors"
	"os/exec"
	"time"

	"serf/agent/internal/reaper"
)

const (
	// KillDelay is the time from SIGTERM to SIGKILL.
	KillDelay = 3 * time.Second
	// EndTimeout is the time from SIGTERM after which a program counts as stuck.
	EndTimeout = KillDelay + time.Second
	// restDelay is how long Run reads the output of background processes, and then their time from
	// SIGTERM to SIGKILL. It is short, because the result of the program waits.
	restDelay = 100 * time.Millisecond
	// The backoff between two looks at the remaining processes doubles from pollMin to pollMax.
	pollMin, pollMax = time.Millisecond, 200 * time.Millisecond
)

// Start starts cmd unless ctx has ended. After a success, the caller must call [Wait].
func Start(ctx context.Context, cmd *exec.Cmd) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	isolate(cmd)
	return reaper.Start(cmd)
}

// Wait returns the result of the first process of cmd when that exits; background processes
// continue. If ctx ends earlier, Wait ends the whole program, and returns when nothing of it is
// left. killed is then true, and err is not nil.
func Wait(ctx context.Context, cmd *exec.Cmd) (killed bool, err error) {
	ended := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(ended)
		end(newProgram(cmd.Process), KillDelay)
	})
	err = cmd.Wait()
	killed = !stop()
	reaper.Waited(cmd)
	if killed {
		<-ended
		err = cmp.Or(err, context.Cause(ctx)) // a trap may exit with 0
	}
	return killed, err
}

// Run is Start and Wait for a program that runs again and again. It also ends the background
// processes, which would otherwise add up. A caller that needs their output sets cmd.WaitDelay.
func Run(ctx context.Context, cmd *exec.Cmd) error {
	cmd.WaitDelay = cmp.Or(cmd.WaitDelay, restDelay)
	if err := Start(ctx, cmd); err != nil {
		return err
	}
	killed, err := Wait(ctx, cmd)
	if p := newProgram(cmd.Process); !killed && p.isLeft() {
		end(p, restDelay)
	}
	if errors.Is(err, exec.ErrWaitDelay) {
		return nil
	}
	return err
}

// IfStuck calls f in another goroutine EndTimeout after the end of ctx, unless stop is called
// before. The caller calls stop when the program that runs with ctx has ended.
func IfStuck(ctx context.Context, f func()) (stop func()) {
	ended := make(chan struct{})
	unregister := context.AfterFunc(ctx, func() {
		select {
		case <-time.After(EndTimeout):
			f()
		case <-ended:
		}
	})
	return func() {
		unregister()
		close(ended)
	}
}

// end terminates p, and returns when no process of it is left. It kills those that it finds after
// killDelay.
func end(p *program, killDelay time.Duration) {
	p.terminate()
	start := time.Now()
	for backoff := pollMin; p.isLeft(); backoff = min(2*backoff, pollMax) {
		if time.Since(start) >= killDelay {
			p.kill()
		}
		time.Sleep(backoff)
	}
}
