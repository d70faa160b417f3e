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

func TestNewFileWithEnvIsPrivate(t *testing.T) {
	for template, want := range map[string]os.FileMode{nodes: 0o644, nodes + `{{env "DOMAIN"}}`: 0o644, nodes + `{{if false}}{{env "SECRET"}}{{end}}`: 0o600} {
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

func TestPrivateFileStaysPrivate(t *testing.T) {
	for name, prepare := range map[string]func(t *testing.T, path string){
		"removed": func(t *testing.T, path string) { testutil.Require(t, os.Remove(path)) },
		"other owner": func(t *testing.T, path string) {
			testutil.NeedFeature(t, "the right to change owners", os.Chown(path, 12, 34))
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := &output{path: filepath.Join(t.TempDir(), "out")}
			write := func(text string) {
				testutil.Unprivileged(t, func() { o.update(time.Now(), &page{text: []byte(text)}) })
				wantFile(t, o.path, text)
			}
			write("new")
			testutil.Require(t, os.Chmod(o.path, 0o600))
			write("private")
			prepare(t, o.path)
			write("secret")
			info, err := os.Stat(o.path)
			testutil.Require(t, err)
			testutil.Want(t, "mode", info.Mode(), 0o600)
		})
	}
}
