package agentcmd

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"serf/agent"
	"serf/agent/doctor"
	"serf/agent/journal"
	"serf/cmd/serf/internal/display"
)

// This file is about drains for maintenance, which last until the operator ends them.

// drainPrefix begins the tag that drains a service for maintenance.
const drainPrefix = "drain_"

// tagsToRemove returns the current tags that a reload removes when the configured tags change from
// old to loaded. These are all others, except for drains that the configuration has not set.
func tagsToRemove(current, old, loaded map[string]string) (keys []string) {
	for key, value := range current {
		_, isLoaded := loaded[key]
		oldValue, wasConfigured := old[key]
		isOperatorDrain := strings.HasPrefix(key, drainPrefix) && !(wasConfigured && value == oldValue)
		if !isLoaded && !isOperatorDrain {
			keys = append(keys, key)
		}
	}
	return keys
}

// addDrainStats names the services whose drain a restart would end, if there are any.
func (a *agentProcess) addDrainStats(groups map[string]map[string]string) {
	applied := a.applied.Load()
	if applied.TagsFile != "" {
		return
	}
	var names []string
	for _, s := range a.checks.Statuses() {
		if _, isConfigured := applied.Tags[drainPrefix+s.Name]; s.Maintenance != "" && !isConfigured {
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
		for _, key := range slices.Sorted(maps.Keys(m.Tags)) {
			name, isDrain := strings.CutPrefix(key, drainPrefix)
			if _, isUp := m.Tags["port_"+name]; isDrain && isUp && m.Status == agent.StatusAlive {
				texts = append(texts, fmt.Sprintf("%s on %s", journal.QuoteUnprintable(key), journal.QuoteUnprintable(m.Name)))
			}
		}
		if len(texts) > before {
			checks = append(checks, doctor.Check{ID: "service", Result: doctor.Warn, Member: m.Name, Address: m.Addr.String(),
				Remedy: "give the service a check and an agent that supports drains, or delete the tag"})
		}
	}
	return withText(checks, "tags that drain nothing: "+display.First(texts, shownMax, ", "))
}
