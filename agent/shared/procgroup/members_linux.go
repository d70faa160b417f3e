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

// userSwitchers can run their command in a new session, which does not make it a daemon. The
// checks of a command in runnable.go and words.go have their own lists of such programs.
var userSwitchers = []string{"su", "runuser", "sudo"}

// members finds the processes of a program, which are the ones that get its signals. A process is a
// member if it is:
//
//   - in the agent's session, and in one of groups or marked in its environment
//   - in the agent's session, and a child of a member or in the group of a member
//   - in a session that a member in userSwitchers has created
//
// A process in any other session is a daemon that the program has started on purpose. The agent's
// own group never has a member.
type members struct {
	mark  string // entry of their environment
	first int    // ID of the program, and of its group
	// groups has the process groups that had a running member at the last search, in ascending order
	// and each once. An ID is removed as soon as its group is empty, because another program may get
	// it.
	groups []int
	// sessions has the sessions that userSwitchers have created, each once. They are recorded because
	// sudo may exit before its command. An ID is removed as soon as its session is empty.
	sessions []int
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
	found, sessions := m.find(pids)

	// /proc may be missing, or hide the processes of other users. A group that is not empty although
	// none of its processes was found thus stays, and its ID stands for them.
	var groups []int
	for _, group := range m.groups {
		isInGroup := func(p process) bool { return p.group == group }
		if !isEmpty(group) && !slices.ContainsFunc(found, isInGroup) {
			groups = append(groups, group)
			running = append(running, group)
		}
	}
	for _, p := range found {
		if !p.exited {
			groups = append(groups, p.group)
			running = append(running, p.id)
		}
	}
	slices.Sort(groups)
	m.groups = slices.Compact(groups)
	m.sessions = slices.DeleteFunc(sessions, func(session int) bool {
		return !slices.ContainsFunc(found, func(p process) bool { return p.session == session })
	})
	if invariants {
		m.checkInvariants()
	}
	slices.Sort(running)
	return running
}

// find returns the members among pids, and m.sessions together with any new ones. It does not change
// m.
func (m *members) find(pids []int) (found []process, sessions []int) {
	bySession := groupBySession(pids)
	found, others := partition(candidates(bySession), func(p process) bool {
		return slices.Contains(m.groups, p.group) || m.hasMark(p.id)
	})
	sessions = slices.Clone(m.sessions)
	for _, session := range sessions {
		found = append(found, readProcesses(bySession[session])...)
	}

	// This is a breadth-first search: each member is examined once, and may add more to the end of
	// found. It ends because a process leaves others, and a session enters sessions, only once.
	for next := 0; next < len(found); next++ {
		member := found[next]
		var related []process
		related, others = partition(others, func(p process) bool {
			return p.parent == member.id || p.group == member.group
		})
		found = append(found, related...)

		for _, session := range sessionsCreatedBy(member, bySession) {
			if !slices.Contains(sessions, session) {
				sessions = append(sessions, session)
				found = append(found, readProcesses(bySession[session])...)
			}
		}
	}
	return found, sessions
}

// groupBySession returns pids by the IDs of their sessions, without those that have exited.
func groupBySession(pids []int) map[int][]int {
	bySession := make(map[int][]int)
	for _, pid := range pids {
		if session, err := unix.Getsid(pid); err == nil {
			bySession[session] = append(bySession[session], pid)
		}
	}
	return bySession
}

// candidates returns the processes in the agent's session, which include other programs. It omits
// the agent's own group, because a signal to that group would stop the agent.
func candidates(bySession map[int][]int) []process {
	agentSession, _ := unix.Getsid(0)
	agentGroup := unix.Getpgrp()
	all := readProcesses(bySession[agentSession])
	return slices.DeleteFunc(all, func(p process) bool { return p.group == agentGroup })
}

// sessionsCreatedBy returns the sessions whose leaders are children of p, if p is in userSwitchers.
func sessionsCreatedBy(p process, bySession map[int][]int) (sessions []int) {
	if !slices.Contains(userSwitchers, p.name) {
		return nil
	}
	for session := range bySession {
		leader, ok := readProcess(session) // a session has the ID of its leader
		if ok && leader.parent == p.id {
			sessions = append(sessions, session)
		}
	}
	return sessions
}

// partition returns the processes that match, and the others.
func partition(all []process, matches func(process) bool) (matching, others []process) {
	for _, p := range all {
		if matches(p) {
			matching = append(matching, p)
		} else {
			others = append(others, p)
		}
	}
	return matching, others
}

// checkInvariants panics if a signal would reach the agent, or a session is recorded twice.
func (m *members) checkInvariants() {
	if slices.Contains(m.groups, unix.Getpgrp()) {
		panic("procgroup: the agent's group counts as a member")
	}
	distinct := slices.Compact(slices.Sorted(slices.Values(m.sessions)))
	if len(distinct) != len(m.sessions) {
		panic("procgroup: a session is recorded twice")
	}
}

func (m *members) hasMark(pid int) bool {
	return bytes.Contains(readProcFile(pid, "environ"), []byte(m.mark))
}
