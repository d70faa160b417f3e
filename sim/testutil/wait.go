package testutil

import (
	"context"
	"testing"
	"time"

	"serf/sim/real/process"
)

// HangTimeout limits a wait in real time. It is meant to end only a hang, so it leaves room for a
// machine that gives the test a small fraction of a processor.
const HangTimeout = 3 * time.Minute

// HangContext returns a context that ends with the test, or after HangTimeout.
func HangContext(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), HangTimeout)
	t.Cleanup(cancel)
	return ctx
}

// Eventually polls the condition until it is true, and fails the test after HangTimeout.
func Eventually(t testing.TB, what string, condition func() bool) {
	t.Helper()
	if !process.Poll(HangTimeout, 10*time.Millisecond, condition) {
		t.Fatalf("not within %v: %s", HangTimeout, what)
	}
}

// LoopLimit returns a function that ends the test as failed if it is called more than limit times:
//
//	for count := testutil.LoopLimit(t, 1000); queue.Put(x); count() {
func LoopLimit(t testing.TB, limit int) (count func()) {
	iterations := 0
	return func() {
		iterations++
		if iterations > limit {
			t.Helper()
			t.Fatalf("the loop has not ended after %d iterations", limit)
		}
	}
}
