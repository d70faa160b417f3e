package release

import (
	"cmp"
	"slices"
	"time"
)

// Rule "A new version is committed last".
//
// A version can pass its check, and die a minute later. So the command keeps looking at the servers
// that it has changed, and starts the next one only right after a look.

const (
	// lookInterval is the time between two looks.
	lookInterval = 500 * time.Millisecond
	// contactTimeout is how long a changed server may be silent, as when its agent restarts.
	contactTimeout = time.Minute
	// lastLooksMax limits how often the last look is taken because one server has delayed it.
	lastLooksMax = 3
)

// watch is the state of the looks.
type watch struct {
	changed     []string // the servers that were ok, in that order
	nextAt      time.Time
	lastLooks   int  // looks that have begun after the last install
	isConfirmed bool // the last look is complete
}

// look continues the look in progress, or begins one. It reports whether a look has just ended.
func (c *Command) look(now time.Time) bool {
	w := &c.watch
	if c.round == nil {
		if now.Before(w.nextAt) {
			return false
		}
		if c.rollout.isDone() {
			w.lastLooks++
		}
		c.round, w.nextAt = newRound(now, c.serversToExamine()), now.Add(lookInterval)
	}
	if !c.round.isComplete() {
		return false
	}
	// While one server took a minute to reply, the service of another may have died.
	isStale := slices.ContainsFunc(w.changed, func(name string) bool {
		reply, wasAsked := c.round.replies[name]
		return wasAsked && now.Sub(reply.at) > Freshness
	})
	hasFreshLastLook := w.lastLooks > 0 && !isStale
	w.isConfirmed = hasFreshLastLook || w.lastLooks == lastLooksMax
	c.round = nil
	return true
}

// serversToExamine returns the changed servers that have a problem in the list. It adds the first
// changed server, which has had the version longest: with a long check_interval, the list lags by
// minutes. The last look asks all servers, because any of them may know a higher stamp.
func (c *Command) serversToExamine() (servers []string) {
	for _, name := range c.watch.changed {
		m := c.members[name]
		if !isExcused(m) && (len(servers) == 0 || m.Presence != Alive || !m.Up) {
			servers = append(servers, name)
		}
	}
	if c.rollout.isDone() {
		servers = slices.Compact(slices.Sorted(slices.Values(append(servers, c.aliveServers()...))))
	}
	return servers
}

// isExcused reports whether an operator has taken m out. That says nothing about the release.
func isExcused(m Member) bool {
	return m.Presence == HasLeft || m.Presence == NotAServer || m.Maintenance
}

// examine handles a reply during a look. It returns false if the server must be asked again.
func (c *Command) examine(now time.Time, server string, r Reply) (isFinal bool) {
	if r.Status != nil && highest(now, r.Status.Highest).After(c.stamp) {
		// A rollback has begun, and this command must neither commit nor compete for turns.
		c.yield()
		return true
	}
	if !slices.Contains(c.watch.changed, server) {
		return true // it was asked only for its highest stamp
	}
	isOverdue := now.Sub(c.round.began) >= max(contactTimeout, c.options.WaitHealthy)
	if r.Status == nil {
		return c.examineSilence(server, r.Refusal, isOverdue)
	}
	return c.examineStatus(server, r.Status, isOverdue)
}

// examineSilence is examine for a changed server that has not sent a status.
func (c *Command) examineSilence(server string, refusal Result, isOverdue bool) (isFinal bool) {
	switch m := c.members[server]; {
	case isExcused(m):
		// An operator has taken it out, which says nothing about the release.
	case m.Presence == HasFailed:
		// The new version may have crashed the host.
		c.relapse(server, memberFailed(Unhealthy))
	case isOverdue:
		// A restart of its agent would be over by now, and nothing confirms that it still serves.
		refusal.Outcome = Unknown
		c.relapse(server, refusal)
	default:
		return false
	}
	return true
}

// examineStatus is examine for a changed server that has sent its status.
func (c *Command) examineStatus(server string, status *Status, isOverdue bool) (isFinal bool) {
	problem := Result{Outcome: Unhealthy, Detail: status.Problem, Cause: FullCause{CheckPaused: status.Paused}}
	switch {
	case status.Health == Maintenance:
		// An operator has drained it, and may have stopped the service on purpose.
	case status.Installed != c.stamp:
		// The host was restored from a backup, or has lost its file.
		c.relapse(server, Result{Outcome: Unknown, Detail: detailReplaced})
	case status.Health == Down && status.Starting && !isOverdue:
		// After a reboot, the service may start later than its agent.
		return false
	case status.Health == Down:
		c.relapse(server, problem)
	case status.Health == Serving && status.Lapsed:
		// A version that crashes and is restarted in a loop may be up at this moment.
		c.relapse(server, Result{Outcome: Unhealthy, Detail: "its service was down for a while"})
	case status.Health == Serving:
		// It still serves the release, so its outcome stays ok.
	case isOverdue:
		problem.Detail = cmp.Or(problem.Detail, "it is "+string(status.Health))
		c.relapse(server, problem)
	default:
		return false
	}
	return true
}

// reportRelapse reports a problem of a server that was ok.
func (c *Command) reportRelapse(server string, r Result) {
	r.Detail, r.Cause.BrokeLate = DetailRelapse+r.Detail, true
	c.report(server, r)
}

func (c *Command) relapse(server string, r Result) {
	c.reportRelapse(server, r)
	if c.isCommittingEarly() && c.members[server].Presence == HasFailed {
		// One lost host must not keep the rejected version on the others.
		c.rollback.hasPassedOver = true
		c.watch.changed = slices.DeleteFunc(c.watch.changed, func(name string) bool { return name == server })
		return
	}
	c.halt(server + " is no longer serving the release")
}
