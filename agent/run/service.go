package run

import (
	"maps"
	"slices"
	"strings"

	"serf/agent/check"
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
		tags = maps.Clone(tags)
		tags[upPrefix+service] = port
	}
	return (service == "" || tags[upPrefix+service] != "") && matchTags(m.Tags, tags)
}

// checksOf returns the state of the check of a service, or of all checks if service is empty.
func (s *Server) checksOf(service string) []check.Status {
	return slices.DeleteFunc(slices.Clone(s.checks()), func(c check.Status) bool { return service != "" && c.Name != service })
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

// offersOnly reports whether tags announce the service, and no other.
func offersOnly(tags map[string]string, service string) bool {
	found := false
	for key := range tags {
		switch {
		case key == upPrefix+service, key == diag.DownPrefix+service:
			found = true
		case strings.HasPrefix(key, upPrefix), strings.HasPrefix(key, diag.DownPrefix):
			return false
		}
	}
	return found
}

// refuseOlder returns the refusal of a member that does not know Command.Service, or nil if that
// makes no difference. answer is its reply to a prepare.
func (t *target) refuseOlder(answer *reply) *reply {
	r := t.runner
	switch {
	case r.Service == "" || answer.Version >= serviceVersion:
	case answer.Detail == detailTagsDiffer && len(servicesDown(t.tags, r.Service)) > 0:
		return refusal(Unsupported, "an older version: while %s is down there, -service needs -node", r.Service)
	case (answer.State == statePrepared || answer.State == Busy) && (r.Drain > 0 || r.WaitHealthy > 0) && !offersOnly(t.tags, r.Service):
		return refusal(Unsupported, "an older version: -drain and -wait-healthy would concern its other services too")
	}
	return nil
}
