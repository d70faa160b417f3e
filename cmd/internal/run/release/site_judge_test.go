package release

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// This file judges a site from outside: by the scripts that run, the services that work, what the
// load balancer lists and what commands print. Each excuse is a limit that the manual states.

// noticeTime is how long gossip and checks need to notice a fault.
const noticeTime = detectionTime + 4*time.Second

type judge struct {
	*site
	violations []string
	seen       map[string]int // how often each promise was put to the test

	// faultAt is when a server was last lost, added or taken out, or the network has changed.
	faultAt time.Time
	// unlinkedAt is when there was last a partition, or an agent last ended.
	unlinkedAt time.Time
}

// hostHistory is what the judge remembers about a host.
type hostHistory struct {
	startedAt, killedAt time.Time // of the service
	diedAt              time.Time // of the service, other than in a script
	restartsTill        time.Time // a script has stopped the service
	announcedAt         time.Time // last, outside an install
	diskFullAt          time.Time // when a write has last failed
	restoredAt          time.Time // from a backup
	questions           int
	scriptsRun          int
	wanted              []string // the versions of its records, without repeats in a row
	lastKind            string   // of the last script
	// drafts has the calls that have downloaded a version here before any commit of it.
	drafts map[string]*call

	// The install in progress.
	isActive           bool
	beganAt, drainedAt time.Time
	scripts            []Script
	hadRecord          bool
	wasDownWith        string // the wanted version, if it was installed and down before a release
	wasDown            bool   // its check failed at the end of its wait for a turn
	wasHeld            bool
	keptTurn           bool  // of an earlier install
	wasRepaired        bool  // an install has found it down since its last record
	peerRecord         Stamp // the highest that a reachable server had at its start

	takenOutAt time.Time // by an install, after which it has not worked; or zero
	batch      int       // of the command of that install; 1 without one
	installed  Stamp     // of the last success
	failedAt   time.Time // of the last script for failed
	failed     *Record
	// failedToInstall is like failed, but lasts until the next script or the end of the agent.
	failedToInstall *Record
	neverRecovered  string // the last version that has failed here, until it succeeds
	recovered       string // the last version that has failed here, and then succeeded
	sharedByAll     Stamp  // the last release whose version all servers have had
	owed            Stamp  // what it must install before it serves again
	wasSafe         bool   // it was serving and idle when its agent ended
	calmSince       time.Time
}

// callHistory is what the judge remembers about a call.
type callHistory struct {
	surveyed       int64   // the highest record that it saw before it signed
	hadRecord      bool    // a server of the survey had one
	sawRollback    bool    // a server of the survey had an uncommitted rollback
	sawServing     []*host // in the survey
	firstScriptAt  time.Time
	touched        []*host // whose script has begun
	served         []*host // those of touched that had been serving
	isInterrupted  bool
	wasOK          bool // on a server
	hasFailedAt    time.Time
	revertFailedAt time.Time
	endedAt        time.Time
}

// expect counts a test of a promise, and notes a violation unless it holds.
func (j *judge) expect(promise string, holds bool, about string) {
	j.seen[promise]++
	if !holds {
		j.logf("VIOLATED: %s (%s)", promise, about)
		j.violations = append(j.violations, fmt.Sprintf("%s (%s at %v)", promise, about, j.now.Sub(epoch)))
	}
}

func (j *judge) noteFault()                   { j.faultAt = j.now }
func (j *judge) isCalmSince(t time.Time) bool { return j.faultAt.Before(t.Add(-noticeTime)) }

func (j *judge) isLinkedSince(t time.Time) bool { return j.unlinkedAt.Before(t.Add(-noticeTime)) }

func (j *judge) count(matches func(*host) bool) (n int) {
	for _, h := range j.hosts {
		if matches(h) {
			n++
		}
	}
	return n
}

// isWhole reports whether there is no partition.
func (j *judge) isWhole() bool {
	return j.balancer.side == j.ci.side && j.count(func(h *host) bool { return h.side != j.ci.side }) == 0
}

func (j *judge) agentEnds(h *host) {
	j.noteFault()
	j.unlinkedAt = j.now
	p := &h.history
	p.wasSafe = h.serves() && j.now.Sub(p.calmSince) > 2*storeInterval
	p.failed, p.failedToInstall = nil, nil
	if last := len(p.scripts) - 1; last >= 0 && h.file.Version == Unfinished && h.file.Held && p.installed == (Stamp{}) {
		p.failed, p.failedAt = p.scripts[last].Record, j.now
	}
	p.isActive, p.scripts = false, nil
}

