package file

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"serf/sim/testutil"
)

// The file must be overwritten, because no other file can be created in its directory. A limit on
// the size of files simulates a full disk.
func TestFullDiskKeepsFileContent(t *testing.T) {
	// The limit would also hit the log of opened files that "go test" has this process write.
	if ranInChild(t) {
		return
	}
	path := filepath.Join(t.TempDir(), "keys")
	old := strings.Repeat("old", 1000)
	testutil.WriteFile(t, path, old)
	defer os.Chmod(filepath.Dir(path), 0o700) // so that it can be removed
	if err := os.Chmod(filepath.Dir(path), 0o500); err != nil {
		t.Fatal(err)
	}
	replace := func(content string) (err error) {
		testutil.Unprivileged(t, func() { err = Replace(path, []byte(content)) })
		return err
	}
	for _, capacity := range []uint64{0, uint64(len(old)), uint64(len(old)) + 1000} {
		err := withLimit(t, unix.RLIMIT_FSIZE, capacity, func() error { return replace(strings.Repeat("new", 2000)) })
		if !errors.Is(err, syscall.EFBIG) {
			t.Errorf("%d bytes of capacity: %v", capacity, err)
		}
		testutil.CheckFile(t, path, old)
	}
	for _, content := range []string{strings.Repeat("longer", 1000), "short"} {
		if err := replace(content); err != nil {
			t.Fatal(err)
		}
		testutil.CheckFile(t, path, content)
	}
}

// Linux reports the lack of file descriptors before it finds out that the file exists.
func TestFailedCreateKeepsExistingFile(t *testing.T) {
	if ranInChild(t) {
		return
	}
	path := filepath.Join(t.TempDir(), "keys")
	testutil.WriteFile(t, path, "old")
	err := withLimit(t, unix.RLIMIT_NOFILE, 0, func() error { return Create(path, []byte("new")) })
	if !errors.Is(err, syscall.EMFILE) {
		t.Errorf("got %v, want EMFILE", err)
	}
	testutil.CheckFile(t, path, "old")
}

// A container without root maps only some users and groups, and cannot give a file to the others.
func TestFileOfUnmappedGroupIsOverwritten(t *testing.T) {
	if path := os.Getenv("SERF_TEST_FILE"); path != "" {
		testutil.Require(t, Replace(path, []byte("new")))
		return
	}
	withoutGroups := func(pattern string) *exec.Cmd {
		child := exec.Command(os.Args[0], "-test.run="+pattern)
		child.SysProcAttr = &syscall.SysProcAttr{
			Cloneflags:  syscall.CLONE_NEWUSER,
			UidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}},
		}
		return child
	}
	testutil.NeedFeature(t, "user namespaces", withoutGroups("^$").Run())
	path := filepath.Join(t.TempDir(), "keys")
	testutil.WriteFile(t, path, "old")
	child := withoutGroups("^" + t.Name() + "$")
	child.Env = append(os.Environ(), "SERF_TEST_FILE="+path)
	if out, err := child.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	testutil.CheckFile(t, path, "new")
}

// An agent that runs as root with release_file=/dev/null must not replace the host's null device.
func TestDeviceIsNotReplaced(t *testing.T) {
	path := filepath.Join(t.TempDir(), "null")
	testutil.NeedFeature(t, "device files", unix.Mknod(path, unix.S_IFCHR|0o666, int(unix.Mkdev(1, 3))))
	for _, err := range []error{CheckReplace(path), Replace(path, []byte("new"))} {
		if err == nil || !strings.Contains(err.Error(), path) {
			t.Errorf("got the error %v, want one that names the device", err)
		}
	}
	info, err := os.Stat(path)
	testutil.Require(t, err)
	if info.Mode()&os.ModeDevice == 0 {
		t.Errorf("the device has become a file with the mode %v", info.Mode())
	}
}

// ranInChild runs the test in a new process. In that process, it returns false instead.
func ranInChild(t *testing.T) bool {
	t.Helper()
	if os.Getenv("SERF_TEST_CHILD") != "" {
		return false
	}
	child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), "SERF_TEST_CHILD=1")
	if out, err := child.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return true
}

// withLimit runs f while a resource of the process is limited.
func withLimit(t *testing.T, resource int, limit uint64, f func() error) error {
	t.Helper()
	var before syscall.Rlimit
	if err := syscall.Getrlimit(resource, &before); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Setrlimit(resource, &syscall.Rlimit{Cur: limit, Max: before.Max}); err != nil {
		t.Fatal(err)
	}
	err := f()
	if err := syscall.Setrlimit(resource, &before); err != nil {
		t.Fatal(err)
	}
	return err
}

func TestChecksAgreeWithAttempts(t *testing.T) {
	dir := t.TempDir()
	closed := filepath.Join(dir, "closed")
	if err := os.Mkdir(closed, 0o700); err != nil {
		t.Fatal(err)
	}
	testutil.WriteFile(t, filepath.Join(closed, "writable"), "old")
	testutil.WriteFile(t, filepath.Join(closed, "readable"), "old")
	testutil.Require(t, os.Symlink("loop", filepath.Join(closed, "loop")))
	defer os.Chmod(closed, 0o700) // so that it can be removed
	if err := errors.Join(os.Chmod(filepath.Join(closed, "readable"), 0o400), os.Chmod(closed, 0o500)); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{
		"new", "none/new", "closed/new", "closed/writable", "closed/readable",
		"closed/writable/new", "closed/loop",
	} {
		path := filepath.Join(dir, name)
		testutil.Unprivileged(t, func() {
			check, attempt := CheckReplace(path), Replace(path, []byte("new"))
			if (check == nil) != (attempt == nil) || (check != nil && !errors.Is(attempt, errors.Unwrap(check))) {
				t.Errorf("%s: CheckReplace: %v, Replace: %v", name, check, attempt)
			}
			_ = os.Remove(path)
			check, attempt = CheckCreate(path), Create(path, nil)
			if errors.Is(attempt, os.ErrExist) {
				return // CheckCreate looks only at the directory
			}
			if (check == nil) != (attempt == nil) || (check != nil && check.Error() != attempt.Error()) {
				t.Errorf("%s: CheckCreate: %v, Create: %v", name, check, attempt)
			}
		})
	}
}
