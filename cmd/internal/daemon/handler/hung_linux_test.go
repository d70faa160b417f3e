package handler

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"serf/agent/shared/diskwait"
	"serf/sim/testutil"
)

func TestDryRunDoesNotWaitForAHungScript(t *testing.T) {
	testutil.Slow(t)
	script := filepath.Join(testutil.ShortTempDir(t), "install")
	testutil.Require(t, os.WriteFile(script, []byte("#!/bin/sh\n"), 0o755))
	testutil.HangFile(t, script)
	isCertain, err := start(t, Options{}, "release:http="+script).releases().CheckRelease("http")
	if isCertain || !errors.Is(err, diskwait.ErrHung) {
		t.Errorf("got %v, certain: %v", err, isCertain)
	}
}
