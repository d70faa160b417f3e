package procgroup

import (
	"bytes"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// groups returns the process groups of a session that have a running process.
func groups(session int) []int {
	var running []int
	sawLeading := false
	for _, pid := range processes() {
		if sid, err := unix.Getsid(pid); err != nil || sid != session {
			continue
		}
		group, err := unix.Getpgid(pid)
		if err != nil {
			continue
		}
		sawLeading = sawLeading || group == session
		if !slices.Contains(running, group) && !isZombie(pid) {
			running = append(running, group)
		}
	}
	if !sawLeading { // /proc may be missing, or hide the processes of other users
		running = append(running, leadingGroup(session)...)
	}
	return running
}

// userSwitchers can run their command in a new session, which does not make it a daemon.
var userSwitchers = []string{"su", "runuser", "sudo"}

// innerSessions returns the sessions that the userSwitchers in a session are waiting for.
func innerSessions(session int) []int {
	var switchers, leaders []int
	for _, pid := range processes() {
		switch sid, _ := unix.Getsid(pid); {
		case sid == session && slices.Contains(userSwitchers, statusField(pid, "Name")):
			switchers = append(switchers, pid)
		case sid == pid:
			leaders = append(leaders, pid)
		}
	}
	if len(switchers) == 0 {
		return nil
	}
	return slices.DeleteFunc(leaders, func(pid int) bool {
		parent, _ := strconv.Atoi(statusField(pid, "PPid"))
		return !slices.Contains(switchers, parent)
	})
}

// statusField returns a value from the status file of a process, or "".
func statusField(pid int, name string) string {
	status, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/status")
	_, rest, _ := strings.Cut("\n"+string(status), "\n"+name+":\t")
	value, _, _ := strings.Cut(rest, "\n")
	return value
}

// processes returns the IDs of the processes that /proc shows.
func processes() (pids []int) {
	dir, err := os.Open("/proc")
	if err != nil {
		return nil
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(0)
	for _, name := range names {
		if name[0] <= '9' {
			pid, _ := strconv.Atoi(name)
			pids = append(pids, pid)
		}
	}
	return pids
}

// isZombie reports whether a process has exited. The first process of a container may never reap
// it. The state is that of the main thread, so other threads are counted, too.
func isZombie(pid int) bool {
	status, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/status")
	return bytes.Contains(status, []byte("\nState:\tZ")) && bytes.Contains(status, []byte("\nThreads:\t1\n"))
}