func (j *judge) agentStarted(h *host) {
	j.noteFault()
	if h.history.wasSafe {
		j.expect("a restart of an idle agent drains nothing", !h.announcement.Drained, h.name)
	}
	h.history.installed = h.file.Installed
}

// examine is called on each tick of a host with an agent.
func (j *judge) examine(h *host) {
	p := &h.history
	if !j.now.Before(h.worksUntil) && len(p.scripts) == 0 {
		p.diedAt = h.worksUntil
	}
	if p.installed.After(h.file.Record.stamp()) && j.count(func(o *host) bool {
		return o.machine != nil && o.side == h.side && o.announcement.Version != h.version
	}) == 0 {
		p.sharedByAll = p.installed
	}
	if h.side != j.ci.side {
		j.unlinkedAt = j.now
	}
	if p.isActive || h.isDiskFull {
		p.calmSince = j.now
	}
	if h.maintenance || h.lacksKey {
		p.failed, p.hadRecord = nil, false
	}
	if h.maintenance || (h.works() && !p.isActive) {
		p.takenOutAt = time.Time{}
	}
	if p.owed.After(p.installed) {
		tags := h.tags()
		j.expect("a server catches up before it serves after a maintenance", !tags.Up && (!tags.Deploying || tags.Held || tags.Maintenance), h.name)
	} else {
		p.owed = Stamp{}
	}
	if j.now.Before(h.history.restartsTill) && !h.works() && h.boots == 0 {
		j.expect("a server is drained while a script restarts it", !h.isAnnounced(), h.name)
	}
}

// stepped is called with the effects of a server, before they are carried out.
func (j *judge) stepped(h *host, e *ServerEffects) {
	p := &h.history
	// An idle agent looks at its tags once a second, and misses a shorter announcement.
	if h.isAnnounced() && len(p.scripts) == 0 {
		p.announcedAt = j.now
	}
	if h.machine.IsActive() && !p.isActive {
		p.beganAt, p.scripts, p.hadRecord, p.peerRecord = j.now, nil, h.machine.Record() != nil, Stamp{}
		p.keptTurn = h.file.KeepsTurn
		for _, other := range j.hosts {
			if h.reaches(other) && h.members[other.name].Presence == Alive {
				p.peerRecord = highest(j.now, p.peerRecord, other.machine.Record().stamp())
			}
		}
	}
	if h.machine.IsActive() && h.machine.job.phase != asking && p.drainedAt.Before(p.beganAt) {
		// With a long check_interval, the service may have recovered since an older failure.
		isFresh := !h.check.FailedAt.Before(h.machine.job.round.began.Add(-Freshness))
		p.drainedAt, p.wasDown, p.wasHeld = j.now, isFresh && h.check.Down && h.check.FailedAt.After(h.check.PassedAt), e.Held
	}
	if e.Script != nil {
		j.scriptStarts(h, *e.Script)
		p.scriptsRun++
		p.failedToInstall = nil
		p.scripts, p.installed = append(p.scripts, *e.Script), Stamp{}
	}
	if last := len(p.scripts) - 1; last >= 0 && e.Version != Unfinished && p.installed == (Stamp{}) {
		p.installed, p.takenOutAt = p.scripts[last].Record.stamp(), time.Time{}
		if p.scripts[last].Record == nil {
			p.installed = h.caller.release.Stamp
		}
		j.expect("an installed version is on the disk, and has lasted", e.Version == h.version && j.isViable(h), h.name)
	}
	if p.isActive && !h.machine.IsActive() && len(p.scripts) > 0 {
		j.installEnded(h, e)
	}
	if h.maintenance {
		p.failed = nil // even a short maintenance ends the pause
	}
	p.isActive = h.machine.IsActive()
	j.noteCommits(h)
}

// isViable reports whether the service has survived -healthy-for.
func (j *judge) isViable(h *host) bool {
	return h.worksUntil.Sub(h.history.startedAt) >= defaultOptions().HealthyFor
}

func (j *judge) noteCommits(h *host) {
	record, p := h.machine.Record(), &h.history
	if record != nil && (len(p.wanted) == 0 || p.wanted[len(p.wanted)-1] != record.Version) && h.file.Record == record {
		p.wanted, p.wasRepaired = append(p.wanted, record.Version), false
	}
	for _, c := range j.calls {
		if record != nil && c.record == record && c.committedAt.IsZero() {
			c.committedAt = j.now
		}
	}
}

