package advice

import (
	"maps"
	"slices"

	"serf/agent/shared/servicetag"
	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/wire"
)

// Hints returns the hints about the results of a release.
func (r Release) Hints() []Line {
	return slices.Concat(
		lines(r.missedRollback()),
		NoReplyHints(r.Results), lines(r.unsupported(), r.drained(), r.tooFew()), r.prune(), lines(r.unwritable(), r.unanswered()),
		r.silentBalancers(), r.balancers(),
		lines(r.maintenance(), r.hung(), r.nextStep()),
	)
}

// missedRollback is for the silent servers of a rollback. If only the agent hangs, load balancers
// keep sending requests to the bad version.
func (r Release) missedRollback() Line {
	s := r.Summary
	// Unless the rollback's version is the wanted one, a restarted agent would not install it.
	if !s.IsRollback || !s.Committed || s.Cause.Superseded {
		return Line{}
	}
	names := members(r.Results, func(result runcmd.Result) bool {
		_, isDrained := r.Drains[result.Member]
		isSilent := result.Outcome == wire.Unreachable || (isLostInInstall(result) && !s.Cause.Interrupted)
		return isSilent && !isDrained && !hasRestarted(result)
	})
	if len(names) == 0 {
		return Line{}
	}
	return linef("restart the agent on %s or stop the application there; it may have missed this rollback and may still be getting requests", listNames(names))
}

// isLostInInstall reports whether the outcome is unknown for no other known reason than silence.
func isLostInInstall(r runcmd.Result) bool {
	c := r.Cause
	hasOtherReason := c.BrokeLate || c.MayGoOn || c.Overtaken || c.Unconfirmed || c.Reverted || c.MemberLeft
	return r.Outcome == wire.Unknown && !hasOtherReason
}

// unsupported does not suggest maintenance, because such a server would not catch up after it.
func (r Release) unsupported() Line {
	names := members(r.Results, hasOutcome(wire.Unsupported))
	if len(names) == 0 {
		return Line{}
	}
	return linef("on %s, run the agent from this version of serf with release_file and a release:%s handler; see the manual: reference/release.md#the-handler",
		listNames(names), r.Service)
}

// drained is for a release that cannot start without a server in maintenance. The drain may have
// been forgotten, and the other way out, -min-up=0, would cause an outage.
func (r Release) drained() Line {
	key := servicetag.Name(r.Service).DrainKey()
	var drains []string
	for _, name := range slices.Sorted(maps.Keys(r.Drains)) {
		isMissingCanary := r.Summary.ExitStatus == release.ExitNotStarted && slices.Contains(r.Canaries, name)
		if r.Summary.TooFew || isMissingCanary {
			drains = append(drains, name+" ("+key+"="+r.Drains[name]+")")
		}
	}
	if len(drains) == 0 {
		return Line{}
	}
	undrain := serf(EndMaintenance, "tags").option("-delete").argument(key)
	return linef("if maintenance on %s is over, run this command there and retry: %s", listNames(drains), undrain)
}

func (r Release) tooFew() Line {
	isAvailable := func(r runcmd.Result) bool { return r.Outcome == wire.Skipped && r.Detail == "" }
	switch {
	case !r.Summary.TooFew:
		return Line{}
	case !slices.ContainsFunc(r.Results, isAvailable): // no value of -min-up helps
		return linef("bring a server back, or take one out of maintenance")
	case r.MinUp > 1:
		return linef("add or bring back servers, or lower -min-up if fewer servers can handle the load")
	}
	return linef("add or bring back a server; use -min-up=0 only if %s is allowed to be down during the install", r.Service)
}

// prune omits a server that has failed after its script, because the release may be the cause.
func (r Release) prune() []Line {
	names := members(r.Results, func(r runcmd.Result) bool {
		return r.Outcome == wire.Unreachable && (hasFailed(r) || hasLeft(r))
	})
	return r.pruneHints(PruneServer, names, ifGoneForGood(names))
}

// unwritable does not suggest maintenance, because a host with a full disk cannot store that tag.
func (r Release) unwritable() Line {
	names := members(r.Results, func(r runcmd.Result) bool { return r.Cause.Unwritable })
	if len(names) == 0 {
		return Line{}
	}
	return linef("on %s, free some space or let the agent write release_file; the agent retries every few seconds", listNames(names))
}

func (r Release) unanswered() Line {
	names := members(r.Results, func(r runcmd.Result) bool { return r.Cause.Unanswered })
	if len(names) == 0 {
		return Line{}
	}
	return linef("run %s on %s; a firewall may be blocking serf's TCP port between the servers", serf(DiagnoseServer, "doctor"), listNames(names))
}

