package advice

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/wire"
)

// Ending returns the last lines of a release that has started scripts: what the servers serve, what
// they will do by themselves, and how to go back.
func (r Release) Ending() []Line {
	return slices.Concat(lines(describeServing(r.Overview.Servers), r.sharedCause(), r.slowStart()), r.fate(), lines(r.wayBack()))
}

// sharedCause says that the versions may not be at fault, before any line offers another version.
func (r Release) sharedCause() Line {
	// A later release decides what happens next. The fate of a rollback names a shared cause.
	if !r.hasSiteGoneDown() || r.Summary.Cause.Superseded || r.Summary.IsRollback {
		return Line{}
	}
	return linef("No server is known to be serving any more. First look for a shared cause, such as a database.")
}

// slowStart is for a version whose check has never passed. If the revert is as slow, a site with
// one server goes down. But a slow start does not explain why other servers have gone down too.
func (r Release) slowStart() Line {
	late := members(r.Results, func(result runcmd.Result) bool {
		return result.Outcome == wire.Unhealthy && !result.Cause.BrokeLate && result.Cause.FailedUndo == ""
	})
	others := r.servers(func(s wire.ReleaseStatus) bool { return r.hasGoneDown(s) && !slices.Contains(late, s.Member) })
	hasOtherCause := r.hasSiteGoneDown() && len(others) > 0
	if len(late) == 0 || hasOtherCause || r.Summary.Cause.Superseded {
		return Line{}
	}
	if len(r.Crashed) > 0 {
		return linef("%s crashed on %s. Check the application's log there for the cause.", r.Version, listNames(r.Crashed))
	}
	// For a check, a crash looks like a slow start: both reject its connections.
	return linef("%s did not pass its check on %s within -wait-healthy=%v. Read the application's log there. "+
		"If the application was still starting, raise -wait-healthy and retry.",
		r.Version, listNames(late), r.WaitHealthy)
}

// describeServing groups the servers by their versions and states.
func describeServing(servers []wire.ReleaseStatus) Line {
	if len(servers) == 0 {
		return linef("Serving now: unknown, because the agent is not responding")
	}
	serving, others := make(map[string][]string), make(map[string][]string)
	for _, s := range servers {
		switch s.State {
		case stateLeft:
			// It gets no requests, and has its own entry.
		case stateServing:
			version := cmp.Or(s.Version, "an unknown version")
			if version == release.Unfinished {
				version = "an unfinished install"
			}
			serving[version+" on "] = append(serving[version+" on "], s.Member)
		case stateUnreachable, stateUnsupported:
			others["no reply from "] = append(others["no reply from "], s.Member)
		default:
			others[s.State+": "] = append(others[s.State+": "], s.Member)
		}
	}
	var parts []string
	if len(serving) == 0 {
		parts = append(parts, "no server reports that it is serving")
	}
	for _, groups := range []map[string][]string{serving, others} {
		for _, label := range slices.Sorted(maps.Keys(groups)) {
			parts = append(parts, label+listNames(groups[label]))
		}
	}
	return linef("Serving now: %s", strings.Join(parts, "; "))
}

// fate says what the servers will do by themselves after a release that has not finished. A version
// that is already wanted precedes the other cases, because their texts assume that it is not
// committed.
func (r Release) fate() []Line {
	s := r.Summary
	switch {
	case s.ExitStatus != release.ExitNotCommitted || s.Cause.Superseded:
		return nil
	case s.IsRollback && r.isWanted():
		return r.fateOfCommit()
	case r.isWanted():
		return nil
	case s.IsRollback:
		return r.fateOfRollback()
	case len(s.Installed) == 0:
		return nil
	}
	if r.hasSiteGoneDown() || (r.wereAllDown() && len(r.servers(isServing)) == 0) {
		return append(r.fateOfRelease(), lines(r.restart())...)
	}
	return r.fateOfRelease()
}

// fateOfRelease is fate for a release that has changed servers, and is not a rollback.
func (r Release) fateOfRelease() []Line {
	outlook, keep := lines(r.outlook()), r.repeat(KeepVersion)
	switch {
	case len(outlook) == 0 || len(r.failedOn(r.Version)) > 0:
		return outlook
	case r.Summary.Cause.Interrupted:
		return append(outlook, linef("To keep %s, rerun: %s", r.Version, keep))
	}
	return append(outlook, linef("If %s is not broken and you want to keep it, rerun: %s", r.Version, keep))
}

