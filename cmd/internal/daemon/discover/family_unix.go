//go:build unix

package discover

import (
	"errors"
	"syscall"
)

// alreadyJoined reports whether err means that the socket has joined the group already.
func alreadyJoined(err error) bool { return errors.Is(err, syscall.EADDRINUSE) }
