package sockerr

import (
	"syscall"

	"golang.org/x/sys/windows"
)

// native has the errors that sockets return instead of the constants of package syscall.
var native = map[syscall.Errno]syscall.Errno{
	syscall.EACCES:        windows.WSAEACCES,
	syscall.EADDRINUSE:    windows.WSAEADDRINUSE,
	syscall.EADDRNOTAVAIL: windows.WSAEADDRNOTAVAIL,
	syscall.ECONNREFUSED:  windows.WSAECONNREFUSED,
	syscall.ECONNRESET:    windows.WSAECONNRESET,
	syscall.EHOSTUNREACH:  windows.WSAEHOSTUNREACH,
	syscall.ENETUNREACH:   windows.WSAENETUNREACH,
	syscall.EPIPE:         windows.WSAECONNABORTED, // of a write after the peer has closed
	syscall.ETIMEDOUT:     windows.WSAETIMEDOUT,
}
