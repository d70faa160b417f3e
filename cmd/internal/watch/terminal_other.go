//go:build !(linux || darwin || freebsd || netbsd || openbsd || dragonfly || windows)

package watch

import (
	"errors"
	"os"
	"syscall"
)

const resized, suspended, quit = syscall.Signal(-1), syscall.Signal(-2), syscall.Signal(-3)

var screenSignals = []os.Signal{os.Interrupt}

func suspend() {}

func dumpAndExit() {}

// windowSize fails, so that the view prints lines.
func windowSize(*os.File) (size, error) { return size{}, errors.ErrUnsupported }

func keyMode(*os.File) (restore func(), err error) { return nil, errors.ErrUnsupported }
