package procgroup

import (
	"errors"
	"io"
	"io/fs"
	"os/exec"
	"sync"
	"syscall"
)

// envTrial holds the result of the first run of env that has succeeded or was denied.
var envTrial struct {
	sync.Mutex
	hasSucceeded, isDenied bool
}

// canUseEnv reports whether programs should start through env. Only a trial can show that, because
// a policy such as an AppArmor profile may permit a check and forbid env, whatever their modes are.
func canUseEnv() bool {
	if !canRun(envPath) {
		return false
	}
	envTrial.Lock()
	defer envTrial.Unlock()
	if envTrial.hasSucceeded || envTrial.isDenied {
		return envTrial.hasSucceeded
	}
	err := runEnv()
	envTrial.hasSucceeded, envTrial.isDenied = err == nil, errors.Is(err, fs.ErrPermission)
	// A limit of processes says nothing about env, and would also fail a direct start.
	return err == nil || errors.Is(err, syscall.EAGAIN)
}

// runEnv runs env without a program.
func runEnv() error {
	cmd := exec.Command(envPath, "-i")
	// Without writers, the trial would also need the permission to write to /dev/null.
	cmd.Stdout, cmd.Stderr = io.Discard, io.Discard
	// If the agent is process 1, the reaper could take the exit status away from cmd.Run.
	if err := startWatched(cmd); err != nil {
		return err
	}
	defer noteWaited(cmd)
	return cmd.Wait()
}
