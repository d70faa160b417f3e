package releasecmd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"serf/cmd/internal/run/caller"
	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/wire"
)

const (
	// stopSurveyTimeout is how long a silent server delays a stop.
	stopSurveyTimeout = 2 * time.Second
	// reactionTimeout is how long a stop waits for a sign that the command has noticed it.
	reactionTimeout = 5 * time.Second
)

// stopInstalls is "serf run -stop" for the handler of the service. Without canaries, it also stops
// the releases that have begun: the stamp of its manifest is that of the latest one.
func (r Release) stopInstalls(ctx context.Context, session runcmd.Session, output *releaseOutput) (Summary, error) {
	summary := Summary{ExitStatus: release.ExitNotStarted}
	servers, err := r.serversToStop(ctx)
	if err != nil {
		return summary, err
	}
	var before siteStatus
	stopsRollout := len(r.Canaries) == 0 && !r.DryRun
	if stopsRollout {
		before = r.askBriefly(ctx)
		session.SetStamp(max(session.Release().Stamp.Millis, before.highestMillis(time.Now())), 0)
	}
	err = session.RunOn(ctx, servers)
	summary.Servers = len(servers)
	if output.count(wire.Outcome.Started) > 0 {
		summary.ExitStatus = release.ExitNotCommitted
		switch {
		case err != nil || r.DryRun:
			// The agent is lost, or nothing has changed.
		case stopsRollout:
			r.confirmStop(ctx, before, output, &summary).addLeftovers(&summary)
		default:
			r.askBriefly(ctx).addLeftovers(&summary)
		}
	}
	switch {
	case err != nil || summary.Servers == 0 || output.count(wire.Outcome.Succeeded) < summary.Servers:
		summary.Problem = "not all servers confirmed the stop"
	case summary.Problem == "":
		summary.ExitStatus = release.ExitOK
	}
	return summary, err
}

// serversToStop returns the value for Command.Members.
func (r Release) serversToStop(ctx context.Context) (map[string]string, error) {
	list, err := r.List(ctx)
	members := make(map[string]string)
	for _, name := range r.Canaries {
		members[name] = ""
	}
	for _, m := range list {
		presence := wire.AsServer(m, r.Service).Presence
		if len(r.Canaries) == 0 && (presence == release.Alive || presence == release.HasFailed) {
			// A failed server may only be cut off, with its script still running. It must be
			// reported.
			members[m.Name] = m.Status
		}
	}
	return members, err
}

// askBriefly returns the replies that arrive in time. The stop itself reports errors.
func (r Release) askBriefly(ctx context.Context) siteStatus {
	ctx, cancel := context.WithTimeout(ctx, stopSurveyTimeout)
	defer cancel()
	s, _ := r.askServers(ctx)
	return s
}

// highestMillis returns the latest stamp that a server has heard of.
func (s siteStatus) highestMillis(now time.Time) (millis int64) {
	for _, status := range s.statuses {
		if status.Highest.IsPlausible(now) {
			millis = max(millis, status.Highest.Millis)
		}
	}
	if n := s.running(now); n != nil {
		// Notices are not signed, and one that is years ahead must not stop future releases.
		millis = max(millis, min(n.Stamp.Millis, now.UnixMilli()))
	}
	return millis
}

// confirmStop reports what has become of the release that was in progress, in notes and in summary.
// It returns the last replies of the servers.
func (r Release) confirmStop(ctx context.Context, before siteStatus, output *releaseOutput, summary *Summary) (after siteStatus) {
	stopped := before.running(time.Now())
	if stopped == nil {
		output.note("No server reported a release in progress")
		// Servers may still have the version of a command that has just ended.
		after = r.askBriefly(ctx)
		outlook := after.overview(time.Now()).Outlook
		for _, version := range slices.Sorted(maps.Keys(outlook)) {
			output.note(outlook[version])
		}
		return after
	}
	what := fmt.Sprintf("the release of %s by %s", stopped.Version, stopped.Signer)
	for deadline := time.Now().Add(reactionTimeout); ; {
		after = r.askBriefly(ctx)
		current := after.running(time.Now())
		hasReacted := len(after.statuses) > 0 && (current == nil || current.Stamp != stopped.Stamp || current.HasFailed)
		switch {
		case after.wanted() == stopped.Stamp:
			summary.Problem = "too late to stop: " + what + " is committed"
			if stopped.GoesOn {
				summary.Problem += ", and the servers will finish it automatically"
			}
			summary.Installed = after.names(func(s *release.Status) bool { return s.Installed == stopped.Stamp })
			output.note("warning: " + summary.Problem)
			return after
		case hasReacted:
			output.note("Stopped " + what)
		case !time.Now().Before(deadline) || ctx.Err() != nil:
			output.note(fmt.Sprintf("Stopped %s on the servers; its command did not respond and may have been killed", what))
			blocked := after.names(func(s *release.Status) bool { return s.Installed != s.Wanted && s.Obstacle() != "" })
			if stopped.Purpose == release.ForLease && len(blocked) == 0 {
				output.note("Without the command, the servers will start undoing it within a minute")
			}
		default:
			wire.Pause(ctx, caller.BackoffMax, nil)
			continue
		}
		summary.Stopped, summary.HasReacted, summary.IsLeased = stopped.Version, hasReacted, stopped.Purpose == release.ForLease
		return after
	}
}

// names returns the sorted servers whose statuses satisfy is.
func (s siteStatus) names(is func(*release.Status) bool) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(s.statuses)) {
		if is(s.statuses[name]) {
			names = append(names, name)
		}
	}
	return names
}

// addLeftovers adds what no stop ends to summary.
func (s siteStatus) addLeftovers(summary *Summary) {
	wanted := release.Release{Stamp: s.wanted()}
	if history := historyOf(s.statuses); len(history) > 0 {
		wanted.Version = history[0].Version
	}
	keeps := func(status *release.Status) bool {
		isAhead := status.Installed.After(wanted.Stamp) && status.Version != wanted.Version
		return isAhead && !status.Leased && release.CheckVersion(status.Version) == nil
	}
	for _, name := range s.names(keeps) {
		if summary.Keeping == nil {
			summary.Keeping = make(map[string][]string)
		}
		version := s.statuses[name].Version
		summary.Keeping[version] = append(summary.Keeping[version], name)
	}
	summary.CatchingUp = s.names(func(status *release.Status) bool {
		lacks := wanted.Stamp.After(status.Installed) && status.Version != wanted.Version
		// The stop has ended its install of a later release, which is what the operator wants.
		isReverting := status.Version == release.Unfinished && status.Highest.After(wanted.Stamp)
		return lacks && !isReverting && status.Health != release.Maintenance && status.RecordError == ""
	})
}
