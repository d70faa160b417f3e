package release

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// Rule "The command asks before it starts".
//
// This file decides whether a release starts at all, and with which stamp.

// isSurveyed reports whether asking the server again would add nothing. Its agent may be
// restarting, or its service may have died since the last attempt of a rare check.
func isSurveyed(r Reply) bool {
	if r.Status == nil {
		return r.Refusal.Outcome != Unreachable
	}
	return r.Status.Health != Checking
}

func (c *Command) survey(now time.Time) {
	if c.isAbandoned {
		c.conclude()
		return
	}
	if !c.round.isComplete() {
		return
	}
	c.choosePolicy()
	var top Stamp
	for _, name := range slices.Sorted(maps.Keys(c.round.replies)) {
		r := c.round.replies[name]
		if r.Status == nil {
			c.noteRefusal(name, r.Refusal)
			continue
		}
		top = highest(now, top, r.Status.Highest, r.Status.Stopped)
		switch {
		case r.Status.Health == Maintenance:
			c.target(name).passedOver = &Result{Outcome: InMaintenance, Detail: detailMaintenance}
		case r.Status.StoreError != "" && c.isSelected(name) && c.rollback == nil:
			// Its disk is full. The servers before it would install, only to be undone.
			// That does not block a rollback, which is urgent, or a canary on another server.
			c.noteRefusal(name, unwritable(Skipped, r.Status.StoreError))
		}
	}
	c.round = nil
	mayStart := c.checkServers()
	if !mayStart {
		return
	}
	// The clock alone fails after a release from a host whose clock was ahead. A counter alone
	// fails if the servers with the latest stamp are away: their release would win on their return.
	c.stage = stageSign
	c.effects.Sign = &Proposal{Millis: max(now.UnixMilli(), top.Millis+1), Servers: c.available(), IsRollback: c.purpose == ForRollback}
}

// choosePolicy decides from the survey how the command treats failures, and servers that are down.
func (c *Command) choosePolicy() {
	var statuses []*Status
	for _, name := range c.names(func(_ Member, t *target) bool { return t.status != nil }) {
		t := c.targets[name]
		// CI may repeat the job of a version that has just taken the database down.
		t.hasServed = !t.isDown || t.status.ServedDuring == c.options.Version
		statuses = append(statuses, t.status)
	}
	c.purpose = choosePurpose(c.options, statuses)
	c.summary.IsLeased, c.summary.IsRollback = c.purpose == ForLease, c.purpose == ForRollback
	if c.purpose == ForRollback {
		c.rollback = newRollback(statuses)
	}
}

// noteRefusal handles a server that would not install. A server that is reachable would keep
// getting requests with the old version, so nothing starts unless it is in maintenance.
//
// The release goes ahead without a server that does not reply or is in maintenance. Losing one host
// must not block all releases, and the server catches up later.
func (c *Command) noteRefusal(server string, refusal Result) {
	if refusal.Outcome == Unreachable || c.members[server].Maintenance {
		c.target(server).passedOver = &refusal
		return
	}
	c.report(server, refusal)
	if c.rollback != nil && refusal.Outcome == Skipped && !refusal.Unanswered {
		return // a dry run has found that it cannot install, and the rollback would pass over it
	}
	c.halt(server + " rejected the release")
}

// available returns the servers that have replied, and are not in maintenance.
func (c *Command) available() []string {
	return c.names(func(_ Member, t *target) bool { return t.status != nil && t.passedOver == nil })
}

// checkServers ends the command and returns false if the release must not start.
func (c *Command) checkServers() bool {
	available := c.available()
	for _, name := range c.options.Canaries {
		if !slices.Contains(available, name) {
			c.halt("the canary " + name + " is not available")
		}
	}
	// Servers that are down count, because they go first. Otherwise neither the first release nor
	// a rollback during an outage could start.
	if c.summary.Problem == "" && len(available) <= c.options.MinUp {
		c.summary.TooFew = true
		c.halt(fmt.Sprintf("too few servers are available: found %d, but -min-up=%d needs %d (reachable and not in maintenance)",
			len(available), c.options.MinUp, c.options.MinUp+1))
	}
	if c.summary.Problem != "" {
		c.conclude()
		return false
	}
	return true
}

// Signed passes the stamp of the signed release, and the refusals of the servers by name. If
// signing has failed, the driver calls Interrupt first.
func (c *Command) Signed(stamp Stamp, refusals map[string]Result) {
	c.stamp = stamp
	for _, name := range slices.Sorted(maps.Keys(refusals)) {
		c.noteRefusal(name, refusals[name])
	}
	mayStart := c.checkServers()
	if !mayStart {
		return
	}
	servers := slices.DeleteFunc(c.available(), func(name string) bool { return !c.isSelected(name) })
	if c.options.DryRun {
		c.concludeDryRun(servers)
		return
	}
	c.stage, c.rollout = stageInstall, newRollout(servers, c.options)
	c.rollout.isRollback = c.purpose == ForRollback
}

func (c *Command) isSelected(server string) bool {
	return len(c.options.Canaries) == 0 || slices.Contains(c.options.Canaries, server)
}
