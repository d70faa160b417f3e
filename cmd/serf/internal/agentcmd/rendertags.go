package agentcmd

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"serf/agent"
	"serf/agent/config"
	"serf/agent/doctor"
	"serf/agent/journal"
)

// This file has the findings of serf doctor about the tags lists_NAME of this agent.

const seeConfirmations = "see the manual: troubleshooting.md#a-load-balancer-does-not-confirm-a-drain"

// tagChecks returns a finding for each tag lists_NAME, and for each one that is missing.
func (f *renderedFiles) tagChecks(tags config.ServiceTags, members []*agent.Member) (checks []doctor.Check) {
	for _, service := range tags.Lists() {
		checks = append(checks, f.checkTag(service, tags.ListFile(service), serversOf(service, members)))
	}
	files := f.filesByService()
	for _, service := range slices.Sorted(maps.Keys(files)) {
		// A list for Munin or memcached needs no tag.
		hasVersion := func(t config.ServiceTags) bool { return t.Service(service).Version != "" }
		if tags.ListFile(service) == "" && slices.ContainsFunc(serversOf(service, members), hasVersion) {
			checks = append(checks, f.missingTag(service, files[service]))
		}
	}
	return checks
}

// serversOf returns the tags of the alive members that offer a service.
func serversOf(service string, members []*agent.Member) (servers []config.ServiceTags) {
	for _, m := range members {
		if tags := config.ServiceTags(m.Tags); m.Status == agent.StatusAlive && tags.IsServer(service) {
			servers = append(servers, tags)
		}
	}
	return servers
}

// checkTag returns the finding about a tag that is set.
func (f *renderedFiles) checkTag(service, file string, servers []config.ServiceTags) doctor.Check {
	key := config.ServiceName(service).ListsKey()
	tag := journal.QuoteUnprintable(key + "=" + file)
	c := doctor.Check{ID: "render", Result: doctor.Warn}
	switch err := f.confirmDrain(file, service, "", false, false); {
	case err == nil:
		c.Result, c.Text = doctor.OK, "this load balancer can confirm the drains of releases ("+tag+")"
	case len(servers) == 0:
		// With lists_web for the service http, releases go ahead without this load balancer.
		c.Text = fmt.Sprintf("the tag %s protects no release: this agent knows no server of the service %q, and cannot confirm drains: %v",
			tag, service, err)
		c.Remedy = "if the tag names no service of yours: serf tags -delete " + journal.ShellWord(key) + "; " + seeConfirmations
	default:
		c.Text = fmt.Sprintf("releases of %s fail, because this load balancer cannot confirm drains (%s): %v",
			journal.QuoteUnprintable(service), tag, err)
		c.Remedy = seeConfirmations
	}
	return c
}

// missingTag returns the finding about a service that has releases and a list in file, but no tag.
func (f *renderedFiles) missingTag(service, file string) doctor.Check {
	key, value := config.ServiceName(service).ListsKey(), f.shortName(file)
	c := doctor.Check{ID: "render", Result: doctor.Warn,
		Text: fmt.Sprintf("releases of %s do not wait until %s has dropped a server, because this agent lacks the tag %s",
			journal.QuoteUnprintable(service), journal.QuoteUnprintable(file), journal.QuoteUnprintable(key))}
	c.Remedy = "if a load balancer reads that file: serf tags -set " + journal.ShellWord(key+"="+value) +
		"; see the manual: load-balancers.md#prepare-a-load-balancer"
	if err := f.confirmDrain(value, service, "", false, false); err != nil {
		c.Text += fmt.Sprintf("; with that tag, they would fail now: %v", err)
		c.Remedy = "first correct why they would fail; " + c.Remedy
	}
	return c
}

// filesByService returns the file with the list of each service. Of several files, it takes the
// first in alphabetical order, because a tag names only one.
func (f *renderedFiles) filesByService() map[string]string {
	f.mu.Lock()
	defer f.mu.Unlock()
	files := make(map[string]string)
	for _, r := range f.credible() {
		for service := range r.Lists {
			if other, isKnown := files[service]; !isKnown || r.File < other {
				files[service] = r.File
			}
		}
	}
	return files
}

// shortName returns the last element of path, or all of it if that would name another file too.
func (f *renderedFiles) shortName(path string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	name := filepath.Base(path)
	if slices.ContainsFunc(f.reports, func(r *renderReport) bool { return r.File != path && r.isNamedBy(name) }) {
		return path
	}
	return name
}
