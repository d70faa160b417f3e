package watch

import (
	"os"
	"syscall"

	"golang.org/x/sys/windows"
)

// Windows has no signals for a new window size, Ctrl-Z and Ctrl-\. The next draw notices a new
// size.
const resized, suspended, quit = syscall.Signal(-1), syscall.Signal(-2), syscall.Signal(-3)

// screenSignals are the signals that the view handles.
var screenSignals = []os.Signal{os.Interrupt, syscall.SIGTERM}

func suspend() {}

func dumpAndExit() {}

// windowSize also makes the console interpret control sequences, which old ones do not support.
func windowSize(console *os.File) (size, error) {
	h := windows.Handle(console.Fd())
	var mode uint32
	if err := windows.GetConsoleMode(h, &mode); err != nil {
		return size{}, err
	}
	if mode&windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING == 0 {
		if err := windows.SetConsoleMode(h, mode|windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING); err != nil {
			return size{}, err
		}
	}
	var info windows.ConsoleScreenBufferInfo
	if err := windows.GetConsoleScreenBufferInfo(h, &info); err != nil {
		return size{}, err
	}
	return size{int(info.Window.Right-info.Window.Left) + 1, int(info.Window.Bottom-info.Window.Top) + 1}, nil
}

// keyMode makes a console deliver each key immediately and without echo. The returned function
// reverts that.
func keyMode(console *os.File) (restore func(), err error) {
	h := windows.Handle(console.Fd())
	var saved uint32
	if err := windows.GetConsoleMode(h, &saved); err != nil {
		return nil, err
	}
	if err := windows.SetConsoleMode(h, saved&^(windows.ENABLE_LINE_INPUT|windows.ENABLE_ECHO_INPUT)); err != nil {
		return nil, err
	}
	return func() { _ = windows.SetConsoleMode(h, saved) }, nil
}
