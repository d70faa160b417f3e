package advice

import (
	"maps"
	"slices"

	"serf/agent/run"
)

// UnfinishedRollback returns the version of a rollback that is not committed and whose command has
// gone, or "".
func UnfinishedRollback(o run.ReleaseOverview) string {
	if o.Running != nil && o.Running.Version == o.Rollback && !o.Running.IsSilent {
		return ""
	}
	return o.Rollback
}

// Uncommitted returns the lines of "serf release -list" about the versions without a commit.
func Uncommitted(o run.ReleaseOverview) (all []Line) {
	rollback := UnfinishedRollback(o)
	if rollback != "" {
		all = append(all, linef("The rollback to %s is not committed, and nothing continues it. "+
			"Release %[1]s again to finish it, or the wanted version to abandon it.", rollback))
	}
	for _, version := range slices.Sorted(maps.Keys(o.Outlook)) {
		mayHaveFailed := func(s run.ReleaseStatus) bool {
			return s.Version == unfinished || (s.Version == version && s.State == "down")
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

// WasRolledBack reports whether a rollback has replaced entry i of a history, which begins with the
// wanted version. As in the rules of releases, that is a release of a version that was first wanted
// earlier, unless it is the second try of a version that was itself rolled back.
func WasRolledBack(history []run.WantedVersion, i int) bool {
	if i < 1 || i >= len(history) {
		return false
	}
	// first returns where the version of entry n was first wanted. A higher index is earlier.
	first := func(n int) int {
		for earliest := len(history) - 1; ; earliest-- {
			if history[earliest].Version == history[n].Version {
				return earliest
			}
		}
	}
	wasReplacedByOlder := func(n int) bool { return first(n-1) > first(n) }
	lastTry := i + slices.IndexFunc(history[i:], func(w run.WantedVersion) bool { return w.Version == history[i-1].Version })
	return wasReplacedByOlder(i) && !wasReplacedByOlder(lastTry)
}

// ListHints returns the hints of "serf release -list".
func ListHints(o run.ReleaseOverview) []Line {
	return lines(noReply(slices.DeleteFunc(slices.Sorted(maps.Keys(o.Causes)), func(name string) bool { return !o.Causes[name].NoReply })))
}
