package daemon

import (
	"fmt"
	"strings"

	"serf/agent"
	"serf/agent/doctor"
	"serf/agent/journal"
	"serf/agent/shared/servicetag"
	"serf/cmd/internal/display"
)

// This file is about drains for maintenance, which last until the operator ends them.

// tagsToRemove returns the current tags that a reload removes when the configured tags change from
// old to loaded. These are all others, except for drains that the configuration has not set.
func tagsToRemove(current, old, loaded map[string]string) (keys []string) {
	isDrain := make(map[string]bool)
	for _, service := range servicetag.Tags(current).Drains() {
		isDrain[servicetag.Name(service).DrainKey()] = true
	}
	for key, value := range current {
		_, isLoaded := loaded[key]
		oldValue, wasConfigured := old[key]
		isOperatorDrain := isDrain[key] && !(wasConfigured && value == oldValue)
		if !isLoaded && !isOperatorDrain {
			keys = append(keys, key)
		}
	}
	return keys
}

// addDrainStats names the services whose drain a restart would end, if there are any.
func (a *agentProcess) addDrainStats(groups map[string]map[string]string) {
	applied := a.applied.Load()
	if applied.TagsFile != "" || applied.SnapshotPath != "" {
		return
	}
	var names []string
	for _, s := range a.checks.Statuses() {
		if _, isConfigured := applied.Tags[servicetag.Name(s.Name).DrainKey()]; s.Maintenance != "" && !isConfigured {
			names = append(names, s.Name)
		}
	}
	if len(names) > 0 {
		groups["agent"]["unsaved_drains"] = strings.Join(names, ", ")
	}
}

// idleDrains returns the finding about services that are announced as up although they have a
// drain tag, once for each of their members.
func idleDrains(members []*agent.Member) (checks []doctor.Check) {
	const shownMax = 5
	var texts []string
	for _, m := range members {
		before := len(texts)
		tags := servicetag.Tags(m.Tags)
		for _, name := range tags.Drains() {
			if tags.Service(name).HasIdleDrain() && m.Status == agent.StatusAlive {
				key := servicetag.Name(name).DrainKey()
				texts = append(texts, fmt.Sprintf("%s on %s", journal.QuoteUnprintable(key), journal.QuoteUnprintable(m.Name)))
			}
		}
		if len(texts) > before {
			checks = append(checks, doctor.Check{ID: "service", Result: doctor.Warn, Member: m.Name, Address: m.Addr.String(),
				Remedy: "add a check for the service and use an agent that supports drains, or delete the tag"})
		}
	}
	return withText(checks, "tags that do not drain anything: "+display.First(texts, shownMax, ", "))
}
