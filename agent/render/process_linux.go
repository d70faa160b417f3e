package render

import (
	"os"
	"os/signal"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"serf/agent/internal/reaper"
)

// inspect reports whether a process is running, and whether it is an HAProxy that loads its
// configuration. The master blocks SIGUSR2 for that time, and then discards it.
func inspect(pid int) (isRunning, isLoading bool) {
	text, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/status") // empty if it has exited
	status := map[string]string{}
	for line := range strings.Lines(string(text)) {
		key, value, _ := strings.Cut(line, ":")
		status[key] = strings.TrimSpace(value)
	}
	blocked, _ := strconv.ParseUint(status["SigBlk"], 16, 64)
	isRunning = status["State"] != "" && !strings.HasPrefix(status["State"], "Z")
	return isRunning, isRunning && status["Name"] == "haproxy" && blocked&(1<<(syscall.SIGUSR2-1)) != 0
}

// reapOrphans reaps orphans from now on if this is process 1 of a container. A daemon that a reload
// starts or replaces would otherwise leave a zombie each time.
var reapOrphans = sync.OnceFunc(func() {
	if os.Getpid() != 1 {
		return
	}
	exits := make(chan os.Signal, 1)
	signal.Notify(exits, syscall.SIGCHLD)
	reaper.On(exits)
})
