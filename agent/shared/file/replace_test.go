package file

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"serf/sim/testutil"
)

func TestReplaceIsAtomic(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	for _, content := range []string{"one", "two"} {
		if err := Replace(path, []byte(content)); err != nil {
			t.Fatal(err)
		}
		testutil.CheckFile(t, path, content)
	}
	// A crash has left an incomplete temporary file.
	testutil.WriteFile(t, path+".tmp-0123456789abcdef", "thr")
	testutil.CheckFile(t, path, "two")
	if err := Replace(path, []byte("three")); err != nil {
		t.Fatal(err)
	}
	testutil.CheckFile(t, path, "three")
	if names := list(t, filepath.Dir(path)); len(names) != 1 {
		t.Errorf("files left: %v", names)
	}
}

func TestReplacedFileKeepsItsModeAndOwner(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	wantMode := func(want os.FileMode) {
		t.Helper()
		if info, err := os.Stat(path); err != nil || info.Mode() != want {
			t.Errorf("got %v, %v, want %v", info, err, want)
		}
	}
	if err := Replace(path, []byte("new")); err != nil {
		t.Fatal(err)
	}
	wantMode(0o600)
	if err := os.Chmod(path, 0o640); err != nil {
		t.Fatal(err)
	}
	other := os.Getuid() == 0 // only root can change the owner of a file
	if other {
		if err := os.Chown(path, 12, 34); err != nil {
			t.Fatal(err)
		}
	}
	if err := Replace(path, []byte("newer")); err != nil {
		t.Fatal(err)
	}
	wantMode(0o640)
	if info, _ := os.Stat(path); other && !strings.Contains(fmt.Sprintf("%+v", info.Sys()), "Uid:12 Gid:34") {
		t.Errorf("another owner: %+v", info.Sys())
	}
}

func TestReplaceFollowsALink(t *testing.T) {
	dir := t.TempDir()
	target, link := filepath.Join(dir, "target"), filepath.Join(dir, "link")
	testutil.WriteFile(t, target, "old")
	if err := os.Symlink(target, link); err != nil {
		t.Fatal(err)
	}
	if err := Replace(link, []byte("new")); err != nil {
		t.Fatal(err)
	}
	testutil.CheckFile(t, target, "new")
	if info, err := os.Lstat(link); err != nil || info.Mode()&os.ModeSymlink == 0 {
		t.Errorf("the link became %v, %v", info, err)
	}
}

func TestLinksToMissingFilesAreFollowed(t *testing.T) {
	for _, write := range []func(string, []byte) error{Replace, Create} {
		dir := t.TempDir()
		volume := filepath.Join(dir, "volume", "data")
		if err := os.MkdirAll(volume, 0o700); err != nil {
			t.Fatal(err)
		}
		testutil.Require(t, os.Mkdir(filepath.Join(dir, "volume", "keys"), 0o700))
		// data is itself a link, so that ".." after it leads to volume.
		for link, target := range map[string]string{
			"data": volume, "link": "data/../second", "volume/second": "keys/third",
		} {
			if err := os.Symlink(target, filepath.Join(dir, link)); err != nil {
				t.Fatal(err)
			}
		}
		if err := CheckCreate(filepath.Join(dir, "link")); err != nil {
			t.Errorf("CheckCreate: %v", err)
		}
		if err := write(filepath.Join(dir, "link"), []byte("new")); err != nil {
			t.Fatal(err)
		}
		testutil.CheckFile(t, filepath.Join(dir, "volume", "keys", "third"), "new")
		if info, err := os.Lstat(filepath.Join(dir, "link")); err != nil || info.Mode()&os.ModeSymlink == 0 {
			t.Errorf("the link became %v, %v", info, err)
		}
	}
}

func TestNewFileMayBeBesideALinkedDirectory(t *testing.T) {
	for _, write := range []func(string, []byte) error{Replace, Create} {
		dir := t.TempDir()
		testutil.Require(t, os.MkdirAll(filepath.Join(dir, "data", "etc"), 0o700))
		testutil.Require(t, os.Mkdir(filepath.Join(dir, "data", "keys"), 0o700))
		testutil.Require(t, os.Symlink("data/etc", filepath.Join(dir, "etc")))
		path := dir + "/etc/../keys/ring"
		testutil.Require(t, CheckCreate(path))
		testutil.Require(t, write(path, []byte("new")))
		testutil.CheckFile(t, filepath.Join(dir, "data", "keys", "ring"), "new")
	}
}

func TestCircularLinksAreRejected(t *testing.T) {
	path := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink("link", path); err != nil {
		t.Fatal(err)
	}
	if err := Replace(path, nil); !errors.Is(err, syscall.ELOOP) {
		t.Errorf("got %v, want %v", err, syscall.ELOOP)
	}
}

func TestFailedReplaceKeepsOldFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	testutil.WriteFile(t, path, "a long content")
	defer func(sync func(*os.File) error) { syncFile = sync }(syncFile)
	syncFile = func(*os.File) error { return syscall.EIO }
	if err := Replace(path, []byte("new")); !errors.Is(err, syscall.EIO) {
		t.Errorf("got %v, want %v", err, syscall.EIO)
	}
	testutil.CheckFile(t, path, "a long content")
}

// list returns the names in a directory.
func list(t *testing.T, dir string) (names []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}
