package main

import (
	"os"
	"path/filepath"
	"strings"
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

func TestARMProgramFromAFaultyGoCausesAWarning(t *testing.T) {
	dir := newStagingCheckout(t)
	const fakeGo = `mkdir -p fake; printf '#!/bin/sh\ncat build\n' >fake/go; chmod +x fake/go; PATH=$PWD/fake:$PATH; `
	for _, tt := range []struct {
		version, goarch string
		warns           bool
	}{
		{"go1.26rc2", "arm", true}, {"go1.26.0", "arm", true}, {"go1.26.8", "arm", true},
		{"go1.26.8-X:nodwarf5", "arm", true}, {"go1.27rc1", "arm", true}, {"go1.27.1", "arm", true},
		{"go1.26.9", "arm", false}, {"go1.26.12", "arm", false}, {"go1.27.2", "arm", false},
		{"go1.27.10", "arm", false}, {"go1.28.0", "arm", false}, {"go1.26.8", "arm64", false},
	} {
		testutil.WriteFile(t, dir+"/build", "bin/serf: "+tt.version+"\n\tbuild\tGOARCH="+tt.goarch+"\n")
		out := mustRunIn(t, dir, fakeGo+"rm -rf tree; cmd/serf/dist/stage bin/serf tree")
		if strings.HasPrefix(out, "warning: ") != tt.warns || (out != "") != tt.warns {
			t.Errorf("%s for %s: got %q, want a warning: %v", tt.version, tt.goarch, out, tt.warns)
		}
	}
}
