package procgroup

import (
	"os"
	"os/exec"
	"strconv"
)

func isolate(*exec.Cmd) {}

// program is the tree of processes below the first one.
type program struct{ first *os.Process }

func newProgram(first *os.Process) *program { return &program{first} }

// terminate kills immediately: Windows has no signal that asks a program without a window to exit.
func (p *program) terminate() { p.kill() }

func (p *program) kill() {
	if err := exec.Command("taskkill", "/T", "/F", "/PID", strconv.Itoa(p.first.Pid)).Run(); err != nil {
		_ = p.first.Kill()
	}
}

// isLeft returns false: the tree of processes is not known after its first process has exited.
func (*program) isLeft() bool { return false }
