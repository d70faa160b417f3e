package testutil

import (
	"os"
	"testing"
)

// ReadManual returns a page of the manual.
func ReadManual(t testing.TB, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	Require(t, err)
	return string(text)
}
