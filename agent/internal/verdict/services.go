package verdict

import (
	"fmt"
	"maps"
	"slices"

	"serf/agent"
	"serf/agent/shared/servicetag"
)

// Service holds what the tags of all members say about one service.
type Service struct {
	Name    string
	Servers int // that have not left
	Up      int // alive servers that offer the service
	// Drained and Deploying are the alive servers in these states.
	Drained, Deploying []*agent.Member
	Left               []*agent.Member // servers that have left or are leaving
	// Installing holds the releases in progress. Failed holds those that have failed on a server,
	// and Undone those that were taken back without such a server.
	Installing, Failed, Undone []Release
	// Uncommitted holds the versions that alive servers have installed without a commit.
	// Interrupted holds those of them whose command has ended or is silent.
	Uncommitted, Interrupted []Release

	versions map[string]int // alive servers by their installed version
}

// Release is a version of a service, with the servers that announce it in one tag.
type Release struct {
	Version string
	Members []*agent.Member
}

// Services returns the services about which there is something to report, sorted by name. Its time
// grows with the number of members.
func Services(members []*agent.Member) []Service {
	var list []Service
	for _, service := range notableServices(members) {
		s := Service{Name: service, versions: make(map[string]int)}
		for _, m := range members {
			s.add(m)
		}
		// A release that fails on web3 is undone on web1 and web2. That is one failure.
		s.Undone = slices.DeleteFunc(s.Undone, func(r Release) bool {
			return indexOf(s.Failed, r.Version) >= 0
		})
		list = append(list, s)
	}
	return list
}

// notableServices returns the sorted names of the services that are not simply up on one of
// their servers, and of those that only members which have left announce.
func notableServices(members []*agent.Member) []string {
	names := make(map[string]bool)
	// offered saves the search for a server for each of the hosts that an autoscaler has removed.
	offered := make(map[string]bool)
	for _, m := range members {
		isAffected := !hasLeft(m) && !IsPlain(m)
		if !isAffected && !hasLeft(m) {
			continue
		}
		for _, s := range servicetag.Tags(m.Tags).Services() {
			switch {
			case names[s.Name]:
				// Another member has made it notable.
			case isAffected:
				names[s.Name] = true
			case offered[s.Name] || isUp(members, s.Name):
				offered[s.Name] = true
			default:
				names[s.Name] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(names))
}

func hasLeft(m *agent.Member) bool {
	return m.Status == agent.StatusLeft || m.Status == agent.StatusLeaving
}

// add counts m if it is a server of s.
func (s *Service) add(m *agent.Member) {
	tags := servicetag.Tags(m.Tags)
	state := tags.State(s.Name)
	if state == servicetag.Absent || state == servicetag.Invalid {
		return
	}
	if hasLeft(m) {
		s.Left = append(s.Left, m)
		return
	}
	s.Servers++
	progress := tags.Progress(s.Name)
	// The version that has failed on a server may also have taken its host down.
	s.Failed = withServer(s.Failed, progress.Failed, m)
	if m.Status != agent.StatusAlive {
		return
	}
	switch state {
	case servicetag.Up:
		s.Up++
	case servicetag.Drained:
		s.Drained = append(s.Drained, m)
	case servicetag.Deploying:
		s.Deploying = append(s.Deploying, m)
	}
	s.versions[tags[servicetag.Name(s.Name).VersionKey()]]++
	s.Installing = withServer(s.Installing, progress.Installing, m)
	s.Undone = withServer(s.Undone, progress.Undone, m)
	s.Uncommitted = withServer(s.Uncommitted, progress.Uncommitted, m)
	s.Interrupted = withServer(s.Interrupted, progress.Interrupted, m)
}

// withServer adds m to the release of version, unless version is empty.
func withServer(releases []Release, version string, m *agent.Member) []Release {
	if version == "" {
		return releases
	}
	i := indexOf(releases, version)
	if i < 0 {
		return append(releases, Release{version, []*agent.Member{m}})
	}
	releases[i].Members = append(releases[i].Members, m)
	return releases
}

func indexOf(releases []Release, version string) int {
	return slices.IndexFunc(releases, func(r Release) bool { return r.Version == version })
}

// IsAbandoned reports whether all servers have left. That is either a shutdown by mistake or a
// service that was retired, and only an operator can tell which, by pruning the servers.
func (s Service) IsAbandoned() bool { return s.Servers == 0 && len(s.Left) > 0 }

// Describe returns a clause about r, which is one of s.Installing, such as "http v2 is being
// released: 1 of 3 servers has it".
func (s Service) Describe(r Release) string { return s.describe(r, "is being released") }

func (s Service) describe(r Release, state string) string {
	have := s.versions[r.Version]
	servers := "servers have"
	switch {
	case s.Servers == 1:
		servers = "server has"
	case have == 1:
		servers = "servers has"
	}
	return fmt.Sprintf("%s %s %s: %s of %s %s it",
		name(s.Name), name(r.Version), state, number(have), number(s.Servers), servers)
}

// describeReleases returns a clause about the releases in progress, or "" if there are none.
func describeReleases(services []Service) string {
	var clauses []string
	for _, s := range services {
		for _, r := range s.Installing {
			clauses = append(clauses, s.Describe(r))
		}
	}
	return firstClause(clauses)
}

// describeUncommitted returns a clause about the versions without a commit, or "" if there are
// none. That is normal between two batches and for a canary.
func describeUncommitted(services []Service) string {
	var clauses []string
	for _, s := range services {
		for _, r := range s.Uncommitted {
			clauses = append(clauses, s.describe(r, "is not committed"))
		}
	}
	return firstClause(clauses)
}

func firstClause(clauses []string) string {
	switch len(clauses) {
	case 0:
		return ""
	case 1:
		return clauses[0]
	}
	return fmt.Sprintf("%s (and %s more)", clauses[0], number(len(clauses)-1))
}

// describeAbandoned returns a sentence with a leading space about the services whose servers have
// all left, or "" if there are none.
func describeAbandoned(services []Service) string {
	var names []string
	for _, s := range services {
		if s.IsAbandoned() {
			names = append(names, s.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return " No alive member offers " + list(names) + "."
}
