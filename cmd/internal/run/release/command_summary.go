package release

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// Rule "The exit status covers every server".
//
// This file ends a command: it accounts for every server, and chooses the exit status.

// The exit statuses of a command.
const (
	ExitOK           = 0
	ExitNotStarted   = 1
	ExitNotCommitted = 2
	ExitIncomplete   = 3
)

const detailReplaced = "it no longer has this release"

// Summary describes the end of a command.
type Summary struct {
	// ExitStatus is 0 after a success, 1 if no script has started, 2 after a failure or an
	// interruption, and 3 if servers lack a committed release. A rollback can be committed with 2.
	ExitStatus int
	Committed  bool
	// Problem is the reason for the exit status 1 or 2. TooFew reports that it is about MinUp.
	Problem string
	TooFew  bool
	// Servers is the number of servers, without those that have left or are in maintenance.
	Servers int
	// Installed are the servers that have confirmed the version after a commit. Without a commit,
	// they are the servers that may have it. After a stop that has come too late, they have the
	// committed release.
	Installed []string
	// Lacking are the servers that cause the exit status 3.
	Lacking []string
	// Cause can have Superseded, and Interrupted if that is the Problem.
	Cause Cause
	// IsLeased reports that servers give up the version by themselves unless it is committed.
	// IsRollback reports that they do not, because it was first wanted before the wanted version.
	IsLeased, IsRollback bool
}

// hasAnsweredCommit returns false while the server is still writing, or may be restarting.
func (c *Command) hasAnsweredCommit(now time.Time, server string, r Reply) bool {
	switch {
	case now.Sub(c.round.began) >= patienceMin:
		return true
	case r.Status == nil:
		return r.Refusal.Outcome != Unreachable || c.members[server].Presence != Alive || c.isAbandoned
	}
	return r.Status.Stored || r.Status.StoreError != ""
}

// Unlisted returns the failed and departed servers that statuses name, and that are not among the
// listed members. An agent that has restarted knows none of them, but load balancers may use them.
func Unlisted(listed map[string]Member, statuses []*Status) map[string]Member {
	found := make(map[string]Member)
	for _, status := range statuses {
		for _, name := range status.Reserves {
			found[name] = cmp.Or(found[name], Member{Name: name, Presence: HasLeft, Up: true})
		}
		for _, name := range status.Failed {
			found[name] = Member{Name: name, Presence: HasFailed}
		}
	}
	for name := range listed { //order-free: only deletes
		delete(found, name)
	}
	return found
}

// allServers returns the sorted servers that the command must account for.
func (c *Command) allServers() (servers []Member) {
	var statuses []*Status
	for _, t := range c.targets { //order-free: Unlisted forms a union
		if t.status != nil {
			statuses = append(statuses, t.status)
		}
	}
	all := Unlisted(c.members, statuses)
	for name := range c.targets { //order-free: fills a map
		all[name] = cmp.Or(c.members[name], all[name], Member{Name: name})
	}
	for _, name := range c.options.Canaries {
		all[name] = cmp.Or(all[name], Member{Name: name})
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if c.isSelected(name) {
			servers = append(servers, all[name])
		}
	}
	return servers
}

// absence returns why m has not installed the release.
func (c *Command) absence(m Member) Result {
	switch passedOver := c.target(m.Name).passedOver; {
	case m.Presence == HasFailed:
		return memberFailed(Unreachable)
	case m.Presence == HasLeft:
		return Result{Outcome: Skipped, Detail: DetailLeft, Cause: FullCause{MemberLeft: true}}
	case m.Presence == NotAServer:
		return Result{Outcome: Skipped, Detail: "it does not offer the service"}
	case passedOver != nil:
		return *passedOver
	}
	return Result{Outcome: Skipped}
}

// conclude ends a command that has not reached the end of its rollout.
func (c *Command) conclude() {
	for _, m := range c.allServers() {
		t := c.target(m.Name)
		if t.report == nil {
			c.report(m.Name, c.absence(m))
		}
		if t.mayHave {
			c.summary.Installed = append(c.summary.Installed, m.Name)
		}
		if t.mayHave || !isExcused(m) {
			// A server that has entered maintenance after its install still belongs in the total.
			c.summary.Servers++
		}
	}
	switch {
	case c.summary.Problem == "":
		c.finish(ExitOK)
	case c.hasStarted:
		c.finish(ExitNotCommitted)
	default:
		c.finish(ExitNotStarted)
	}
}

