package daemon

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"serf/agent"
	"serf/agent/doctor"
	"serf/agent/journal"
	"serf/agent/shared/servicetag"
	"serf/cmd/internal/display"
)

// This file has the findings of serf doctor about the tags lists_NAME of this agent.

// shownFilesMax limits the files that one finding names.
const shownFilesMax = 5

const seeConfirmations = "see the manual: troubleshooting.md#a-load-balancer-does-not-confirm-a-drain"

// tagChecks returns a finding for each tag lists_NAME, and for each one that is missing.
func (f *renderedFiles) tagChecks(tags servicetag.Tags, members []*agent.Member) (checks []doctor.Check) {
	files := f.filesByService()
	for _, service := range tags.Lists() {
		checks = append(checks, f.checkTag(service, tags.ListFile(service), files[service], members))
	}
	for _, service := range slices.Sorted(maps.Keys(files)) {
		if tags.ListFile(service) != "" {
			continue
		}
		// A list for Munin or memcached needs no tag.
		hasVersion := func(t servicetag.Tags) bool { return t.Service(service).Version != "" }
		servers := serversOf(service, members)
		if slices.ContainsFunc(servers, hasVersion) {
			// The agent cannot know which of several files a load balancer reads.
			for _, r := range files[service] {
				checks = append(checks, f.missingTag(service, r.File, len(files[service]), servers))
			}
		}
	}
	return checks
}

// serversOf returns the tags of the alive members that offer a service.
func serversOf(service string, members []*agent.Member) (servers []servicetag.Tags) {
	for _, m := range members {
		if tags := servicetag.Tags(m.Tags); m.Status == agent.StatusAlive && tags.IsServer(service) {
			servers = append(servers, tags)
		}
	}
	return servers
}

// hasFailedServer reports whether a failed member offered the service. If all servers have lost
// power, the tag of the load balancer is still right.
func hasFailedServer(service string, members []*agent.Member) bool {
	return slices.ContainsFunc(members, func(m *agent.Member) bool {
		return m.Status == agent.StatusFailed && servicetag.Tags(m.Tags).IsServer(service)
	})
}

// isAnyUp reports whether a release would wait for load balancers. A server that is down has no
// requests to lose, and installs without them.
func isAnyUp(service string, servers []servicetag.Tags) bool {
	return slices.ContainsFunc(servers, func(t servicetag.Tags) bool { return t.Service(service).IsUp() })
}

func hasFile(reports []*renderReport, file string) bool {
	return slices.ContainsFunc(reports, func(r *renderReport) bool { return r.isNamedBy(file) })
}

// checkTag returns the finding about a tag that is set. lists has a report for each file with a
// list of the service.
func (f *renderedFiles) checkTag(service, file string, lists []*renderReport, members []*agent.Member) doctor.Check {
	key := servicetag.Name(service).ListsKey()
	tag := journal.QuoteUnprintable(key + "=" + file)
	c := doctor.Check{ID: "render", Result: doctor.Warn}
	err := f.confirmDrain(file, service, "", false, false)
	if err == nil { // each "serf info" gets here, so this case does not read the members
		c.Result, c.Text = doctor.OK, "this load balancer can confirm drains for releases ("+tag+")"
		var others []string
		for _, r := range lists {
			if !r.isNamedBy(file) {
				others = append(others, journal.QuoteUnprintable(r.File))
			}
		}
		if len(others) > 0 {
			c.Text += "; releases do not wait for the list in " + display.First(others, shownFilesMax, ", ")
		}
		return c
	}
	switch servers := serversOf(service, members); {
	case len(servers) == 0 && !hasFailedServer(service, members):
		// With lists_web for the service http, releases go ahead without this load balancer.
		c.Text = fmt.Sprintf("the tag %s does not protect any release: this agent does not know of any servers for the service %q, and cannot confirm drains: %v",
			tag, service, err)
		c.Summary = fmt.Sprintf("the tag %s does not protect any release, because the service has no known servers", tag)
		c.Remedy = "if the tag does not refer to one of your services: serf tags -delete " + journal.ShellWord(key) + "; " + seeConfirmations
	case !isAnyUp(service, servers) && hasFile(lists, file):
		// On a new site, the file waits for its first server, which the first release brings.
		c.Text = fmt.Sprintf("no server for %s is up, so a release does not need confirmation right now; this load balancer cannot confirm drains yet (%s): %v",
			journal.QuoteUnprintable(service), tag, err)
		c.Summary = fmt.Sprintf("this load balancer cannot confirm drains yet (%s)", tag)
		c.Remedy = "release a version that works, or fix the service; run serf doctor again"
	default:
		when := ""
		if !isAnyUp(service, servers) {
			when = " once a server is up,"
		}
		c.Text = fmt.Sprintf("releases of %s will fail,%s because this load balancer cannot confirm drains (%s): %v",
			journal.QuoteUnprintable(service), when, tag, err)
		c.Summary = fmt.Sprintf("releases of %s will fail,%s because this load balancer cannot confirm drains (%s)",
			journal.QuoteUnprintable(service), when, tag)
		c.Remedy = f.otherFiles(service, file, lists) + seeConfirmations
	}
	return c
}