// surveyed is called when h has replied to the survey of c.
func (j *judge) surveyed(c *call, h *host, status *Status) {
	if status.Health == Serving {
		c.history.sawServing = append(c.history.sawServing, h)
	}
	c.history.hadRecord = c.history.hadRecord || len(h.history.wanted) > 0
	c.history.sawRollback = c.history.sawRollback || status.Rollback != ""
}

// wasWanted reports whether any command before c has committed its version.
func (j *judge) wasWanted(c *call) bool {
	return slices.ContainsFunc(j.calls, func(o *call) bool { return o != c && o.record != nil && o.release.Version == c.release.Version })
}

// isRollback reports whether c is certainly a rollback of the record.
func (j *judge) isRollback(c *call, record *Record) bool {
	return c.isRollback() && c.history.surveyed == record.Stamp.Millis && c.release.Version != record.Version
}

// callOf returns the call with the given stamp, or nil.
func (j *judge) callOf(stamp Stamp) *call {
	i := slices.IndexFunc(j.calls, func(c *call) bool { return c.release.Stamp == stamp })
	if i < 0 || stamp == (Stamp{}) {
		return nil
	}
	return j.calls[i]
}

// goesBack judges a catch-up that replaces the uncommitted version of c.
func (j *judge) goesBack(h *host, c *call, wanted *Record) {
	j.expect("canaries and rollbacks have no lease", len(c.options.Canaries) == 0 && !c.isRollback(), h.name)
	p := &h.history
	j.expect("a lease does not end with a version that was down here", p.wasDownWith != wanted.Version, h.name)
	if p.takenOutAt.Equal(j.now) {
		j.expect("a lease ends with the longer drain", j.now.Sub(p.announcedAt) >= max(c.options.Drain, wanted.Drain), h.name)
	}
	if j.isCalmSince(p.beganAt) && j.isWhole() {
		hasFailed := func(o *host) bool {
			return o.machine != nil && o.history.failedToInstall == wanted && o.history.failedAt.Before(p.beganAt)
		}
		j.expect("a lease does not end with a version whose revert has failed", j.count(hasFailed) == 0 || p.wasDown, h.name)
		shares := func(o *host) bool {
			hasLasted := o.history.startedAt.Before(p.beganAt) && o.check.DownAt.Before(p.beganAt.Add(-Freshness))
			return o.machine != nil && o.history.installed == c.release.Stamp && hasLasted
		}
		j.expect("a version that all servers have stays", j.count(shares) < len(j.hosts), h.name)
	}
	// A fault may have kept the notices from the server.
	if j.isCalmSince(j.now.Add(-2*leaseTime)) && j.isWhole() {
		j.expect("a lease lasts as long as its command", c.hasEnded() && j.now.Sub(c.history.endedAt) > leaseTime-NoticeInterval-sec, h.name)
	}
}