// concludeDryRun succeeds if the release would go ahead, even with ExitIncomplete.
func (c *Command) concludeDryRun(available []string) {
	ready := slices.DeleteFunc(available, func(name string) bool { return c.targets[name].report != nil })
	for _, name := range ready {
		c.report(name, Result{Outcome: Ready})
	}
	if len(ready) == 0 {
		c.halt("no server can install")
	}
	c.conclude()
}

// reservesOutnumber reports whether "serf render" may list the servers that have left. It does so
// when a bad configuration has stopped most agents, but not their services.
func reservesOutnumber(servers []Member) bool {
	balance := 0
	for _, m := range servers {
		switch {
		case m.isReserve():
			balance++
		case m.Presence == Alive:
			balance--
		}
	}
	return balance > 0
}

// concludeCommit ends the command after the commit. Nothing is undone even without a confirmation,
// because a server may have the record all the same, and would pass it on.
func (c *Command) concludeCommit() {
	confirms := func(name string) bool {
		status := c.round.replies[name].Status
		return status != nil && status.Wanted == c.stamp
	}
	if !slices.ContainsFunc(slices.Sorted(maps.Keys(c.round.replies)), confirms) {
		c.summary.Problem, c.summary.Cause.Interrupted = "no server confirmed the commit", false
		if c.summary.Committed {
			c.summary.Problem = "no server confirmed that the rollback finished"
		}
		c.conclude()
		return
	}
	c.summary.Problem, c.summary.Cause.Interrupted = "", false // an interruption has come too late
	servers := c.allServers()
	reservesCount := reservesOutnumber(servers)
	for _, m := range servers {
		verdict, lacks := c.judgeCommit(m, reservesCount)
		c.summary.Cause.Superseded = c.summary.Cause.Superseded || verdict.Outcome == Superseded
		switch last := c.target(m.Name).report; {
		case last == nil:
			c.report(m.Name, verdict)
		case last.Outcome != OK:
			lacks = true // a rollback has passed over it
		case lacks:
			verdict.Outcome = Unknown
			c.reportRelapse(m.Name, verdict)
		}
		switch {
		case lacks:
			c.summary.Lacking = append(c.summary.Lacking, m.Name)
		case verdict.Outcome == OK:
			c.summary.Installed = append(c.summary.Installed, m.Name)
		}
	}
	c.summary.Servers = len(c.summary.Installed) + len(c.summary.Lacking)
	if len(c.summary.Lacking) > 0 {
		c.finish(ExitIncomplete)
		return
	}
	c.finish(ExitOK)
}

// judgeCommit returns the state of m after the commit. lacks reports that it could get requests
// with another version, now or after a restart.
//
// The cases about the record precede the one for the installed version: a server that has the
// version, but has not stored this record, still lacks the release.
func (c *Command) judgeCommit(m Member, reservesCount bool) (verdict Result, lacks bool) {
	reply, wasAsked := c.round.replies[m.Name]
	t, status := c.target(m.Name), reply.Status
	switch {
	case m.isReserve() && reservesCount && !t.mayHave:
		// See reservesOutnumber. A server that left after its install has the right version.
		const detail = DetailLeft + " without being drained, as most servers have, so it may still get requests"
		return Result{Outcome: Unreachable, Detail: detail, Cause: FullCause{MemberLeft: true}}, true
	case status == nil && m.Presence != Alive:
		// A failed member may only be cut off, and load balancers keep it while it works.
		return c.absence(m), m.Presence == HasFailed
	case status == nil && wasAsked:
		// Without the record, it would not catch up after a maintenance, or would revert too far.
		return reply.Refusal, true
	case status == nil:
		return Result{Outcome: Skipped, Detail: "it joined during the commit"}, true
	case status.Wanted != c.stamp || status.Highest.After(c.stamp):
		// Another command has overtaken this one, so the server will not keep the version.
		return Result{Outcome: Superseded, Detail: detailSuperseded}, true
	case status.StoreError != "":
		// Its disk is full, and a restart would lose the record and any hold.
		return unwritable(Skipped, status.StoreError), true
	case !status.Stored:
		// Its disk hangs, with the same risk.
		return Result{Outcome: Skipped, Detail: "it has not stored the record yet"}, true
	case status.Installed == c.stamp:
		return Result{Outcome: OK}, false
	case status.Health == Maintenance:
		return Result{Outcome: InMaintenance, Detail: detailMaintenance + "; it will install before serving again"}, false
	case t.mayHave:
		return Result{Outcome: Unknown, Detail: detailReplaced}, true
	}
	return Result{Outcome: Skipped, Detail: "it joined or came back in the meantime and has not caught up yet"}, true
}

func (c *Command) finish(exitStatus int) {
	c.stage, c.round = stageDone, nil
	c.summary.ExitStatus = exitStatus
	c.effects.Done = &c.summary
}
