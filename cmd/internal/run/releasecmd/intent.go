package releasecmd

import (
	"fmt"
	"slices"

	"serf/agent/shared/servicetag"
	"serf/cmd/internal/run/release"
)

// PlanPrefix begins the two notes that say what a release is about to do.
const PlanPrefix = "Plan: "

// intent is what a release is about to do, by the replies to its survey.
type intent struct {
	service, version     string
	servers              []string // that install
	isCanary, isRollback bool
	wanted               string                     // empty if no server names a wanted version
	statuses             map[string]*release.Status // also of the servers that do not install
}

func newIntent(service string, o release.Options, p *release.Proposal, statuses map[string]*release.Status) intent {
	i := intent{service: service, version: o.Version, isCanary: len(o.Canaries) > 0, isRollback: p.IsRollback, statuses: statuses}
	i.servers = slices.DeleteFunc(slices.Clone(p.Servers), func(name string) bool { return i.isCanary && !slices.Contains(o.Canaries, name) })
	if history := historyOf(statuses); len(history) > 0 {
		i.wanted = history[0].Version
	}
	return i
}

// notes returns the plan. balancers are the members with the tag lists_NAME.
func (i intent) notes(balancers []string) []string {
	return []string{PlanPrefix + i.describeChange() + i.describeRepeat(), PlanPrefix + i.describeDrains(balancers)}
}

func (i intent) describeChange() string {
	servers := fmt.Sprint(len(i.servers), " servers")
	if len(i.servers) == 1 {
		servers = "1 server"
	}
	switch {
	case i.isCanary:
		return fmt.Sprintf("install %s only on %s, without committing it.", i.version, release.ListNames(i.servers))
	case i.isRollback && i.wanted == i.version:
		return fmt.Sprintf("finish the rollback to %s on %s. It is committed and will not be undone.", i.version, servers)
	case i.isRollback:
		return fmt.Sprintf("roll back from %s to %s on %s. A rollback is committed at its first good server, and will not be undone after that.",
			i.wanted, i.version, servers)
	case i.wanted == "" || i.wanted == i.version:
		return fmt.Sprintf("install %s on %s.", i.version, servers)
	}
	return fmt.Sprintf("replace %s with %s on %s.", i.wanted, i.version, servers)
}

// describeRepeat is for a release of the wanted version, as by a job that always releases "latest",
// or at the end of a canary. A script that has that name in its cache may restart the old build.
func (i intent) describeRepeat() string {
	const remedy = "; if this is a new build, give it a new name."
	hasOther := slices.ContainsFunc(i.servers, func(name string) bool { return i.statuses[name].Version != i.version })
	switch {
	case i.version != i.wanted, hasOther && i.isRollback:
		return ""
	case hasOther:
		return " Servers that have a copy of " + i.version + " reuse it" + remedy
	case len(i.servers) == 1:
		return " That server has " + i.version + " already" + remedy
	}
	return " All of them have " + i.version + " already" + remedy
}

func (i intent) describeDrains(balancers []string) string {
	const none = "no load balancer will confirm drains, because "
	var exempt []string
	for _, name := range i.servers {
		switch {
		case i.isDown(name):
			exempt = append(exempt, name+" (down)")
		case i.goesBack(name):
			exempt = append(exempt, name+" (going back)")
		}
	}
	switch names := release.ListNames(balancers); {
	case len(balancers) == 0:
		return none + "none has the tag " + servicetag.Name(i.service).ListsKey() + "."
	case i.isRollback:
		return "servers will drain as usual, but no load balancer will confirm the drains: a rollback does not wait for " + names + "."
	case len(exempt) == len(i.servers):
		return none + "no server waits for " + names + ": " + release.ListNames(exempt) + "."
	case len(exempt) > 0:
		return "each drain must be confirmed by " + names + ", except on " + release.ListNames(exempt) + "."
	default:
		return "each drain must be confirmed by " + names + "."
	}
}

// isDown reports whether the server had no requests to lose.
func (i intent) isDown(server string) bool {
	s := i.statuses[server]
	// In a traffic peak, a server is down and yet gets requests.
	return (s.Health == release.Down && !s.MayBeBusy) || s.Health == release.Held
}

// goesBack reports whether the server waits for no load balancer because it leaves a version: in a
// rollback, or when the wanted version ends a canary or a cancelled release.
func (i intent) goesBack(server string) bool {
	s := i.statuses[server]
	return i.isRollback || (i.version == i.wanted && s.Installed.After(s.Wanted))
}
