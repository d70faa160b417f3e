package doctor

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// diskOf returns the state of the file system with path.
func diskOf(path string) (d disk, ok bool) {
	var s unix.Statfs_t
	if err := unix.Statfs(path, &s); err != nil {
		return d, false
	}
	return disk{freeBytes: s.Bavail * uint64(s.Bsize), noInodes: s.Files > 0 && s.Ffree == 0}, true
}

// descriptors returns the number of open files of this process and its limit.
func descriptors() (used, limit uint64, ok bool) {
	var r unix.Rlimit
	list, err := os.ReadDir("/proc/self/fd")
	if err != nil || unix.Getrlimit(unix.RLIMIT_NOFILE, &r) != nil {
		return 0, 0, false
	}
	return uint64(len(list)), r.Cur, true
}

// clockSynchronised reports whether the clock follows a time server.
func clockSynchronised() (synchronised, ok bool) {
	state, err := unix.Adjtimex(new(unix.Timex))
	return state != unix.TIME_ERROR, err == nil
}

// portOwner returns the program that listens on a local port, if it is known. Only root
// can see the files of other users.
func portOwner(network string, port int) process {
	sockets := make(map[string]bool)
	for _, table := range []string{network, network + "6"} {
		text, _ := os.ReadFile("/proc/net/" + table)
		for line := range strings.Lines(string(text)) {
			// sl local_address rem_address st tx:rx tr:when retrnsmt uid timeout inode
			fields := strings.Fields(line)
			const listening = "0A"
			if len(fields) < 10 || (network == "tcp" && fields[3] != listening) {
				continue
			}
			_, hex, _ := strings.Cut(fields[1], ":")
			if n, err := strconv.ParseUint(hex, 16, 16); err == nil && int(n) == port {
				sockets["socket:["+fields[9]+"]"] = true
			}
		}
	}
	return findProcess(func(_, target string) bool { return sockets[target] })
}

// otherWriter returns another process that has the file at path open for writing.
func otherWriter(path string) process {
	path, _ = filepath.Abs(path)
	self, _ := os.Readlink("/proc/self")
	dir, _ := os.Stat(filepath.Dir(path))
	return findProcess(func(link, target string) bool {
		pid := strings.Split(link, "/")[2]
		if pid == self || strings.TrimSuffix(target, " (deleted)") != path {
			return false
		}
		// In a container, the same path can be another file. The link has the mode of the
		// descriptor.
		theirs, _ := os.Stat(filepath.Join("/proc", pid, "root", filepath.Dir(path)))
		info, err := os.Lstat(link)
		return err == nil && info.Mode()&0o200 != 0 && os.SameFile(dir, theirs)
	})
}

// agentCommand matches the command line of serf agent.
var agentCommand = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[^\x00]*serf[^\x00/]*\x00agent\x00`)
})

// findProcess returns a process with an open file for which match is true.
func findProcess(match func(link, target string) bool) process {
	links, _ := filepath.Glob("/proc/[0-9]*/fd/*")
	for _, link := range links {
		target, err := os.Readlink(link)
		if err != nil || !match(link, target) {
			continue
		}
		pid := strings.Split(link, "/")[2]
		name, _ := os.ReadFile("/proc/" + pid + "/comm")
		command, _ := os.ReadFile("/proc/" + pid + "/cmdline")
		return process{strings.TrimSpace(string(name)), pid, agentCommand().Match(command)}
	}
	return process{}
}