// silentBalancers also names the absent ones that a server has yet to reject, because a result has
// only the first.
func (r Release) silentBalancers() []Line {
	var names []string
	for _, result := range r.Results {
		if result.Cause.SilentBalancer != "" {
			names = append(names, result.Cause.SilentBalancer)
		}
	}
	step := "start the agent on %s and retry"
	switch {
	case slices.ContainsFunc(r.Results, func(r runcmd.Result) bool { return r.Cause.Balancer }):
		// A load balancer has stopped the release.
	case r.Summary.IsRollback:
		step = "start the agent on %s before the next release"
	default:
		return nil
	}
	names = slices.Compact(slices.Sorted(slices.Values(append(names, r.AbsentBalancers...))))
	return r.pruneHints(PruneBalancer, names, func(remove Command) Line {
		hosts := oneOrSeveral(names, "that host is", "those hosts are")
		return linef(step+"; if %s gone for good, run %s", listNames(names), hosts, remove)
	})
}

// balancers is about the load balancers that reply.
func (r Release) balancers() []Line {
	needsRepair := func(r runcmd.Result) bool {
		return r.Cause.Balancer && !r.Cause.LastServer && !r.Cause.OthersUnreached && r.Cause.SilentBalancer == ""
	}
	switch {
	case slices.ContainsFunc(r.Results, func(r runcmd.Result) bool { return r.Cause.OthersUnreached }):
		// Without the tag of that load balancer, the release would take the site down.
		return lines(linef("let that load balancer connect to the other servers, then retry: open their port in the firewall, " +
			"or make the application listen on the member's address; see the manual: reference/render.md#testing-the-check"))
	case slices.ContainsFunc(r.Results, needsRepair):
		untag := serf(UntagBalancer, "tags").option("-delete").argument(servicetag.Name(r.Service).ListsKey())
		return lines(linef("fix that load balancer and retry; to release without it, run %s there; "+
			"see the manual: troubleshooting.md#a-load-balancer-does-not-confirm-a-drain", untag))
	case !slices.ContainsFunc(r.Results, func(r runcmd.Result) bool { return r.Cause.LastServer }):
		return nil
	case r.Batch > 1:
		return lines(linef("lower -batch so that each list keeps at least one server; serf render's -tag may be selecting only some of the servers"))
	}
	return lines(linef("add a server to that list, or check the -tag passed to its serf render; use -min-up=0 only if failed requests are acceptable during the install"))
}

// maintenance is for a server that would stop each release, because it was down before. After other
// failures, the hint would take out one good server for each broken version.
func (r Release) maintenance() Line {
	names := members(r.Results, func(result runcmd.Result) bool {
		hasFailedAgain := (result.Outcome == wire.Failed || result.Outcome == wire.Unhealthy) && !r.WasUp[result.Member]
		return hasFailedAgain && !result.Cause.Reverted
	})
	if len(names) == 0 || r.Summary.Committed || !r.wasAnyUp() {
		return Line{}
	}
	drain := serf(DrainServer, "tags").option("-set").argument(servicetag.Name(r.Service).DrainKey() + "=repair")
	return linef("if the problem is with %s rather than the version, fix it, or run this command there and release again: %s", listNames(names), drain)
}

func (r Release) hung() Line {
	names := members(r.Results, func(r runcmd.Result) bool {
		return r.Outcome == wire.Unknown && r.Cause.MayGoOn && !r.Cause.Reverted
	})
	if len(names) == 0 || r.Summary.Cause.Superseded {
		// The stop might hit the later release, which may be an urgent rollback.
		return Line{}
	}
	return linef("stop a script only if it is hung: %s", r.stop(StopInstall, names...))
}

// StalledHint returns the hint for a release that has waited long for scripts on the servers. The
// operator who rolls back may not see the job that has started such a script. A stop without -node
// would end the waiting release too.
func (r Release) StalledHint(servers []string) Line {
	return linef("if a script on %s is really hung, stop it from another terminal: %s", listNames(servers), r.stop(StopAwaited, servers...))
}

// stop returns the command that stops the given servers, or without any the release.
func (r Release) stop(purpose Purpose, servers ...string) Command {
	return r.command(purpose, "release").option("-stop").flags(r.serviceFlag()).flags(nodeFlags(servers)...).flags(r.identityFlags()...)
}

func (r Release) nextStep() Line {
	switch s := r.Summary; {
	case s.Cause.Superseded:
		return linef("wait for the later release, then check its result with %s", r.list())
	case s.ExitStatus == release.ExitIncomplete:
		return linef("to see which servers have caught up, run %s", r.list())
	case s.ExitStatus == release.ExitNotCommitted && len(s.Installed) > 0 && (s.IsLeased || s.IsRollback):
		return linef("to check each server's version, run %s", r.list())
	case s.ExitStatus == release.ExitNotCommitted && len(s.Installed) > 0:
		return linef("release a version that works, because the servers may differ until then; check their versions with %s", r.list())
	case slices.ContainsFunc(r.Results, func(r runcmd.Result) bool { return r.Outcome == wire.Busy && !r.Cause.Unanswered }):
		return linef("to see which servers are installing or down, run %s", r.list())
	case s.ExitStatus == 0 && !s.Committed && !r.DryRun:
		return linef("to release it on all servers, rerun the command without -node; to end a canary, rerun it with the wanted version")
	}
	return Line{}
}
