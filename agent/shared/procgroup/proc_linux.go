package procgroup

import (
	"bytes"
	"os"
	"strconv"
	"strings"
)

// This file reads /proc.

// process describes a process.
type process struct {
	id, parent, group, session int
	name                       string
	exited                     bool // the first process of a container may never reap it
}

func readProcFile(pid int, name string) []byte {
	content, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/" + name)
	return content
}

// readProcess returns false if the process does not exist, is hidden, or cannot be a member.
func readProcess(pid int) (p process, ok bool) {
	const state, parent, group, session, threads = 0, 1, 2, 3, 17 // the fields after the name
	stat := string(readProcFile(pid, "stat"))
	open, end := strings.IndexByte(stat, '('), strings.LastIndexByte(stat, ')')
	fields := strings.Fields(stat[end+1:])
	if open < 0 || end < open || len(fields) <= threads {
		return p, false
	}
	number := func(field int) int {
		n, _ := strconv.Atoi(fields[field])
		return n
	}
	return process{
		id: pid, parent: number(parent), group: number(group), session: number(session), name: stat[open+1 : end],
		exited: fields[state] == "Z" && number(threads) <= 1, // state of the main thread
	}, number(group) > 1 // to kill, 0 means the group of the agent, and 1 all processes
}

func readProcesses(pids []int) (list []process) {
	for _, pid := range pids {
		if p, ok := readProcess(pid); ok {
			list = append(list, p)
		}
	}
	return list
}

// allIDs returns the IDs of the processes that /proc shows.
func allIDs() (pids []int) {
	dir, err := os.Open("/proc")
	if err != nil {
		return nil
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(0)
	for _, name := range names {
		if pid, err := strconv.Atoi(name); err == nil {
			pids = append(pids, pid)
		}
	}
	return pids
}

// lastID returns the process ID that Linux has assigned last, or 0. It assigns them in order.
func lastID() int {
	load, _ := os.ReadFile("/proc/loadavg")
	pid, _ := strconv.Atoi(string(bytes.TrimSpace(load[bytes.LastIndexByte(load, ' ')+1:])))
	return pid
}

// recentMax is the number of IDs above which it is cheaper to list /proc than to try each.
const recentMax = 1024

// between returns at least the IDs that were assigned from first to last.
func between(first, last int) (pids []int) {
	if last < first || last-first > recentMax {
		return allIDs()
	}
	for pid := first; pid <= last; pid++ {
		pids = append(pids, pid)
	}
	return pids
}
