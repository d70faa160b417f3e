package render

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"serf/sim/testutil"
)

// The suite sim/real/render fills a real disk.
func TestFailedWritesAreRepeated(t *testing.T) {
	s := newSite(t)
	testutil.WriteFile(t, s.options.Out, "old")
	obstacles := []string{s.path(".out.tmp"), s.path(".out.serf.tmp")}
	for _, path := range obstacles {
		testutil.Require(t, os.MkdirAll(filepath.Join(path, "x"), 0o700))
	}
	s.start()
	s.awaitStatus("cannot write")
	wantFile(t, s.options.Out, "old")
	testutil.Require(t, os.Remove(filepath.Join(obstacles[0], "x")))
	s.awaitFile("out", "a b c ")
	s.awaitStatus("cannot store")
	testutil.Require(t, os.Remove(filepath.Join(obstacles[1], "x")))
	s.awaitStatus("(http: 3)")
}

func TestOnlyNewFilesGetTheDefaultMode(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o077))
	path := filepath.Join(t.TempDir(), "out")
	for _, want := range []os.FileMode{0o644, 0o640} {
		(&output{path: path}).update(time.Now(), &page{text: []byte(want.String())})
		info, err := os.Stat(path)
		testutil.Require(t, err)
		testutil.Want(t, "mode", info.Mode(), want)
		testutil.Require(t, os.Chmod(path, 0o640))
	}
}

func TestNewFileWithEnvRespectsTheUmask(t *testing.T) {
	defer func(old func() os.FileMode) { umask = old }(umask)
	umask = func() os.FileMode { return 0o027 }
	for template, want := range map[string]os.FileMode{nodes: 0o644, nodes + `{{if false}}{{env "SECRET"}}{{end}}`: 0o640} {
		s := newSite(t)
		testutil.WriteFile(t, s.options.Template, template)
		stop := s.start()
		s.awaitFile("out", "a b c ")
		stop()
		info, err := os.Stat(s.options.Out)
		testutil.Require(t, err)
		testutil.Want(t, template, info.Mode(), want)
	}
}
