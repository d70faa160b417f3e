//go:build !(linux || darwin || freebsd || netbsd || openbsd || dragonfly || windows)

package tty

import (
	"io"
	"os"
)

func isTerminal(*os.File) bool { return false }

// InBackground returns false, because the foreground job is not known on this system.
func InBackground(io.Writer) bool { return false }
