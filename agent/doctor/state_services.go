package doctor

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"serf/agent"
	"serf/agent/internal/diag"
)

const (
	// outagesMin is the number of outages within diag.OutagesAge that a restart or a deploy and its
	// rollback do not explain.
	outagesMin = 3
	// runDrainMax is how long a run may keep a service drained without a warning.
	runDrainMax = 5 * time.Minute
	// upPrefix begins the tag of a service that a member offers.
	upPrefix = "port_"
)

// checkServices reports what the tags of the members, and their changes, show about services.
func (r *run) checkServices() {
	alive := slices.DeleteFunc(slices.Clone(r.Agent.Members()), func(m *agent.Member) bool { return m.Status != agent.StatusAlive })
	for _, m := range alive {
		if m.Name == r.options.Member {
			r.checkNamedServices(m)
		}
		if m.Name == r.options.Member || m.Name == r.Agent.Name() {
			r.checkOutages(m)
		}
	}
	r.checkRunDrains(alive)
	r.checkInstalls(alive)
	r.checkMaintenance(alive)
}

// reportFor reports a finding about services once for each of the members.
func (r *run) reportFor(result Result, remedy, text string, members ...*agent.Member) {
	for _, m := range members {
		r.report(Check{ID: "service", Result: result, Text: text, Remedy: remedy, Member: m.Name, Address: m.Addr.String()})
	}
}

// inRemedy returns the name of a member as peer.inRemedy does.
func inRemedy(m *agent.Member) string { return (&peer{name: m.Name, addr: m.Addr}).inRemedy() }

// memberNames returns the first names of members.
func memberNames(members []*agent.Member) string {
	names := make([]string, len(members))
	for i, m := range members {
		names[i] = quote(m.Name)
	}
	return shorten(names)
}

// checkNamedServices reports each service of m that is down or drained.
func (r *run) checkNamedServices(m *agent.Member) {
	for _, tag := range slices.Sorted(maps.Keys(m.Tags)) {
		name, value, since := quote(m.Name), quote(m.Tags[tag]), r.access.TaggedSince(m.Name, tag)
		if service, ok := strings.CutPrefix(tag, diag.DrainPrefix); ok && m.Tags[upPrefix+service] == "" {
			r.reportFor(OK, "", fmt.Sprintf("%s: %s is drained: %s%s", name, quote(service), value, r.ago(", set ", since)), m)
		} else if service, ok := deployedService(m, tag); ok && !r.isLongDrain(m, tag) {
			cause := "a run of " + value
			if isInstall(m, tag) {
				cause = "a release"
			}
			r.reportFor(OK, "", fmt.Sprintf("%s: %s is drained by %s%s", name, quote(service), cause, r.ago(", begun ", since)), m)
		} else if service, ok := strings.CutPrefix(tag, diag.DownPrefix); ok && !diag.IsDrained(m.Tags, service) {
			r.reportFor(Warn, fmt.Sprintf("serf info on %s shows the reason, under checks", inRemedy(m)),
				fmt.Sprintf("%s: %s went down%s", name, quote(service), r.ago(" ", since)), m)
		}
	}
}

// checkOutages reports the services of m that go down again and again, even if they are up now.
func (r *run) checkOutages(m *agent.Member) {
	outages := r.access.Outages(m.Name)
	for _, service := range slices.Sorted(maps.Keys(outages)) {
		if n := outages[service]; n >= outagesMin {
			r.reportFor(Warn, fmt.Sprintf("the log of %s has the reasons, in the lines about its check", inRemedy(m)),
				fmt.Sprintf("%s: %s has gone down %d times in the last %v", quote(m.Name), quote(service), n, diag.OutagesAge), m)
		}
	}
}

// deployedService returns the service of m that tag announces as drained by a run. Without the tag
// of a service that is down, it is a tag of the user.
func deployedService(m *agent.Member, tag string) (service string, ok bool) {
	service, ok = strings.CutPrefix(tag, diag.DeployPrefix)
	if ok {
		_, ok = m.Tags[diag.DownPrefix+service]
	}
	return service, ok
}

// isLongDrain reports whether tag shows that a run has drained m for more than runDrainMax.
func (r *run) isLongDrain(m *agent.Member, tag string) bool {
	if _, ok := deployedService(m, tag); !ok {
		return false
	}
	since := r.access.TaggedSince(m.Name, tag)
	return !since.IsZero() && r.started.Sub(since) > runDrainMax
}

// checkRunDrains reports members that a run has kept drained for long, as when its script hangs.
func (r *run) checkRunDrains(alive []*agent.Member) {
	byHandler := make(map[string][]*agent.Member)
	for _, m := range alive {
		for tag, handler := range m.Tags {
			if r.isLongDrain(m, tag) && !isInstall(m, tag) {
				byHandler[handler] = append(byHandler[handler], m)
				break // a run drains all services
			}
		}
	}
	for _, handler := range slices.Sorted(maps.Keys(byHandler)) {
		members := byHandler[handler]
		r.reportFor(Warn, fmt.Sprintf("check on %s whether the script hangs; see the manual: run.md#following-and-stopping-scripts", inRemedy(members[0])),
			fmt.Sprintf("%s: a run of %s has kept the services drained for more than %v", memberNames(members), quote(handler), runDrainMax), members...)
	}
}

// isInstall reports whether tag shows that m installs a version for "serf release". A handler of
// "serf run" can be called release, too, but does not announce a version.
func isInstall(m *agent.Member, tag string) bool {
	service, ok := deployedService(m, tag)
	return ok && m.Tags[tag] == "release" && m.Tags["release_"+service] != ""
}

// checkInstalls reports members that a release has kept drained for long, as when its script hangs.
func (r *run) checkInstalls(alive []*agent.Member) {
	byService := make(map[string][]*agent.Member)
	for _, m := range alive {
		for tag := range m.Tags {
			if service, _ := deployedService(m, tag); isInstall(m, tag) && r.isLongDrain(m, tag) {
				byService[service] = append(byService[service], m)
			}
		}
	}
	for _, service := range slices.Sorted(maps.Keys(byService)) {
		members := byService[service]
		r.reportFor(Warn, fmt.Sprintf("check on %s whether the script hangs; see the manual: reference/release.md#what-happens-if", inRemedy(members[0])),
			fmt.Sprintf("%s: a release has kept %s drained for more than %v", memberNames(members), quote(service), runDrainMax), members...)
	}
}

// checkMaintenance reports services that no member offers, because several are in maintenance. A
// service with a single member cannot avoid that, and a member that a run has drained returns.
func (r *run) checkMaintenance(alive []*agent.Member) {
	drained, offered := make(map[string][]*agent.Member), make(map[string]bool)
	for _, m := range alive {
		for tag := range m.Tags {
			service, isDown := strings.CutPrefix(tag, diag.DownPrefix)
			_, isMaintained := m.Tags[diag.DrainPrefix+service]
			if up, isUp := strings.CutPrefix(tag, upPrefix); isUp {
				offered[up] = true
			} else if isDown && isMaintained {
				drained[service] = append(drained[service], m)
			} else if isDown && diag.IsDrained(m.Tags, service) {
				offered[service] = true
			}
		}
	}
	for _, service := range slices.Sorted(maps.Keys(drained)) {
		if members := drained[service]; len(members) > 1 && !offered[service] {
			r.reportFor(Warn, "serf members shows the reasons of the drains; see the manual: checks.md#draining-a-service",
				fmt.Sprintf("no alive member offers %s: it is drained on %s", quote(service), memberNames(members)), members...)
		}
	}
}
