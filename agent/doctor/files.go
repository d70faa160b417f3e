package doctor

import (
	"fmt"
	"path/filepath"

	"serf/agent/file"
)

// freeBytesMin is the minimum free space for the files of an agent. The snapshot of a large cluster
// has some megabytes, and both the old and the new file exist while it is rewritten.
const freeBytesMin = 16 << 20

// disk is the state of a file system.
type disk struct {
	freeBytes uint64
	noInodes  bool
}

func (r *run) checkFiles() {
	checked, allOK := 0, true
	for _, f := range r.Files {
		var c Check
		if d, ok := diskOf(filepath.Dir(f.Path)); ok { // checkConfig reports a missing directory
			checked++
			c = diskProblem(f, d)
		}
		if c.Text == "" && r.Agent != nil && f.Key == snapshotKey {
			c = r.snapshotProblem(f.Path)
		}
		if c.Text != "" {
			c.ID, allOK = "files", false
			r.report(c)
		}
	}
	if checked > 0 && allOK {
		r.ok("files", "enough disk space and inodes for %s", count(checked, "file"))
	}
}

// diskProblem returns why a file does not fit on its disk, or the zero Check.
func diskProblem(f File, d disk) Check {
	dir, name := filepath.Dir(f.Path), fmt.Sprintf("%s (%s)", f.Path, f.Key)
	switch {
	case d.freeBytes < freeBytesMin:
		return Check{Result: Fail, Text: fmt.Sprintf("the disk of %s has only %s free", name, formatBytes(d.freeBytes)),
			Remedy: withArgument("free some space: df", dir, "DIRECTORY")}
	case d.noInodes:
		return Check{Result: Fail, Text: fmt.Sprintf("the disk of %s has no free inodes, so that the file cannot be replaced", name),
			Remedy: withArgument("delete some files: df -i", dir, "DIRECTORY")}
	}
	return Check{}
}

const snapshotKey = "snapshot_path"

func (r *run) snapshotProblem(path string) Check {
	const own = "give each agent its own -snapshot, and restart them"
	facts := r.access.Facts()
	if facts.SnapshotErr != nil {
		return Check{Result: Fail, Text: fmt.Sprintf("the snapshot cannot be written: %v", facts.SnapshotErr),
			Remedy: "correct that error: the user of the agent must be able to write the file and its directory"}
	}
	if target, err := file.Target(path); err == nil {
		if writer := otherWriter(target); writer != "" {
			return Check{Result: Fail, Text: fmt.Sprintf("%s also writes the snapshot %s", writer, path), Remedy: own}
		}
	}
	if r.isRecent(facts.SnapshotReplacedAt, recentlyMax) {
		return Check{Result: Warn, Text: fmt.Sprintf("another process has changed or removed the snapshot %s in the last minute", path),
			Remedy: "if that is an agent, " + own}
	}
	return Check{}
}

func formatBytes(n uint64) string {
	if n >= 1<<20 {
		return fmt.Sprintf("%d MiB", n>>20)
	}
	return fmt.Sprintf("%d KiB", n>>10)
}
