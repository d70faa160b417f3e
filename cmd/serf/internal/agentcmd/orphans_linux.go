package agentcmd

import (
	"os"
	"os/signal"
	"syscall"

	"serf/internal/reaper"
)

// reapOrphans reaps orphans from now on if this is process 1 of a container.
func reapOrphans() {
	if os.Getpid() == 1 {
		exits := make(chan os.Signal, 1)
		signal.Notify(exits, syscall.SIGCHLD)
		reaper.On(exits)
	}
}
