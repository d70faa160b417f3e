package release

import "slices"

// This file decides whether the installs of a command have a lease, and what servers hear of it.

// choosePurpose returns the purpose of the command, after its survey.
func (c *Command) choosePurpose() Purpose {
	var history []Wanted
	var remembers, mayHaveForgotten, isFleeing bool
	for _, name := range c.names(func(_ Member, t *target) bool { return t.status != nil }) {
		status := c.targets[name].status
		history = MergeHistories(history, status.History)
		remembers = remembers || slices.ContainsFunc(status.History, func(w Wanted) bool { return w.Version == c.options.Version })
		mayHaveForgotten = mayHaveForgotten || !status.HasLeases || status.LacksHistory
		isFleeing = isFleeing || status.Rollback != ""
	}
	switch {
	case len(c.options.Canaries) > 0:
		return ForCanary
	case len(history) == 0, history[0].Version == c.options.Version:
		// There is no other version to return to.
		return WithoutLease
	case remembers:
		// A lapsed lease would bring back the version that the operator is fleeing.
		return ForRollback
	case mayHaveForgotten:
		// An older agent keeps no history, so this may be a rollback too.
		return WithoutLease
	case isFleeing:
		// A rollback was cancelled, so the wanted version is not one to return to.
		return WithoutLease
	}
	return ForLease
}

// Notice returns what the driver must send to the alive servers, immediately if it has changed and
// otherwise every NoticeInterval. It returns nil before the first install. The driver adds the
// signer, and passes the replies to Noticed.
func (c *Command) Notice() *Notice {
	if c.rollout == nil {
		return nil
	}
	hasFailed := c.summary.Problem != ""
	return &Notice{Stamp: c.stamp, Version: c.options.Version, Purpose: c.summary.Purpose, HasFailed: hasFailed, HasEnded: c.stage == stageDone}
}

// Noticed passes the status with which a server has replied to a notice or another question.
func (c *Command) Noticed(status *Status) {
	if c.stage == stageInstall && status.Stopped.After(c.stamp) {
		c.halt("the release was " + status.StoppedBy)
	}
}
