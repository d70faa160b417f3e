package daemon

import (
	"serf/agent/httpapi"
	"serf/cmd/internal/daemon/check"
)

// setChecks applies the service checks of the configuration, which has been checked.
func (a *agentProcess) setChecks() {
	checks, _ := check.Parse(a.config.Checks)
	a.checks.Set(checks, a.config.CheckInterval)
}

// addCheckStats adds the group "checks" if there are any.
func (a *agentProcess) addCheckStats(groups map[string]map[string]string) {
	states := make(map[string]string)
	for _, s := range a.checks.Statuses() {
		states[s.Name] = s.String()
	}
	if len(states) > 0 {
		groups["checks"] = states
	}
}

// collectCheckMetrics omits paused checks and services in maintenance, so that they cause no alert.
// The drain of a run hides nothing, because its script may hang.
func (a *agentProcess) collectCheckMetrics(e *httpapi.Exposition) {
	e.Gauge("serf_check_up", "Whether the checked service is up. Absent while the service is drained for maintenance or the check is paused.")
	for _, s := range a.checks.Statuses() {
		switch {
		case s.Maintenance != "":
			// The service may be stopped on purpose, and must cause no alert.
		case s.Up:
			e.Sample(1, "check", s.Name)
		case s.IsDown():
			e.Sample(0, "check", s.Name)
		}
	}
}
