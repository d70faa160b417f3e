package testutil

import (
	"os"
	"testing"
)

// Require ends the test as failed if err is not nil.
func Require(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// SkipIfHostLacks skips the test if err, which says that this host lacks a program or a right, is
// not nil. With the environment variable REQUIRE_TEST_TOOLS, the test fails instead.
func SkipIfHostLacks(t testing.TB, err error) {
	t.Helper()
	switch {
	case err == nil:
		// The host has what the test needs.
	case os.Getenv("REQUIRE_TEST_TOOLS") != "":
		t.Fatal(err)
	default:
		t.Skip(err)
	}
}

// Long marks a simulation that takes several seconds. "make test" leaves it to "make sim",
// which finds it if the call is the first line of the test. In a file with the build tag long, the
// test runs without invariant checks.
func Long(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip(`takes several seconds; "make sim" runs it`)
	}
}
