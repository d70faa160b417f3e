package daemon

import (
	"os"
	"runtime"
	"runtime/debug"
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
	// gcPercent limits garbage. With Go's default, the heap grows to at least 4 MB, so garbage
	// would be half of the memory of an agent that has served some hundred clients.
	gcPercent = 40
	// firstGCPercent applies until the first collection. With gcPercent, that collection would
	// happen during the start, and prolong it by a fifth.
	firstGCPercent = 50
)

// collectOften lowers the memory of the agent. The variable GOGC of the operator has precedence.
func collectOften() {
	if os.Getenv("GOGC") != "" {
		return
	}
	debug.SetGCPercent(firstGCPercent)
	// The object has a pointer, so that the runtime does not combine it with other small objects.
	runtime.AddCleanup(new(*byte), func(percent int) { debug.SetGCPercent(percent) }, gcPercent)
}
