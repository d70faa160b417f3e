package main

import (
	"testing"

	"serf/sim/testutil"
)

func TestPrintedCommandsRepeatARelativePath(t *testing.T) {
	for typed, want := range map[string]string{
		"serf": "serf", "bin/serf": "bin/serf", "./serf": "./serf", "/usr/bin/serf": "serf", "": "serf",
	} {
		testutil.Want(t, "the program for "+typed, printedProgram(typed), want)
	}
}
