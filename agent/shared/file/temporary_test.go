package file

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"serf/sim/testutil"
)

// writeConcurrently calls write from eight goroutines, each with a content of its own. Meanwhile
// it checks that path is missing or has one of these contents.
func writeConcurrently(t *testing.T, path string, write func(content []byte)) {
	t.Helper()
	const size = 64 << 10
	var reader, writers sync.WaitGroup
	var done atomic.Bool
	reader.Go(func() {
		for !done.Load() {
			b, err := os.ReadFile(path)
			if err == nil && (len(b) != size || strings.Trim(string(b), string(b[:1])) != "") {
				t.Errorf("read an incomplete file of %d bytes", len(b))
				return
			}
		}
	})
	for _, letter := range "abcdefgh" {
		writers.Go(func() { write([]byte(strings.Repeat(string(letter), size))) })
	}
	writers.Wait()
	done.Store(true)
	reader.Wait()
	testutil.WantList(t, "files", list(t, filepath.Dir(path)), filepath.Base(path))
}

func TestConcurrentReplacementsAllSucceed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "keyring")
	for range 10 {
		writeConcurrently(t, path, func(content []byte) {
			if err := Replace(path, content); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestOneOfConcurrentCreationsSucceeds(t *testing.T) {
	for range 10 {
		path := filepath.Join(t.TempDir(), "keyring")
		var created atomic.Int32
		writeConcurrently(t, path, func(content []byte) {
			if err := Create(path, content); err == nil {
				created.Add(1)
			} else if !errors.Is(err, fs.ErrExist) {
				t.Error(err)
			}
		})
		testutil.Want(t, "successes", created.Load(), 1)
	}
}

func TestOnlyLeftoversOfCrashesAreRemoved(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "a[1]")
	kept := []string{"a[1]", "a[1].tmp", "a[1].tmp-0123456789abcdeg", "a[1].tmp-20270104", "a[1].tmp-ffffffffffffffff", "b.tmp-0123456789abcdef"}
	for _, name := range append([]string{"a[1].tmp-0123456789abcdef", "a[1].tmp-0000000000000000"}, kept...) {
		testutil.WriteFile(t, filepath.Join(dir, name), "thr")
	}
	inUse, err := os.OpenFile(path+".tmp-ffffffffffffffff", os.O_WRONLY, 0)
	testutil.Require(t, err)
	defer inUse.Close()
	tryLock(inUse)
	testutil.Require(t, Replace(path, []byte("three")))
	testutil.WantList(t, "files", list(t, dir), kept...)
}

// Without locks, a writer takes the temporary file of another for a leftover.
func TestRemovedTemporaryFileIsWrittenAgain(t *testing.T) {
	path, attempts := filepath.Join(t.TempDir(), "keyring"), 0
	testutil.Require(t, withTemporary(path+".tmp", []byte("mine"), func(temporary string) error {
		attempts++
		if attempts == 1 {
			testutil.Require(t, Replace(path, []byte("theirs")))
		}
		return os.Rename(temporary, path)
	}))
	testutil.Want(t, "attempts", attempts, 2)
	testutil.CheckFile(t, path, "mine")
}

func TestRepeatedFailureHasTheSameText(t *testing.T) {
	path := filepath.Join(t.TempDir(), "missing", "keyring")
	first, second := Replace(path, nil), Replace(path, nil)
	if !errors.Is(first, fs.ErrNotExist) || first.Error() != second.Error() {
		t.Errorf("got %v, and then %v", first, second)
	}
}

func TestFileWithALongNameIsReplaced(t *testing.T) {
	testutil.Require(t, Replace(filepath.Join(t.TempDir(), strings.Repeat("ü", 125)), nil))
}

func TestCreationKeepsAFileOfTheUser(t *testing.T) {
	path := filepath.Join(t.TempDir(), "keyring")
	testutil.WriteFile(t, path+".tmp", "notes")
	testutil.Require(t, Create(path, []byte("keys")))
	testutil.CheckFile(t, path+".tmp", "notes")
}
