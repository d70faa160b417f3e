//go:build linux || darwin || freebsd || netbsd || openbsd || dragonfly

package watch

import (
	"os"
	"os/signal"

	"golang.org/x/sys/unix"
)

// resized, suspended and quit report a new window size, Ctrl-Z and Ctrl-\.
const resized, suspended, quit = unix.SIGWINCH, unix.SIGTSTP, unix.SIGQUIT

// screenSignals are the signals that the view handles.
var screenSignals = []os.Signal{os.Interrupt, unix.SIGTERM, unix.SIGHUP, resized, suspended, quit}

// suspend stops the process until the shell continues it.
func suspend() {
	continued := make(chan os.Signal, 1)
	signal.Notify(continued, unix.SIGCONT)
	defer signal.Stop(continued)
	if unix.Kill(unix.Getpid(), unix.SIGSTOP) == nil {
		<-continued // this thread can run for a moment after the signal
	}
}

// dumpAndExit lets the Go runtime handle Ctrl-\ as in any other command. It does not return.
func dumpAndExit() {
	signal.Reset(quit)
	_ = unix.Kill(unix.Getpid(), quit)
	select {} // if the signal has no effect, Terminal.abort ends the process
}

func windowSize(terminal *os.File) (size, error) {
	w, err := unix.IoctlGetWinsize(int(terminal.Fd()), unix.TIOCGWINSZ)
	if err != nil {
		return size{}, err
	}
	return size{int(w.Col), int(w.Row)}, nil
}

// keyMode makes a terminal deliver each key immediately and without echo. Keys like Ctrl-C still
// send signals. The returned function reverts that.
func keyMode(terminal *os.File) (restore func(), err error) {
	fd := int(terminal.Fd())
	saved, err := unix.IoctlGetTermios(fd, getTermios)
	if err != nil {
		return nil, err
	}
	mode := *saved
	mode.Lflag &^= unix.ICANON | unix.ECHO
	mode.Cc[unix.VMIN], mode.Cc[unix.VTIME] = 1, 0
	if err := unix.IoctlSetTermios(fd, setTermios, &mode); err != nil {
		return nil, err
	}
	return func() { _ = unix.IoctlSetTermios(fd, setTermios, saved) }, nil
}
