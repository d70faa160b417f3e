package agentcmd

import (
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
