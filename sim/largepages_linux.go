//go:build !race

package sim

import (
	"runtime"
	"sync"
	"syscall"
	"unsafe"
)

const (
	largePage       = 2 << 20
	largePagesBytes = 256 << 20
	adviceLarge     = 14 // MADV_HUGEPAGE; package syscall has no name for it
)

// useLargePages makes the runtime place its next memory in large pages, if Linux allows it on
// request. Processors cache the addresses of only a few thousand pages, so large pages speed up
// large clusters. The runtime has no option for this, but it reuses memory that was freed.
//
// They save a tenth or more of the processor time of "serfsim run idle". The minimum and median of
// five runs are 2.6 and 3.3 s instead of 3.4 and 3.9 s with "-nodes 1000 -for 10m", and 3.9 and
// 4.5 s instead of 4.7 and 5.0 s with "-nodes 10000 -for 40s".
var useLargePages = sync.OnceFunc(func() {
	memory := make([]byte, largePagesBytes) // the kernel allocates it only on first use
	start := -uintptr(unsafe.Pointer(&memory[0])) % largePage
	_ = syscall.Madvise(memory[start:largePagesBytes-largePage+start], adviceLarge) // optional
	runtime.GC()
})
