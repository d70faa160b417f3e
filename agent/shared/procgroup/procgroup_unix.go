//go:build unix

package procgroup

import (
	"context"
	"io"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"

	"serf/agent/shared/diskwait"
)

// start starts cmd in a new process group. A new session would make its members easier to find, but
// the leader of a session may not call setpgid, which programs do to control their children.
func start(cmd *exec.Cmd) (*members, error) {
	m := newMembers(cmd)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	defer leaveTerminal(cmd)()
	if err := startWatched(cmd); err != nil {
		return nil, err
	}
	m.first, m.groups = cmd.Process.Pid, []int{cmd.Process.Pid}
	return m, nil
}

// terminate also sends SIGCONT, because a stopped process cannot handle SIGTERM.
func (m *members) terminate() {
	m.running() // finds the groups now, because a signal can end the process that links two of them
	m.signal(syscall.SIGTERM, syscall.SIGCONT)
}

// kill kills the processes that the last call of running has found.
func (m *members) kill() { m.signal(syscall.SIGKILL) }

func (m *members) signal(signals ...syscall.Signal) {
	for _, group := range m.groups {
		for _, s := range signals {
			_ = syscall.Kill(-group, s) // running reports those that the signal does not reach
		}
	}
}

func (*members) close() {}

func isEmpty(group int) bool { return syscall.Kill(-group, 0) == syscall.ESRCH }

// MayHaveWriter reports whether a process may still write to the pipe that r reads. If it returns
// false, reading r to its end does not block.
func MayHaveWriter(r *os.File) (mayHave bool) {
	raw, err := r.SyscallConn()
	if err != nil {
		return true
	}
	// Control fails only if r is closed.
	_ = raw.Control(func(fd uintptr) {
		fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
		_, err := unix.Poll(fds, 0)
		mayHave = err != nil || fds[0].Revents&unix.POLLHUP == 0
	})
	return mayHave
}

// unread returns a reader of what is in a pipe now. The pipe must support deadlines, and so does
// not block. Its deadline is ignored.
func unread(pipe *os.File) io.Reader { return pipeContent{pipe} }

type pipeContent struct{ pipe *os.File }

func (c pipeContent) Read(b []byte) (n int, _ error) {
	raw, err := c.pipe.SyscallConn()
	if err != nil {
		return 0, err
	}
	_ = raw.Control(func(fd uintptr) { n, _ = unix.Read(int(fd), b) })
	if n <= 0 {
		return 0, io.EOF
	}
	return n, nil
}

// Discard starts a process for each pipe that reads it to its end, and survives this process.
// Without a reader, a background process is killed when it writes. Errors are ignored.
func Discard(pipes ...*os.File) {
	ctx, cancel := context.WithTimeout(context.Background(), diskwait.Timeout)
	defer cancel()
	for _, r := range pipes {
		cmd, err := Command(ctx, []string{"cat"})
		if err != nil {
			return
		}
		cmd.Stdin, cmd.Dir = r, "/"
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
		raw, err := r.SyscallConn()
		if err != nil {
			continue
		}
		// Another reader may close r. Control keeps it open until the process has it.
		closed := raw.Control(func(uintptr) { err = startWatched(cmd) })
		if closed != nil || err != nil {
			continue
		}
		go func() {
			_ = cmd.Wait()
			noteWaited(cmd)
		}()
	}
}

// Abandon is like Discard for a pipe that this process no longer reads. The reader is not a child
// of this process, so that no goroutine waits for it after a library has been closed.
func Abandon(pipe *os.File) {
	// A shell replaces the standard input of a background command with the null device.
	cmd := exec.Command("/bin/sh", "-c", "exec 3<&0; cat <&3 &")
	cmd.Stdin, cmd.Dir = pipe, "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := startWatched(cmd); err == nil {
		_ = cmd.Wait()
		noteWaited(cmd)
	}
}