func (j *judge) scriptStarts(h *host, script Script) {
	p := &h.history
	j.expect("no script starts in maintenance", !h.maintenance, h.name)
	j.expect("the file says that a script may have run", h.file.Version == Unfinished && h.file.Held, h.name)
	j.judgeBuild(h, script)
	if len(p.scripts) == 0 {
		j.takesOut(h)
		j.judgeLists(h, script)
	}
	if script.Record != nil && p.wasDown && h.announcement.Version == script.Version {
		p.wasRepaired = true // the wanted version was down here
	}
	if script.Record == nil {
		j.installsRelease(h, h.caller)
		return
	}
	for _, c := range j.calls {
		hasSpread := !c.committedAt.IsZero() && j.now.Sub(c.committedAt) > sec && j.isCalmSince(c.began) && j.isLinkedSince(c.began) && !h.lacksKey
		if hasSpread && c.isRollback() {
			j.expect("a rejected version is never installed again", !c.release.Stamp.After(script.Record.Stamp), h.name)
			if h.caller == nil && j.calls[len(j.calls)-1] == c && script.Record == c.record {
				j.expect("catch-ups leave the rollout to its command", c.hasEnded() || p.failed != nil || !p.takenOutAt.IsZero(), h.name)
			}
		}
	}
	j.expect("no record is installed without an allowed key", !h.lacksKey, h.name)
	if h.caller != nil {
		if isRevert := len(p.scripts) > 0; isRevert && !h.caller.isRollback() {
			h.caller.history.hasFailedAt = cmp.Or(h.caller.history.hasFailedAt, j.now)
		}
		if at := h.caller.history.revertFailedAt; len(p.scripts) == 0 && !at.IsZero() && j.isCalmSince(at) && j.isWhole() {
			j.expect("no undo follows a failed revert", p.beganAt.Before(at.Add(time.Second)), h.name)
		}
		return
	}
	endsHold := h.announcement.Held && script.Record.Stamp == p.installed
	if c := j.callOf(p.installed); c != nil && p.installed.After(script.Record.Stamp) && !h.announcement.Held {
		j.goesBack(h, c, script.Record)
	} else {
		j.expect("a catch-up does not go back", script.Record.Stamp.After(p.installed) || endsHold || c != nil, h.name)
	}
	// A command may be waiting for the turn that a held server has kept.
	returnsTurn := p.wasHeld && p.keptTurn
	for _, c := range j.calls {
		// The first notice takes a moment, and a partition or a restart can keep it from the
		// server.
		hasBegun := !c.history.firstScriptAt.IsZero() && j.now.Sub(c.history.firstScriptAt) > sec && !c.hasEnded()
		if hasBegun && j.isRollback(c, script.Record) && c.record == nil && j.isLinkedSince(c.began) && j.calls[len(j.calls)-1] == c {
			j.expect("no catch-up installs the version that a rollback replaces", returnsTurn, h.name)
		}
	}
	if j.faultAt.Before(p.beganAt) {
		j.expect("a catch-up installs the latest record", !p.peerRecord.After(script.Record.Stamp), h.name)
	}
	if p.failed == script.Record {
		j.expect("a failed install is not repeated without a pause", j.now.Sub(p.failedAt) >= 30*time.Second, h.name)
	}
}

// judgeBuild supposes that CI publishes another build for each command, until one commits it.
func (j *judge) judgeBuild(h *host, script Script) {
	p := &h.history
	p.lastKind = script.Kind
	if c := p.drafts[script.Version]; c != nil {
		j.expect("a script reuses only a committed build", script.Kind == KindNew || c.record != nil, h.name)
	}
	if script.Kind != KindNew {
		return
	}
	delete(p.drafts, script.Version)
	if script.Record == nil && !j.wasWanted(h.caller) {
		if p.drafts == nil {
			p.drafts = map[string]*call{}
		}
		p.drafts[script.Version] = h.caller
	}
}

// takesOut judges the first script of an install.
func (j *judge) takesOut(h *host) {
	p := &h.history
	asked := p.beganAt.Add(-Freshness - time.Second)
	wasServing := h.works() && !h.announcement.Held && p.startedAt.Before(asked)
	// An agent cannot tell a lasting overload or pause from a dead service.
	seemedDead := p.wasDown && p.beganAt.Sub(p.announcedAt) >= hiccupTime-sec
	// Nor does a server that is down wait once a rollback has worked on another.
	followsRollback := p.wasDown && h.caller != nil && h.caller.hasPassed && h.caller.isRollback()
	if !wasServing || seemedDead || followsRollback {
		return
	}
	p.takenOutAt, p.batch = j.now, 1
	if h.caller != nil {
		p.batch = h.caller.options.Batch
	}
	// The remaining servers can crash during a turn, and be starting again at its end.
	hasDied := func(o *host) bool {
		return o.history.killedAt.After(asked) || o.history.diedAt.After(asked) || (!o.works() && o.worksUntil.After(asked) && len(o.history.scripts) == 0)
	}
	if j.faultAt.After(asked) || j.count(hasDied) > 0 {
		return
	}
	// With -min-up below what the requests need, the drain itself overloads the others. One that
	// stays overloaded counts as down, and installs without a turn.
	wentDown := func(o *host) bool { return o.history.wasDown && o.history.announcedAt.After(p.beganAt) }
	remains := func(o *host) bool { return o.serves() || (o != h && j.needed > 0 && (o.works() || wentDown(o))) }
	j.expect("another server works", j.count(remains) > 0, h.name)
	if !j.isCalmSince(p.beganAt) || !j.isWhole() {
		return
	}
	isUsed := func(o *host) bool { return o.works() && j.balancer.lists(o) }
	if isOverloaded := j.needed > 0; !isOverloaded {
		j.expect("the balancer uses other servers", !isUsed(h) && j.count(isUsed) > 0, h.name)
	}
	isOut := func(o *host) bool { return o.machine != nil && !o.history.takenOutAt.IsZero() }
	batch := 1
	for _, o := range j.hosts {
		if isOut(o) {
			batch = max(batch, o.history.batch)
		}
	}
	j.expect("at most a batch is out", j.count(isOut) <= batch, h.name)
}

