package doctor

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"serf/agent"
	"serf/agent/internal/diag"
	"serf/agent/internal/verdict"
	"serf/agent/shared/servicetag"
)

const (
	// outagesMin is the number of outages within diag.OutagesAge that a restart or a deploy and its
	// rollback do not explain.
	outagesMin = 3
	// runDrainMax is how long a run may keep a service drained without a warning.
	runDrainMax = 5 * time.Minute
	// unfinishedMax is how long a server may serve an unfinished install without a warning. Each
	// install does that during -healthy-for, whose default is a little shorter.
	unfinishedMax = 15 * time.Second
)

// checkServices reports what the tags of the members, and their changes, show about services.
func (r *run) checkServices() {
	members := r.Agent.View().Known()
	for _, s := range verdict.Services(members) {
		r.checkOffered(s)
		r.checkLastRelease(s)
	}
	r.checkServicesOf(members, affectedOf(members))
}

// affectedOf returns the members with a service that is out, or whose last release has not
// succeeded.
func affectedOf(members []*agent.Member) []*agent.Member {
	return slices.DeleteFunc(slices.Clone(members), verdict.IsPlain)
}

func (r *run) checkServicesOf(members, affected []*agent.Member) {
	isAbsent := func(m *agent.Member) bool { return m.Status != agent.StatusAlive }
	affected = slices.DeleteFunc(slices.Clone(affected), isAbsent)
	for _, m := range members {
		if isAbsent(m) {
			continue
		}
		if m.Name == r.options.Member {
			r.checkNamedServices(m)
		}
		if m.Name == r.options.Member || m.Name == r.Agent.Name() {
			r.checkOutages(m)
		}
	}
	r.checkRunDrains(affected)
	r.checkInstalls(affected)
	r.checkUnfinished(affected)
}

// checkUnfinished reports other members whose install has ended without a version, as after a
// failed revert. Such a server may pass its check with any mix of two versions.
func (r *run) checkUnfinished(alive []*agent.Member) {
	for _, m := range alive {
		for _, s := range servicesOf(m) {
			since := r.access.TaggedSince(m.Name, servicetag.Name(s.Name).VersionKey())
			isOverdue := r.started.Sub(since) > unfinishedMax && (!since.IsZero() || !s.InDeploy)
			// A long -healthy-for is a release in progress.
			isInstalling := servicetag.Tags(m.Tags).Progress(s.Name).Installing != ""
			isStuck := s.Version == servicetag.Unfinished && isOverdue && !isInstalling
			if isStuck && s.State != servicetag.Drained && m.Name != r.Agent.Name() {
				r.report(Check{ID: "release", Result: Warn, Member: m.Name, Address: m.Addr.String(),
					Text:   fmt.Sprintf("%s: the last install of %s has not succeeded: it either failed or is still waiting out a long -healthy-for", quote(m.Name), quote(s.Name)),
					Remedy: fmt.Sprintf("run serf doctor on %s; see the manual: reference/release.md#a-server-is-behind", inRemedy(m))})
			}
		}
	}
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

// servicesOf returns the services that m announces.
func servicesOf(m *agent.Member) []servicetag.Service { return servicetag.Tags(m.Tags).Services() }

// checkNamedServices reports each service of m that is in a deploy, down or drained.
func (r *run) checkNamedServices(m *agent.Member) {
	services, member := servicesOf(m), quote(m.Name)
	for _, s := range services {
		if s.InDeploy && !r.isLongDrain(m, s) {
			cause := "a run of " + quote(s.Handler)
			if isInstall(s) {
				cause = "a release"
			}
			since := r.access.TaggedSince(m.Name, servicetag.Name(s.Name).DeployKey())
			r.reportFor(OK, "", fmt.Sprintf("%s: %s is drained by %s%s", member, quote(s.Name), cause, r.ago(", started ", since)), m)
		}
	}
	for _, s := range services {
		if s.State == servicetag.Down {
			since := r.access.TaggedSince(m.Name, servicetag.Name(s.Name).DownKey())
			r.reportFor(Warn, fmt.Sprintf("serf doctor on %s shows the cause", inRemedy(m)),
				fmt.Sprintf("%s: %s went down%s", member, quote(s.Name), r.ago(" ", since)), m)
		}
	}
	for _, s := range services {
		if s.State == servicetag.Drained {
			since := r.access.TaggedSince(m.Name, servicetag.Name(s.Name).DrainKey())
			text := fmt.Sprintf("%s: %s is drained (reason: %s)%s",
				member, quote(s.Name), quote(s.Reason), r.ago("; the drain began ", since))
			r.reportFor(OK, "", text, m)
		}
	}
}

// checkOutages reports the services of m that go down again and again, even if they are up now.
func (r *run) checkOutages(m *agent.Member) {
	outages := r.access.Outages(m.Name)
	for _, service := range slices.Sorted(maps.Keys(outages)) {
		if n := outages[service]; n >= outagesMin {
			r.reportFor(Warn, fmt.Sprintf("for the reasons, see the lines about this check in the log on %s", inRemedy(m)),
				fmt.Sprintf("%s: %s has gone down %d times in the last %v", quote(m.Name), quote(service), n, diag.OutagesAge), m)
		}
	}
}

// isLongDrain reports whether a deploy has drained the service s of m for more than runDrainMax.
func (r *run) isLongDrain(m *agent.Member, s servicetag.Service) bool {
	if !s.InDeploy {
		return false
	}
	since := r.access.TaggedSince(m.Name, servicetag.Name(s.Name).DeployKey())
	return !since.IsZero() && r.started.Sub(since) > runDrainMax
}

// checkRunDrains reports members that a run has kept drained for long, as when its script hangs.
func (r *run) checkRunDrains(alive []*agent.Member) {
	byHandler := make(map[string][]*agent.Member)
	for _, m := range alive {
		for _, s := range servicesOf(m) {
			if r.isLongDrain(m, s) && !isInstall(s) {
				byHandler[s.Handler] = append(byHandler[s.Handler], m)
				break // a run drains all services
			}
		}
	}
	for _, handler := range slices.Sorted(maps.Keys(byHandler)) {
		members := byHandler[handler]
		r.reportFor(Warn, fmt.Sprintf("check whether the script is hung on %s; see the manual: run.md#following-and-stopping-scripts", inRemedy(members[0])),
			fmt.Sprintf("%s: a run of %s has kept the services drained for more than %v", memberNames(members), quote(handler), runDrainMax), members...)
	}
}

// isInstall reports whether "serf release" installs a version of s. A handler of "serf run" can be
// called release, too, but does not announce a version.
func isInstall(s servicetag.Service) bool {
	return s.Handler == servicetag.HeldInstallHandler || (s.Handler == servicetag.InstallHandler && s.Version != "")
}

// checkInstalls reports members that a release has kept drained for long, as when its script hangs.
func (r *run) checkInstalls(alive []*agent.Member) {
	byService := make(map[string][]*agent.Member)
	for _, m := range alive {
		for _, s := range servicesOf(m) {
			if isInstall(s) && r.isLongDrain(m, s) {
				byService[s.Name] = append(byService[s.Name], m)
			}
		}
	}
	for _, service := range slices.Sorted(maps.Keys(byService)) {
		members := byService[service]
		r.reportFor(Warn, fmt.Sprintf("check whether the script is hung on %s; see the manual: reference/release.md#common-situations", inRemedy(members[0])),
			fmt.Sprintf("%s: a release has kept %s drained for more than %v", memberNames(members), quote(service), runDrainMax), members...)
	}
}
