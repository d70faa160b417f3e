package advice

import (
	"maps"
	"slices"

	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/releasecmd"
	"serf/cmd/internal/run/wire"
)

// UnfinishedRollback returns the version of a rollback that is not committed and whose command has
// gone, or "".
func UnfinishedRollback(o releasecmd.Overview) string {
	if o.Running != nil && o.Running.Version == o.Rollback && !o.Running.IsSilent {
		return ""
	}
	return o.Rollback
}

// Uncommitted returns the lines of "serf release -list" about the versions without a commit.
func Uncommitted(o releasecmd.Overview) (all []Line) {
	rollback := UnfinishedRollback(o)
	if rollback != "" {
		all = append(all, linef("The rollback to %s is not committed and will not continue automatically. "+
			"Release %[1]s again to finish it, or the wanted version to abandon it.", rollback))
	}
	for _, version := range slices.Sorted(maps.Keys(o.Outlook)) {
		mayHaveFailed := func(s wire.ReleaseStatus) bool {
			return s.Version == release.Unfinished || (s.Version == version && s.State == stateDown)
		}
		switch {
		case version == rollback:
			// It has its own line.
		case slices.ContainsFunc(o.Servers, mayHaveFailed):
			all = append(all, linef("%s", o.Outlook[version]))
		default:
			all = append(all, linef("%s To keep it on all servers, release it again.", o.Outlook[version]))
		}
	}
	return all
}

// LostVersion returns the line of "serf release -list" for a new server that has no other to learn
// the wanted version from. It returns none while a server that is alive has not replied.
func (c Call) LostVersion(o releasecmd.Overview, service string) []Line {
	mayKnow := func(s wire.ReleaseStatus) bool {
		hasDeparted := s.State == stateLeft || s.Error == release.DetailFailed
		return s.Wanted != "" || s.Behind || (!HasReplied(s) && !hasDeparted && !s.NoReleases)
	}
	// Before its first release, a site serves a version that was installed by other means.
	lacksVersion := func(s wire.ReleaseStatus) bool {
		return HasReplied(s) && s.Version == "" && (s.State == stateDown || o.LastVersions != "")
	}
	if o.Running != nil || slices.ContainsFunc(o.Servers, mayKnow) || !slices.ContainsFunc(o.Servers, lacksVersion) {
		return nil
	}
	last := ""
	if o.LastVersions != "" {
		last = " (" + o.LastVersions + ")"
	}
	command := c.command(ReleaseLostVersion, "release").flags(Flag{"service", service})
	alive := slices.DeleteFunc(slices.Clone(o.Servers), func(s wire.ReleaseStatus) bool { return !HasReplied(s) })
	if len(alive) == 1 && alive[0].State == stateDown {
		command = command.option("-min-up=0") // the only server needs it, and serves nothing yet
	}
	return lines(linef("No server knows the wanted version of %s%s; release again with %s VERSION", service, last, command))
}

// The marks of a version that a rollback has replaced. The second is for the older half of a full
// history, which may have lost the entry that tells a rollback from a second try.
const (
	RolledBack         = "rolled back"
	ProbablyRolledBack = "probably rolled back"
)

// edgeEntries is the number of the oldest entries of a full history that are no evidence. If the
// first v1 of "v1 v2 v1 v2" is lost, the second try of v2 looks like a rollback from v1.
const edgeEntries = 3

// Mark returns a mark if a rollback has replaced entry i of a history, or the latest entry of its
// version, and otherwise "". A history begins with the wanted version.
func Mark(history []releasecmd.WantedVersion, i int) string {
	if i >= len(history) {
		return ""
	}
	switch {
	case !isFollowedByRollback(history, i) && !isFollowedByRollback(history, latestEntry(history, i)):
		return ""
	case len(history) >= release.HistoryMax && firstEntry(history, i) >= release.HistoryMax/2:
		return ProbablyRolledBack
	}
	return RolledBack
}

// isFollowedByRollback reports whether the entry after entry i was a rollback. A rollback has a
// version that was first wanted earlier, and is not the second try of a version that was itself
// rolled back. This must agree with isRollback in package release, so the tests of both read the
// same histories.
//
// Rule "An earlier version makes a rollback".
func isFollowedByRollback(history []releasecmd.WantedVersion, i int) bool {
	if i == 0 || (len(history) >= release.HistoryMax && i >= len(history)-edgeEntries) {
		return false
	}
	lastTry := i + slices.IndexFunc(history[i:], func(w releasecmd.WantedVersion) bool { return w.Version == history[i-1].Version })
	return wasReplacedByOlder(history, i) && !wasReplacedByOlder(history, lastTry)
}

// wasReplacedByOlder reports whether the version after entry n was first wanted before that of n.
func wasReplacedByOlder(history []releasecmd.WantedVersion, n int) bool {
	return firstEntry(history, n-1) > firstEntry(history, n)
}

// latestEntry returns where the version of entry n was last wanted.
func latestEntry(history []releasecmd.WantedVersion, n int) int {
	return slices.IndexFunc(history, func(w releasecmd.WantedVersion) bool { return w.Version == history[n].Version })
}

// firstEntry returns where the version of entry n was first wanted. A higher index is earlier.
func firstEntry(history []releasecmd.WantedVersion, n int) int {
	for earliest := len(history) - 1; ; earliest-- {
		if history[earliest].Version == history[n].Version {
			return earliest
		}
	}
}

// ListHints returns the hints of "serf release -list". A status does not say why a server is
// unsupported.
func ListHints(o releasecmd.Overview) []Line {
	names := Release{Overview: o}.servers(func(s wire.ReleaseStatus) bool { return s.State == stateUnsupported })
	if len(names) == 0 {
		return nil
	}
	return lines(linef("check what is running on %s if the error is \"no reply\": "+embeddedMember, listNames(names)))
}
