package daemon

import (
	"maps"
	"slices"
	"strconv"

	"serf/agent/httpapi"
	"serf/cmd/internal/run"
)

// serveRuns lets "serf run" and "serf release" start the event handlers.
func (a *agentProcess) serveRuns() {
	a.runs = run.Serve(a.agent, a.handlers, a.checks.Statuses, a.config.AllowedSignersFile, a.log)
	a.runs.SetServices(a.checks)
	a.runs.SetLists(a.rendered.confirmDrain)
	a.runs.ServeReleases(a.releases)
}

// addRunStats adds the group "runs" if there have been any.
func (a *agentProcess) addRunStats(groups map[string]map[string]string) {
	group := make(map[string]string)
	for outcome, n := range a.runs.Counts() {
		group[string(outcome)] = strconv.FormatUint(n, 10)
		if n > 0 {
			groups["runs"] = group
		}
	}
}

func (a *agentProcess) collectRunMetrics(e *httpapi.Exposition) {
	e.Counter("serf_runs_total", "Outcomes of serf run on this member.")
	counts := a.runs.Counts()
	for _, outcome := range slices.Sorted(maps.Keys(counts)) {
		e.Count(counts[outcome], "outcome", string(outcome))
	}
}
