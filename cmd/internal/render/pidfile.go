package render

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"serf/agent/shared/file"
	"serf/agent/shared/procgroup"
)

// pidBytesMax limits the content of -pid-file.
const pidBytesMax = 4096

// processes is one look at the process in -pid-file.
type processes struct {
	pid       int // 0 if it is not running
	children  []int
	isLoading bool // it is known to be loading a configuration
}

func lookAt(pidFile string) (p processes, _ error) {
	content, err := file.Read(pidFile, pidBytesMax)
	if err != nil {
		return p, err
	}
	line, _, _ := strings.Cut(string(content), "\n")
	pid, err := strconv.Atoi(strings.TrimSpace(line))
	if err != nil || pid <= 0 {
		return p, fmt.Errorf("%s does not begin with a process ID", pidFile)
	}
	// The children come first: the new one of a load that is still in progress must not count.
	p.children, err = procgroup.Children(pid)
	var isRunning bool
	isRunning, p.isLoading = inspect(pid)
	p.isLoading = p.isLoading || slices.ContainsFunc(p.children, isUnready)
	if isRunning {
		p.pid = pid
	}
	return p, err
}

// newSince returns the processes that old lacks. Without a master process, a reload of HAProxy
// replaces the process in the file, and there are no children.
func (p processes) newSince(old processes) []int {
	pids := slices.DeleteFunc(slices.Clone(p.children), func(pid int) bool { return slices.Contains(old.children, pid) })
	if p.pid != 0 && p.pid != old.pid {
		pids = append(pids, p.pid)
	}
	return pids
}

// hasLoaded reports whether a load has succeeded. found are the new processes in p, and previous
// those of the look before. A process must be in both, because a new worker may be the one that
// reads the configuration, and exit if that is invalid. nginx starts workers only after its load.
func (p processes) hasLoaded(found, previous []int) bool {
	if p.isLoading || len(found) == 0 {
		return false
	}
	return isNginx(p.pid) || slices.ContainsFunc(found, func(pid int) bool { return slices.Contains(previous, pid) })
}

// hasReplacedAWorker reports whether the only new process of nginx replaces one that has crashed. A
// load would have replaced the other workers too.
func (p processes) hasReplacedAWorker(old processes) bool {
	hasExited := func(pid int) bool { return !slices.Contains(p.children, pid) }
	return p.pid == old.pid && len(p.newSince(old)) == 1 &&
		slices.ContainsFunc(old.children, hasExited) && slices.ContainsFunc(old.children, isActiveNginxWorker)
}

// continues reports whether p is the program that has completed a reload as last, and has not
// been restarted since.
func (p processes) continues(last processes) bool {
	return p.pid != 0 && p.pid == last.pid && (len(p.children) > 0 || len(last.children) == 0)
}
