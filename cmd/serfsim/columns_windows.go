package main

import (
	"os"

	"golang.org/x/sys/windows"
)

// terminalColumns returns the width of a terminal, or 0 if it is not known.
func terminalColumns(console *os.File) int {
	var info windows.ConsoleScreenBufferInfo
	if err := windows.GetConsoleScreenBufferInfo(windows.Handle(console.Fd()), &info); err != nil {
		return 0
	}
	return int(info.Window.Right-info.Window.Left) + 1
}
