package daemon

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"serf/agent/journal"
	"serf/cmd/internal/run/wire"
)

// This file has the part of a load balancer with the tag lists_NAME in a release. Its errors end in
// the output of "serf release", after the name of this member.

// drainReportAgeMax is how long a report confirms a drain. A frozen command may have brought the
// server back since its last one.
const drainReportAgeMax = 3 * time.Second

const mayOnlyRead = "has read-only access; run it as root on the agent's host, or give it the operator role"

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
		return fmt.Errorf("serf render is not running for %s; start it, or fix the tag", journal.QuoteUnprintable(file))
	}
	for _, r := range reports {
		if f.isRestartedAsReader(r) {
			// Another start with the same rights would not help.
			return fmt.Errorf("serf render for %s has exited, and its replacement %s", journal.QuoteUnprintable(r.File), mayOnlyRead)
		}
		if err := r.confirmDrain(service, member, isDrained, mayKeep); err != nil {
			return err
		}
	}
	return nil
}

// isRestartedAsReader reports whether the command of old has gone, and a client that cannot confirm
// drains now reports on its file. The caller holds f.mu.
func (f *renderedFiles) isRestartedAsReader(old *renderReport) bool {
	now := time.Now()
	return old.isGone(now) && slices.ContainsFunc(f.reports, func(r *renderReport) bool {
		return r.File == old.File && r.trust() == anyReader && !r.isGone(now)
	})
}

func (r *renderReport) confirmDrain(service, member string, isDrained, mayKeep bool) error {
	now, file := time.Now(), journal.QuoteUnprintable(r.File)
	l, hasList := r.Lists[service]
	isKept := slices.Contains(l.Kept, member)
	switch {
	case r.trust() == anyReader:
		return fmt.Errorf("serf render for %s %s", file, mayOnlyRead)
	case r.isGone(now) || now.Sub(r.at) > drainReportAgeMax:
		return fmt.Errorf("serf render for %s has exited or is frozen; start that command again, or reload the agent if that file is no longer used", file)
	case !r.HasLists:
		return fmt.Errorf("the reports on %s do not include any lists; generate that file with serf render, or fix the tag", file)
	case !hasList:
		return fmt.Errorf("%s does not have a list for the service %q; fix the tag", file, service)
	case slices.Contains(l.Drained, member), isKept && mayKeep:
		return nil
	case r.Problem != "":
		// The rest may quote a line of the file with a secret, and must stay on this host.
		headline, _, _ := strings.Cut(r.Problem, ": ")
		return fmt.Errorf("%s is stale (%s); fix what serf doctor shows for that file", file, journal.QuoteUnprintable(headline))
	case isKept:
		return fmt.Errorf("%s %w outside this batch; lower -batch, add a server, or pass -min-up=0", file, wire.ErrLastServer)
	case !isDrained && !mayKeep && member != "" && member == l.OnlyReached:
		// The load balancer hides a firewall by its retries, until this server is drained.
		return fmt.Errorf("serf render for %s %w, possibly because of a firewall; open their port to that host", file, wire.ErrOthersUnreached)
	case !isDrained:
		return nil
	}
	return fmt.Errorf("the drain has not reached the program that reads %s; check the serf render log for that file", file)
}
