package procgroup

import (
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// This file reaps orphans. They become children of this process if it is process 1 of a container.
// Code that starts a process without startWatched must work without its exit status.

var (
	// starting is held for reading during startWatched and for writing during sweep, which therefore
	// knows every command.
	starting sync.RWMutex
	known    sync.Map // the process IDs of commands between startWatched and noteWaited
	isOn     atomic.Bool
)

// ReapOrphans reaps orphans for the rest of the life of this process. exits must receive SIGCHLD.
// The caller arranges that, because a library must not handle the signals of the program that
// embeds it.
func ReapOrphans(exits <-chan os.Signal) {
	isOn.Store(true)
	go func() {
		for range exits {
			sweep()
		}
	}()
}

// startWatched starts cmd, and leaves its exit status to cmd.Wait.
func startWatched(cmd *exec.Cmd) error {
	starting.RLock()
	defer starting.RUnlock()
	err := cmd.Start()
	if err == nil {
		known.Store(cmd.Process.Pid, cmd)
	}
	return err
}

// noteWaited must be called after cmd.Wait.
func noteWaited(cmd *exec.Cmd) {
	known.CompareAndDelete(cmd.Process.Pid, cmd)
	if isOn.Load() {
		sweep() // the command may have hidden further zombies
	}
}

// sweep reaps until no zombie is left or the next one is a command of startWatched.
func sweep() {
	starting.Lock()
	defer starting.Unlock()
	for {
		pid := zombie()
		if _, isKnown := known.Load(pid); pid == 0 || isKnown {
			return
		}
		_, _ = syscall.Wait4(pid, nil, syscall.WNOHANG, nil)
	}
}

// zombie returns the process ID of a child that has ended and has not been waited for; 0: none.
func zombie() int {
	var info unix.Siginfo
	if err := unix.Waitid(unix.P_ALL, 0, &info, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil); err != nil {
		return 0
	}
	// The process ID is the first field of the union after three numbers. The union is aligned like
	// a pointer.
	const (
		numbers = 3 * unsafe.Sizeof(info.Signo)
		pointer = unsafe.Sizeof(uintptr(0))
		offset  = (numbers + pointer - 1) / pointer * pointer
	)
	return int(*(*int32)(unsafe.Add(unsafe.Pointer(&info), offset)))
}
