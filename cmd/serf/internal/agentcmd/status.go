package agentcmd

import (
	"fmt"
	"time"

	"serf/eventbus"
	"serf/membership"
)

// statusInterval is the time between two checks whether the status has changed.
const statusInterval = time.Second

// reportReady tells the service manager that the agent has started, or has finished a reload.
func (a *agentProcess) reportReady() {
	a.reported = a.status()
	a.notifier.ready(a.reported)
}

// reportChangedStatus sends the status if it differs from the one that the service manager has.
func (a *agentProcess) reportChangedStatus() {
	if status := a.status(); status != a.reported {
		a.reported = status
		a.notifier.status(status)
	}
}

// status returns the text that the service manager shows.
func (a *agentProcess) status() string {
	view := a.agent.View()
	if view.State != membership.StateAlive {
		return "leaving the cluster"
	}
	count := make(map[eventbus.Status]int)
	for _, m := range view.Members {
		count[m.Status]++
	}
	text := fmt.Sprintf("'%s' at %v, %d alive", a.config.NodeName, view.Local.Addr,
		count[eventbus.StatusAlive]+count[eventbus.StatusLeaving])
	if n := count[eventbus.StatusFailed]; n > 0 {
		text += fmt.Sprintf(", %d failed", n)
	}
	if a.reload.err != nil {
		text += "; configuration not reloaded: " + a.reload.err.Error()
	}
	return text
}
