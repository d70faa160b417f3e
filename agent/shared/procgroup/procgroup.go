// Package procgroup runs and ends the programs of users: handlers, checks and lists of addresses.
//
// A program consists of the process that [Start] creates and its descendants. That includes those
// in a process group of their own, as under timeout, and the sessions in which su and sudo run
// their commands. A daemon starts its own session, and is then no longer a part of the program.
// Other systems than Linux know only the process group, or on Windows a job object.
//
// To end a program, its processes get SIGTERM, which sudo passes on and traps can handle, and later
// SIGKILL. The program has ended only when none of them is left. That can take forever, because
// they may belong to another user or wait for a hung disk.
//
// Its API is not stable.
package procgroup

import (
	"cmp"
	"context"
	"os/exec"
	"strconv"
	"sync/atomic"
	"time"

	"serf/agent/journal"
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
	// namedMax limits the process IDs in a message.
	namedMax = 10
)

// Program is a program that has been started.
type Program struct {
	cmd       *exec.Cmd
	members   *members
	remaining atomic.Pointer[[]int] // at the last look of end
}

// Start starts cmd unless ctx has ended. After a success, the caller must call [Program.Wait].
func Start(ctx context.Context, cmd *exec.Cmd) (*Program, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	m, err := start(cmd)
	if err != nil {
		return nil, err
	}
	return &Program{cmd: cmd, members: m}, nil
}

// Wait returns the result of the first process when that exits; background processes continue. If
// ctx ends earlier, Wait ends the whole program, and returns when nothing of it is left. killed is
// then true, and err is not nil.
func (p *Program) Wait(ctx context.Context) (killed bool, err error) {
	defer p.members.close()
	return p.wait(ctx, func() {})
}

// wait calls afterExit while the end of ctx still ends the background processes.
func (p *Program) wait(ctx context.Context, afterExit func()) (killed bool, err error) {
	ended := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(ended)
		p.end(KillDelay)
	})
	err = p.cmd.Wait()
	afterExit()
	killed = !stop()
	noteWaited(p.cmd)
	if killed {
		<-ended
		err = cmp.Or(err, context.Cause(ctx)) // a trap may exit with 0
	}
	return killed, err
}

// Remaining returns the IDs of the processes that are left while p is being ended. p may be nil.
// Remaining may be called concurrently with Wait.
func (p *Program) Remaining() []int {
	if p == nil || p.remaining.Load() == nil {
		return nil
	}
	return *p.remaining.Load()
}

// FormatIDs returns process IDs as an addition to a message, or "" if there are none.
func FormatIDs(pids []int) string {
	if len(pids) == 0 {
		return ""
	}
	return "; process IDs: " + journal.JoinFirst(pids, namedMax, strconv.Itoa, " ", " ")
}

// Run is Start and Wait for a program that runs again and again. It also ends the background
// processes, which would otherwise add up. A caller that needs their output sets cmd.WaitDelay.
func Run(ctx context.Context, cmd *exec.Cmd) error {
	output, err := Collect(cmd)
	if err != nil {
		return err
	}
	finish := func() { output.Finish(cmp.Or(cmd.WaitDelay, restDelay), nil) }
	program := programOf(cmd) // Start may change cmd
	p, err := Start(ctx, cmd)
	if err != nil {
		finish()
		return explainLimit(err, program)
	}
	defer p.members.close()
	killed, err := p.wait(ctx, finish)
	if !killed && p.members.anyRecent() {
		p.end(restDelay)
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
func (p *Program) end(killDelay time.Duration) {
	p.members.terminate()
	began := time.Now()
	for backoff := pollMin; ; backoff = min(2*backoff, pollMax) {
		pids := p.members.running()
		p.remaining.Store(&pids)
		if len(pids) == 0 {
			return
		}
		if time.Since(began) >= killDelay {
			p.members.kill()
		}
		time.Sleep(backoff)
	}
}
