package release

import (
	"cmp"
	"time"
)

// Rule "A new version is committed last".
//
// This file takes the servers through their installs, and through the undo after a failure.

func (c *Command) install(now time.Time) {
	c.noteProgress(now)
	c.commitEarly(now)
	if !c.rollout.isHalted {
		hasLooked := c.look(now)
		if !hasLooked {
			return
		}
	}
	// The undo and the last commit wait until no start is in progress. The cases for a halted
	// command precede those that lead to the commit, and the reasons against an undo precede the
	// undo. After a halt here, the next step takes one of those cases.
	switch {
	case !c.rollout.isDone():
		for _, start := range c.rollout.next(now, c.targets) {
			start.Purpose, start.HasWorked = c.purpose, c.rollout.hasWorked
			c.effects.Start = append(c.effects.Start, start)
		}
	case c.isCommittingEarly() && !c.rollback.commit.isComplete():
		// The ending must say whether the rollback is committed.
	case c.isAbandoned, c.rollout.isHalted && c.forbidsUndo():
		c.conclude()
	case c.rollout.isHalted:
		servers := c.names(func(_ Member, t *target) bool { return t.needsUndo })
		c.stage, c.round, c.rollout = stageUndo, nil, newRollout(servers, c.options)
	case !c.watch.isConfirmed:
		// Nothing may be committed before the last look has confirmed the changed servers.
	case len(c.watch.changed) == 0 && c.hasStarted:
		c.halt("no server has confirmed that it works")
	case len(c.watch.changed) == 0:
		c.halt("no server was available")
	case len(c.options.Canaries) > 0:
		c.conclude()
	default:
		c.stage, c.round, c.effects.Relist = stageCommit, newRound(now, c.aliveServers()), true
	}
}

func (c *Command) undo(now time.Time) {
	if c.rollout.isDone() {
		c.conclude()
		return
	}
	for _, start := range c.rollout.next(now, c.targets) {
		start.IsUndo = true
		c.effects.Start = append(c.effects.Start, start)
	}
}

// Reverting reports that a server has begun its revert, before Finished. A revert can take minutes,
// in which the rest of the batch would take the broken version to more servers. A rollback
// may pass over the server, and so waits for its result.
func (c *Command) Reverting(server string) {
	if c.rollback == nil {
		c.haltAfterFailure(server)
	}
}

func (c *Command) haltAfterFailure(server string) {
	if c.summary.Problem == "" {
		c.failedFirst = server
	}
	c.halt("the install has failed on " + server)
}

// Passing reports that the release has passed the check of a server once, before Finished.
func (c *Command) Passing() {
	if c.stage == stageInstall {
		c.rollout.hasWorked = true
	}
}

// Finished passes the result of one of CommandEffects.Start.
func (c *Command) Finished(now time.Time, server string, r Result) {
	// This comes first, because a halted command must not retry.
	if r.Outcome == Busy && c.rollout.isHalted {
		r.Outcome = Skipped
	}
	if r.Outcome == Busy && c.waitsInVain(now) {
		r.Detail = "did not get its turn: " + r.Detail
	} else if r.Outcome == Busy {
		willRetry := c.rollout.retry(now, server, c.random)
		if willRetry {
			return
		}
		r.Detail = "did not get its turn within -timeout: " + r.Detail
	}
	c.rollout.remove(now, server)
	if c.rollback != nil {
		c.rollback.progressAt = now
	}
	if r.Outcome == Superseded {
		c.yield()
	}
	if c.stage == stageUndo {
		c.noteUndo(server, r)
		return
	}
	c.noteInstall(server, r)
}

func (c *Command) noteInstall(server string, r Result) {
	t := c.target(server)
	c.watch.nextAt = time.Time{} // the next start waits for a look, so that is due now
	isAway := r.Outcome == Unreachable || r.Outcome == InMaintenance
	if isAway && len(c.options.Canaries) == 0 {
		t.passedOver = &r // it catches up after the commit
		return
	}
	c.hasStarted = c.hasStarted || r.Outcome.Started()
	t.isReverted = r.Revert == OK
	t.mayHave = r.Outcome.Started() && !t.isReverted
	// An undo might take down a server that the release has repaired.
	replacedWorkingVersion, mayHaveInstalled := r.Outcome == OK && !r.WasDown, r.Outcome == Unknown && t.mayHave
	t.needsUndo = replacedWorkingVersion || mayHaveInstalled
	c.report(server, r)
	// mayPassOver precedes all that end the command. A failed revert precedes the other failures,
	// because only it forbids the undo.
	switch {
	case r.Outcome == OK:
		c.watch.changed = append(c.watch.changed, server)
		c.Passing()
	case c.mayPassOver(r):
		c.rollback.hasPassedOver = true
	case r.Revert != "" && r.Revert != OK:
		if c.failedFirst == server {
			c.summary.Problem = "" // the following problem says more
		}
		// The previous version may no longer start. An undo would break the servers that work.
		c.abandon(server + " failed to install, and then failed to revert")
	case r.Outcome == Unknown:
		c.halt("the outcome on " + server + " is unknown")
	case r.Outcome.Started():
		c.haltAfterFailure(server)
	default:
		c.halt("the install did not start on " + server)
	}
}

// noteUndo handles the result of an undo. Servers that the undo misses return to the wanted version
// when their leases end.
func (c *Command) noteUndo(server string, r Result) {
	t := c.target(server)
	var outcome Outcome
	var detail string
	cause := r.Cause
	switch {
	case r.Outcome == NotInstalled:
		t.mayHave = false
		outcome, detail = Failed, "it does not have the release"
	case r.Outcome == OK:
		t.mayHave, t.isReverted = false, true
		outcome, detail = Failed, "undone: "+r.Detail
	case r.Outcome.Started():
		// The previous version may no longer start, so the other servers keep the new one.
		c.halt("")
		outcome, detail = r.Outcome, DetailUndoFailed+r.Detail
		cause.FailedUndo = cause.UndoVersion
	default:
		if r.Outcome == Busy {
			c.halt("") // each of the other servers would wait as long for a turn
		}
		outcome, detail = Failed, "not undone: "+cmp.Or(r.Detail, string(r.Outcome))
	}
	if earlier := t.report; earlier.Outcome != OK {
		outcome, detail, cause = earlier.Outcome, earlier.Detail+"; "+detail, earlier.Cause.followedBy(cause)
	}
	c.report(server, Result{Outcome: outcome, Detail: detail, Cause: cause})
}
