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

// versionFate is what happens after a stop to a version without a commit.
type versionFate int

const (
	// fateInProgress is for a release that the stop has not ended. Only this fate leaves nothing over.
	fateInProgress versionFate = iota
	// fateOutlook is for a version that Overview.Outlook describes.
	fateOutlook
	// fateOutlookShown is like fateOutlook, but the outlook has already followed the note that no
	// release is in progress.
	fateOutlookShown
	// fateMayStay is for a stopped version whose servers wait for its command to undo it.
	fateMayStay
	// fateStays is for a version that only another release replaces.
	fateStays
)

// fateOf classifies a version that servers keep, or that has an outlook.
func (r Release) fateOf(version string) versionFate {
	s, o := r.Summary, r.Overview
	if o.Outlook[version] != "" {
		foundNoRelease := s.Stopped == "" && len(r.Canaries) == 0
		if foundNoRelease {
			return fateOutlookShown
		}
		return fateOutlook
	}
	if version == s.Stopped {
		if s.IsLeased {
			return fateStays
		}
		return fateMayStay
	}
	if o.Running != nil && o.Running.Version == version {
		return fateInProgress
	}
	return fateStays
}

// describeFate returns the line about a version, or an empty line if its fate needs none.
func (r Release) describeFate(version string, fate versionFate) Line {
	servers := listNames(r.Summary.Keeping[version])
	switch fate {
	case fateOutlook:
		return linef("%s", r.Overview.Outlook[version])
	case fateMayStay:
		return linef("%s may stay on %s: only the command that released it can undo it, and not where the service was already down.", version, servers)
	case fateStays:
		return linef("%s is not committed: it stays on %s until the next release.", version, servers)
	}
	return Line{}
}

// stays describes the versions without a commit, and the ways back if any of them is left over.
func (r Release) stays() (all []Line) {
	isLeftOver := r.awaitsRevert()
	for _, version := range r.uncommitted() {
		fate := r.fateOf(version)
		isLeftOver = isLeftOver || fate != fateInProgress
		all = append(all, lines(r.describeFate(version, fate))...)
	}
	if names := r.halfInstalled(); len(names) > 0 {
		isLeftOver = true
		all = append(all, linef("An unfinished install stays on %s for now.", listNames(names)))
	}
	if !isLeftOver {
		return nil
	}
	return append(all, r.waysBackFromStop()...)
}

// awaitsRevert reports whether servers have the stopped version of a command that has not reacted.
// The servers of a killed command revert automatically, but only after a minute.
func (r Release) awaitsRevert() bool {
	s := r.Summary
	if s.Stopped == "" || s.HasReacted {
		return false
	}
	hasStopped := func(server wire.ReleaseStatus) bool { return server.Version == s.Stopped }
	return len(r.servers(hasStopped)) > 0
}

// uncommitted returns the sorted versions that servers keep, or that have an outlook.
func (r Release) uncommitted() []string {
	kept := slices.Sorted(maps.Keys(r.Summary.Keeping))
	withOutlook := slices.Sorted(maps.Keys(r.Overview.Outlook))
	versions := slices.Concat(kept, withOutlook)
	slices.Sort(versions)
	return slices.Compact(versions)
}

// halfInstalled returns the servers with an unfinished install that nothing is about to replace.
func (r Release) halfInstalled() []string {
	return r.servers(func(server wire.ReleaseStatus) bool {
		isIdle := server.State != stateInstalling && server.State != stateMaintenance
		isCatchingUp := slices.Contains(r.Summary.CatchingUp, server.Member)
		return server.Version == release.Unfinished && isIdle && !isCatchingUp
	})
}

// wantedHealth is what a stop knows about the wanted version.
type wantedHealth int

const (
	wantedMissing wantedHealth = iota // no version is committed
	wantedDied                        // returning to it would not help
	wantedInDoubt                     // it may have gone down before the release
	wantedOffered                     // the stop offers only the return to it
)

func (r Release) healthOfWanted() wantedHealth {
	if r.wanted() == "" {
		return wantedMissing
	}
	isInstalling := func(s wire.ReleaseStatus) bool { return s.State == stateInstalling }
	isSettled := len(r.servers(isInstalling)) == 0
	if isSettled && r.hasWantedDied() {
		return wantedDied
	}
	if r.isWantedInDoubt() && len(r.failedOn(r.wanted())) == 0 {
		return wantedInDoubt
	}
	return wantedOffered
}

// waysBackFromStop offers the releases that replace what is left over.
func (r Release) waysBackFromStop() []Line {
	// A stop comes while servers are drained or revert, which says nothing about a version.
	r.WasUp = nil
	r.Had = nil
	wanted := r.wanted()
	switch r.healthOfWanted() {
	case wantedMissing:
		return lines(linef("No version is committed, so release the version that the servers should run."))
	case wantedDied:
		return lines(r.wayPastWanted("The wanted version " + wanted + " has been down."))
	case wantedInDoubt:
		return lines(r.wayToWanted(), r.wayPastWanted(wanted+" may have gone down before the release."))
	}
	return lines(r.wayToWanted())
}

// wayToWanted offers a release of the wanted version.
func (r Release) wayToWanted() Line {
	purpose := r.describeReturn("To return to the wanted version") + usualFlags
	return r.offer(purpose, ReturnAfterStop, r.wanted(), r.lackingWanted()...)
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
