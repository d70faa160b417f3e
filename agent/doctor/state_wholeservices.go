package doctor

import (
	"fmt"
	"slices"
	"strings"

	"serf/agent"
	"serf/agent/internal/verdict"
	"serf/agent/journal"
)

// checkOffered reports a service that no member offers, because operators have taken its servers
// out. Servers that are down or have failed have their own findings.
func (r *run) checkOffered(s verdict.Service) {
	if s.Up > 0 {
		return
	}
	problem := fmt.Sprintf("no alive member offers %s: ", quote(s.Name))
	if s.IsAbandoned() {
		remedy := "if the service should run, start the agents on its servers; " +
			"if it was retired, remove each of its servers: " + prune(s.Left[0].Name)
		r.reportFor(Warn, remedy, problem+"its servers have left: "+memberNames(s.Left), s.Left...)
		return
	}
	var reasons []string
	if len(s.Deploying) > 0 {
		reasons = append(reasons, "being deployed on "+memberNames(s.Deploying))
	}
	remedy := "wait for the deploy to end"
	if len(s.Drained) > 0 {
		reasons = append(reasons, "drained on "+memberNames(s.Drained))
		remedy = "serf members shows the reason for each drain; see the manual: checks.md#draining-a-service"
	}
	text := problem + "it is " + strings.Join(reasons, ", and ")
	r.reportFor(Warn, remedy, text, slices.Concat(s.Deploying, s.Drained)...)
}

// checkLastRelease reports a release of s that is in progress, was interrupted, has failed, or was
// undone.
func (r *run) checkLastRelease(s verdict.Service) {
	for _, release := range s.Installing {
		r.ok("release", "%s", s.Describe(release))
	}
	for _, release := range s.Interrupted {
		r.reportInterrupted(s, release)
	}
	remedy := fmt.Sprintf("run serf release -list -service=%s to see what each server is running; "+
		"to clear this warning, release any version, even the current one; "+
		"see the manual: reference/release.md#a-release-goes-wrong",
		journal.ShellWord(s.Name))
	warn := func(release verdict.Release, outcome string) {
		text := fmt.Sprintf("the release of %s %s %s on %s",
			quote(s.Name), quote(release.Version), outcome, memberNames(release.Members))
		for _, m := range release.Members {
			r.report(releaseWarning(m, text, remedy))
		}
	}
	for _, release := range s.Failed {
		warn(release, "failed")
	}
	for _, release := range s.Undone {
		warn(release, "was undone")
	}
}

// reportInterrupted reports a version whose command has ended or is silent, as when CI kills a job.
func (r *run) reportInterrupted(s verdict.Service, release verdict.Release) {
	text := fmt.Sprintf("%s %s is not committed, and serf release has ended or is not responding; the version is on %s",
		quote(s.Name), quote(release.Version), memberNames(release.Members))
	remedy := fmt.Sprintf("run serf release -list -service=%s to see whether the servers will revert; "+
		"see the manual: reference/release.md#a-release-goes-wrong", journal.ShellWord(s.Name))
	for _, m := range release.Members {
		r.report(releaseWarning(m, text, remedy))
	}
}

func releaseWarning(m *agent.Member, text, remedy string) Check {
	return Check{ID: "release", Result: Warn, Member: m.Name, Address: m.Addr.String(), Text: text, Remedy: remedy}
}
