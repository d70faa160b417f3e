// Package prune decides which members "serf prune" removes: those that have departed, and whose
// hosts a program of the user no longer lists.
//
// Start with [Search.Gone]. To prune a host that exists is worse than to keep one that does not,
// because a release or a key rotation would then omit that host silently. So each doubt keeps a
// member, or is an error.
package prune

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"serf/cmd/internal/display"
	"serf/cmd/internal/run/releasecmd"
	"serf/cmd/internal/run/wire"
)

// ErrRelease reports that a release is in progress. It must account for a server that it has lost,
// and could succeed if that server were pruned.
var ErrRelease = errors.New("a release is in progress")

// namedMax limits the members that an error names.
const namedMax = 5

// Search has what is needed to find the members whose hosts no longer exist.
type Search struct {
	// Members returns all members, or an error if the view of the agent is doubtful.
	Members func(context.Context) ([]wire.Member, error)
	// Elsewhere returns the members that other agents have as departed. Members lacks the private
	// ones among them. Their tags are not known, so Elsewhere is nil unless Selects accepts all tags.
	Elsewhere func(context.Context) ([]string, error)
	// Overview asks the servers of a service, among members, for their status.
	Overview func(ctx context.Context, service string, members []wire.Member) (releasecmd.Overview, error)
	// Selects reports whether a member with these tags is considered.
	Selects func(tags map[string]string) bool
	// ListHosts returns a text with the names of all existing hosts.
	ListHosts func(context.Context) ([]byte, error)
	// Program is the name of ListHosts in errors.
	Program string
}

// Gone returns the sorted names of the members to prune. After an error it returns none, unless the
// error concerns only the servers of one service.
func (s Search) Gone(ctx context.Context) ([]string, error) {
	// Elsewhere can wait long for a silent member, so it is called only once. It comes before the
	// members are read, because a host that returns meanwhile must count as alive.
	var elsewhere []string
	if s.Elsewhere != nil {
		var err error
		elsewhere, err = s.Elsewhere(ctx)
		if err != nil {
			return nil, err
		}
	}
	// The members are read before the hosts, so that the provider knows each host that has joined.
	before, err := s.survey(ctx, releasedServices, elsewhere)
	if err != nil {
		return nil, err
	}
	// The program runs even if no member has departed, so that it can be tried on a healthy site.
	output, err := s.ListHosts(ctx)
	if err != nil {
		return nil, err
	}
	names := slices.Concat(before.alive, before.departed)
	hosts := findHosts(output, names)
	if err := hosts.checkEncoding(output, names); err != nil {
		return nil, fmt.Errorf("%s: %w", display.Printable(s.Program), err)
	}
	if omitted := hosts.unconfirmed(before.alive); len(omitted) > 0 {
		// The output may be one page of a longer list, or have other names than the members.
		return nil, fmt.Errorf("%s omits alive members: %s; make it print their names too, or select only the other members with -tag",
			display.Printable(s.Program), display.Printable(display.First(omitted, namedMax, ", ")))
	}
	gone := slices.DeleteFunc(before.departed, hosts.mayExist)
	if len(gone) == 0 {
		return nil, nil
	}
	if before.isReleasing {
		return nil, ErrRelease
	}
	// While the program ran, a release may have begun, or a new host may have taken a name.
	after, err := s.survey(ctx, allServices, elsewhere)
	if err != nil {
		return nil, err
	}
	if after.isReleasing {
		return nil, ErrRelease
	}
	gone = slices.DeleteFunc(gone, func(name string) bool {
		_, isDeparted := slices.BinarySearch(after.departed, name)
		return !isDeparted
	})
	// Suppose that an outage hits all servers and the provider, and the program still prints the
	// permanent hosts. No server can report a release either, so the servers stay. But a service
	// that has shrunk to no servers must not keep all other members from being pruned.
	isUnserved := func(name string) bool { return after.unserved[name] != "" }
	if i := slices.IndexFunc(gone, isUnserved); i >= 0 {
		err = fmt.Errorf("no server of %s is alive; if %s is gone for good, remove it with serf force-leave -prune",
			display.Printable(after.unserved[gone[i]]), display.Printable(gone[i]))
	}
	return slices.DeleteFunc(gone, isUnserved), err
}

// survey describes the selected members, and the other servers of their released services.
type survey struct {
	alive, departed []string // sorted; a member that is leaving is in neither
	isReleasing     bool
	// unserved has the servers of the released services without an alive server, with that service.
	unserved map[string]string
}

// survey asks the agent for the members, and the servers of some services for their status.
func (s Search) survey(ctx context.Context, which serviceSet, elsewhere []string) (result survey, _ error) {
	considered := make(map[string]bool)
	for _, name := range elsewhere {
		considered[name] = true
	}
	members, err := s.Members(ctx)
	if err != nil {
		return result, err
	}
	selected := slices.DeleteFunc(slices.Clone(members), func(m wire.Member) bool { return !s.Selects(m.Tags) })
	if !slices.ContainsFunc(selected, func(m wire.Member) bool { return m.Status == statusAlive }) {
		return result, errors.New("no alive member matches -tag, so the list of hosts cannot be verified; include a permanent host in the filter")
	}
	listed := make(map[string]string)
	for _, m := range members {
		listed[m.Name] = m.Status
	}
	for _, m := range selected {
		considered[m.Name] = true
	}
	result.unserved = make(map[string]string)
	for _, service := range servicesOf(selected) {
		isReleased := hasReleaseTags(members, service)
		if !isReleased && which == releasedServices {
			continue
		}
		overview, err := s.Overview(ctx, service, members)
		if err != nil {
			return result, fmt.Errorf("query the servers of %s: %w", display.Printable(service), err)
		}
		if err := checkReplies(overview.Servers, listed, isReleased); err != nil {
			return result, err
		}
		result.isReleasing = result.isReleasing || overview.Running != nil
		isServed := slices.ContainsFunc(overview.Servers, func(s wire.ReleaseStatus) bool { return listed[s.Member] == statusAlive })
		for _, server := range overview.Servers {
			if !isReleased {
				break // with -tag, the servers of a service such as ssh have nothing else in common
			}
			considered[server.Member] = true
			if !isServed {
				result.unserved[server.Member] = service
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(considered)) {
		// The list lacks a host that only other agents know.
		switch status, isListed := listed[name]; {
		case status == statusAlive:
			result.alive = append(result.alive, name)
		case status == statusFailed, status == statusLeft, !isListed:
			result.departed = append(result.departed, name)
		}
	}
	return result, nil
}

const statusAlive, statusFailed, statusLeft = "alive", "failed", "left"
