package testutil

import (
	"os"
	"runtime/debug"
	"slices"
	"testing"
)

// Slow marks a test that uses many inputs, members or bytes, or that waits for seconds. A run with
// -short, such as "make test", skips it unless TEST_SLOW is set, as it is in CI.
func Slow(t testing.TB) {
	t.Helper()
	if testing.Short() && os.Getenv("TEST_SLOW") == "" {
		t.Skip(`takes seconds; "make test TEST_SLOW=1" runs it`)
	}
}

// Long marks a simulation that takes several seconds. "make test" leaves it to "make sim", which
// finds it if the test function itself has the call. In a file with the build tag long, the test
// runs without invariant checks.
func Long(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip(`takes several seconds; "make sim" runs it`)
	}
}

// Measurement marks a test whose figures need many minutes on an idle host. Its short form would
// only show that it starts, so "make check-suites" skips it by setting TEST_SKIP_MEASUREMENTS.
func Measurement(t testing.TB) {
	t.Helper()
	if os.Getenv("TEST_SKIP_MEASUREMENTS") != "" {
		t.Skip(`is a measurement; "make suite" lists the suite that runs it`)
	}
}

// HasRaceDetector reports whether the test was built with -race.
func HasRaceDetector() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}
