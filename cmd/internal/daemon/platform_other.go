//go:build !unix

package daemon

import (
	"os"
	"syscall"
	"time"
)

// handledSignals are the signals that the agent handles itself.
var handledSignals = []os.Signal{os.Interrupt, syscall.SIGTERM}

// isMetricsSignal returns false, because this system has no signal for that.
func isMetricsSignal(os.Signal) bool { return false }

// processorTime returns 0, which means unknown.
func processorTime() time.Duration { return 0 }
