package httpapi

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"serf/agent/shared/servicetag"
	"serf/eventbus"
)

// This file has the metrics whose labels are names and tags of members.

// departedSeriesMax limits the series of serf_member_departed for each status, in all agents
// together. Without it, N agents would produce up to N² series.
const departedSeriesMax = 50_000

// departedMetrics names the members that have failed or left. Prometheus cannot learn that from its
// targets: these omit members that have left, and those that failed before an agent has started.
func departedMetrics(e *Exposition, self string, entries []*entry) {
	var failed, left []*eventbus.Member
	alive := 0
	for _, entry := range entries {
		switch m := entry.member; {
		case m.Status == eventbus.StatusAlive:
			alive++
		case m.Status == eventbus.StatusFailed:
			failed = append(failed, m)
		case m.Status == eventbus.StatusLeft && !entry.forcedOut && !inMaintenance(m):
			left = append(left, m)
		}
	}
	e.Gauge("serf_member_departed", "Members that have failed, or have left without a drain. Always 1. "+
		"In a large cluster, each agent reports only a subset.")
	share := max(departedSeriesMax/max(alive, 1), 1)
	named := make(map[string]bool) // names can differ only in invalid bytes
	for _, m := range slices.Concat(pick(failed, share, self), pick(left, share, self)) {
		if name := validUTF8(m.Name); !named[name] {
			named[name] = true
			e.Sample(1, "member", name, "status", m.Status.String(), "role", m.Tags["role"])
		}
	}
}

// pick returns at most n of members. The choice is stable, so that series last. It differs from
// agent to agent, so that together they name all members.
func pick(members []*eventbus.Member, n int, self string) []*eventbus.Member {
	if len(members) <= n {
		return members
	}
	ranks := make(map[*eventbus.Member]uint64, len(members))
	for _, m := range members {
		sum := sha256.Sum256([]byte(self + "\x00" + m.Name))
		ranks[m] = binary.BigEndian.Uint64(sum[:])
	}
	return slices.SortedFunc(slices.Values(members), func(a, b *eventbus.Member) int { return cmp.Compare(ranks[a], ranks[b]) })[:n]
}

// serviceMetrics adds the services of the local member with its release. It omits those in
// maintenance, so that they cause no alert.
func serviceMetrics(e *Exposition, local *eventbus.Member) {
	e.Gauge("serf_service_info", "This member's services, with its role and release (or release_SERVICE) tags. Always 1. Absent while drained for maintenance.")
	named := make(map[string]bool) // two invalid names can have the same label
	for _, s := range servicetag.Tags(local.Tags).Services() {
		if name := validUTF8(s.Name); s.State != servicetag.Drained && !named[name] {
			named[name] = true
			e.Sample(1, "service", name, "role", local.Tags["role"], "release", cmp.Or(s.Version, local.Tags["release"]))
		}
	}
}

// inMaintenance reports whether m has services, and all of them are drained for maintenance.
func inMaintenance(m *eventbus.Member) bool {
	services := servicetag.Tags(m.Tags).Services()
	isNotDrained := func(s servicetag.Service) bool { return s.State != servicetag.Drained }
	return len(services) > 0 && !slices.ContainsFunc(services, isNotDrained)
}
