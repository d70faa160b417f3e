package main

import (
	"strings"
	"testing"

	"serf/sim/testutil"
)

// A script passes -for "$TIME", and the variable is not set.
func TestEmptyDurationIsTheDefault(t *testing.T) {
	figures := func(line string) string {
		status, text, _ := call(t, t.Context(), strings.Fields(line)...)
		testutil.Want(t, "status", status, 0)
		text, _, _ = strings.Cut(text, "command serfsim")
		return text
	}
	const rest = "-nodes 3 -compare profile=wan partition"
	testutil.Want(t, "report", figures("run -for= "+rest), figures("run "+rest))
}
