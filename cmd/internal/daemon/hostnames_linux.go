package daemon

import (
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"serf/agent/shared/file"
)

const (
	// publishedName is the name of the file of publishText.
	publishedName = "serf-host-names"
	// publishedBytesMax is more than five host names need.
	publishedBytesMax = 4096
)

// publishText keeps text in an open file in memory, which processes of the same user can read
// through /proc. That needs no writable directory, and never outlasts this process.
func publishText(text string) (withdraw func()) {
	fd, err := unix.MemfdCreate(publishedName, unix.MFD_CLOEXEC)
	if err != nil {
		return func() {} // the check then takes all names for new ones
	}
	f := os.NewFile(uintptr(fd), publishedName)
	_, _ = f.WriteString(text)
	return func() { _ = f.Close() }
}

// publishedText returns the text of publishText in the process pid, or "".
func publishedText(pid string) string {
	dir := filepath.Join("/proc", pid, "fd")
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name())
		if target, _ := os.Readlink(path); target == "/memfd:"+publishedName+" (deleted)" {
			text, _ := file.Read(path, publishedBytesMax)
			return string(text)
		}
	}
	return ""
}
