package testutil

import (
	"runtime"
	"runtime/metrics"
	"testing"
)

// A decoded value is larger than its encoding, but its size must not depend on the lengths that the
// input declares. These constants are the limit in bytes: memoryFactor for each byte of input, plus
// memoryBase.
const (
	memoryFactor = 64
	memoryBase   = 64 << 10
)

// measurementsMax is how often work must exceed its limit for a failure.
const measurementsMax = 10

// CheckMemory fails the test if work, which decodes size bytes of input, allocates memory out of
// proportion to them. It may call work several times.
func CheckMemory(t testing.TB, size int, work func()) {
	t.Helper()
	CheckMemoryLimit(t, size, memoryFactor*size+memoryBase, work)
}

// CheckMemoryLimit is CheckMemory with a limit in bytes, for work that needs more, such as work
// that decompresses, compiles or quotes its input.
func CheckMemoryLimit(t testing.TB, size, limit int, work func()) {
	t.Helper()
	if estimateAllocated(work) <= uint64(limit) {
		return
	}
	// One measurement can be too high: it includes other goroutines, and with the race detector a
	// sync.Pool drops buffers at random, such as those of package regexp.
	var got uint64
	for range measurementsMax {
		if got = measureAllocated(work); got <= uint64(limit) {
			return
		}
	}
	t.Errorf("an input of %d bytes allocates %d bytes, want at most %d", size, got, limit)
}

// CheckAllocs fails the test if f makes more than limit allocations on average.
func CheckAllocs(t *testing.T, what string, limit float64, f func()) {
	t.Helper()
	if got := testing.AllocsPerRun(100, f); got > limit {
		t.Errorf("%s: got %v allocations, want at most %v", what, got, limit)
	}
}

// estimateAllocated returns the bytes that work allocates, within a few KiB: the runtime counts
// small objects by the block. It takes a microsecond.
func estimateAllocated(work func()) uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(sample)
	before := sample[0].Value.Uint64()
	work()
	metrics.Read(sample)
	return sample[0].Value.Uint64() - before
}

// measureAllocated returns the exact number of bytes that work allocates. It stops the world twice.
func measureAllocated(work func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	work()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}
