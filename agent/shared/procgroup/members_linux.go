package procgroup

import (
	"bytes"
	"crypto/rand"
	"os/exec"
	"slices"

	"golang.org/x/sys/unix"
)

// markVariable identifies the descendants of a program whose parents have exited. Its name lacks
// SERF, because scripts search their environment for that.
const markVariable = "PROCGROUP_ID"

// userSwitchers can run their command in a new session, which does not make it a daemon.
var userSwitchers = []string{"su", "runuser", "sudo"}

// members finds the processes of a program.
type members struct {
	mark     string // entry of their environment
	first    int
	groups   []int
	sessions []int // that userSwitchers have created
}

func newMembers(cmd *exec.Cmd) *members {
	m := &members{mark: markVariable + "=" + rand.Text()}
	cmd.Env = append(cmd.Environ(), m.mark)
	return m
}

// running returns the IDs of the processes that have not exited.
func (m *members) running() []int { return m.among(allIDs()) }

// anyRecent reports whether a process runs. It is cheap for a program that has just been started,
// however many processes the host has.
func (m *members) anyRecent() bool {
	return !isEmpty(m.first) || len(m.among(between(m.first, lastID()))) > 0
}

// among returns those of pids that are running members. It records their groups and sessions, and
// forgets the others, because other programs may get these IDs.
func (m *members) among(pids []int) (running []int) {
	found := m.find(pids)
	// /proc may be missing, or hide the processes of other users.
	m.groups = slices.DeleteFunc(m.groups, func(group int) bool {
		return isEmpty(group) || slices.ContainsFunc(found, func(p process) bool { return p.group == group })
	})
	running = slices.Clone(m.groups)
	m.sessions = slices.DeleteFunc(m.sessions, func(session int) bool {
		return !slices.ContainsFunc(found, func(p process) bool { return p.session == session })
	})
	for _, p := range found {
		if !p.exited {
			running, m.groups = append(running, p.id), append(m.groups, p.group)
		}
	}
	slices.Sort(m.groups)
	m.groups = slices.Compact(m.groups)
	slices.Sort(running)
	return running
}

// find returns the members among pids, and adds to m.sessions.
func (m *members) find(pids []int) (found []process) {
	agentSession, _ := unix.Getsid(0)
	agentGroup := unix.Getpgrp()
	bySession := make(map[int][]int)
	for _, pid := range pids {
		if session, err := unix.Getsid(pid); err == nil {
			bySession[session] = append(bySession[session], pid)
		}
	}

	// The session of the agent also has other programs. The group of the agent never gets a signal.
	others := slices.DeleteFunc(readProcesses(bySession[agentSession]), func(p process) bool { return p.group == agentGroup })
	take := func(isMember func(process) bool) {
		others = slices.DeleteFunc(others, func(p process) bool {
			if !isMember(p) {
				return false
			}
			found = append(found, p)
			return true
		})
	}
	take(func(p process) bool { return slices.Contains(m.groups, p.group) || m.hasMark(p.id) })
	for _, session := range m.sessions {
		found = append(found, readProcesses(bySession[session])...)
	}
	for i := 0; i < len(found); i++ {
		member := found[i]
		take(func(p process) bool { return p.parent == member.id || p.group == member.group })
		if !slices.Contains(userSwitchers, member.name) {
			continue
		}
		for session, ids := range bySession {
			if leader, ok := readProcess(session); ok && leader.parent == member.id && !slices.Contains(m.sessions, session) {
				m.sessions, found = append(m.sessions, session), append(found, readProcesses(ids)...)
			}
		}
	}
	return found
}

func (m *members) hasMark(pid int) bool {
	return bytes.Contains(readProcFile(pid, "environ"), []byte(m.mark))
}
