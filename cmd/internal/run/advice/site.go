package advice

import (
	"cmp"
	"maps"
	"slices"

	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/releasecmd"
	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/wire"
)

// This file concludes from the reports of the servers which versions work.

func isServing(s wire.ReleaseStatus) bool { return s.State == stateServing }

// HasReplied reports whether s comes from the server itself.
func HasReplied(s wire.ReleaseStatus) bool {
	return s.State != stateLeft && s.State != stateUnreachable && s.State != stateUnsupported
}

func canInstall(s wire.ReleaseStatus) bool { return HasReplied(s) && s.State != stateMaintenance }

func isDownAfterInstall(s wire.ReleaseStatus) bool {
	return s.Version == release.Unfinished && (s.State == stateDown || s.State == stateHeld)
}

// servers returns the sorted servers whose reports satisfy is.
func (r Release) servers(is func(wire.ReleaseStatus) bool) (names []string) {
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

// fallback returns the latest version to try if the wanted one has died, or "". The operator may
// have fled any version that an older one has replaced, even if that was no rollback by the rules.
func (r Release) fallback() string {
	history := r.Overview.History
	for i, w := range history {
		if i > 0 && i == latestEntry(history, i) && !wasReplacedByOlder(history, i) {
			return w.Version
		}
	}
	return ""
}

func versionAt(history []releasecmd.WantedVersion, i int) string {
	if i >= len(history) {
		return ""
	}
	return history[i].Version
}

// isWanted also covers a commit whose confirmation the command has missed.
func (r Release) isWanted() bool { return r.Summary.Committed || r.wanted() == r.Version }

// failedOn returns the servers on which version has just failed.
func (r Release) failedOn(version string) []string {
	names := r.servers(func(s wire.ReleaseStatus) bool { return s.FailedVersion == version })
	// A server reports only its last failed check.
	names = append(names, members(r.Results, func(result runcmd.Result) bool {
		c := result.Cause
		hasFailedInstall := c.FailedRevert != "" || result.Outcome == wire.Unhealthy
		return (version == r.Version && hasFailedInstall) || version == cmp.Or(c.FailedRevert, c.FailedUndo)
	})...)
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// hasWantedDied reports whether no server serves the wanted version, and one is down with it or all
// were down before the release.
func (r Release) hasWantedDied() bool {
	return !r.hasWanted(stateServing) && (r.hasWanted(stateDown) || r.wereAllDown())
}

// hasSiteGoneDown reports whether no server serves any more, and one that was up at the start of
// the command is down. Servers take turns, so a version rarely does that without a shared cause.
func (r Release) hasSiteGoneDown() bool {
	return len(r.servers(isServing)) == 0 && len(r.servers(r.hasGoneDown)) > 0
}

func (r Release) hasGoneDown(s wire.ReleaseStatus) bool {
	return r.WasUp[s.Member] && s.State == stateDown
}

// isWantedInDoubt reports whether nothing shows that the wanted version works. If it has died and a
// fix is cut off, no server has it any more, and a return would replace the fix where that works.
func (r Release) isWantedInDoubt() bool {
	wereAllUp := len(r.WasUp) > 0 && r.downBefore() == 0
	return !r.hasWanted(stateServing) && !wereAllUp
}

// hasWanted reports whether a server is in the state with the wanted version.
func (r Release) hasWanted(state string) bool {
	return slices.ContainsFunc(r.Overview.Servers, func(s wire.ReleaseStatus) bool { return s.State == state && s.Version == r.wanted() })
}

// describeReturn returns the text before a command that releases the wanted version. That is usual,
// unless the version is in doubt.
func (r Release) describeReturn(usual string) string {
	const onlyIf = ". Return to it only if you know it works"
	if r.isWantedInDoubt() {
		return "No server is known to be serving the wanted version " + r.wanted() + onlyIf
	}
	if outage := r.describeOutage(r.wanted(), r.Canaries...); outage != "" {
		return outage + onlyIf
	}
	return usual
}

// downBefore returns the number of servers whose service was not up when the command started.
func (r Release) downBefore() (n int) {
	for _, wasUp := range r.WasUp { //order-free: only counts
		if !wasUp {
			n++
		}
	}
	return n
}

func (r Release) wereAllDown() bool { return len(r.WasUp) > 0 && !r.wasAnyUp() }
func (r Release) wasAnyUp() bool    { return r.downBefore() < len(r.WasUp) }

// downWith returns the servers that were down with version when the command started, if they are
// most of those that had it. A canary that had the fix already does not count, nor does a new
// server. among limits the servers, unless it is empty.
func (r Release) downWith(version string, among []string) (down []string) {
	up := 0
	for _, name := range slices.Sorted(maps.Keys(r.Had)) {
		isAmong := len(among) == 0 || slices.Contains(among, name)
		if r.Had[name] != version || !isAmong {
			continue
		}
		if r.WasUp[name] {
			up++
		} else {
			down = append(down, name)
		}
	}
	if len(down) <= up {
		return nil
	}
	return down
}

// describeOutage returns the result of downWith as a sentence without its period, or "". It looks
// at the canaries first, because a fix may be tried on the only server where the version fails.
func (r Release) describeOutage(version string, canaries ...string) string {
	down := r.downWith(version, canaries)
	if len(down) == 0 {
		down = r.downWith(version, nil)
	}
	if len(down) == 0 {
		return ""
	}
	return version + " was down on " + listNames(down) + " before this release"
}
