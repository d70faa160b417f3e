package agentcmd

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"serf/agent/config"
	"serf/agent/doctor"
	"serf/agent/journal"
)

// This file has the part of a load balancer with the tag lists_NAME in a release. Its errors end in
// the output of "serf release", after the name of this member.

// drainReportAgeMax is how long a report confirms a drain. A frozen command may have brought the
// server back since its last one.
const drainReportAgeMax = 3 * time.Second

// NoOtherServer is part of the cause if a drain would empty a list. The load balancer then needs no
// repair, so "serf release" gives another hint.
const NoOtherServer = "has no other working server"

// isNamedBy reports whether the value of a tag is the path of the file, or the end of that path.
func (r *renderReport) isNamedBy(value string) bool {
	path, value := filepath.ToSlash(r.File), filepath.ToSlash(filepath.Clean(value))
	return path == value || strings.HasSuffix(path, "/"+value)
}

// reportsOn returns the reports that decide about the file in a tag. The caller holds f.mu.
func (f *renderedFiles) reportsOn(file string) []*renderReport {
	best := anyReader
	named := slices.DeleteFunc(slices.Clone(f.reports), func(r *renderReport) bool { return !r.isNamedBy(file) })
	for _, r := range named {
		best = max(best, r.trust())
	}
	return slices.DeleteFunc(named, func(r *renderReport) bool { return r.trust() < best })
}

// confirmDrain is the argument of run.Server.SetLists. member is empty for a question about no
// particular server.
func (f *renderedFiles) confirmDrain(file, service, member string, isDrained, mayKeep bool) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	reports := f.reportsOn(file)
	if len(reports) == 0 {
		return fmt.Errorf("no serf render keeps %s; start it, or correct the tag", journal.QuoteUnprintable(file))
	}
	for _, r := range reports {
		if err := r.confirmDrain(service, member, isDrained, mayKeep); err != nil {
			return err
		}
	}
	return nil
}

func (r *renderReport) confirmDrain(service, member string, isDrained, mayKeep bool) error {
	now, file := time.Now(), journal.QuoteUnprintable(r.File)
	l, hasList := r.Lists[service]
	isKept := slices.Contains(l.Kept, member)
	switch {
	case r.trust() == anyReader:
		return fmt.Errorf("the serf render of %s may only read; run it as root on the agent's host, or give it the role operator", file)
	case r.isGone(now) || now.Sub(r.at) > drainReportAgeMax:
		return fmt.Errorf("the serf render of %s has exited or is frozen; start that command again, or reload the agent if that file is retired", file)
	case !r.HasLists:
		return fmt.Errorf("the serf render of %s is an older version; start that command again after the upgrade", file)
	case !hasList:
		return fmt.Errorf("%s has no list of the service %q; correct the tag", file, service)
	case slices.Contains(l.Drained, member), isKept && mayKeep:
		return nil
	case r.Problem != "":
		// The rest may quote a line of the file with a secret, and must stay on this host.
		headline, _, _ := strings.Cut(r.Problem, ": ")
		return fmt.Errorf("%s is stale (%s); fix what serf doctor shows for that file", file, journal.QuoteUnprintable(headline))
	case isKept:
		return fmt.Errorf("%s %s outside this batch; lower -batch, add a server, or pass -min-up=0", file, NoOtherServer)
	case !isDrained:
		return nil
	}
	return fmt.Errorf("the drain has not reached the program that reads %s; see the log of its serf render", file)
}

// tagChecks returns a finding of serf doctor for each tag lists_NAME.
func (f *renderedFiles) tagChecks(tags config.ServiceTags) (checks []doctor.Check) {
	for _, service := range tags.Lists() {
		key, file := config.ServiceName(service).ListsKey(), tags.ListFile(service)
		tag := journal.QuoteUnprintable(key + "=" + file)
		c := doctor.Check{ID: "render", Result: doctor.OK, Text: "this load balancer can confirm the drains of releases (" + tag + ")"}
		if err := f.confirmDrain(file, service, "", false, false); err != nil {
			c.Result, c.Text = doctor.Warn, fmt.Sprintf("releases fail, because this load balancer cannot confirm drains (%s): %v", tag, err)
			c.Remedy = "see the manual: troubleshooting.md#a-load-balancer-does-not-confirm-a-drain"
		}
		checks = append(checks, c)
	}
	return checks
}
