package tty

import (
	"io"
	"os"

	"golang.org/x/sys/windows"
)

func isTerminal(f *os.File) bool {
	var mode uint32
	return windows.GetConsoleMode(windows.Handle(f.Fd()), &mode) == nil
}

// InBackground returns false, because a console has no job control.
func InBackground(io.Writer) bool { return false }
