package procgroup

import (
	"os"
	"os/exec"
)

// leaveTerminal changes cmd so that it starts without the terminal of the agent, if that has one.
// A script that asks for a password would otherwise be stopped, and block later events. Without a
// terminal, the script gets an error. The caller calls done after the start.
//
// Noctty works only through the standard input. So that is the terminal at first, and a shell puts
// the real input in its place. The program keeps the process ID of that shell.
func leaveTerminal(cmd *exec.Cmd) (done func()) {
	const shell = "/bin/sh"
	terminal, err := os.Open("/dev/tty")
	if err != nil {
		return func() {}
	}
	done = func() { _ = terminal.Close() }
	input, isFile := cmd.Stdin.(*os.File)
	canMoveInput := (isFile || cmd.Stdin == nil) && len(cmd.ExtraFiles) == 0
	if !canMoveInput || !canRun(shell) {
		return done
	}
	if !canRun(cmd.Path) {
		// The start must fail with its own error, and not with the exit status 127 of the shell.
		return done
	}
	script := `exec "$0" "$@" </dev/null`
	if isFile {
		script, cmd.ExtraFiles = `exec "$0" "$@" <&3 3<&-`, []*os.File{input}
	}
	cmd.Path, cmd.Args = shell, append([]string{shell, "-c", script, cmd.Path}, cmd.Args[1:]...)
	cmd.Stdin, cmd.SysProcAttr.Noctty = terminal, true
	return done
}

func canRun(path string) bool {
	_, err := exec.LookPath(path)
	return err == nil
}
