package daemon

import (
	"fmt"
	"time"

	"serf/agent"
	"serf/eventbus"
	"serf/membership"
)

// statusInterval is the time between two checks whether the status has changed.
const statusInterval = time.Second

// reportedStatus is the last status that was given to the notifier.
type reportedStatus struct {
	text       string
	generation uint64 // of the last view that has this status
}

// reportReady tells the service manager that the agent has started, or has finished a reload.
func (a *agentProcess) reportReady() {
	view := a.agent.View()
	a.reported = reportedStatus{a.status(view), view.Generation}
	a.notifier.ready(a.reported.text)
}

// reportChangedStatus sends the status if it differs from the last one that was reported.
func (a *agentProcess) reportChangedStatus() {
	view := a.agent.View()
	if view.Generation == a.reported.generation {
		return // an idle agent must not count thousands of members each second
	}
	text := a.status(view)
	if text != a.reported.text {
		a.notifier.status(text)
	}
	a.reported = reportedStatus{text, view.Generation}
}

// status returns the text that the service manager shows.
func (a *agentProcess) status(view *agent.View) string {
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
		// Any user of the host can read the status.
		text += "; configuration not reloaded: " + a.source.hidden.HideAll(a.reload.err.Error())
	}
	return text
}
