//go:build !windows

package sockerr

import "syscall"

// native is empty, because sockets return the constants of package syscall.
var native map[syscall.Errno]syscall.Errno
