package releasecmd

import (
	"maps"
	"slices"

	"serf/agent/shared/servicetag"
	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/wire"
	"serf/eventbus"
)

// siteBalancers collects what the agent of a command and the servers know about the load balancers
// with the tag lists_NAME. Any of these agents may have started after a load balancer departed.
type siteBalancers struct {
	// listed has the tagged members of the command's list, and whether each is alive.
	listed map[string]bool
	// wasListed has all that were ever in listed. A reply may be older than their prune.
	wasListed map[string]bool
	replies   map[string]wire.Reply // the last status of each server
}

func (b *siteBalancers) setMembers(list map[string]wire.Member, service string) {
	if b.wasListed == nil {
		b.wasListed = make(map[string]bool)
	}
	b.listed = make(map[string]bool)
	for name, m := range list {
		if servicetag.Tags(m.Tags).ListFile(service) != "" {
			b.listed[name], b.wasListed[name] = m.Status == eventbus.StatusAlive.String(), true
		}
	}
}

func (b *siteBalancers) noteReply(server string, r wire.Reply) {
	if b.replies == nil {
		b.replies = make(map[string]wire.Reply)
	}
	if r.Status != nil {
		b.replies[server] = r
	}
}

// departed returns the value for wire.Request.Balancers.
func (b *siteBalancers) departed() []string {
	found := make(map[string]bool)
	for name, isAlive := range b.listed {
		if !isAlive {
			found[name] = true
		}
	}
	for _, r := range b.replies {
		for _, name := range r.Balancers {
			if !b.wasListed[name] && len(name) <= wire.NameBytesMax {
				found[name] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(found))[:min(len(found), wire.BalancersMax)]
}

// all returns the sorted load balancers, whatever their status.
func (b *siteBalancers) all() []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(b.departed(), maps.Keys(b.listed)))))
}

// statuses returns the last status of each server.
func (b *siteBalancers) statuses() map[string]*release.Status {
	statuses := make(map[string]*release.Status, len(b.replies))
	for name, r := range b.replies {
		statuses[name] = r.Status
	}
	return statuses
}
