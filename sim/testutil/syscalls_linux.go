package testutil

import (
	"runtime"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// FailSystemCalls runs f in a new goroutine, in which the system calls with the given numbers fail
// with errno, and waits for f. They also fail in processes that f starts, but not in other
// goroutines.
func FailSystemCalls(t testing.TB, errno unix.Errno, numbers []uint32, f func()) {
	t.Helper()
	filter := []unix.SockFilter{{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}} // loads the number
	for _, number := range numbers {
		filter = append(filter,
			unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ, K: number, Jf: 1},
			unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ERRNO | uint32(errno)})
	}
	filter = append(filter, unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW})
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	result := make(chan error)
	go func() {
		defer close(result)
		// The thread stays locked, so that no other goroutine gets its filter.
		runtime.LockOSThread()
		_ = unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) // the next call reports a failure
		_, _, err := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program)))
		if err != 0 {
			result <- err
			return
		}
		f()
	}()
	NeedFeature(t, "seccomp filters", <-result)
}