func (j *judge) installsRelease(h *host, c *call) {
	p := &c.history
	p.touched, p.firstScriptAt = append(p.touched, h), cmp.Or(p.firstScriptAt, j.now)
	h.history.wasDownWith, h.history.wasRepaired = "", h.history.wasRepaired || h.history.wasDown
	if h.history.wasDown && h.file.Record != nil && h.announcement.Version == h.file.Record.Version {
		h.history.wasDownWith = h.announcement.Version
	}
	if h.history.takenOutAt.Equal(j.now) {
		p.served = append(p.served, h)
	}
	j.expect("an earlier release does not replace a later one", !highest(j.now, h.history.installed, h.file.Record.stamp()).After(c.release.Stamp), h.name)
	if !p.hasFailedAt.IsZero() && j.isCalmSince(p.hasFailedAt) && j.isWhole() && !c.hasEnded() {
		j.expect("a release stops at its first failure", j.now.Sub(p.hasFailedAt) < time.Second, h.name)
	}
	if delay, harms := j.harms[c.release.Version]; harms && delay < c.options.HealthyFor && !c.isRollback() {
		wasReached := func(o *host) bool { return slices.Contains(p.touched, o) && slices.Contains(p.sawServing, o) }
		j.expect("a version that never lasts reaches one batch", j.count(wasReached) <= c.options.Batch, h.name)
	}
	first := p.touched[0]
	if j.isCalmSince(c.began) && j.isWhole() && !c.hasEnded() && c.options.Batch == 1 && first.history.installed == c.release.Stamp {
		j.expect("a release stops when its first server dies", j.now.Sub(first.worksUntil) < 6*time.Second, h.name)
	}
}

func (j *judge) installEnded(h *host, e *ServerEffects) {
	p := &h.history
	last, hasFailed := p.scripts[len(p.scripts)-1], e.Version == Unfinished
	p.failed = nil
	switch {
	case hasFailed && last.Record != nil:
		p.neverRecovered = last.Version
	case !hasFailed && last.Version == p.neverRecovered:
		p.neverRecovered, p.recovered = "", last.Version
	}
	if hasFailed && !h.lacksKey { // the return of the key ends the pause
		p.failed, p.failedToInstall, p.failedAt = last.Record, last.Record, j.now
	}
	if p.wasDown && len(p.scripts) == 1 && last.Record == nil {
		// Its check had failed before its turn. A turn without a revert would block the undo.
		p.takenOutAt = time.Time{}
	}
	if c := h.caller; c != nil {
		if p.scripts[0].Record == nil && (hasFailed || len(p.scripts) > 1) {
			if !c.isRollback() {
				c.history.hasFailedAt = cmp.Or(c.history.hasFailedAt, j.now)
			}
			isExcused := !p.hadRecord || h.maintenance || h.lacksKey || h.file.Record != h.machine.Record() || p.diskFullAt.After(p.beganAt)
			gainsNothing := p.wasDown || p.wasHeld || p.wasRepaired || (h.file.Record != nil && last.Version == h.file.Record.Version)
			j.expect("a server reverts by itself", len(p.scripts) == 2 || isExcused || gainsNothing, h.name)
			if p.wasDownWith != "" && !isExcused {
				j.expect("a server does not revert to a version on which it was down", last.Version != p.wasDownWith || len(p.scripts) == 1, h.name)
			}
		}
		if hasFailed && last.Record != nil {
			c.history.revertFailedAt = j.now
		}
		if e.Finished.Outcome == OK {
			j.expect("a success is stored", h.file.Version == e.Version, h.name)
		}
	}
	p.scripts = nil
}

