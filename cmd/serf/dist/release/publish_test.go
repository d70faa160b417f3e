//go:build real && long

package main

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"serf/sim/testutil"
)

// TestPublishedVersionWorks follows "Publish a version of serf" for v1.0.0, and uses the results. It
// publishes the commit HEAD to a repository on this host. PLATFORMS can select fewer archives, but
// must include the one for this host.
func TestPublishedVersionWorks(t *testing.T) {
	o := newOrigin(t)
	steps := publishingSteps(t)
	if !strings.HasPrefix(steps[1], ".ci/run omitted") {
		t.Fatalf("got the steps %q, want the omitted tests as the second one", steps)
	}
	steps = slices.Delete(steps, 1, 2) // they include this test
	o.shell(t, strings.ReplaceAll(strings.Join(steps, ""), "1.2.3", "1.0.0"))
	downloads := o.dir + "/serf/bin/dist"

	t.Run("checksums", func(t *testing.T) {
		checked := o.shell(t, "cd "+downloads+"; sha256sum --check SHA256SUMS")
		testutil.Want(t, "checked files", checked, o.shell(t, "cd "+downloads+`; printf '%s: OK\n' serf_*`))
		for _, end := range []string{"_linux_" + runtime.GOARCH + ".tar.gz", ".oci.tar", "_amd64.deb", "_arm64.deb", "_armhf.deb"} {
			if !strings.Contains(checked, "serf_1.0.0"+end+": OK\n") {
				t.Errorf("got the files\n%swant serf_1.0.0%s among them", checked, end)
			}
		}
	})

	deb := downloads + "/serf_1.0.0_" + runtime.GOARCH + ".deb"
	testutil.Want(t, "package", o.shell(t, "dpkg-deb -W --showformat='${Version} ${Maintainer}' "+deb), "1.0.0 Your Name <you@example.com>")
	o.shell(t, "dpkg-deb -x "+deb+" package; mkdir archive; tar -xz --strip-components=1 -C archive -f "+
		downloads+"/serf_1.0.0_linux_"+runtime.GOARCH+".tar.gz; rm -rf serf")
	o.shell(t, testutil.ManualExample(t, root+"/CONTRIBUTING.md", "GOPRIVATE="))
	for name, program := range map[string]string{"package": "/package/usr/bin/serf", "archive": "/archive/serf", "go_install": "/gobin/serf"} {
		t.Run(name, func(t *testing.T) {
			version, _, _ := strings.Cut(run(t, exec.Command(o.dir+program, "version")), "\n")
			testutil.Want(t, "version", version, "Serf v1.0.0")
			runCluster(t, o.dir+program)
		})
	}

	o.shell(t, "git clone -q -b v1.0.0 https://git.example.com/serf.git tag")
	tag := o.dir + "/tag"
	t.Run("references", func(t *testing.T) { checkReferences(t, tag) })
	t.Run("readme", func(t *testing.T) {
		o.shell(t, `cd tag; make build; bin/serf version | grep -x "Serf v1.0.0"; bin/serfsim run -nodes 2 -for 30s event | grep "version 1.0.0"`)
		tryPartsOfReadme(t, tag, publicPath, func(script string) { o.shell(t, script) })
		o.shell(t, `cd tag; ip link set lo up; exec unshare --pid --fork --kill-child sh -ec '
			make demo >bin/demo.log &
			until grep "Ctrl-C stops" bin/demo.log; do kill -0 $!; sleep 0.1; done'`)
	})
	t.Run("make_test", func(t *testing.T) {
		cmd := exec.Command("make", "test")
		cmd.Dir = tag
		run(t, cmd)
	})
}

// reference matches a link in a Go comment to a package of any module with the name serf, and the
// argument of a go doc command.
var reference = regexp.MustCompile(`\[\*?((?:[\w.]+/)?serf(?:\.git)?/[\w/.]+)\]|go doc ([\w.]+/[\w/.]*\w)`)

// checkReferences gives the target of each reference in the Go files and pages of clone to go doc.
func checkReferences(t *testing.T, clone string) {
	found := make(map[string]string) // a file for each target
	testutil.Require(t, filepath.WalkDir(clone, func(name string, _ fs.DirEntry, err error) error {
		if ext := filepath.Ext(name); err != nil || ext != ".go" && ext != ".md" || strings.HasSuffix(name, "_test.go") {
			return err
		}
		content, err := os.ReadFile(name)
		for _, m := range reference.FindAllStringSubmatch(string(content), -1) {
			found[m[1]+m[2]] = name
		}
		return err
	}))
	if found[publicPath+"/agent"] == "" || found[publicPath+"/swim/internal/table.Info"] == "" {
		t.Errorf("got the references %q, want a command of the manual and a link in a comment among them", found)
	}
	for target, file := range found {
		cmd := exec.Command("go", "doc", target)
		cmd.Dir = clone
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s: go doc %s: %v\n%s", file, target, err, out)
		}
	}
}
