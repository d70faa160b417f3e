package file

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"serf/sim/testutil"
)

func TestUpdatesDuringWriteShareNextWrite(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	synctest.Test(t, func(t *testing.T) {
		disk := make(chan string)
		w := &Writer{Path: path, Content: func() []byte { return []byte(<-disk) }}
		first := w.Update()
		synctest.Wait() // the write has begun
		second := w.Update()
		if second == first {
			t.Fatal("a change is written with a content from before it")
		}
		if w.Update() != second {
			t.Error("more than one write waits")
		}
		if err := first.Wait(); err != ErrHangs {
			t.Errorf("Wait on a disk that hangs: %v", err)
		}
		disk <- "one"
		disk <- "two"
		w.Flush()
		if first.Err() != nil || second.Err() != nil {
			t.Errorf("%v, %v", first.Err(), second.Err())
		}
		testutil.CheckFile(t, path, "two")
	})
}

func TestFailedWriteIsReportedAndRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reported error
		w := &Writer{
			Path:    filepath.Join(t.TempDir(), "none", "file"),
			Content: func() []byte { return []byte("content") },
			Failed:  func(err error) { reported = err },
		}
		if err := w.Update().Wait(); !errors.Is(err, os.ErrNotExist) || reported != err {
			t.Errorf("Wait: %v, reported %v", err, reported)
		}
		if err := os.Mkdir(filepath.Dir(w.Path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := w.Update().Wait(); err != nil {
			t.Error(err)
		}
		testutil.CheckFile(t, w.Path, "content")
	})
}
