//go:build unix

package daemon

import (
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// handledSignals are the signals that the agent handles itself.
var handledSignals = []os.Signal{os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGUSR1}

// isMetricsSignal reports whether s asks the agent to print its metrics.
func isMetricsSignal(s os.Signal) bool { return s == syscall.SIGUSR1 }

// processorTime returns the processor time that this process has used, or 0 if it is unknown.
func processorTime() time.Duration {
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