// fateOfRollback is fate for a rollback that is not committed.
func (r Release) fateOfRollback() []Line {
	const isOver = "The rollback is not committed and will not continue automatically. "
	restart := lines(r.restart())
	switch failed := r.failedOn(r.Version); {
	case r.Summary.Cause.Interrupted:
		return slices.Concat(lines(linef(isOver+"To finish it, rerun: %s", r.repeat(ResumeRollback)), r.abandon()), restart)
	case len(failed) > 0:
		failure := linef("The rollback is not committed: %s failed on %s. "+
			"Unless there is a shared cause, such as a database, release a version that works.", r.Version, listNames(failed))
		if len(restart) == 0 {
			return lines(failure)
		}
		return lines(failure, restart[0], linef("If %s itself is bad, retry the rollback at that point instead: %s", r.wanted(), r.afterEmergency().repeat(RetryRollback)))
	case len(r.Summary.Installed) > 0:
		return append(lines(linef(isOver+"Unless %s is the cause, rerun: %s", r.Version, r.repeat(RepeatRollback))), restart...)
	}
	return nil
}

// abandon is for a rollback that was cancelled because it was a mistake.
func (r Release) abandon() Line {
	if r.wanted() == "" || r.hasWantedDied() || len(r.servers(isDownAfterInstall)) > 0 {
		return Line{}
	}
	return r.afterEmergency().offer(r.describeReturn("To abandon it"), AbandonRollback, r.wanted())
}

// restart is for an install while the database is away. An application that cannot start without
// the database stays down until the next catch-up, whose pause grows to minutes.
func (r Release) restart() Line {
	down := r.servers(isDownAfterInstall)
	if len(down) == 0 || r.wanted() == "" {
		return Line{}
	}
	return linef("After a shared outage, such as a database failure, %s may stay down for minutes. Once the outage is over, restart the wanted version: %s",
		listNames(down), r.afterEmergency().release(RestartWanted, r.wanted()))
}

// fateOfCommit is fate for a rollback that is committed.
func (r Release) fateOfCommit() []Line {
	const isWanted = "%s is now the wanted version. "
	if len(r.servers(isServing)) == 0 {
		return lines(
			linef(isWanted+"No server is known to be serving, so look for a shared cause, such as a database.", r.Version),
			linef("Once that is fixed, and unless %s is the cause, rerun: %s", r.Version, r.afterEmergency().repeat(FinishAfterOutage)),
		)
	}
	if down := listNames(r.servers(isDownAfterInstall)); down != "" {
		// A drain frees the turn. If the version is the cause, it then takes the next server down.
		return lines(
			linef(isWanted+"%s is down after its install, and the other servers may be waiting for it.", r.Version, down),
			linef("If the problem is with %s rather than with %s, fix or drain %[1]s and rerun: %[3]s", down, r.Version, r.repeat(FinishAfterRepair)),
		)
	}
	return lines(
		linef(isWanted+"The remaining servers will install it one at a time, but they wait two minutes whenever it has been down.", r.Version),
		linef("To finish now, unless %s is the cause, rerun: %s", r.Version, r.repeat(FinishCatchUps)),
	)
}

// outlook says what becomes of the version if it is not committed. It may say nothing.
func (r Release) outlook() Line {
	o, wanted := r.Overview, r.wanted()
	switch {
	case o.Outlook[r.Version] != "":
		return linef("%s", o.Outlook[r.Version])
	case wanted == "" && r.Summary.IsLeased:
		return linef("Within about a minute, servers running %s will start reverting to the wanted version, unless every server is running it.", r.Version)
	case wanted == "":
		return Line{}
	}
	// The servers are silent or still installing.
	switch obstacle := r.obstacle(); {
	case r.hasWantedDied():
		return linef("The wanted version %s has been down, so working servers will keep %s.", wanted, r.Version)
	case obstacle != "":
		return linef("%s", obstacle)
	case r.Summary.IsLeased && o.Rollback == "" && len(r.failedOn(wanted)) == 0:
		return linef("Within about a minute, servers running %s will start reverting to the wanted version %s, unless every server is running it.", r.Version, wanted)
	}
	return Line{}
}

// obstacle returns a sentence about the changed servers that need an operator before they can
// return to the wanted version, or "".
func (r Release) obstacle() string {
	var parts []string
	add := func(why string, applies func(wire.ReleaseStatus) bool) {
		names := r.servers(func(s wire.ReleaseStatus) bool {
			return (s.Version == r.Version || s.Version == release.Unfinished) && applies(s)
		})
		if len(names) > 0 {
			parts = append(parts, listNames(names)+" cannot revert to "+r.wanted()+" "+why+".")
		}
	}
	add("until you release it again with an SSH key that is allowed there", func(s wire.ReleaseStatus) bool { return s.RecordError != "" })
	add("while release_file cannot be written there", func(s wire.ReleaseStatus) bool { return s.FileError != "" })
	add("during maintenance", func(s wire.ReleaseStatus) bool { return s.State == stateMaintenance })
	return strings.Join(parts, " ")
}

