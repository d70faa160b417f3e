package release

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// This file tells operators what the servers will do with a version that is not committed.

// Outlook returns a sentence for each version that servers have without a commit, by that version.
// statuses has the replies of the servers by name. isComplete reports that no server is failed or
// silent.
func Outlook(statuses map[string]*Status, wanted Release, isComplete bool) map[string]string {
	var site outlook
	servers := make(map[string][]string) // by version
	for _, name := range slices.Sorted(maps.Keys(statuses)) {
		status := statuses[name]
		site.add(name, status, wanted)
		isAhead := status.Installed.After(wanted.Stamp) && status.Version != wanted.Version
		if isAhead && CheckVersion(status.Version) == nil {
			servers[status.Version] = append(servers[status.Version], name)
		}
	}
	sentences := make(map[string]string)
	for version, names := range servers { //order-free: fills a map
		var parts, keeping, leased, down []string
		blocked := make(map[string][]string) // by obstacle
		left := leaseTime
		for _, name := range names {
			if obstacle := statuses[name].Obstacle(); statuses[name].Leased && obstacle != "" {
				blocked[obstacle] = append(blocked[obstacle], name)
				continue
			}
			if statuses[name].Leased {
				leased, left = append(leased, name), min(left, statuses[name].LeaseLeft)
			} else {
				keeping = append(keeping, name)
			}
			if statuses[name].Leased && statuses[name].Health == Down {
				down = append(down, name)
			}
		}
		differs := func(s *Status) bool {
			return !s.shares(State{Version: version, Installed: statuses[names[0]].Installed})
		}
		switch {
		case isComplete && !site.isMissingServers && !slices.ContainsFunc(site.statuses, differs):
			parts, keeping, blocked = []string{"all servers have it, so it stays until the next release"}, nil, nil
		case len(leased) > 0:
			parts = []string{site.describeLease(leased, down, wanted.Version, left)}
		}
		for _, obstacle := range slices.Sorted(maps.Keys(blocked)) {
			parts = append(parts, fmt.Sprintf("%s cannot revert to %s %s", ListNames(blocked[obstacle]), wanted.Version, obstacle))
		}
		if len(keeping) > 0 {
			parts = append(parts, "it stays on "+ListNames(keeping)+" until the next release")
		}
		sentences[version] = fmt.Sprintf("%s is not committed: %s.", version, strings.Join(parts, "; "))
	}
	return sentences
}

// Obstacle completes "cannot return to VERSION" for a server that needs an operator before it can
// install the wanted version. It returns "" for other servers.
func (s *Status) Obstacle() string {
	switch {
	case s.RecordError != "":
		return "while that version's signature is rejected there"
	case s.StoreError != "":
		return "while release_file cannot be written there"
	case s.Health == Maintenance:
		return "during maintenance"
	}
	return ""
}

// outlook has what Server.objection would find.
type outlook struct {
	tally
	statuses         []*Status
	failedOn         string
	stuck            string // a server that keeps the turn, because it cannot revert
	isMissingServers bool
}

func (o *outlook) add(name string, status *Status, wanted Release) {
	o.compare(status, wanted.Version)
	o.statuses = append(o.statuses, status)
	o.isMissingServers = o.isMissingServers || len(status.Failed)+len(status.Reserves) > 0
	if status.Leased {
		o.failedOn = cmp.Or(o.failedOn, status.FailedOn)
	}
	if status.Marked && status.Version == Unfinished && status.RecordError != "" {
		o.stuck = cmp.Or(o.stuck, name)
	}
	if status.FailedVersion == wanted.Version {
		o.failedOn = cmp.Or(o.failedOn, name)
	}
}

// describeLease is about the servers with a lease of one version. down are those of them on which
// the service is down.
func (o *outlook) describeLease(leased, down []string, wanted string, left time.Duration) string {
	servers := ListNames(leased)
	stays := "it keeps serving on " + servers
	if len(down) > 0 {
		stays = "it is down on " + ListNames(down) + "; wherever it works, it keeps serving"
	}
	switch {
	case o.failedOn != "":
		return fmt.Sprintf("%s until %s is installed on %s, where its install failed", stays, wanted, o.failedOn)
	case o.isWantedFailing():
		return fmt.Sprintf("%s as long as %s%s", stays, wanted, detailFailing)
	case o.stuck != "":
		return fmt.Sprintf("%s as long as it is %s's turn and that server rejects the signature of %s", stays, o.stuck, wanted)
	case left < time.Second:
		return fmt.Sprintf("%s will revert to %s as soon as a turn is available", servers, wanted)
	}
	return fmt.Sprintf("in %d s, %s will start reverting to %s, one server at a time", left.Round(time.Second)/time.Second, servers, wanted)
}
