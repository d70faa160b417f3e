package run

import (
	"maps"
	"slices"
	"strings"

	"serf/agent/internal/servicetag"
)

// This file limits a run to one service.

// servicePrefix begins the key of the tag filter that names the service of a run. No -tag has such
// a key, and the filter matches anything. So all versions verify the signature in the same way.
const servicePrefix = "service="

// withService returns the tag filters of a manifest for a service, which may be empty.
func withService(filters map[string]string, service string) map[string]string {
	if service == "" {
		return filters
	}
	all := map[string]string{servicePrefix + service: ".*"}
	maps.Copy(all, filters)
	return all
}

// service returns the service of the run, or "" if it concerns all of them.
func (m *manifest) service() string {
	for _, key := range slices.Sorted(maps.Keys(m.Tags)) {
		if name, ok := strings.CutPrefix(key, servicePrefix); ok {
			return name
		}
	}
	return ""
}

// selects reports whether the run is for a member with the announced tags. A filter on the port of
// its service also matches while that is down.
func (m *manifest) selects(tags map[string]string) bool {
	service, announced := m.service(), servicetag.Tags(tags)
	return (service == "" || announced.IsServer(service)) && matchTags(m.Tags, announced.AsUp(service))
}

// servicesDown returns the sorted services that tags announce as down, with or without a drain.
// Unless service is empty, it ignores all others.
func servicesDown(tags map[string]string, service string) (names []string) {
	for _, s := range servicetag.Tags(tags).Services() {
		if s.IsOut() && (service == "" || s.Name == service) {
			names = append(names, s.Name)
		}
	}
	return names
}

// serviceOut returns the first of servicesDown that is awaited and not in maintenance, or "". If
// awaited is empty, all services are awaited.
func serviceOut(tags map[string]string, service string, awaited []string) string {
	for _, name := range servicesDown(tags, service) {
		isAwaited := len(awaited) == 0 || slices.Contains(awaited, name)
		if isAwaited && servicetag.Tags(tags).State(name) != servicetag.Drained {
			return name
		}
	}
	return ""
}
