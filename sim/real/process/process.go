package process

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"
)

// Process is a started program. Its methods also work after the program has exited. A nil *Process
// is one that was never started: Running and Kill accept it.
type Process struct {
	cmd    *exec.Cmd
	exited chan struct{} // closed when the program has exited and its output was read
}

// ErrRunning is returned by Wait if the program is still running.
var ErrRunning = errors.New("the program is still running")

// Start starts cmd. On Linux the kernel kills the program when the thread that called Start exits,
// and so at the latest with this process.
func Start(cmd *exec.Cmd) (*Process, error) {
	prepare(cmd)
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &Process{cmd: cmd, exited: make(chan struct{})}
	go func() {
		defer close(p.exited)
		_ = cmd.Wait() // ProcessState has the result
	}()
	return p, nil
}

// prepare makes sure that cmd neither outlives this process nor blocks it. A shell that is killed
// at its deadline can leave a child that keeps the output open, so the wait for output has a limit.
func prepare(cmd *exec.Cmd) {
	setAttributes(cmd)
	cmd.WaitDelay = cmp.Or(cmd.WaitDelay, Timeout)
}

// PID returns the process ID.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Signal sends s. It fails if the program has exited.
func (p *Process) Signal(s os.Signal) error { return p.cmd.Process.Signal(s) }

// Kill kills the program if it is running, and waits until it has exited.
func (p *Process) Kill() {
	if p == nil {
		return
	}
	_ = p.cmd.Process.Kill() // fails if the program has exited
	<-p.exited
}

// Running reports whether the program is running.
func (p *Process) Running() bool {
	if p == nil {
		return false
	}
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}

// State waits for the exit and returns its cause, such as "exit status 1" or "signal: killed".
func (p *Process) State() string {
	<-p.exited
	return p.cmd.ProcessState.String()
}

// Wait waits for the exit and returns the exit status, which is -1 after a fatal signal. It returns
// ErrRunning after the timeout.
func (p *Process) Wait(timeout time.Duration) (status int, err error) {
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-p.exited:
	case <-timer.C:
		if p.Running() {
			return 0, ErrRunning
		}
	}
	return p.cmd.ProcessState.ExitCode(), nil
}

// Stop sends s and waits for the exit. It kills the program after the timeout, and returns an
// error.
func (p *Process) Stop(s os.Signal, timeout time.Duration) (status int, err error) {
	_ = p.Signal(s) // fails if the program has exited
	if status, err = p.Wait(timeout); err != nil {
		p.Kill()
		return -1, fmt.Errorf("process %d did not exit within %v after signal %q and was killed", p.PID(), timeout, s)
	}
	return status, nil
}

// Result is the outcome of a program that has exited.
type Result struct {
	Stdout, Stderr string
	Status         int // -1 after a fatal signal
}

// Run runs cmd until it exits, with any status. It returns an error if the program cannot be
// started or is ended by a signal, as by the context of cmd.
func Run(cmd *exec.Cmd) (Result, error) {
	prepare(cmd)
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := cmd.Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Exited() {
		err = nil
	}
	return Result{stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}, err
}

// Poll calls condition immediately and then after each interval until it returns true. It returns
// false after the timeout.
func Poll(timeout, interval time.Duration, condition func() bool) bool {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for deadline := time.Now().Add(timeout); !condition(); <-tick.C {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}
