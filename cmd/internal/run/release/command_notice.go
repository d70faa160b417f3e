package release

import (
	"math"
	"slices"
)

// Rule "An uncommitted version has a lease".
//
// This file decides whether the installs of a command have a lease, and what servers hear of it.

// choosePurpose returns the purpose of a command. statuses are those of its survey.
func choosePurpose(o Options, statuses []*Status) Purpose {
	var history []Wanted
	var mayHaveForgotten, isFleeing bool
	for _, status := range statuses {
		history = MergeHistories(history, status.History)
		mayHaveForgotten = mayHaveForgotten || status.LacksHistory
		isFleeing = isFleeing || status.Rollback != ""
	}
	switch {
	case len(o.Canaries) > 0:
		// A canary is meant to stay until the next release. It is never committed, so it is never a
		// rollback.
		return ForCanary
	case isRollback(o.Version, history, statuses):
		// A lapsed lease would bring back the version that the operator is fleeing.
		return ForRollback
	case len(history) == 0, history[0].Version == o.Version:
		// There is no other version to return to.
		return WithoutLease
	case mayHaveForgotten:
		// Without the earlier versions, this may be a rollback too.
		return WithoutLease
	case isFleeing:
		// A rollback was cancelled, so the wanted version is not one to return to.
		return WithoutLease
	}
	return ForLease
}

// isRollback reports whether version was first wanted before the wanted version was. A second try
// of a version that was rolled back is never one, so that it can be stopped and undone.
//
// Rule "An earlier version makes a rollback".
func isRollback(version string, history []Wanted, statuses []*Status) bool {
	isBehind := func(s *Status) bool { return s.Behind && s.Version != version }
	if len(history) > 0 && history[0].Version == version && slices.ContainsFunc(statuses, isBehind) {
		// The command may repeat a rollback that is committed, but not finished. Like any release,
		// it has a new stamp, so servers that already have the version also drain and reinstall it.
		history = history[1:]
	}
	firstWanted := func(version string) int64 {
		first := int64(math.MaxInt64)
		for _, status := range statuses {
			for _, w := range status.History {
				if w.Version == version {
					first = min(first, w.Millis)
				}
			}
		}
		return first
	}
	i := slices.IndexFunc(history, func(w Wanted) bool { return w.Version == version })
	wasRolledBack := i > 0 && firstWanted(history[i-1].Version) < firstWanted(version)
	return len(history) > 0 && firstWanted(version) < firstWanted(history[0].Version) && !wasRolledBack
}

// Notice returns what the driver must send to the alive servers, immediately if it has changed and
// otherwise every NoticeInterval. It returns nil before the first install. The driver adds the
// signer, and passes the replies to Noticed.
func (c *Command) Notice() *Notice {
	if c.rollout == nil {
		return nil
	}
	return &Notice{
		Stamp: c.stamp, Version: c.options.Version, Purpose: c.purpose,
		HasFailed: c.summary.Problem != "", HasEnded: c.stage == stageDone, GoesOn: c.rollback != nil,
	}
}

// Noticed passes the status with which a server has replied to a notice or another question.
func (c *Command) Noticed(status *Status) {
	if c.stage == stageInstall && status.Stopped.After(c.stamp) {
		c.isCancelled = true
		c.halt("the release was " + status.StoppedBy)
	}
}
