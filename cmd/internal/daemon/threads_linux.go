package daemon

import (
	"io/fs"
	"math"
	"os"
	"path"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	// threadsReserved is the number of threads for goroutines and blocked system calls that exist
	// from the start. Each takes about 20 KB of memory.
	threadsReserved = 10
	// tasksKept is the room below each limit of processes that the reserve leaves. Without it, the
	// reserve could end the agent, or leave no room for its checks and handlers.
	tasksKept = 20
	// tasksPlenty is the room from which its exact size does not matter.
	tasksPlenty = 500
)

// reserveThreads creates threads before they are needed. The Go runtime ends the process if Linux
// refuses it a new thread, as it does when an application of the same user has leaked processes up
// to the limit. The runtime keeps idle threads for later.
func reserveThreads() {
	var limit unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NPROC, &limit) != nil || limit.Cur <= tasksKept {
		return
	}
	root, room := os.DirFS("/"), 0
	locked, done := make(chan struct{}), make(chan struct{})
	defer close(done)
	for range threadsReserved {
		// Several agents that start together must not all count on the same room.
		if room < tasksPlenty {
			room = roomInCgroups(root)
			if room > tasksKept { // even reading many files can take a further thread
				room = min(room, roomOfUser(root, os.Getuid(), limit.Cur))
			}
		}
		if room <= tasksKept {
			return
		}
		go func() {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			locked <- struct{}{}
			<-done
		}()
		<-locked
	}
}

// roomOfUser returns how many tasks the user uid can at least add below limit, or 0 if that is not
// known. A task is a process or a thread. root is the root directory.
func roomOfUser(root fs.FS, uid int, limit uint64) int {
	allowed := int(min(limit, math.MaxInt32))
	// The tasks of all users are usually far below the limit, which saves reading each process.
	if all := numberAfter(textOf(root, "proc/loadavg"), "/"); all > 0 && allowed-all >= tasksPlenty {
		return allowed - all
	}
	entries, _ := fs.ReadDir(root, "proc")
	used := 0
	for _, e := range entries {
		if _, err := strconv.Atoi(e.Name()); err != nil {
			continue
		}
		status := textOf(root, path.Join("proc", e.Name(), "status"))
		if numberAfter(status, "\nUid:") == uid {
			used += max(1, numberAfter(status, "\nThreads:"))
		}
	}
	if used == 0 { // not even this process is visible
		return 0
	}
	return allowed - used
}

// roomInCgroups returns how many tasks fit into the cgroups of this process, and into their parents
// as far as these are visible.
func roomInCgroups(root fs.FS) int {
	room := math.MaxInt32
	for line := range strings.Lines(textOf(root, "proc/self/cgroup")) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, group, _ := strings.Cut(rest, ":") // version 2 names no controllers
		if controllers != "" && !slices.Contains(strings.Split(controllers, ","), "pids") {
			continue
		}
		mount := path.Join("sys/fs/cgroup", controllers)
		for dir := path.Join(mount, path.Clean("/"+group)); len(dir) >= len(mount); dir = path.Dir(dir) {
			// Without a limit, the file is missing or has the word "max".
			if limit := numberAfter(textOf(root, dir+"/pids.max"), ""); limit >= 0 {
				room = min(room, limit-numberAfter(textOf(root, dir+"/pids.current"), ""))
			}
		}
	}
	return room
}

// textOf returns the content of a file, or "" if it cannot be read.
func textOf(root fs.FS, name string) string {
	content, _ := fs.ReadFile(root, name)
	return string(content)
}

// numberAfter returns the number that follows label in text, or -1.
func numberAfter(text, label string) int {
	_, rest, _ := strings.Cut(text, label)
	rest = strings.TrimSpace(rest)
	n, err := strconv.Atoi(strings.TrimSuffix(rest, strings.TrimLeft(rest, "0123456789")))
	if err != nil {
		return -1
	}
	return n
}
