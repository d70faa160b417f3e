package release

import (
	"slices"
	"time"
)

// Rule "A rollback is committed first".
//
// While the record names a version that the operator has rejected, each failure would bring that
// version back. So a rollback is committed at its first good server, and goes on with the others.
// If the command ends first, they catch up.

// rollback is the state of a command that rolls back.
type rollback struct {
	isOutage bool   // the survey has found most servers down, and none that serves
	commit   *round // carries the record to the servers; nil before the first good server

	hasPassedOver bool
	progressAt    time.Time // when a server last got its result, or was out without one
}

func newRollback(statuses []*Status) *rollback {
	count := make(map[Health]int)
	for _, status := range statuses {
		count[status.Health]++
	}
	return &rollback{isOutage: count[Serving] == 0 && 2*count[Down] > len(statuses)-count[Maintenance]}
}

func (c *Command) isCommittingEarly() bool { return c.rollback != nil && c.rollback.commit != nil }

// commitEarly begins the commit once a server is ok, even if another has failed. In an outage, the
// load may keep all servers from lasting, so one passed check is enough.
func (c *Command) commitEarly(now time.Time) {
	r := c.rollback
	if r == nil || c.isCancelled {
		return
	}
	isDue := r.commit == nil && (len(c.watch.changed) > 0 || (r.isOutage && c.rollout.hasWorked))
	wasMissed := r.commit != nil && r.commit.isComplete() && !c.summary.Committed && !c.rollout.isDone()
	if isDue || (wasMissed && now.Sub(r.commit.began) >= patienceMin) {
		r.commit = newRound(now, c.aliveServers())
	}
}

// forbidsUndo reports whether the servers keep the version after a failure. Only a stop undoes a
// rollback, and only before its commit.
//
// A commit cannot be withdrawn, because any server may already have passed on the record. After a
// cancel before the commit, the changed servers keep their version, and the rollback goes no
// further.
func (c *Command) forbidsUndo() bool {
	return c.isCommittingEarly() || (c.rollback != nil && !c.isCancelled)
}

// mayPassOver reports whether the command goes on after a result other than OK. A rollback passes
// over a server that cannot install, but not over one that the version has taken down.
//
// After the commit, it also passes over a server that the command has lost. During the install, the
// outcome may become Unknown, for example because the server has not replied for contactTimeout or
// its agent has restarted. After the server was ok, the command's agent may list it as failed. A
// lost server no longer counts as ok.
//
// A rollback that has passed over a server exits with ExitIncomplete if at least one server still
// counts as ok and at least one has confirmed the record. Otherwise, if scripts have run, the
// status is 2, even after the commit.
func (c *Command) mayPassOver(r Result) bool {
	if c.rollback == nil {
		return false
	}
	switch r.Outcome {
	case Skipped:
		return r.Cause.Unwritable
	case Failed:
		return true
	case Unhealthy:
		return r.WasDown
	case Unknown:
		return r.WasDown || c.isCommittingEarly() // otherwise the version may have crashed the host
	}
	return false
}

// noteProgress is called in each step of the rollout. The time of waitsInVain does not run while
// any remaining server is down.
func (c *Command) noteProgress(now time.Time) {
	isOut := func(e *entry) bool { return c.targets[e.server].isDown }
	if c.rollback != nil && slices.ContainsFunc(c.rollout.entries, isOut) {
		c.rollback.progressAt = now
	}
}

// waitsInVain reports whether a busy server will get no turn, because one that was passed over
// stays down. That one tries again only when the command has ended, which -timeout would delay.
func (c *Command) waitsInVain(now time.Time) bool {
	r := c.rollback
	return r != nil && r.hasPassedOver && now.Sub(r.progressAt) >= 2*patienceMin+c.options.HealthyFor
}