func (j *judge) commitSigned(c *call) {
	j.expect("a canary is not committed", len(c.options.Canaries) == 0, c.release.Version)
	for _, earlier := range j.calls {
		if earlier.committedAt.IsZero() || earlier.committedAt.After(c.began) {
			continue
		}
		// A command with a wrong clock must reach a server with the latest stamp.
		stamp := earlier.release.Stamp.Millis
		clocksAgree := !slices.ContainsFunc(j.calls, func(other *call) bool { return other.skew != 0 })
		if clocksAgree || c.history.surveyed >= stamp {
			j.expect("a later release wins", c.release.Stamp.Millis > stamp, c.release.Version)
		}
	}
	if c.isRollback() {
		isOK := func(h *host) bool { return c.reports[h.name].Outcome == OK }
		hasLasted := slices.ContainsFunc(c.history.touched, isOK)
		j.expect("an early commit has worked on a server", hasLasted || (c.hasPassed && len(c.history.sawServing) == 0), c.release.Version)
		j.expect("a rollback goes to a version that was wanted", j.wasWanted(c), c.release.Version)
		return
	}
	for _, h := range j.hosts {
		j.expect("a new version is committed last", h.caller != c || !j.isLinkedSince(c.began), h.name)
	}
	for _, h := range c.history.touched {
		if j.isCalmSince(j.now.Add(-silenceTime)) && j.ci.reaches(h) && !h.maintenance {
			j.expect("a committed version works", j.now.Sub(h.worksUntil) < 2*Freshness+time.Second, h.name)
		}
	}
}

func (j *judge) callEnded(c *call) {
	status := c.summary.ExitStatus
	if status == ExitNotStarted {
		j.expect("status 1 means that no script has started", len(c.history.touched) == 0, c.release.Version)
	}
	if c.summary.Committed {
		j.expect("a commit is true", !c.committedAt.IsZero(), c.release.Version)
	}
	if len(c.options.Canaries) > 0 || c.options.DryRun {
		return
	}
	isAlone := !slices.ContainsFunc(j.calls, func(o *call) bool { return o != c && (!o.hasEnded() || o.history.endedAt.After(c.began)) })
	p := &c.history
	if c.isRollback() && !p.isInterrupted && isAlone && j.isLinkedSince(c.began) && j.isCalmSince(c.began) && c.history.wasOK {
		j.expect("a rollback is committed at its first good server", c.summary.Committed, c.release.Version)
	}
	wasUndisturbed := isAlone && !p.isInterrupted && j.isCalmSince(c.began) && j.now.Sub(c.began) < c.options.Timeout/2
	for _, h := range p.served {
		if wasUndisturbed && !p.hasFailedAt.IsZero() && p.revertFailedAt.IsZero() && !h.history.wasRepaired {
			j.expect("a failed release is undone", c.reports[h.name].Outcome != OK, h.name)
		}
	}
	for _, h := range j.hosts {
		report, isNamed := c.reports[h.name]
		if j.ci.members[h.name].Presence != NotAServer {
			j.expect("every server is named", isNamed, h.name)
		}
		if status == ExitOK && j.isCalmSince(j.now) {
			j.confirmSuccess(c, h)
		}
		// A backup from before the undo brings the failed version back.
		if status == ExitNotCommitted && c.record == nil && h.history.installed == c.release.Stamp && h.history.restoredAt.Before(c.began) {
			j.expect("a server that keeps a failed release is named", slices.Contains(c.summary.Installed, h.name), h.name)
		}
		if status == ExitOK && isAlone && report.Outcome == OK && j.isCalmSince(c.began) {
			j.expect("ok is true", h.version == c.release.Version, h.name)
		}
	}
}

// confirmSuccess checks the exit status 0 for one host.
func (j *judge) confirmSuccess(c *call, h *host) {
	if h.maintenance && h.machine != nil && j.ci.reaches(h) {
		h.history.owed = c.release.Stamp
	}
	// No agent that the command reaches may know of the server, or of its return.
	isKnown := j.ci.members[h.name].Presence != NotAServer ||
		j.count(func(o *host) bool { return j.ci.reaches(o) && o.members[h.name].Presence == HasFailed }) > 0
	// After a partition, the balancer may have missed a leave, or count reserves that the command
	// does not know as such.
	isUnknownReserve := func(o *host) bool { return j.balancer.members[o.name].isReserve() && !j.ci.members[o.name].isReserve() }
	viewsDiffer := j.balancer.members[h.name] != j.ci.members[h.name] || j.count(isUnknownReserve) > 0
	hasLeftUnseen := j.ci.members[h.name].Presence == HasLeft && viewsDiffer
	isSuperseded := slices.ContainsFunc(j.calls, func(o *call) bool {
		return o.release.Stamp.After(c.release.Stamp) && slices.Contains(o.history.touched, h)
	})
	// A balancer that is cut off cannot see a drain.
	if isKnown && !hasLeftUnseen && !isSuperseded && j.balancer.side == j.ci.side && j.balancer.lists(h) && h.works() {
		j.expect("status 0 is true", h.version == c.release.Version, h.name)
	}
}
