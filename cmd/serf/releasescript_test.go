package main

import (
	"testing"

	"serf/cmd/internal/run/runcmd"
	"serf/sim/testutil"
)

func TestOnlyTheScriptsNoteOnThisVersionCountsAsACrash(t *testing.T) {
	for output, want := range map[string]bool{
		"prepared\ninstall-archive: shop has crashed with v2; see: journalctl -u shop\n": true,
		"install-archive: shop has crashed with v2.1; see: journalctl -u shop\n":         false,
		"npm: a test has crashed with v2; ignored\n":                                     false,
		"": false,
	} {
		testutil.Want(t, output, hasCrashed(runcmd.Result{Output: []byte(output)}, "v2"), want)
	}
}

func TestNoteOfARevertDoesNotHideTheFailure(t *testing.T) {
	const failure, note = "install-archive: cannot download v2\n", "install-archive: reusing /srv/releases/v1\n"
	for output, want := range map[string]bool{
		failure + note:                 true,
		failure + "installed\n" + note: false,
		note:                           false, // the failure was truncated
	} {
		testutil.Want(t, output, hasQuietRevert(runcmd.Result{Output: []byte(output), FailedOutput: []byte(failure)}), want)
	}
}
