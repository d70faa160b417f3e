package advice

import (
	"cmp"
	"maps"
	"slices"

	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/wire"
)

// EndingOfStop says what stays or still spreads after "serf release -stop", with the command that
// ends it. It says nothing if the servers return to the wanted version without help.
func (r Release) EndingOfStop() []Line {
	return slices.Concat(lines(r.releaseGoesOn()), r.stays(), r.spreads())
}

// releaseGoesOn is for a stop with -node, which ends only scripts.
func (r Release) releaseGoesOn() Line {
	running := r.Overview.Running
	if len(r.Canaries) == 0 || running == nil || running.HasFailed || running.IsSilent {
		return Line{}
	}
	if running.IsRollback && running.Version == r.wanted() {
		return Line{} // it is committed, so no stop ends it
	}
	return linef("With -node, the release of %s continues unless an install fails. To stop it: %s", running.Version, r.stop(StopRelease))
}

// stays describes the versions without a commit.
func (r Release) stays() (all []Line) {
	s, o := r.Summary, r.Overview
	// The servers of a killed command return by themselves, but only after a minute.
	isLeftOver := s.Stopped != "" && !s.HasReacted && len(r.servers(func(server wire.ReleaseStatus) bool { return server.Version == s.Stopped })) > 0
	versions := slices.Concat(slices.Sorted(maps.Keys(s.Keeping)), slices.Sorted(maps.Keys(o.Outlook)))
	for _, version := range slices.Compact(slices.Sorted(slices.Values(versions))) {
		isInProgress := o.Running != nil && o.Running.Version == version && version != s.Stopped
		switch servers := listNames(s.Keeping[version]); {
		case o.Outlook[version] != "" && s.Stopped == "" && len(r.Canaries) == 0:
			// The outlook has followed the note that no release is in progress.
		case o.Outlook[version] != "":
			all = append(all, linef("%s", o.Outlook[version]))
		case isInProgress:
			continue
		case version == s.Stopped && !s.IsLeased:
			all = append(all, linef("%s may stay on %s: only the command that released it can undo it, and not where the service was already down.", version, servers))
		default:
			all = append(all, linef("%s is not committed: it stays on %s until the next release.", version, servers))
		}
		isLeftOver = true
	}
	isHalfInstalled := func(server wire.ReleaseStatus) bool {
		isIdle := server.State != stateInstalling && server.State != stateMaintenance
		return server.Version == release.Unfinished && isIdle && !slices.Contains(s.CatchingUp, server.Member)
	}
	if names := r.servers(isHalfInstalled); len(names) > 0 {
		all, isLeftOver = append(all, linef("An unfinished install stays on %s for now.", listNames(names))), true
	}
	if !isLeftOver {
		return nil
	}
	return append(all, r.waysBackFromStop()...)
}

func (r Release) waysBackFromStop() []Line {
	// A stop comes while servers are drained or revert, which says nothing about a version.
	r.WasUp, r.Had = nil, nil
	isUnsettled := len(r.servers(func(s wire.ReleaseStatus) bool { return s.State == stateInstalling })) > 0
	wanted, hasDied := r.wanted(), r.hasWantedDied() && !isUnsettled
	if wanted == "" {
		return lines(linef("No version is committed, so release the version that the servers should run."))
	}
	if hasDied {
		return lines(r.wayPastWanted("The wanted version " + wanted + " has been down."))
	}
	back := r.offer(r.describeReturn("To return to the wanted version")+usualFlags, ReturnAfterStop, wanted, r.lackingWanted()...)
	if !r.isWantedInDoubt() || len(r.failedOn(wanted)) > 0 {
		return lines(back)
	}
	return lines(back, r.wayPastWanted(wanted+" may have gone down before the release."))
}

// wayPastWanted follows the reason for leaving the wanted version with the way to an earlier one.
func (r Release) wayPastWanted(reason string) Line {
	fallback := r.fallback()
	if fallback == "" || fallback == r.Summary.Stopped {
		return linef("%s To go back, release a version that works.", reason)
	}
	return r.offer(reason+" To roll back to the version before it"+usualFlags, RollBackAfterStop, fallback)
}

// usualFlags is part of each release that a stop offers, because a stop has no such flags.
const usualFlags = " (add your usual flags, such as -drain)"

// lackingWanted returns the servers that a release of the wanted version must restart. It returns
// nil, which stands for all, if they are too many to name.
func (r Release) lackingWanted() []string {
	names := r.servers(func(s wire.ReleaseStatus) bool {
		// A server without a reply has no version. Like one in maintenance, it cannot be a canary.
		return s.Version != "" && s.Version != r.wanted() && s.State != stateMaintenance
	})
	if len(names) > namesMax {
		return nil
	}
	return names
}

// spreads describes a committed version that the operator may have meant to stop.
func (r Release) spreads() (all []Line) {
	s, wanted, earlier := r.Summary, r.wanted(), r.earlier()
	switch {
	case wanted == "" || s.Stopped != "":
		// After the stop of a release, a catch-up leads to the version that the operator wants.
		return nil
	case len(s.CatchingUp) > 0:
		all = lines(linef("%s is the wanted version and is still rolling out to %s. Only another release can stop it.", wanted, listNames(s.CatchingUp)))
	case len(s.Installed) > 0:
		all = lines(linef("%s is the wanted version and will stay until the next release.", wanted))
	default:
		return nil
	}
	if earlier == "" {
		return all
	}
	// The release may be days old, and only a new host may lack it. It may also have replaced a bad
	// version without being a rollback.
	change := cmp.Or(Mark(r.Overview.History, 1), "replaced by "+wanted)
	return append(all, r.offer(earlier+" was "+change+". Return to it only if that was a mistake"+usualFlags, ReplaceWanted, earlier))
}
