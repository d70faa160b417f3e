package render

import (
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"serf/sim/testutil"
)

func TestSecondCommandThroughALinkIsRejected(t *testing.T) {
	s := newSite(t)
	s.start()
	s.awaitFile("out", "a b c ")
	link := filepath.Join(t.TempDir(), "link")
	testutil.Require(t, os.Symlink(s.options.Out, link))
	_, err := lock(link)
	wantError(t, err, "another serf render is already writing")
}

func TestHiddenFilesLeaveADirectoryThatCaddyImports(t *testing.T) {
	s := newSite(t)
	caddyfile, sites := s.path("Caddyfile"), s.path("sites")
	testutil.Require(t, os.Mkdir(sites, 0o700))
	s.options.Out = filepath.Join(sites, "web")
	files := func() (names []string) {
		entries, err := os.ReadDir(sites)
		testutil.Require(t, err)
		for _, e := range entries {
			names = append(names, e.Name())
		}
		return names
	}
	testutil.WriteFile(t, caddyfile, "import sites/*.caddy\n")
	stop := s.start()
	s.awaitFile("web", "a b c ")
	testutil.WriteFile(t, caddyfile, ":80 {\n\timport sites/*\n}\n")
	wantError(t, s.tryStart(), "another serf render is already writing")
	stop()
	testutil.WantList(t, "files", files(), ".web.lock", ".web.serf", "web")

	// The stored servers move, too.
	s.agent.Close()
	for _, want := range []string{"b c ", "c "} {
		s.b.isSick.Store(s.a.isSick.Swap(true))
		stop = s.start()
		s.awaitFile("web", want)
		wantError(t, s.tryStart(), "another serf render is already writing")
		stop()
		testutil.WantList(t, "files", files(), "web")
	}
}

func TestHiddenFilesThatCannotMoveGetAWarning(t *testing.T) {
	dir := t.TempDir()
	testutil.Require(t, os.Chmod(dir, 0o777))
	testutil.WriteFile(t, filepath.Join(dir, "Caddyfile"), "import sites/*")
	out := filepath.Join(dir, "sites", "web")
	base, risk := hiddenBase(out)
	testutil.Want(t, "base", base, out)
	wantError(t, risk, narrowPattern)
}

func TestReloadThatReadsHiddenFilesGetsAdvice(t *testing.T) {
	s := newSite(t)
	s.setReload("echo cannot import .out.lock; false")
	s.start()
	s.awaitStatus(narrowPattern)
}

func TestLinkKeepsTheLockFromADirectoryThatCaddyImports(t *testing.T) {
	dir, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
	sites := filepath.Join(dir, "sites")
	testutil.Require(t, os.Mkdir(sites, 0o700))
	testutil.Require(t, os.Chmod(dir, 0o777)) // the lock cannot move there
	testutil.WriteFile(t, filepath.Join(dir, "Caddyfile"), "import sites/*")
	testutil.Require(t, os.Symlink(filepath.Join(sites, "web"), link))
	unlock, err := lock(link)
	testutil.Require(t, err)
	defer unlock()
	entries, err := os.ReadDir(sites)
	testutil.Require(t, err)
	testutil.Want(t, "files that Caddy imports", len(entries), 0)
}

// The program starts a child just as the command ends. Until its exec, the child has a copy of
// each descriptor.
func TestLockEndsAlthoughAChildHasACopyOfItsDescriptor(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir()) // as the paths in /proc are
	testutil.Require(t, err)
	out := filepath.Join(dir, "out")
	unlock, err := lock(out)
	testutil.Require(t, err)
	links, _ := filepath.Glob("/proc/self/fd/*") // the pattern is valid
	copies := 0
	for _, link := range links {
		if path, _ := os.Readlink(link); path == hiddenPath(out, lockExtension) {
			fd, _ := strconv.Atoi(filepath.Base(link))
			fd, err = syscall.Dup(fd)
			testutil.Require(t, err)
			defer syscall.Close(fd)
			copies++
		}
	}
	testutil.Want(t, "the lock file is open", copies > 0, true)
	unlock()
	unlock, err = lock(out)
	testutil.Require(t, err)
	unlock()
}
