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

func Test32BitProgramFromAFaultyGoCausesAWarning(t *testing.T) {
	dir := newStagingCheckout(t)
	const fakeGo = `mkdir -p fake; printf '#!/bin/sh\ncat build\n' >fake/go; chmod +x fake/go; PATH=$PWD/fake:$PATH; `
	for _, tt := range []struct {
		version, platform string
		warns             bool
	}{
		{"go1.26rc2", "linux/arm", true}, {"go1.26.0", "linux/arm", true},
		{"go1.26.8", "linux/arm", true}, {"go1.26.8-X:nodwarf5", "linux/arm", true},
		{"go1.27rc1", "linux/arm", true}, {"go1.27.1", "linux/arm", true},
		{"go1.26.9", "linux/arm", false}, {"go1.26.12", "linux/arm", false},
		{"go1.27.2", "linux/arm", false}, {"go1.27.10", "linux/arm", false},
		{"go1.28.0", "linux/arm", false}, {"go1.26.8", "linux/arm64", false},
		{"go1.26.8", "linux/386", true}, {"go1.26.8", "linux/mipsle", true},
		{"go1.26.9", "linux/386", false}, {"go1.26.8", "linux/mips", false},
		{"go1.26.8", "linux/mips64le", false}, {"go1.26.8", "linux/amd64", false},
		{"go1.26.8", "windows/386", false},
	} {
		goos, goarch, _ := strings.Cut(tt.platform, "/")
		testutil.WriteFile(t, dir+"/build",
			"bin/serf: "+tt.version+"\n\tbuild\tGOARCH="+goarch+"\n\tbuild\tGOOS="+goos+"\n")
		out := mustRunIn(t, dir, fakeGo+"rm -rf tree; cmd/serf/dist/stage bin/serf tree")
		if strings.HasPrefix(out, "warning: ") != tt.warns || (out != "") != tt.warns {
			t.Errorf("%s for %s: got %q, want a warning: %v", tt.version, tt.platform, out, tt.warns)
		}
	}
}
