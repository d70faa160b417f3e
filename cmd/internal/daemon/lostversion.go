package daemon

import (
	"slices"
	"strings"

	"serf/agent"
	"serf/agent/doctor"
	"serf/agent/shared/servicetag"
	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/wire"
)

// This file has doctor's finding about a new server that has no other to learn the wanted version
// from. Its check usually fails, but neither the service nor the check is at fault.

// serverFindings returns the findings about the checks and releases of this server.
func (a *agentProcess) serverFindings(releases []wire.ReleaseStatus) []doctor.Check {
	return serverChecks(a.checks.Statuses(), releases, a.agent.RatedView())
}

// serverChecks is serviceChecks and releaseChecks, except for services without a wanted version.
func serverChecks(services []check.Status, releases []wire.ReleaseStatus, view agent.RatedView) []doctor.Check {
	var lost []doctor.Check
	for _, r := range releases {
		i := slices.IndexFunc(services, func(s check.Status) bool { return s.Name == r.Service })
		if i < 0 || !cannotLearnVersion(r, view) {
			continue
		}
		s := services[i]
		servers := asServers(view.Known(), r.Service)
		lastVersions := wire.LastVersions(servers, r.Service)
		// A service that has worked was installed by other means, and may have crashed since.
		awaitsInstall := s.IsDown() && s.PassedAt.IsZero() && s.Drain == ""
		if lastVersions == "" && !awaitsInstall {
			continue
		}
		text := "no server knows the wanted version of " + r.Service
		if lastVersions != "" {
			text += " (" + lastVersions + ")"
		}
		summary := text
		if awaitsInstall {
			summary += ", so this server has not installed any, and is reported as down"
			text = summary + ": " + s.Reason
			services = slices.Delete(slices.Clone(services), i, i+1)
		}
		flags := []string{"-service=" + r.Service}
		if awaitsInstall && countAlive(servers, r.Service) <= 1 {
			flags = append(flags, "-min-up=0") // the only server needs it, and serves nothing yet
		}
		remedy := "release again with serf release " + strings.Join(flags, " ") + " VERSION"
		lost = append(lost, doctor.Check{ID: "release", Result: doctor.Warn, Text: text, Summary: summary, Remedy: remedy,
			ExplainsOutage: awaitsInstall})
		releases = slices.DeleteFunc(slices.Clone(releases), func(other wire.ReleaseStatus) bool { return other.Service == r.Service })
	}
	return slices.Concat(serviceChecks(services), lost, releaseChecks(releases))
}

// cannotLearnVersion reports whether this server has no version, and no other alive member announces
// one. A doubtful view may lack such a member. This server's own tag may be a copy from a dead host.
func cannotLearnVersion(r wire.ReleaseStatus, view agent.RatedView) bool {
	isNew := r.Version == "" && r.Wanted == "" && r.State != "installing"
	hasOtherFault := r.Behind || r.RecordError != "" || r.FileError != ""
	if !isNew || hasOtherFault || view.Quality != agent.ViewJoined {
		return false
	}
	key := servicetag.Name(r.Service).VersionKey()
	return !slices.ContainsFunc(view.Known(), func(m *agent.Member) bool {
		return m.Name != view.Local.Name && m.Status == agent.StatusAlive && m.Tags[key] != ""
	})
}

// asServers returns the members that offer the service, in any status.
func asServers(members []*agent.Member, service string) (servers []wire.Member) {
	for _, m := range members {
		if servicetag.Tags(m.Tags).IsServer(service) {
			servers = append(servers, wire.Member{Name: m.Name, Status: m.Status.String(), Tags: m.Tags})
		}
	}
	return servers
}

func countAlive(servers []wire.Member, service string) (n int) {
	for _, m := range servers {
		if wire.AsServer(m, service).Presence == release.Alive {
			n++
		}
	}
	return n
}
