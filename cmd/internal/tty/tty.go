// Package tty tells a command how it may use the terminal of its user.
package tty

import (
	"io"
	"os"
	"runtime"
)

// Prompt returns the line for a user who must type the input of a command. It returns "" if in is
// not a terminal.
func Prompt(in io.Reader) string {
	if f, ok := in.(*os.File); !ok || !isTerminal(f) {
		return ""
	}
	if runtime.GOOS == "windows" {
		return "reading from standard input; end with Ctrl-Z and Enter"
	}
	return "reading from standard input; end with Ctrl-D"
}