// wayBack names the command that goes back. The version comes from replies that are not signed, so
// the operator has to run it.
//
// An unfinished rollback precedes each other offer, because the operator has already chosen that
// version. A wanted version that has died is never offered.
func (r Release) wayBack() Line {
	s, wanted, fallback := r.Summary, r.wanted(), r.fallback()
	isCommitted := s.Committed || (s.IsRollback && r.isWanted())
	needsRepeat := s.IsRollback && !isCommitted && (s.Cause.Interrupted || len(s.Installed) > 0)
	switch {
	case s.Cause.Superseded || needsRepeat || wanted == "":
		return Line{}
	case r.Overview.Rollback != "":
		return r.offer("An earlier rollback is not committed. To finish it", FinishEarlierRollback, r.Overview.Rollback)
	case isCommitted:
		return r.wayBackFromCommit()
	case r.hasWantedDied() && fallback != "" && fallback != r.Version:
		text := "To roll back to the version before " + wanted
		if r.hasSiteGoneDown() {
			// The wanted version served until the database went away, and may be good.
			text = "Only if you have ruled out a shared cause, roll back to the version before " + wanted
		}
		return r.afterEmergency().offer(text, RollBackPastWanted, fallback)
	case len(s.Installed) > 0 && r.Version != wanted && !r.hasWantedDied():
		return r.offer(r.describeReturn("To roll back now"), ReturnToWanted, wanted, r.Canaries...)
	}
	return linef("The wanted version is still %s.", wanted)
}

// wayBackFromCommit offers the version before the wanted one. Each case before the default has a
// reason to distrust that version, which its text names. Only the default calls the step a rollback
// without a warning.
func (r Release) wayBackFromCommit() Line {
	later := r.afterEmergency()
	if r.Summary.ExitStatus == release.ExitNotCommitted && !r.Summary.Cause.Interrupted {
		later = r // the version of the rollback may be the next emergency
	}
	earlier, mark := r.earlier(), Mark(r.Overview.History, 1)
	switch outage := r.describeOutage(earlier); {
	case earlier == "":
		return linef("There is no earlier version to roll back to.")
	case r.wereAllDown() || (outage != "" && !r.Summary.IsRollback && mark == ""):
		text := outage + ". To return to it anyway"
		if r.wereAllDown() {
			text = "All servers were down before this release. To return to " + earlier + " anyway"
		}
		return later.offer(text, ReturnAfterOutage, earlier)
	case r.Summary.IsRollback || (mark == "" && wasReplacedByOlder(r.Overview.History, 1)):
		// The operator may have fled the newer version, even if this was no rollback by the rules.
		kind := "release"
		if r.Summary.IsRollback {
			kind = "rollback"
		}
		return later.offer("This "+kind+" replaced "+earlier+". To return to that version", UndoRollback, earlier)
	case mark != "":
		// The command has repeated a rollback that was finished.
		return later.offer(earlier+" was "+mark+". To return to it anyway", ReturnAfterRepeat, earlier)
	default:
		return r.offer(r.describeRollBack(), RollBack, earlier)
	}
}

// describeRollBack returns the text before the command that releases the earlier version. After
// "v2 v5 v1 v5", only the operator knows whether v1 was a rollback on purpose, or an old job that
// ran by mistake.
func (r Release) describeRollBack() string {
	earlier, beforeFirstTry := r.earlier(), versionAt(r.Overview.History, 3)
	if versionAt(r.Overview.History, 2) != r.Version || beforeFirstTry == earlier || beforeFirstTry == "" {
		return "To roll back"
	}
	return r.Version + " just replaced " + earlier + "; last time, it replaced " + beforeFirstTry + ". To return to " + earlier
}

// offer returns text with the command that releases version, unless that version has just failed.
func (r Release) offer(text string, purpose Purpose, version string, canaries ...string) Line {
	switch names := r.failedOn(version); {
	case len(names) == 0:
		return linef("%s: %s", text, r.release(purpose, version, canaries...))
	case r.hasSiteGoneDown():
		return linef("%s failed to install on %s. Release another version only if you have ruled out a shared cause.", version, listNames(names))
	default:
		return linef("%s failed to install on %s. To go back, release a version that works.", version, listNames(names))
	}
}
