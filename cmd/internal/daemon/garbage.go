package daemon

import (
	"os"
	"runtime"
	"runtime/debug"
)

// Measurements compares the default with GOGC=100. To measure this, start a lone agent with each
// value, run the following command against each agent's -http-addr simultaneously, and read their
// CPU time and RssAnon from /proc. In three runs on a busy AMD EPYC, the default took 22 to 25 %
// more time and used 4.7 MiB instead of 7.3 MiB.
//
//	curl -s --rate 300/s 'http://127.0.0.1:7380/{metrics,v1/members}#[1-3000]' > /dev/null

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
