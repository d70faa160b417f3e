package prune

import (
	"fmt"
	"slices"

	"serf/agent/shared/servicetag"
	"serf/cmd/internal/display"
	"serf/cmd/internal/run/advice"
	"serf/cmd/internal/run/wire"
)

// This file decides which servers are asked for a release in progress, and which replies suffice.

// serviceSet says whose servers a survey asks.
type serviceSet int

const (
	// releasedServices are those with the tags of a release. That spares the members of a large
	// cluster a question about a service such as ssh in each minute.
	releasedServices serviceSet = iota
	// allServices are asked before a prune, because a first release has no tags at its start.
	allServices
)

// servicesOf returns the sorted services that members offer, or whose drains they confirm.
func servicesOf(members []wire.Member) (services []string) {
	for _, m := range members {
		tags := servicetag.Tags(m.Tags)
		services = append(append(services, tags.Names()...), tags.Lists()...)
	}
	slices.Sort(services)
	return slices.Compact(services)
}

// hasReleaseTags reports whether a member has a version of a service, or may be installing one.
func hasReleaseTags(members []wire.Member, service string) bool {
	return slices.ContainsFunc(members, func(m wire.Member) bool {
		s := servicetag.Tags(m.Tags).Service(service)
		return s.Version != "" || s.InDeploy
	})
}

// checkReplies returns an error if an alive server may know of a release, and has not said so.
// listed has the status of each member. isReleased is the result of hasReleaseTags.
func checkReplies(servers []wire.ReleaseStatus, listed map[string]string, isReleased bool) error {
	for _, s := range servers {
		if listed[s.Member] != statusAlive || advice.HasReplied(s) || s.NoReleases {
			continue
		}
		// HashiCorp Serf and programs with the library always close the stream, and so count as
		// unsupported. One such cache must not stop all pruning. But an agent that is starting or
		// overloaded closes the stream too, so the servers of a released service must reply.
		if s.State == string(wire.Unsupported) && !isReleased {
			continue
		}
		return fmt.Errorf("%s did not report whether a release of %s is in progress (%s); if this persists, check its agent",
			display.Printable(s.Member), display.Printable(s.Service), display.Printable(s.Error))
	}
	return nil
}