// otherFiles returns the steps that correct a tag whose file has no list of the service, each
// followed by "; ". They name only files whose drains can be confirmed.
func (f *renderedFiles) otherFiles(service, file string, lists []*renderReport) (remedy string) {
	if hasFile(lists, file) {
		return ""
	}
	for _, r := range lists {
		if value := f.shortName(r.File); f.confirmDrain(value, service, "", false, false) == nil {
			remedy += fmt.Sprintf("if the load balancer reads %s instead: serf tags -set %s; ",
				journal.ShellWord(r.File), journal.ShellWord(servicetag.Name(service).ListsKey()+"="+value))
		}
	}
	return remedy
}

// missingTag returns the finding about a service that has releases and a list in file, but no tag.
// files is the number of files with such a list.
func (f *renderedFiles) missingTag(service, file string, files int, servers []servicetag.Tags) doctor.Check {
	key, value := servicetag.Name(service).ListsKey(), f.shortName(file)
	c := doctor.Check{ID: "render", Result: doctor.Warn,
		Text: fmt.Sprintf("releases of %s do not wait for a server to be removed from %s, because this agent does not have the tag %s",
			journal.QuoteUnprintable(service), journal.QuoteUnprintable(file), journal.QuoteUnprintable(key))}
	c.Summary = c.Text
	if files > 1 {
		c.Text += fmt.Sprintf("; %d files have such a list, and the tag can name only one", files)
	}
	c.Remedy = "if a load balancer reads that file: serf tags -set " + journal.ShellWord(key+"="+value) +
		"; see the manual: load-balancers.md#prepare-a-load-balancer"
	switch err := f.confirmDrain(value, service, "", false, false); {
	case err != nil && !isAnyUp(service, servers):
		c.Text += fmt.Sprintf("; this load balancer cannot confirm drains yet: %v", err)
	case err != nil:
		c.Text += fmt.Sprintf("; with that tag, they would fail now: %v", err)
		c.Remedy = "first fix the cause of that failure; " + c.Remedy
	}
	return c
}

// filesByService returns for each service one report on each file with its list, sorted by file.
func (f *renderedFiles) filesByService() map[string][]*renderReport {
	f.mu.Lock()
	defer f.mu.Unlock()
	reports := f.credible()
	slices.SortFunc(reports, func(a, b *renderReport) int { return strings.Compare(a.File, b.File) })
	files := make(map[string][]*renderReport)
	for _, r := range reports {
		for service := range r.Lists {
			if known := files[service]; len(known) == 0 || known[len(known)-1].File != r.File {
				files[service] = append(known, r)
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
