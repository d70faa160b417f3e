package agentcmd

import (
	"os"
	"runtime"
	"runtime/debug"
	"time"
)

// returnedBytesMin is the size of a buffer from which its memory is returned to the system.
const returnedBytesMin = 4 << 20

// collectGarbage frees a large buffer of a stream immediately. The garbage of several streams would
// otherwise add up to many times the memory of an idle agent. The heap of this process is small, so
// a collection takes milliseconds.
func collectGarbage(bytes int) {
	if bytes >= returnedBytesMin {
		debug.FreeOSMemory()
		return
	}
	runtime.GC()
}

const (
	// startGCPercent replaces defaultGCPercent for startTime. That covers a join and the push/pulls
	// that follow it.
	startGCPercent   = 40
	defaultGCPercent = 100
	startTime        = 15 * time.Second
)

// collectOftenAtStart lowers the peak memory of a join. While thousands of members are added, twice
// the usual memory is in use, and the heap would then grow to twice that. The variable GOGC of the
// operator has precedence.
func collectOftenAtStart() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(startGCPercent)
		time.AfterFunc(startTime, func() { debug.SetGCPercent(defaultGCPercent) })
	}
}

// afterNextCollection calls f after the next garbage collection, unless the timeout passes first.
func afterNextCollection(timeout time.Duration, f func()) {
	// The object has a pointer, so that the runtime does not combine it with other small objects.
	cleanup := runtime.AddCleanup(new(*byte), func(f func()) { f() }, f)
	time.AfterFunc(timeout, cleanup.Stop)
}
