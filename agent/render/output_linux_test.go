package render

import (
	"os"
	"path/filepath"
	"strings"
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

func TestLostPrivacyOfTheFileIsReported(t *testing.T) {
	for name, tt := range map[string]struct {
		prepare func(t *testing.T, path string)
		cause   string
	}{
		"own file": {func(*testing.T, string) {}, ""},
		"removed":  {func(t *testing.T, path string) { testutil.Require(t, os.Remove(path)) }, "it was removed"},
		"other owner": {func(t *testing.T, path string) {
			testutil.NeedFeature(t, "the right to change owners", os.Chown(path, 12, 34))
		}, "this user could neither write it nor keep its owner"},
	} {
		t.Run(name, func(t *testing.T) {
			path, log := filepath.Join(t.TempDir(), "my out"), new(strings.Builder)
			k := &keeper{renderer: &renderer{log: &reporter{w: log}, state: new(state)}, options: Options{Out: path}, output: output{path: path}}
			k.reloader = newReloader(k.options, k.timing)
			write := func(text string) {
				k.page = &page{text: []byte(text)}
				testutil.Unprivileged(t, func() { k.write(time.Now()) })
				wantFile(t, path, text)
			}
			write("new")
			testutil.Require(t, os.Chmod(path, 0o600))
			write("private")
			tt.prepare(t, path)
			write("secret")
			if tt.cause != "" {
				warning := path + " now has the mode 0644 instead of 0600, because " + tt.cause + ";"
				testutil.Want(t, "warnings in "+log.String(), strings.Count(log.String(), "[WARN] render: "+warning), 1)
				_, remedy, _ := strings.Cut(log.String(), "if it contains secrets, run ")
				command, _, _ := strings.Cut(remedy, ", ")
				testutil.Require(t, shellCommand(command).Run())
			}
			log.Reset()
			write("next secret")
			info, err := os.Stat(path)
			testutil.Require(t, err)
			testutil.Want(t, "mode", info.Mode(), 0o600)
			testutil.Require(t, os.Chmod(path, 0o644)) // the operator's decision
			write("public")
			testutil.Want(t, "further warnings", strings.Count(log.String(), "[WARN]"), 0)
		})
	}
}
