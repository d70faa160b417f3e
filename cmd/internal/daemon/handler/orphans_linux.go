package handler

import (
	"os"
	"os/signal"
	"sync"
	"syscall"

	"serf/agent/shared/procgroup"
)

// reapOrphans reaps orphans from now on if this is process 1 of a container.
var reapOrphans = sync.OnceFunc(func() {
	if os.Getpid() == 1 {
		exits := make(chan os.Signal, 1)
		signal.Notify(exits, syscall.SIGCHLD)
		procgroup.ReapOrphans(exits)
	}
})
