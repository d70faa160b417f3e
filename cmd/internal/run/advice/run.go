package advice

import (
	"slices"
	"strconv"
	"strings"

	"serf/agent/journal"
	"serf/agent/shared/servicetag"
	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/wire"
)

// Run has the facts about one call of "serf run".
type Run struct {
	Call
	Handler string
	// Tags has the value of each -tag, and Filters has -name and -status if they are given.
	Tags    []string
	Filters []Flag
	// These report whether the call has -node, -service, -expect and -stop.
	HasNodes, HasService, HasExpect, IsStop bool

	Results []runcmd.Result // the last one of each member
}

// Hints returns the hints about the results of a run.
func (r Run) Hints() []Line {
	return slices.Concat(NoReplyHints(r.Results), r.obstacles(), r.rollbackOrRepeat())
}

// NoReplyHints returns the hint about members whose detail says that they run HashiCorp Serf or an
// embedded member. Any run or release can have such results.
func NoReplyHints(results []runcmd.Result) []Line {
	names := members(results, func(r runcmd.Result) bool { return r.Cause.NoReply })
	if len(names) == 0 {
		return nil
	}
	return lines(linef("check what is running on %s: "+embeddedMember, listNames(names)))
}

const embeddedMember = "neither HashiCorp Serf nor a program that embeds a member will reply"

func (r Run) has(is func(runcmd.Result) bool) bool { return slices.ContainsFunc(r.Results, is) }

// obstacles returns the hints about members that would keep a repeat from succeeding.
func (r Run) obstacles() []Line {
	hints := r.failedMembers()
	if r.has(hasRestarted) {
		hints = append(hints, linef("check the result on the host: an agent that restarted will not log it, and the script may still be running"))
	}
	if r.has(isUnsettled) {
		hints = append(hints, linef("before retrying on a member whose outcome is unknown, search its log for %s", r.Results[0].Run))
	}
	if busy := members(r.Results, hasOutcome(wire.Busy)); len(busy) > 0 && !r.IsStop {
		hints = append(hints,
			linef("wait for the handler to finish on the busy members, then try again; another deploy may be in progress"),
			linef("abort the handler only if it is hung: %s", r.stop(StopBusy, busy)))
	}
	mayRun := func(r runcmd.Result) bool { return isUnsettled(r) && !hasLeft(r) }
	if running := members(r.Results, mayRun); len(running) > 0 && !r.IsStop {
		hints = append(hints, linef("to stop the scripts that are still running: %s", r.stop(StopScripts, running)))
	}
	if r.has(isPaused) {
		// Only the operator knows the port.
		resume := serf(ResumeCheck, "tags").option("-set", servicetag.Name("NAME").PortKey()+"=PORT")
		hints = append(hints, linef("a paused check cannot pass; set its tag on that member with %s", resume))
	}
	return hints
}

func (r Run) failedMembers() []Line {
	failed := members(r.Results, func(r runcmd.Result) bool { return r.Outcome == wire.Unreachable && hasFailed(r) })
	if r.HasNodes {
		// The user has named the members, but cannot see the remembered ones in the member list.
		failed = slices.DeleteFunc(failed, func(name string) bool { return r.AbsentSince[name] == "" })
	}
	var expect string
	if r.HasExpect {
		expect = "; either way, lower -expect"
	}
	return r.pruneHints(RemoveMember, failed, func(remove Command) Line {
		if r.HasNodes {
			return ifGoneForGood(failed)(remove)
		}
		if len(failed) == 1 {
			return linef("add -status=alive, or remove %s with %s%s", failed[0], remove, expect)
		}
		return linef("add -status=alive, or remove the failed members with %s%s", remove, expect)
	})
}

