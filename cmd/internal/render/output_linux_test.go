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
	free := s.fillDisk()
	testutil.Require(t, os.Mkdir(statePath(s.options.Out), 0o700))
	s.start()
	s.awaitStatus("cannot write")
	wantFile(t, s.options.Out, "old")
	free()
	s.awaitFile("out", "a b c ")
	s.awaitStatus("cannot store")
	testutil.Require(t, os.Remove(statePath(s.options.Out)))
	s.awaitStatus("(http: 3)")
}

func TestOnlyNewFilesGetTheDefaultMode(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o077))
	path := filepath.Join(t.TempDir(), "out")
	for _, want := range []os.FileMode{0o644, 0o640} {
		(&output{file: &liveFile{path: path}}).update(time.Now(), &page{text: []byte(want.String())})
		info, err := os.Stat(path)
		testutil.Require(t, err)
		testutil.Want(t, "mode", info.Mode(), want)
		testutil.Require(t, os.Chmod(path, 0o640))
	}
}

func wantMode(t *testing.T, path string, want os.FileMode) {
	t.Helper()
	info, err := os.Stat(path)
	testutil.Require(t, err)
	testutil.Want(t, "mode", info.Mode(), want)
}

func TestNewFileIsPrivateOnlyIfItMayHaveASecret(t *testing.T) {
	t.Setenv("DOMAIN", "example.com")
	t.Setenv("DB_PASSWORD", "swordfish")
	t.Setenv("DB", "postgres://shop:swordfish@db")
	t.Setenv("SALT", "Zr0mF3n9cX5pQk7v")
	for action, want := range map[string]os.FileMode{
		`"text"`: 0o644, `env "DOMAIN"`: 0o644,
		`env "DB_PASSWORD"`: 0o600, `env "DB"`: 0o600, `env "SALT"`: 0o600, `"DB_PASSWORD" | env`: 0o600,
		`print (env "DOMAIN") (env "SALT")`: 0o600,
		`"proxy_pass; server_tokens"`:       0o644, `"PrivateKey = abc"`: 0o600, `"stats auth admin:swordfish"`: 0o600,
		`"postgres://app:swordfish@db/shop"`: 0o600, `"auth_pass swordfish"`: 0o600, `"X-Api-Key 9f8e"`: 0o600, `"http://db:80/a@b"`: 0o644,
	} {
		t.Run(action, func(t *testing.T) {
			s := newSite(t)
			// A branch that is taken later must not find a public file.
			testutil.WriteFile(t, s.options.Template, nodes+"{{if false}}{{"+action+"}}{{end}}")
			stop := s.start()
			s.awaitLog("wrote ")
			stop()
			wantMode(t, s.options.Out, want)
			testutil.Want(t, "the log explains it", strings.Contains(s.log.String(), "only this user can read"), want == 0o600)
		})
	}
}

func TestNewFileIsPrivateIfAnEditHasAddedASecret(t *testing.T) {
	s, values := newValuesSite(t, `{{value "x"}}`)
	values.set(t)
	s.start()
	s.awaitLog("the value x is not set")
	s.edit("requirepass swordfish " + nodes)
	s.awaitLog("wrote ")
	wantMode(t, s.options.Out, 0o600)
}

func TestExistingFileStaysReadableWithASecret(t *testing.T) {
	t.Setenv("DB_PASSWORD", "swordfish")
	s := newSite(t)
	testutil.WriteFile(t, s.options.Template, `{{env "DB_PASSWORD"}}`+nodes)
	testutil.WriteFile(t, s.options.Out, "old")
	testutil.Require(t, os.Chmod(s.options.Out, 0o644))
	s.start()
	s.awaitFile("out", "swordfisha b c ")
	wantMode(t, s.options.Out, 0o644)
	testutil.Require(t, os.Remove(s.options.Out))
	s.awaitFile("out", "swordfisha b c ")
	wantMode(t, s.options.Out, 0o644)
}

func TestDeletedFileIsPrivateAgain(t *testing.T) {
	s := newSite(t)
	testutil.WriteFile(t, s.options.Out, "old")
	testutil.Require(t, os.Chmod(s.options.Out, 0o640))
	stop := s.start()
	s.awaitFile("out", "a b c ")
	testutil.Require(t, os.Remove(s.options.Out))
	s.awaitFile("out", "a b c ")
	wantMode(t, s.options.Out, 0o640)

	stop()
	testutil.Require(t, os.Remove(s.options.Out))
	s.start()
	s.awaitFile("out", "a b c ")
	wantMode(t, s.options.Out, 0o640)
}

func TestPIDFileIsNotOverwritten(t *testing.T) {
	s := newSite(t)
	s.options.Reload, s.options.PIDFile = "true", s.options.Out
	testutil.WriteFile(t, s.options.Out, "")
	wantError(t, s.tryStart(), "want a different file from -pid-file")
}
