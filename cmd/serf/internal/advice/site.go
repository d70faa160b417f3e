package advice

import (
	"cmp"
	"maps"
	"slices"

	"serf/agent/run"
)

// This file concludes from the reports of the servers which versions work.

// unfinished is the version of a server whose last script has not succeeded.
const unfinished = "unfinished"

func isServing(s run.ReleaseStatus) bool { return s.State == "serving" }

func isDownAfterInstall(s run.ReleaseStatus) bool {
	return s.Version == unfinished && (s.State == "down" || s.State == "held")
}

// servers returns the sorted servers whose reports satisfy is.
func (r Release) servers(is func(run.ReleaseStatus) bool) (names []string) {
	for _, s := range r.Overview.Servers {
		if is(s) {
			names = append(names, s.Member)
		}
	}
	return names
}

// wanted returns the wanted version, and earlier the one before it. Both may be empty.
func (r Release) wanted() string  { return versionAt(r.Overview.History, 0) }
func (r Release) earlier() string { return versionAt(r.Overview.History, 1) }

func versionAt(history []run.WantedVersion, i int) string {
	if i >= len(history) {
		return ""
	}
	return history[i].Version
}

// isWanted also covers a commit whose confirmation the command has missed.
func (r Release) isWanted() bool { return r.Summary.Committed || r.wanted() == r.Version }

// failedOn returns the servers on which version has just failed.
func (r Release) failedOn(version string) []string {
	names := r.servers(func(s run.ReleaseStatus) bool { return s.FailedVersion == version })
	// A server reports only its last failed check, and an older one none.
	names = append(names, members(r.Results, func(result run.Result) bool {
		c := result.Cause
		hasFailedInstall := c.FailedRevert != "" || result.Outcome == run.Unhealthy
		return (version == r.Version && hasFailedInstall) || version == cmp.Or(c.FailedRevert, c.FailedUndo)
	})...)
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// hasWantedDied reports whether no server serves the wanted version, and one is down with it or all
// were down before the release.
func (r Release) hasWantedDied() bool {
	has := func(state string) bool {
		return slices.ContainsFunc(r.Overview.Servers, func(s run.ReleaseStatus) bool { return s.State == state && s.Version == r.wanted() })
	}
	return !has("serving") && (has("down") || r.wereAllDown())
}

// wereAllDown reports whether no server had the service up when the command started.
func (r Release) wereAllDown() bool { return len(r.WasUp) > 0 && !r.wasAnyUp() }

func (r Release) wasAnyUp() bool {
	return slices.ContainsFunc(slices.Sorted(maps.Keys(r.WasUp)), func(name string) bool { return r.WasUp[name] })
}