// rollbackOrRepeat returns the hints to go back and to go on. No member is in both.
func (r Run) rollbackOrRepeat() (hints []Line) {
	if failed := members(r.Results, func(r runcmd.Result) bool { return r.Outcome.Started() && hasFailed(r) }); len(failed) > 0 {
		hints = append(hints, linef("a member failed after its script ran; check on that host whether the release was the cause; "+
			"once it is back, a rollback also needs %s", selection(SelectFailed, failed)))
	}
	if r.has(isOvertaken) {
		hints = append(hints, linef("the checks could not verify this release on the members whose outcome is unknown; check which release they are running"))
	}
	if r.has(isUnconfirmed) {
		hints = append(hints, linef("a script succeeded, but its service may be down; check %s before you continue or roll back",
			r.command(ListMembers, "members")))
	}
	// After a late break, ok says nothing about the other members with this release.
	text, isSuspect := "to roll back the unhealthy members", hasOutcome(wire.Unhealthy)
	if r.has(brokeLate) {
		text, isSuspect = "to roll back all members whose script ran", func(r runcmd.Result) bool { return r.Outcome.Started() }
	}
	if back := members(r.Results, func(r runcmd.Result) bool { return isSuspect(r) && !hasLeft(r) && !hasFailed(r) }); len(back) > 0 {
		hints = append(hints, linef("%s, deploy the previous release: %sselect them with %s", text, r.omissions(), selection(SelectForRollback, back)))
	}
	// A host that has left may only be rebooting, and then returns with the broken release.
	if left := members(r.Results, func(r runcmd.Result) bool { return isSuspect(r) && hasLeft(r) }); len(left) > 0 && r.has(brokeLate) {
		hints = append(hints, linef("a member left after the run started on it; if it comes back, a rollback also needs %s", selection(SelectLeft, left)))
	}
	return append(hints, r.repeatOthers()...)
}

func (r Run) repeatOthers() []Line {
	wasOK := func(r runcmd.Result) bool { return r.Outcome == wire.OK || (r.Outcome == wire.Unhealthy && hasLeft(r)) }
	others := members(r.Results, func(r runcmd.Result) bool { return r.Outcome != wire.OK && r.Outcome != wire.Unhealthy && !hasLeft(r) })
	mayBeBroken := r.has(brokeLate) || r.has(isOvertaken) || r.has(isUnconfirmed)
	if !r.has(wasOK) || len(others) == 0 || mayBeBroken {
		return nil
	}
	var more string
	if n := len(others) - namesMax; n > 0 {
		others, more = others[:namesMax], " and "+strconv.Itoa(n)+" more"
	}
	return lines(linef("to retry the rest, %sselect them with %s%s", r.omissions(), selection(SelectOthers, others), more))
}

// selection returns the flags that select the members.
func selection(purpose Purpose, names []string) Command {
	return Command{Purpose: purpose}.flags(nodeFlags(names)...)
}

// omissions returns "omit FLAGS, and " if flags of the call would reject a selection, or else "".
func (r Run) omissions() string {
	var flags []string
	if r.HasExpect {
		flags = append(flags, "-expect")
	}
	for _, tag := range r.Tags {
		if isServiceFilter(tag) {
			flags = append(flags, "-tag "+journal.ShellWord(tag))
		}
	}
	if len(flags) == 0 {
		return ""
	}
	return "omit " + strings.Join(flags, " and ") + ", and "
}

// stop returns the command that ends the scripts on the members.
func (r Run) stop(purpose Purpose, names []string) Command {
	c := r.local(purpose, "run").option("-stop")
	if len(names) > namesMax && !r.HasNodes && !r.HasService && !slices.ContainsFunc(r.Tags, isServiceFilter) {
		c = c.option("-all")
		for _, tag := range r.Tags {
			c = c.flags(Flag{"tag", tag})
		}
		c = c.flags(r.Filters...)
	} else {
		c = c.flags(nodeFlags(names)...)
	}
	return c.flags(r.identityFlags()...).flags(r.Connection...).argument(r.Handler)
}

// isServiceFilter reports whether a -tag filter is about a service. A drain or a check renames such
// a tag, so that the filter may no longer match the same members.
func isServiceFilter(tag string) bool {
	key, expr, _ := strings.Cut(tag, "=")
	return len(servicetag.Tags{key: expr}.Names()) > 0
}

// brokeLate reports whether a member has become unhealthy after its checks had passed.
func brokeLate(r runcmd.Result) bool {
	return r.Outcome == wire.Unhealthy && r.Cause.BrokeLate && !hasLeft(r)
}

func hasRestarted(r runcmd.Result) bool {
	return r.Outcome == wire.Unknown && r.Cause.AgentRestarted && !r.Cause.BrokeLate
}

// isUnsettled reports whether the command has stopped waiting for the script of a member.
func isUnsettled(r runcmd.Result) bool {
	return r.Outcome == wire.Unknown && !r.Cause.AgentRestarted && !isOvertaken(r) && !isUnconfirmed(r)
}

func hasLeft(r runcmd.Result) bool       { return r.Cause.MemberLeft }
func hasFailed(r runcmd.Result) bool     { return r.Cause.MemberFailed }
func isPaused(r runcmd.Result) bool      { return r.Cause.CheckPaused }
func isOvertaken(r runcmd.Result) bool   { return r.Outcome == wire.Unknown && r.Cause.Overtaken }
func isUnconfirmed(r runcmd.Result) bool { return r.Outcome == wire.Unknown && r.Cause.Unconfirmed }
