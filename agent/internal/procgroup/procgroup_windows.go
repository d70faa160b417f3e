package procgroup

import (
	"os"
	"os/exec"
	"strconv"
)

func isolate(*exec.Cmd) {}

// terminate kills immediately: Windows has no signal that asks a program without a window to exit.
func terminate(first *os.Process) { kill(first) }

func kill(first *os.Process) {
	if err := exec.Command("taskkill", "/T", "/F", "/PID", strconv.Itoa(first.Pid)).Run(); err != nil {
		_ = first.Kill()
	}
}

// isLeft returns false: the tree of processes is not known after its first process has exited.
func isLeft(*os.Process) bool { return false }
