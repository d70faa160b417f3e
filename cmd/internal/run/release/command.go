package release

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"
)

// Options holds the flags of a command.
type Options struct {
	Plan
	Version string
	// Canaries are the only servers that install, if there are any. Nothing is committed then.
	Canaries []string
	// Timeout limits the wait for one server; 0 means no limit.
	Timeout time.Duration
	DryRun  bool
}

// CommandEffects is the work for the driver of a Command.
type CommandEffects struct {
	Ask  []Question
	Sign *Proposal // the driver calls Signed afterwards
	// Cancel takes back the starts in progress whose script has not begun. It precedes Start.
	Cancel  bool
	Start   []Start // the driver calls Finished for each
	Reports []Report
	// Relist asks for SetMembers now: the exit status must cover servers that have just joined.
	Relist bool
	// Done is set when the command has ended.
	Done *Summary
}

// Proposal asks the driver to sign the release, and to ask the servers whether they accept it.
type Proposal struct {
	Millis  int64 // of the stamp
	Servers []string
	// IsRollback lets a dry run pass although a load balancer cannot confirm drains.
	IsRollback bool
}

// Start asks the driver to start an install or an undo, and to follow it.
type Start struct {
	Server    string
	IsUndo    bool
	Purpose   Purpose
	HasWorked bool          // see Release
	Timeout   time.Duration // what is left of Options.Timeout; 0 means no limit
}

// Report is the entry of a server in the output. It replaces any earlier one.
type Report struct {
	Server  string
	Outcome Outcome
	Detail  string
	Cause   FullCause
}

// stage is a step of a command.
type stage uint8

const (
	stageSurvey stage = iota
	stageSign
	stageInstall
	stageUndo
	stageCommit
	stageDone
)

// Command is the state machine of one call of "serf release".
type Command struct {
	options Options
	random  *rand.Rand
	members map[string]Member
	targets map[string]*target
	stamp   Stamp   // zero until Signed
	purpose Purpose // empty until the survey has ended

	stage   stage    // only advances, and may skip stages
	round   *round   // the questions of the stage; nil between two looks, and in an undo
	rollout *rollout // nil before stageInstall; stageUndo gets a new one
	watch   watch
	// rollback is nil unless the command is a rollback, and all servers let it commit early.
	rollback *rollback

	// summary.Problem is set once the command has failed. halt keeps the first problem, and a
	// confirmed commit clears it.
	summary     Summary
	hasStarted  bool // a script has started, or may have
	isAbandoned bool // the command ends without undo or commit
	isCancelled bool // by a signal, a stop or a later release
	// failedFirst is the server whose failed install has halted the command. It may be empty.
	failedFirst string

	effects CommandEffects
}

// target is what the command knows about one server.
type target struct {
	status     *Status // the last one; may be nil
	isDown     bool    // by the last status or the last change in the list
	hasServed  bool    // since the survey, or during an earlier try of the version
	passedOver *Result // why it does not install: it is unreachable or in maintenance
	mayHave    bool    // it has the release, or may have
	needsUndo  bool    // if the release fails
	isReverted bool    // by itself, or in the undo
	report     *Report // the last one
}

func (t *target) setDown(isDown bool) { t.isDown, t.hasServed = isDown, t.hasServed || !isDown }

// NewCommand returns a command. members must come from a view that is not doubtful.
func NewCommand(now time.Time, o Options, members []Member, random *rand.Rand) *Command {
	c := &Command{options: o, random: random, targets: make(map[string]*target)}
	c.SetMembers(members)
	c.round = newRound(now, c.aliveServers())
	return c
}

// SetMembers passes the current member list, with the members that are not servers.
func (c *Command) SetMembers(members []Member) {
	old := c.members
	c.members = make(map[string]Member, len(members))
	for _, m := range members {
		c.members[m.Name] = m
		if m.Presence != NotAServer && m != old[m.Name] {
			// Only a change counts: with a rare check, an unchanged tag is older than the last
			// status.
			c.target(m.Name).setDown(!m.Up)
		}
	}
}

func (c *Command) target(name string) *target {
	if c.targets[name] == nil {
		c.targets[name] = new(target)
	}
	return c.targets[name]
}

// names returns the sorted servers for which keep returns true.
func (c *Command) names(keep func(Member, *target) bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.targets)), func(name string) bool { return !keep(c.members[name], c.targets[name]) })
}

