package run

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"serf/agent/internal/diag"
)

// This file limits a run to one service.

// upPrefix begins the tag of a service that is up.
const upPrefix = "port_"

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
	service := m.service()
	if port := tags[diag.DownPrefix+service]; service != "" && port != "" {
		// A rollback must reach the servers that the last deploy has taken down.
		tags = maps.Clone(tags)
		tags[upPrefix+service] = port
	}
	return (service == "" || tags[upPrefix+service] != "") && matchTags(m.Tags, tags)
}

// servicesDown returns the sorted services that tags announce as down. Unless service is empty, it
// ignores all others.
func servicesDown(tags map[string]string, service string) (names []string) {
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		if name, ok := strings.CutPrefix(key, diag.DownPrefix); ok && (service == "" || name == service) {
			names = append(names, name)
		}
	}
	return names
}

// serviceOut returns the first of servicesDown that is not in maintenance, or "". It ignores a tag
// such as down_reason, which has no port and so never comes back.
func serviceOut(tags map[string]string, service string) string {
	for _, name := range servicesDown(tags, service) {
		_, err := strconv.ParseUint(tags[diag.DownPrefix+name], 10, 16)
		if _, inMaintenance := tags[diag.DrainPrefix+name]; err == nil && !inMaintenance {
			return name
		}
	}
	return ""
}

// servicesUp returns the sorted services that tags announce as up.
func servicesUp(tags map[string]string) (names []string) {
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		if name, ok := strings.CutPrefix(key, upPrefix); ok {
			names = append(names, name)
		}
	}
	return names
}

// onlyAwaited returns tags without those that announce other services as down. If awaited is empty,
// it omits nothing.
func onlyAwaited(tags map[string]string, awaited []string) map[string]string {
	tags = maps.Clone(tags)
	maps.DeleteFunc(tags, func(key, _ string) bool {
		name, isDown := strings.CutPrefix(key, diag.DownPrefix)
		return isDown && len(awaited) > 0 && !slices.Contains(awaited, name)
	})
	return tags
}
