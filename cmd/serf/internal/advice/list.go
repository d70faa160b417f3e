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