func (c *Command) aliveServers() []string {
	return c.names(func(m Member, _ *target) bool { return m.Presence == Alive })
}

// Replied passes the reply to one of CommandEffects.Ask.
func (c *Command) Replied(now time.Time, q Question, r Reply) {
	// These two precede the test of the round, because an early commit has its own round, which
	// runs concurrently with the looks.
	if q.Commit && r.Status != nil && r.Status.Wanted == c.stamp {
		c.summary.Committed = true
	}
	if c.rollback != nil && q.round == c.rollback.commit {
		q.round.note(now, q.Server, r, true) // the last stage asks again, and judges each server
	}
	if q.round != c.round {
		return // the reply is for the early commit, or for a round that has ended
	}
	if t := c.target(q.Server); r.Status != nil {
		c.Noticed(r.Status)
		t.status = r.Status
		// A check without a fresh result changes nothing.
		staysUp := r.Status.Health == Checking && !t.isDown
		t.setDown(r.Status.Health != Serving && !staysUp)
	}
	isFinal := true
	switch c.stage {
	case stageSurvey:
		isFinal = isSurveyed(r) || now.Sub(q.round.began) >= patienceMin
	case stageInstall:
		isFinal = c.examine(now, q.Server, r)
	case stageCommit:
		isFinal = c.hasAnsweredCommit(now, q.Server, r)
	}
	q.round.note(now, q.Server, r, isFinal)
}

// Interrupt starts no more scripts. The command waits for those that have begun, and then ends
// without undo or commit. A commit that has begun goes on, but not for silent servers.
//
// Rule "A stop undoes and a cancel does not".
func (c *Command) Interrupt() {
	if c.summary.Problem == "" {
		c.summary.Cause.Interrupted = true
	}
	c.isCancelled = true
	c.abandon("the command was interrupted")
}

// yield ends the command because a later release has begun. That may be an urgent rollback, with
// which an undo would compete for turns.
func (c *Command) yield() {
	c.summary.Cause.Superseded, c.isCancelled = true, true
	c.abandon(detailSuperseded)
}

// abandon is like halt, but nothing is undone.
func (c *Command) abandon(problem string) {
	c.isAbandoned = true
	c.halt(problem)
}

// halt starts no more scripts in the current stage.
func (c *Command) halt(problem string) {
	c.summary.Problem = cmp.Or(c.summary.Problem, problem)
	c.effects.Cancel = true
	if c.rollout != nil {
		c.rollout.halt()
	}
}

// Tick applies the rules, and returns the effects since the last call.
func (c *Command) Tick(now time.Time) CommandEffects {
	switch c.stage {
	case stageSurvey:
		c.survey(now)
	case stageInstall:
		c.install(now)
	case stageUndo:
		c.undo(now)
	case stageCommit:
		if c.round.isComplete() {
			c.concludeCommit()
		}
	}
	e := c.effects
	c.effects = CommandEffects{}
	if c.round != nil {
		e.Ask = c.round.questions(now, Question{Commit: c.stage == stageCommit})
	}
	if c.isCommittingEarly() && c.stage == stageInstall {
		e.Ask = append(e.Ask, c.rollback.commit.questions(now, Question{Commit: true})...)
	}
	return e
}

// Awaited returns the servers whose replies the command waits for, and what it wants of each.
func (c *Command) Awaited() map[string]string {
	if c.round == nil || (c.stage == stageInstall && c.rollout.isHalted) {
		return nil
	}
	awaited := make(map[string]string)
	for server := range c.round.open { //order-free: fills a map
		switch status := c.round.replies[server].Status; {
		case status == nil:
			awaited[server] = "its reply"
		case c.stage == stageCommit:
			awaited[server] = "its disk"
		default:
			awaited[server] = fmt.Sprintf("its check to pass (%s)", cmp.Or(status.Problem, string(status.Health)))
		}
	}
	return awaited
}

func (c *Command) report(server string, result Result) {
	r := Report{Server: server, Outcome: result.Outcome, Detail: result.Detail, Cause: result.Cause}
	if r.Outcome == InMaintenance || r.Outcome == Superseded {
		// Scripts read the outcomes of "serf run", which has neither of these.
		r.Outcome = Skipped
	}
	t := c.target(server)
	r.Cause.Reverted = t.isReverted
	t.report = &r
	c.effects.Reports = append(c.effects.Reports, r)
}
