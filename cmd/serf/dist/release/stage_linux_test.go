package main

import (
	"os"
	"path/filepath"
	"testing"

	"serf/sim/testutil"
)

// newStagingCheckout returns a small checkout with the real script that fills archives and packages.
// Its bin/serf writes the time that it gets for the manual pages to a page.
func newStagingCheckout(t *testing.T) string {
	t.Helper()
	testutil.NeedPrograms(t, "git")
	dir := newSmallCheckout(t)
	scripts, err := os.Getwd()
	testutil.Require(t, err)
	t.Setenv("dist", filepath.Dir(scripts))
	mustRunIn(t, dir, `cp -R "$dist" cmd/serf; git checkout -q cmd/serf/dist/version
		mkdir -p bin docs/examples; touch LICENSE README.md CHANGELOG.md SECURITY.md
		printf '#!/bin/sh\n[ "$1" != man ] || { mkdir "$2"; echo "$SOURCE_DATE_EPOCH" >"$2/serf.1"; }\n' >bin/serf
		chmod +x bin/serf`)
	return dir
}

func TestManualPagesHaveTheDateOfTheCommit(t *testing.T) {
	got := mustRunIn(t, newStagingCheckout(t), "cmd/serf/dist/stage bin/serf tree; cat tree/man/man1/serf.1")
	testutil.Want(t, "time of the pages", got, "1767323045")
}
