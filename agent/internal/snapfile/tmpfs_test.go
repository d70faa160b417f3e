//go:build real

package snapfile

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"serf/agent/journal"
	"serf/membership/snapshot"
)

// The test mounts a file system of 256 KiB, which requires root.
func TestFullTmpfs(t *testing.T) {
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=256k"); err != nil {
		t.Fatalf("mounting a tmpfs needs root: %v", err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, 0); err != nil {
			t.Errorf("unmount: %v", err)
		}
	})
	path, filler := filepath.Join(dir, "snap"), filepath.Join(dir, "filler")
	log := journal.New(journal.Options{})
	s := newFile(osDisk{}, path, log, snapshot.CompactBytesMin)
	if _, err := s.open(false); err != nil {
		t.Fatal(err)
	}
	s.Append(aliveRecord(0)) // its page leaves room for a part of a later write
	if err := s.write(time.Now()); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filler, make([]byte, 1<<20), 0o600); err == nil {
		t.Fatal("the file system takes more than its size")
	}
	failures := 0
	for i := range 20_000 {
		s.Append(aliveRecord(i%500), eventRecord(uint64(i)))
		if i%1000 == 0 && s.write(time.Now()) != nil {
			failures++
		}
	}
	if got := len(logLines(log, "no space left on device")); failures == 0 || got != 1 {
		t.Errorf("%d failures: got %d lines, want 1", failures, got)
	}
	if got := logLines(log, "another process"); len(got) > 0 {
		t.Errorf("a partial write is blamed on another process: %v", got)
	}
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	go s.run()
	ctx, cancel := context.WithTimeout(t.Context(), 2*retryIntervalMax)
	defer cancel()
	for ctx.Err() == nil && len(logLines(log, "succeeding again")) == 0 {
		<-time.After(flushInterval) // the writer retries
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	checkSnapshotFile(t, s, string(text))
	closeSnapshot(t, s)
}
