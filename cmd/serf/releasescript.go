package main

import (
	"bytes"
	"strings"

	"serf/cmd/internal/run/runcmd"
)

// This file reads the notes of dist/install-archive in the output of an install.

// scriptNotePrefix begins each line that the install script itself prints.
const scriptNotePrefix = "install-archive: "

// hasCrashed reports whether the install script has found, during the revert, that the version has
// crashed. A user's own script does not report that.
func hasCrashed(r runcmd.Result, version string) bool {
	for line := range strings.Lines(string(r.Output)) {
		if strings.HasPrefix(line, scriptNotePrefix) && strings.Contains(line, " has crashed with "+version+";") {
			return true
		}
	}
	return false
}

// hasQuietRevert reports whether the output still has the end of the failed script, followed only
// by notes of the install script.
func hasQuietRevert(r runcmd.Result) bool {
	_, revert, hasFailure := bytes.Cut(r.Output, r.FailedOutput)
	for line := range strings.Lines(string(revert)) {
		if !strings.HasPrefix(line, scriptNotePrefix) {
			return false
		}
	}
	return hasFailure
}
