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
// silent. Older servers do not report their leases, and are omitted.
func Outlook(statuses map[string]*Status, wanted Release, isComplete bool) map[string]string {
	var site outlook
	servers := make(map[string][]string) // by version
	for _, name := range slices.Sorted(maps.Keys(statuses)) {
		status := statuses[name]
		site.add(name, status, wanted)
		isAhead := status.Installed.After(wanted.Stamp) && status.Version != wanted.Version
		if isAhead && status.CommitsEarly && CheckVersion(status.Version) == nil {
			servers[status.Version] = append(servers[status.Version], name)
		}
	}
	sentences := make(map[string]string)
	for version, names := range servers { //order-free: fills a map
		var parts, keeping, leased, down []string
		left := leaseTime
		for _, name := range names {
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
			parts, keeping = []string{"all servers have it, so it stays until the next release"}, nil
		case len(leased) > 0:
			parts = []string{site.describeLease(leased, down, wanted.Version, left)}
		}
		if len(keeping) > 0 {
			parts = append(parts, "it stays on "+ListNames(keeping)+" until the next release")
		}
		sentences[version] = fmt.Sprintf("%s is not committed: %s.", version, strings.Join(parts, "; "))
	}
	return sentences
}

// outlook has what Server.objection would find.
type outlook struct {
	tally
	statuses         []*Status
	failedOn         string
	isMissingServers bool
}

func (o *outlook) add(name string, status *Status, wanted Release) {
	o.compare(status, wanted.Version)
	o.statuses = append(o.statuses, status)
	o.isMissingServers = o.isMissingServers || len(status.Failed)+len(status.Reserves) > 0
	if status.Leased {
		o.failedOn = cmp.Or(o.failedOn, status.FailedOn)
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
		return fmt.Sprintf("%s until %s has been installed on %s, where that has failed", stays, wanted, o.failedOn)
	case o.isWantedFailing():
		return fmt.Sprintf("%s as long as %s%s", stays, wanted, detailFailing)
	case left < time.Second:
		return fmt.Sprintf("%s will return to %s in the next free turn", servers, wanted)
	}
	return fmt.Sprintf("in %d s, %s will begin to return to %s, one server at a time", left.Round(time.Second)/time.Second, servers, wanted)
}
