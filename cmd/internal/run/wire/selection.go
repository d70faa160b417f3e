package wire

import (
	"maps"
	"slices"
	"strings"

	"serf/agent/shared/servicetag"
	"serf/cmd/internal/run/release"
	"serf/eventbus"
)

// filterCostMax limits the cost of one expression, and of all tag filters of a request, as
// eventbus.CompilePattern computes it. Several hundred names fit.
const filterCostMax = 1 << 15

// CompileFilter returns a function that reports whether a whole value matches a regular expression.
func CompileFilter(expr string) (matches func(value string) bool, err error) {
	matches, _, err = compileFilter(expr, filterCostMax)
	return matches, err
}

func compileFilter(expr string, costMax int) (matches func(string) bool, cost int, err error) {
	re, cost, err := eventbus.CompilePattern(expr, costMax)
	if err != nil {
		return nil, 0, err
	}
	re.Longest() // anchors around expr would bind to its first and last alternative only
	return func(value string) bool {
		at := re.FindStringIndex(value)
		return at != nil && at[0] == 0 && at[1] == len(value)
	}, cost, nil
}

// MatchTags reports whether tags match all filters. A missing tag counts as empty.
func MatchTags(filters, tags map[string]string) bool {
	left := filterCostMax
	for key, expr := range filters {
		matches, cost, err := compileFilter(expr, left)
		if err != nil || !matches(tags[key]) {
			return false
		}
		left -= cost
	}
	return true
}

// servicePrefix begins the key of the tag filter that names the service of a run. No -tag has such
// a key, and the filter matches anything.
const servicePrefix = "service="

// WithService returns the tag filters of a manifest for a service, which may be empty.
func WithService(filters map[string]string, service string) map[string]string {
	if service == "" {
		return filters
	}
	all := map[string]string{servicePrefix + service: ".*"}
	maps.Copy(all, filters)
	return all
}

// Service returns the service of the run, or "" if it concerns all of them.
func (m *Manifest) Service() string {
	for _, key := range slices.Sorted(maps.Keys(m.Tags)) {
		if name, ok := strings.CutPrefix(key, servicePrefix); ok {
			return name
		}
	}
	return ""
}

// Selects reports whether the run is for a member with the announced tags. A filter on the port of
// its service also matches while that is down.
func (m *Manifest) Selects(tags map[string]string) bool {
	service, announced := m.Service(), servicetag.Tags(tags)
	return (service == "" || announced.IsServer(service)) && MatchTags(m.Tags, announced.AsUp(service))
}

// ServicesDown returns the sorted services that tags announce as down, with or without a drain.
// Unless service is empty, it ignores all others.
func ServicesDown(tags map[string]string, service string) (names []string) {
	for _, s := range servicetag.Tags(tags).Services() {
		if s.IsOut() && (service == "" || s.Name == service) {
			names = append(names, s.Name)
		}
	}
	return names
}

// ServiceOut returns the first of ServicesDown that is awaited and not in maintenance, or "". If
// awaited is empty, all services are awaited.
func ServiceOut(tags map[string]string, service string, awaited []string) string {
	for _, name := range ServicesDown(tags, service) {
		isAwaited := len(awaited) == 0 || slices.Contains(awaited, name)
		if isAwaited && servicetag.Tags(tags).State(name) != servicetag.Drained {
			return name
		}
	}
	return ""
}

// Member is an entry of the member list.
type Member struct {
	Name, Status string
	Tags         map[string]string
}

// AsServer returns what m announces about a service.
func AsServer(m Member, service string) release.Member {
	tags := servicetag.Tags(m.Tags)
	s := tags.Service(service)
	// The tag drains nothing on a member without a check, such as HashiCorp Serf. Nor does it while
	// a mistyped port has paused the check.
	server := release.Member{Name: m.Name, Up: s.IsUp(), Maintenance: s.HasDrain && !s.HasIdleDrain()}
	switch {
	case s.State == servicetag.Absent && !tags.IsServer(service):
		// It is not a server. One with a mistyped port is, and a release must not omit it silently.
		server.Presence = release.NotAServer
	case m.Status == eventbus.StatusAlive.String():
		server.Presence = release.Alive
	case m.Status == eventbus.StatusFailed.String():
		server.Presence = release.HasFailed
	default:
		server.Presence = release.HasLeft
	}
	return server
}
